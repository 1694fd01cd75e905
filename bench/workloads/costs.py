"""Measures five costs that the peak rates do not show, beside another build and MongoDB, and prints one Markdown table.

Needs Linux, pymongo and valgrind. The exit status is 1 if a case fails; a missed target does not change it.
bench/README.md describes the cases."""

from __future__ import annotations

import argparse
import shutil
import time

import harness
from harness import positive, program
from launcher import Failed
from peers import MongoDB
from pymongo.errors import PyMongoError
from report import print_header, print_row
from rounds import say
from shop.data import MIN_ORDERS
from structural import indexes, misses, retries, round_trips, updates
from structural.plan import Plan
from structural.table import BASELINE, OURS

CASES = {
    "updates": updates.measure,
    "round-trips": round_trips.measure,
    "misses": misses.measure,
    "retries": retries.measure,
    "indexes": indexes.measure,
}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--server", type=program, help="the jettra-server to measure (default: build the dist profile)")
    add("--baseline", type=program, help="also measure this jettra-server")
    add("--mongod", type=program, default=shutil.which("mongod"), help="MongoDB's server (default: from PATH)")
    add("--generator", type=program, help="the bench-load program (default: build it)")
    add("--only", nargs="+", choices=CASES, default=list(CASES), help="default: all cases")
    add("--rounds", type=positive, default=3, help="measurements of each system (default: 3)")
    add("--orders", type=positive, default=60_000, help="for the index builds (default: 60000)")
    add("--dir", default="/var/tmp", help="a folder on the disk to measure (default: /var/tmp)")
    options = parser.parse_args()

    if options.orders < MIN_ORDERS:
        parser.error(f"--orders must be at least {MIN_ORDERS}")
    return options


def main() -> int:
    options = parse_options()
    builds = {OURS: options.server or harness.build_server()}
    if options.baseline:
        builds[BASELINE] = options.baseline
    plan = Plan(builds, options.mongod, options.generator or harness.build_generator(), options.rounds, options.orders)

    programs = builds | ({MongoDB.name: options.mongod} if options.mongod else {})
    print("; ".join(f"{name}: {harness.version(path)}" for name, path in programs.items()) + ".")
    print(f"Medians of {plan.rounds} rounds, with the range in parentheses. The targets apply to {OURS}.")
    print_header(["Case", "Measurement"], [*programs, "Target", "Met"])

    failures = []
    for name in options.only:
        began = time.monotonic()
        try:
            with harness.scratch(options.dir) as folder:
                for row in CASES[name](plan, folder):
                    print_row([name, *row.cells(list(programs))])
        except (Failed, OSError, PyMongoError) as error:
            failures.append(f"- {name} failed: {error}")
        say(f"{name} took {time.monotonic() - began:.0f} s")

    if failures:
        print("", *failures, sep="\n")
    return int(bool(failures))
