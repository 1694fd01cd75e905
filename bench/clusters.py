"""Runs JettraDB, another build of it and MongoDB side by side. Only the measured cluster gets CPU time."""

from __future__ import annotations

import argparse
import contextlib
import os
import shutil
from collections.abc import Iterator, Sequence

import harness
from harness import program
from jettra import Jettra
from peers import MongoDB
from system import System

KEYS = ("jettra", "baseline", "mongodb")


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--server", type=program, help="the jettra-server to measure (default: build the dist profile)")
    add("--baseline", type=program, help="also measure this jettra-server")
    add("--mongod", type=program, default=shutil.which("mongod"), help="MongoDB's server (default: from PATH)")
    add("--systems", nargs="+", choices=KEYS, default=KEYS, help="default: all that are available")
    add("--generator", type=program, help="the bench-load program (default: build it)")
    add("--round-trips", type=int, nargs="+", default=[0, 60], help="ms between nodes (default: 0 60)")
    add("--dir", default="/var/tmp", help="a folder on the disk to measure (default: /var/tmp)")


def selected(options: argparse.Namespace, round_trip_ms: int) -> list[System]:
    """Also prints a heading with the versions of the systems."""
    generator = options.generator or harness.build_generator()
    delay_ms = round_trip_ms // 2

    systems: list[System] = []
    if "jettra" in options.systems:
        systems.append(Jettra("JettraDB", options.server or harness.build_server(), generator, delay_ms))
    if "baseline" in options.systems and options.baseline:
        systems.append(Jettra("Baseline", options.baseline, generator, delay_ms))
    if "mongodb" in options.systems and options.mongod:
        systems.append(MongoDB(options.mongod, generator, delay_ms))
    if not systems:
        raise SystemExit("--systems selects no available system: add --baseline or --mongod")

    print(f"\n## Round trip of {round_trip_ms} ms\n\n{'; '.join(system.version for system in systems)}")
    return systems


@contextlib.contextmanager
def fresh(system: System, parent: str) -> Iterator[None]:
    """Runs a new cluster, which has no background work left from an earlier measurement."""
    with harness.scratch(parent) as folder, system.running(folder):
        os.sync()
        yield


@contextlib.contextmanager
def suspended(options: argparse.Namespace, round_trip_ms: int) -> Iterator[list[System]]:
    """Starts all selected systems, for `in_turn`."""
    systems = selected(options, round_trip_ms)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(harness.scratch(options.dir))
        for system in systems:
            stack.enter_context(system.running(folder / system.name))
            system.suspend()
        yield systems


def in_turn(systems: Sequence[System]) -> Iterator[System]:
    """Yields each system while the others are suspended."""
    for system in systems:
        system.resume()
        yield system
        system.suspend()
