"""Measures a light tenant beside heavy clients, on three nodes of JettraDB and of MongoDB, and prints Markdown.

Needs Linux and pymongo. bench/README.md describes the clients.
"""

from __future__ import annotations

import argparse
import copy
import itertools
import json
import math
import sys
from collections.abc import Iterator
from pathlib import Path

import clusters
import harness
from jettra import Jettra
from report import MISSING, figure, print_header, print_row
from sharing.heavy import CLIENTS
from sharing.measuring import Run, Sample
from sharing.overload import SHAPES, Target
from system import System

NAMES = [*CLIENTS, "overload", "burst", "disconnect"]
MEMORY_MIB = 512
COSTS = [f"Peak memory over {MEMORY_MIB} MiB", "Elections so far"]
WRITE_KINDS = {False: "at the leader", True: "retryable, through a follower"}
PLACEMENTS = {"alone": "none", "other": "other database", "same": "same collection"}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    clusters.add_options(parser)
    add = parser.add_argument
    add("--heavy", nargs="+", choices=NAMES, default=NAMES, help="the heavy clients (default: all)")
    places = "no tenant, one in another database, or one in the same collection (default: all)"
    add("--placements", nargs="+", choices=PLACEMENTS, default=list(PLACEMENTS), help=places)
    add("--follower-reads", action="store_true", help="on JettraDB, the tenant reads from a follower")
    add("--shapes", nargs="+", choices=SHAPES, default=list(SHAPES), help="of overload and burst (default: all)")
    add("--reject-early", action="store_true", help="overload JettraDB with RejectWritesEarly")
    add("--seconds", type=float, default=8, help="per measurement (default: 8)")
    add("--rounds", type=int, default=1, help="measurements per system (default: 1)")
    add("--json", metavar="FILE", type=Path, help="also write the rows with a tenant to this file")
    options = parser.parse_args()

    if not options.seconds >= 1 or options.rounds < 1 or min(options.round_trips) < 0:
        parser.error("--seconds and --rounds must be at least 1, and round trips at least 0")
    return options


def percentile(times: list[float], share: float) -> float | None:
    return sorted(times)[math.ceil(len(times) * share) - 1] if times else None


def summarize(sample: Sample) -> dict[str, float | None]:
    tenant = sample.tenant
    return {
        "heavy_rate": sample.heavy_rate,
        "read_p50_ms": percentile(tenant.reads_ms, 0.5),
        "read_p99_ms": percentile(tenant.reads_ms, 0.99),
        "write_p50_ms": percentile(tenant.writes_ms, 0.5),
        "write_p99_ms": percentile(tenant.writes_ms, 0.99),
        "requests": len(tenant.reads_ms) + len(tenant.writes_ms),
        "failed": len(tenant.errors),
        "elections": sample.elections,
    }


def cell(value: float | None) -> str:
    if value is None:
        return MISSING
    return str(value) if isinstance(value, int) else figure(value)


def compare_tenants(systems: list[System], round_trip_ms: int, options: argparse.Namespace) -> Iterator[object]:
    """Prints each row, and yields it for the JSON file."""
    figures = ["Heavy rate, /s", "Read p50, ms", "Read p99, ms", "Write p50, ms", "Write p99, ms"]
    print_header(["Heavy client", "Tenant", "System"], [*figures, "Requests", "Failed", "Elections"])

    for name, placement in itertools.product(options.heavy, options.placements):
        if name not in CLIENTS or placement not in CLIENTS[name].placements:
            continue
        for system in systems:
            with clusters.fresh(system, options.dir):
                run = Run(system, round_trip_ms, options.seconds, options.follower_reads)
                sample = run.measure(CLIENTS[name], placement)
            if sample.tenant.errors:
                print(f"the tenant's first error: {sample.tenant.errors[0]}", file=sys.stderr)

            row = summarize(sample)
            print_row([name, PLACEMENTS[placement], system.name, *map(cell, row.values())])
            yield {"heavy": name, "placement": placement, "system": system.name, "round_trip_ms": round_trip_ms, **row}


def warmed_runs(systems: list[System], round_trip_ms: int, options: argparse.Namespace) -> Iterator[tuple[str, Run]]:
    """Yields each system's name with a new cluster of small nodes."""
    for system in map(copy.copy, systems):
        if isinstance(system, Jettra):
            system.settings = {**system.settings, "MemoryBytes": MEMORY_MIB << 20}
            if options.reject_early and system.name != "Baseline":
                system.settings["RejectWritesEarly"] = True

        with clusters.fresh(system, options.dir):
            run = Run(system, round_trip_ms, options.seconds, options.follower_reads)
            with run.warmed():
                yield system.name, run


def costs(run: Run, target: Target) -> list[str]:
    return [f"{target.peak_mib / MEMORY_MIB:.2f}", str(run.term() - run.first_term)]


def compare_overload(systems: list[System], round_trip_ms: int, options: argparse.Namespace) -> None:
    figures = ["Peak, /s", "Sent over peak", "Completed over peak", *COSTS]
    print_header(["Overloaded system", "Shape", "Writes"], figures)

    for name, run in warmed_runs(systems, round_trip_ms, options):
        for shape, through_follower in itertools.product(options.shapes, WRITE_KINDS):
            target = run.target(through_follower)
            rates = target.overload(SHAPES[shape], through_follower, options.seconds)
            numbers = [rates.peak, rates.sent / rates.peak, rates.completed / rates.peak]
            print_row([name, shape, WRITE_KINDS[through_follower], *map(figure, numbers), *costs(run, target)])


def compare_bursts(systems: list[System], round_trip_ms: int, options: argparse.Namespace) -> None:
    print_header(["System after a burst", "Shape"], ["Peak, /s", "Sent over peak", "Recovery, s", *COSTS])

    for name, run in warmed_runs(systems, round_trip_ms, options):
        for shape in options.shapes:
            target = run.target()
            recovery = target.burst(SHAPES[shape])
            numbers = [recovery.peak, recovery.sent / recovery.peak, recovery.seconds]
            print_row([name, shape, *map(cell, numbers), *costs(run, target)])


def compare_disconnects(systems: list[System], round_trip_ms: int, options: argparse.Namespace) -> None:
    print_header(["System beside disconnects"], ["Failed", "Requests", *COSTS])

    for name, run in warmed_runs(systems, round_trip_ms, options):
        target = run.target()
        print_row([name, *map(str, target.failures_beside_disconnects(options.seconds)), *costs(run, target)])


def main() -> None:
    options = parse_options()
    harness.raise_open_file_limit()

    samples = []
    for round_trip_ms in options.round_trips:
        systems = clusters.selected(options, round_trip_ms) * options.rounds
        if CLIENTS.keys() & options.heavy:
            for sample in compare_tenants(systems, round_trip_ms, options):
                samples.append(sample)
                if options.json:
                    options.json.write_text(json.dumps({"samples": samples}, indent=1))
        if "overload" in options.heavy:
            compare_overload(systems, round_trip_ms, options)
        if "burst" in options.heavy:
            compare_bursts(systems, round_trip_ms, options)
        if "disconnect" in options.heavy:
            compare_disconnects(systems, round_trip_ms, options)
