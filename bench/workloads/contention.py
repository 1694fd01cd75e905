"""Measures clients that compete for documents, on three nodes of JettraDB and of MongoDB, and prints Markdown.

Needs Linux and pymongo. bench/README.md describes the workloads.
"""

from __future__ import annotations

import argparse
import re
import sys
from pathlib import Path

import clusters
from clusters import in_turn
from contended import running, tpcc
from contended.workloads import WORKLOADS
from harness import positive, program
from report import print_header, print_row
from system import System


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    clusters.add_options(parser)
    add = parser.add_argument
    add("--only", metavar="REGEX", default="", help=f"select among {', '.join(WORKLOADS)} and tpcc")
    add("--clients", type=int, default=32, help="concurrent clients (default: 32)")
    add("--operations", type=int, default=192, help="per workload (default: 192)")
    add("--tpcc", metavar="DIR", type=Path, help="a checkout of mongodb-labs/py-tpcc")
    add("--tpcc-python", type=program, default=sys.executable, help="an interpreter with pymongo 3")
    add("--tpcc-rounds", type=int, default=3, help="runs per system (default: 3)")
    add("--tpcc-seconds", type=positive, default=20, help="length of a run (default: 20)")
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
    return options


def compare(systems: list[System], options: argparse.Namespace) -> None:
    if names := [name for name in options.names if name in WORKLOADS]:
        print_header(["Workload", "System"], running.COLUMNS)
        for system in in_turn(systems):
            for name in names:
                cells = running.measure(system, name, WORKLOADS[name], options.clients, options.operations)
                print_row([name, system.name, *cells])

    if "tpcc" in options.names:
        benchmark = tpcc.Tpcc(options.tpcc.resolve(), options.tpcc_python, options.tpcc_seconds)
        for system in in_turn(systems):
            benchmark.load(system)

        print_header(["Workload", "System"], tpcc.COLUMNS)
        for system in in_turn(systems * options.tpcc_rounds):
            print_row(["tpcc", system.name, *benchmark.measure(system)])
        benchmark.print_ratios()


def main() -> None:
    options = parse_options()

    for round_trip_ms in options.round_trips:
        with clusters.suspended(options, round_trip_ms) as systems:
            compare(systems, options)
