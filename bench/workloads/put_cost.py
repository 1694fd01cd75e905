"""Counts the work of a put on three nodes together, and prints Markdown.

Kernel events come from perf, which needs root.
Instructions and allocations come from a second, much slower run under callgrind."""

from __future__ import annotations

import argparse
import contextlib
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import counters
import harness
from jettra import Jettra
from launcher import Launch
from puts import put
from raw_http import Client, connect
from system import System

WARM_UP_PUTS = 100


@contextlib.contextmanager
def connected(system: System, count: int) -> Iterator[list[Client]]:
    leader = system.port(system.leader(), "http")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(leader)) for _ in range(count)]
        put(clients, max(count, WARM_UP_PUTS))
        yield clients


def measure(program: str, tool: counters.Tool, puts: int, options: argparse.Namespace) -> Iterator[list[float]]:
    """Yields the tool's counts per put, for each number of clients."""
    with contextlib.ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="jettra-bench-", dir=options.dir))
        system = Jettra("JettraDB", program)
        system.launch = Launch(prefix=tool.launcher(folder), has_own_session=True)
        # A node under callgrind is too slow for the default timeouts.
        system.settings.update(ElectionMinMs=8000, ElectionMaxMs=9000)

        cleanup.enter_context(system.running(Path(folder)))
        for count in options.clients:
            with connected(system, count) as clients, tool.counting(system.pids(), folder) as totals:
                put(clients, puts)
            yield [total / puts for total in totals]


def report(program: str, options: argparse.Namespace, tools: list[tuple[counters.Tool, int]]) -> None:
    results = [list(measure(program, tool, puts, options)) for tool, puts in tools]
    for row, clients in enumerate(options.clients):
        cells = [f"{count:,.{int(count < 100)}f}" for result in results for count in result[row]]
        print(f"| {os.path.basename(program)} | {clients} | {' | '.join(cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("servers", nargs="*", type=os.path.abspath, help="jettra-server binaries (default: build one)")
    add("--clients", type=int, nargs="+", default=[1, 64], help="numbers of clients (default: 1 64)")
    add("--puts", type=int, default=5000, help="puts under perf; 0 skips that run (default: 5000)")
    add("--traced-puts", type=int, default=640, help="puts under callgrind; 0 skips that run (default: 640)")
    add("--dir", type=os.path.abspath, default="/var/tmp", help="a folder on a disk (default: /var/tmp)")
    options = parser.parse_args()
    servers = options.servers or [harness.build_server()]

    wanted = [(counters.Perf(), options.puts), (counters.Callgrind(), options.traced_puts)]
    tools = [(tool, puts) for tool, puts in wanted if puts > 0]
    columns = [column for tool, _ in tools for column in tool.columns]
    print(f"| Program | Clients | {' | '.join(columns)} |\n|---|{'--:|' * (1 + len(columns))}")
    for program in servers:
        report(program, options, tools)
