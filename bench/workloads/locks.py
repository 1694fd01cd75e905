"""Measures the handovers of one lock on three nodes, also for etcd if it is installed, and prints Markdown.

Each contender releases the lock at once and asks for it again. A handover is an acquisition by another contender than
the last holder.
"""

from __future__ import annotations

import json
import shutil
import statistics
import subprocess

import harness
from jettra import Jettra
from launcher import HOST
from peers import Etcd
from report import figure, print_header, print_row
from system import System


def main() -> None:
    parser = harness.parser(__doc__)
    parser.add_argument("--contenders", type=harness.positive, default=16, help="default: 16")
    parser.add_argument("--seconds", type=harness.positive, default=10, help="per round (default: 10)")
    parser.add_argument("--rounds", type=harness.positive, default=3, help="default: 3")
    options = parser.parse_args()

    server, _ = harness.server_and_shell(options.programs)
    generator = harness.build_generator()
    rows: dict[str, tuple[System, list[str]]] = {
        "JettraDB, one client each": (Jettra("JettraDB", server), ["http"]),
        "JettraDB, one shared client": (Jettra("JettraDB", server), ["--shared", "http"]),
    }
    if shutil.which("etcd"):
        etcd = Etcd("etcd")
        rows[etcd.version] = (etcd, ["etcd"])

    load = ["--contenders", str(options.contenders), "--seconds", str(options.seconds)]
    samples: dict[str, list[dict[str, float]]] = {name: [] for name in rows}
    for _ in range(options.rounds):
        for name, (system, arguments) in rows.items():
            with harness.scratch(options.dir) as folder, system.running(folder):
                leader = f"{HOST}:{system.nodes[system.leader()].port}"
                output = subprocess.check_output([generator, "locks", *load, *arguments, leader])
            samples[name].append(json.loads(output))

    print_header(["System"], ["Handovers per second", "Fewest turns of a contender", "Most turns"])
    for name, results in samples.items():
        keys = ["handoversPerSecond", "fewestTurns", "mostTurns"]
        print_row([name, *(figure(statistics.median(result[key] for result in results)) for key in keys)])
