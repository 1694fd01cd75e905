"""Measures the handovers and fairness of a lock on three nodes, also for etcd if it is installed, and prints Markdown.

Each contender releases the lock and asks for it again. A handover is an acquisition by another contender than the last
holder. In the second table, one contender has a slower connection than the others.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import shutil
import statistics
import subprocess
from dataclasses import dataclass

import harness
from jettra import Jettra
from launcher import free_ports
from peers import Etcd
from report import figure, print_header, print_row
from system import System, address, relay


@dataclass(frozen=True)
class Subject:
    name: str
    system: System
    arguments: list[str]


@dataclass(frozen=True)
class Load:
    contenders: int
    hold_ms: int = 0
    # The additional latency of one contender, in each direction.
    delay_ms: int = 0


def main() -> None:
    parser = harness.parser(__doc__)
    parser.add_argument("--contenders", type=harness.positive, default=16, help="default: 16")
    parser.add_argument("--delay-ms", type=harness.positive, default=5, help="of the far contender (default: 5)")
    parser.add_argument("--seconds", type=harness.positive, default=10, help="per round (default: 10)")
    parser.add_argument("--rounds", type=harness.positive, default=3, help="default: 3")
    options = parser.parse_args()

    server, _ = harness.server_and_shell(options.programs)
    generator = harness.build_generator()
    shared = Subject("JettraDB, one shared client", Jettra("JettraDB", server), ["--shared", "http"])
    subjects = [
        Subject("JettraDB, fair", Jettra("JettraDB", server), ["http"]),
        Subject("JettraDB, without the queue", Jettra("JettraDB", server), ["--no-fair", "http"]),
    ]
    if shutil.which("etcd"):
        etcd = Etcd("etcd")
        subjects.append(Subject(etcd.version, etcd, ["etcd"]))

    columns = ["Handovers per second", "Fewest turns of a contender", "Most turns", "Log entries per turn"]
    print_header(["System"], columns)
    for name, result in medians(generator, options, [*subjects, shared], Load(options.contenders)).items():
        keys = ["handoversPerSecond", "fewestTurns", "mostTurns", "entriesPerTurn"]
        print_row([name, *(figure(result[key]) if key in result else "" for key in keys)])

    print()
    print_header(["System"], ["Contenders", "Work (ms)", "Turns of the far contender", "Mean turns", "Ratio"])
    for load in [Load(3, 50, options.delay_ms), Load(options.contenders, 0, options.delay_ms)]:
        for name, result in medians(generator, options, subjects, load).items():
            far, mean = result["farTurns"], result["meanTurns"]
            print_row([name, str(load.contenders), str(load.hold_ms), figure(far), figure(mean), f"{far / mean:.2f}"])


def medians(
    generator: str, options: argparse.Namespace, subjects: list[Subject], load: Load
) -> dict[str, dict[str, float]]:
    """Returns the median of each figure, by subject. The subjects alternate, so a disturbance affects them alike."""
    samples: dict[str, list[dict[str, float]]] = {subject.name: [] for subject in subjects}
    for _ in range(options.rounds):
        for subject in subjects:
            samples[subject.name].append(measure(generator, options, subject, load))

    return {
        name: {key: statistics.median(result[key] for result in results) for key in results[0]}
        for name, results in samples.items()
    }


def measure(generator: str, options: argparse.Namespace, subject: Subject, load: Load) -> dict[str, float]:
    system = subject.system
    command = [generator, "locks", "--contenders", str(load.contenders), "--hold-ms", str(load.hold_ms)]
    command += ["--seconds", str(options.seconds)]

    with harness.scratch(options.dir) as folder, system.running(folder), contextlib.ExitStack() as cleanup:
        leader = system.nodes[system.leader()].port
        if load.delay_ms:
            far = free_ports(1)
            cleanup.enter_context(relay(generator, far, leader, load.delay_ms))
            command += ["--far", address(far)]
        result: dict[str, float] = json.loads(subprocess.check_output([*command, *subject.arguments, address(leader)]))
    return result
