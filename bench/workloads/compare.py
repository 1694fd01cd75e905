"""Compares JettraDB with MongoDB, etcd and PostgreSQL, or with another build of itself, and prints Markdown.

Each system has three nodes on this machine. One system runs at a time, and the others are suspended. The exit status
is 1 if a request failed; a missed target does not change it."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import datetime
import json
import os
import platform
import re
import shutil
import signal
import subprocess
import tempfile
import textwrap
from pathlib import Path

import harness
import peers
import processes
import rows
from harness import counts, positive, program
from jettra import Jettra
from report import Report
from rounds import WARM_UP_SECONDS, Runner, say, settle
from system import System

SYSTEMS = ["jettra", "mongodb", "etcd", "postgres"]
# The default queue lasts for a whole measurement at this rate.
JOBS_PER_SECOND = 10_000


def names(text: str) -> list[str]:
    return text.split(",")


def parse_options() -> argparse.Namespace:
    groups = (f"  {group}: {', '.join(row.name for row in members)}" for group, members in rows.GROUPS.items())
    epilog = "\n".join(textwrap.fill(line, 100, subsequent_indent=" " * 4, break_on_hyphens=False) for line in groups)
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=f"groups and rows:\n{epilog}", formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--rows", metavar="A,B", type=names, help=f"rows or groups (default: {','.join(rows.DEFAULT)})")
    add("--only", metavar="A,B", type=names, default=SYSTEMS, help=f"systems (default: {','.join(SYSTEMS)})")
    add("--rounds", type=positive, default=3, help="measurements of each load (default: 3)")
    add("--seconds", type=positive, default=3, help="length of a measurement (default: 3)")
    add("--clients", metavar="N,M", type=counts, help="numbers of clients, instead of each row's own")
    add("--jobs", type=positive, help=f"length of the job queue (default: {JOBS_PER_SECOND} per second of load)")
    add("--json", metavar="FILE", help="also write every sample to this file")
    add("--dir", default="/var/tmp", help="a folder on the disk to measure (default: /var/tmp)")
    add("--server", type=program, help="the jettra-server to measure (default: build the dist profile)")
    add("--baseline", type=program, help="compare with this jettra-server instead of the other systems")
    add("--generator", type=program, help="the bench-load program (default: build it)")
    add("--mongod", type=program, default=shutil.which("mongod"), help="MongoDB's server (default: from PATH)")
    add("--etcd", type=program, default=shutil.which("etcd"), help="etcd's server (default: from PATH)")
    options = parser.parse_args()
    if unknown := set(options.only) - set(SYSTEMS):
        parser.error(f"unknown system {', '.join(sorted(unknown))}; choose from {', '.join(SYSTEMS)}")
    try:
        options.rows = rows.select(options.rows or (rows.DEFAULT_WITH_BASELINE if options.baseline else rows.DEFAULT))
    except KeyError as error:
        parser.error(f"unknown row {error}; --help lists the rows")
    if options.clients:
        options.rows = [rows.with_clients(row, count) for row in options.rows for count in options.clients]
    if options.baseline:
        options.rows = rows.against_baseline(options.rows)
    return options


def describe_machine(folder: str) -> str:
    disk = subprocess.run(["df", "--output=fstype,source", folder], capture_output=True, text=True, check=False)
    if disk.returncode:
        raise SystemExit(disk.stderr.strip())
    file_system, device = disk.stdout.splitlines()[1].split()
    if file_system in ("tmpfs", "ramfs"):
        raise SystemExit(f"{folder} is in memory, where a sync costs nothing; name a folder on a disk with --dir")
    model = re.search(r"model name\s*: (.*)", processes.read("/proc/cpuinfo"))
    cores = f"{len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()})"
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    return f"{cores}, {memory:.0f} GiB, Linux {platform.release()}, {file_system} on {device}"


def build_missing(options: argparse.Namespace) -> None:
    if not options.generator:
        options.generator = harness.build_generator()
    if not options.server and "jettra" in options.only:
        options.server = harness.build_server()


def create_system(key: str, options: argparse.Namespace) -> System | None:
    """Returns None if the system is excluded or not installed."""
    kind = key.removesuffix(rows.WAN)
    if kind not in [*options.only, "baseline"]:
        return None
    if kind in ("jettra", "baseline"):
        name, server = ("JettraDB", options.server) if kind == "jettra" else ("Baseline", options.baseline)
        if key == kind:
            return Jettra(name, server, options.generator)
        return Jettra(f"{name} at {rows.ROUND_TRIP_MS} ms", server, options.generator, rows.ROUND_TRIP_MS // 2)
    if kind == "mongodb" and options.mongod:
        return peers.MongoDB(options.mongod, options.generator)
    if kind == "etcd" and options.etcd:
        return peers.Etcd(options.etcd)
    if kind == "postgres" and (programs := peers.Postgres.installed()):
        return peers.Postgres(programs)
    say(f"skipping {kind}, which is not installed; see bench/README.md")
    return None


def plan(options: argparse.Namespace) -> tuple[dict[str, System], list[rows.Load]]:
    """Returns the available systems and the loads that they support."""
    wanted = rows.loads(options.rows)
    keys = dict.fromkeys(load.system for load in wanted)
    systems = {key: system for key in keys if (system := create_system(key, options))}
    wanted = [load for load in wanted if load.system in systems]
    loads = [load for load in wanted if load.protocol in systems[load.system].protocols]
    for key, protocol in {(load.system, load.protocol) for load in wanted if load not in loads}:
        say(f"skipping the {protocol} protocol, which {systems[key].name} does not support in this build")
    if not loads:
        raise SystemExit("nothing to measure; check --rows and --only")
    return systems, loads


def measure(options: argparse.Namespace, loads: list[rows.Load], report: Report) -> None:
    """Starts the systems and adds samples to the report. Removes all processes and data, also when interrupted."""
    with contextlib.ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="jettra-bench-", dir=options.dir))
        try:
            for key, system in report.systems.items():
                say(f"starting {system.name}")
                cleanup.enter_context(system.running(Path(folder, key)))
                settle(system)
                report.idle_mb[key] = system.memory_mb()
                system.suspend()
            jobs = options.jobs or JOBS_PER_SECOND * (WARM_UP_SECONDS + options.seconds)
            runner = Runner(report.systems, options.generator, options.seconds, jobs)
            for sample in runner.samples(loads, options.rounds):
                report.samples.append(sample)
        finally:
            # A second Ctrl-C would leave suspended processes behind.
            signal.signal(signal.SIGINT, signal.SIG_IGN)


def publish(options: argparse.Namespace, machine: str, report: Report, is_complete: bool) -> None:
    date = datetime.date.today().isoformat()
    versions = list(dict.fromkeys(system.version for system in report.systems.values()))
    rounds = f"{options.rounds} × {options.seconds} s" if is_complete else "an incomplete run"
    print(f"{date}; {machine}; {'; '.join(versions)}.\nMedians of {rounds}, with the range in parentheses.\n")
    print(report.markdown(), flush=True)
    if options.json:
        samples = [dataclasses.asdict(sample) for sample in report.samples]
        with open(options.json, "w", encoding="utf-8") as file:
            json.dump({"date": date, "machine": machine, "versions": versions, "samples": samples}, file, indent=1)


def main() -> int:
    options = parse_options()
    machine = describe_machine(options.dir)
    build_missing(options)
    systems, loads = plan(options)
    report = Report(options.rows, [], systems, {})
    try:
        measure(options, loads, report)
    finally:
        if report.samples:
            publish(options, machine, report, len(report.samples) == len(loads) * options.rounds)
    return int(any(sample.error for sample in report.samples))
