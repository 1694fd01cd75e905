"""Measures clients that compete for documents, on three nodes of JettraDB and of MongoDB, and prints Markdown.

Needs Linux and pymongo. bench/README.md describes the workloads.
"""

from __future__ import annotations

import argparse
import contextlib
import re
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import harness
from contended import running, tpcc
from contended.workloads import WORKLOADS
from harness import program
from jettra import Jettra
from peers import MongoDB
from system import System


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--server", type=program, help="the jettra-server to measure (default: build the dist profile)")
    add("--baseline", type=program, help="also measure this jettra-server")
    add("--mongod", type=program, default=shutil.which("mongod"), help="MongoDB's server (default: from PATH)")
    add("--generator", type=program, help="the bench-load program (default: build it)")
    add("--round-trips", type=int, nargs="+", default=[0, 60], help="ms between nodes (default: 0 60)")
    add("--only", metavar="REGEX", default="", help=f"select among {', '.join(WORKLOADS)} and tpcc")
    add("--clients", type=int, default=32, help="concurrent clients (default: 32)")
    add("--operations", type=int, default=192, help="per workload (default: 192)")
    add("--tpcc", metavar="DIR", type=Path, help="a checkout of mongodb-labs/py-tpcc")
    add("--tpcc-python", type=program, default=sys.executable, help="an interpreter with pymongo 3")
    add("--tpcc-rounds", type=int, default=3, help="runs per system (default: 3)")
    add("--dir", default="/var/tmp", help="a folder on the disk to measure (default: /var/tmp)")
    options = parser.parse_args()

    available = [*WORKLOADS, "tpcc"] if options.tpcc else list(WORKLOADS)
    try:
        options.names = [name for name in available if re.search(options.only, name)]
    except re.error as error:
        parser.error(f"--only: {error}")
    if not options.names:
        parser.error(f"--only matches none of: {' '.join(available)}")
    if min(options.clients, options.operations, options.tpcc_rounds) < 1 or min(options.round_trips) < 0:
        parser.error("counts must be at least 1, and round trips at least 0")

    options.generator = options.generator or harness.build_generator()
    options.server = options.server or harness.build_server()
    return options


def start(options: argparse.Namespace, delay_ms: int, stack: contextlib.ExitStack) -> list[System]:
    systems: list[System] = [Jettra("JettraDB", options.server, options.generator, delay_ms)]
    if options.baseline:
        systems.append(Jettra("Baseline", options.baseline, options.generator, delay_ms))
    if options.mongod:
        systems.append(MongoDB(options.mongod, options.generator, delay_ms))

    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="jettra-bench-", dir=options.dir))
    for system in systems:
        stack.enter_context(system.running(Path(folder, system.name)))
        system.suspend()
    return systems


def in_turn(systems: list[System]) -> Iterator[System]:
    """Yields each system while the others are suspended."""
    for system in systems:
        system.resume()
        yield system
        system.suspend()


def print_header(columns: list[str]) -> None:
    print(f"\n| Workload | System | {' | '.join(columns)} |\n|---|---|{'--:|' * len(columns)}")


def print_row(name: str, system: System, cells: list[str]) -> None:
    print(f"| {name} | {system.name} | {' | '.join(cells)} |", flush=True)


def compare(systems: list[System], options: argparse.Namespace) -> None:
    if names := [name for name in options.names if name in WORKLOADS]:
        print_header(running.COLUMNS)
        for system in in_turn(systems):
            for name in names:
                cells = running.measure(system, name, WORKLOADS[name], options.clients, options.operations)
                print_row(name, system, cells)

    if "tpcc" in options.names:
        benchmark = tpcc.Tpcc(options.tpcc.resolve(), options.tpcc_python)
        for system in in_turn(systems):
            benchmark.load(system)

        print_header(tpcc.COLUMNS)
        for system in in_turn(systems * options.tpcc_rounds):
            print_row("tpcc", system, benchmark.measure(system))


def main() -> None:
    options = parse_options()

    for round_trip_ms in options.round_trips:
        with contextlib.ExitStack() as stack:
            systems = start(options, round_trip_ms // 2, stack)
            print(f"\n## Round trip of {round_trip_ms} ms\n\n{'; '.join(system.version for system in systems)}")
            compare(systems, options)
