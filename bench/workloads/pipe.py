"""Reads a large collection through the shell: into a pipe, compared with mongoexport on the same node, and up to the
first page at a terminal. Prints Markdown. Fails if a result is incomplete."""

from __future__ import annotations

import argparse
import contextlib
import fcntl
import itertools
import os
import pty
import select
import shutil
import statistics
import struct
import subprocess
import sys
import tempfile
import termios
import time
from dataclasses import dataclass
from pathlib import Path

import harness
import processes
from launcher import Failed, Node
from shop.client import Client
from shop.data import Dataset

STATEMENTS = ["db.orders.find()", "SELECT * FROM orders", "find orders --limit 0", "aggregate orders []"]
PROMPT = b"jettra"
# The number of the first order, which shows that a page has rows.
FIRST_ROW = b"N0"


@dataclass
class Transfer:
    seconds: float
    cpu_seconds: float
    peak_mb: float
    node_growth_mib: float
    output_mb: float


def load(node: Node, count: int) -> None:
    orders = Dataset(count).collections()["orders"]
    with contextlib.closing(Client(node.mongo_port)) as client:
        while batch := list(itertools.islice(orders, 2000)):
            client.command({"insert": "orders", "documents": batch})
    processes.wait_for_compactions([node.pid], limit=600)


def environment(folder: Path) -> dict[str, str]:
    """Keeps the shell's history and settings in `folder`."""
    return {"PATH": os.environ["PATH"], "HOME": str(folder), "TERM": "xterm", "LANG": "C.UTF-8"}


def transfer(command: list[str], node: Node, count: int, folder: Path) -> Transfer:
    # The peak memory of a direct child would include that of this process before the exec.
    usage = folder / "usage"
    timed = ["time", "--format", "%U %S %M", "--output", str(usage), *command]

    with processes.Peak([node.pid]) as growth:
        began = time.monotonic()
        with subprocess.Popen(timed, stdout=subprocess.PIPE, env=environment(folder)) as reader:
            lines, size = map(int, subprocess.check_output(["wc", "--lines", "--bytes"], stdin=reader.stdout).split())
        seconds = time.monotonic() - began
    if reader.returncode or lines != count:
        raise Failed(f"{command} exited with {reader.returncode} after {lines} of {count} lines")

    user, system, peak_kib = map(float, usage.read_text().split())
    return Transfer(seconds, user + system, peak_kib * 1024 / 1e6, growth.most, size / 1e6)


def read_until(terminal: int, first: bytes, then: bytes) -> None:
    screen = b""
    while then not in screen.partition(first)[2]:
        if not select.select([terminal], [], [], 60)[0]:
            raise Failed(f"the terminal does not show {first!r} and {then!r}: {screen[-600:]!r}")
        screen += os.read(terminal, 1 << 16)


def first_page_ms(shell: list[str], statement: str, folder: Path) -> float:
    """The time from entering the first query of a session to the prompt after its first page."""
    terminal, device = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 40, 120, 0, 0))
    process = subprocess.Popen(
        shell, stdin=device, stdout=device, stderr=device, env=environment(folder), start_new_session=True
    )
    try:
        read_until(terminal, PROMPT, b"> ")
        os.write(terminal, b"use shop\r")
        read_until(terminal, b":shop", b"> ")

        began = time.monotonic()
        os.write(terminal, f"{statement};\r".encode())
        read_until(terminal, FIRST_ROW, PROMPT)
        return (time.monotonic() - began) * 1000
    finally:
        process.kill()
        process.wait()
        os.close(terminal)
        os.close(device)


def measure(given: argparse.Namespace, node: Node, folder: Path) -> None:
    shell = [given.shell, node.http.url]
    commands = {statement: [*shell, "--format", "ndjson", "-c", f"use shop; {statement}"] for statement in STATEMENTS}
    if given.mongoexport:
        address = f"mongodb://127.0.0.1:{node.mongo_port}/shop"
        commands["mongoexport"] = [given.mongoexport, "--quiet", "--uri", address, "--collection", "orders"]

    samples: dict[str, list[Transfer]] = {name: [] for name in commands}
    for _, name in itertools.product(range(given.rounds), commands):
        samples[name].append(transfer(commands[name], node, given.documents, folder))
        print(name, samples[name][-1], file=sys.stderr)

    print(f"{given.documents:,} orders; the median time and the highest memory of {given.rounds} rounds.\n")
    print("| Reader | Seconds | Its CPU seconds | Its peak MB | Node's growth, MiB | Output MB | First page, ms |")
    print("|---|--:|--:|--:|--:|--:|--:|")
    for name, runs in samples.items():
        pages = [first_page_ms(shell, name, folder) for _ in runs if name in STATEMENTS]
        figures = [
            statistics.median(run.seconds for run in runs),
            statistics.median(run.cpu_seconds for run in runs),
            max(run.peak_mb for run in runs),
            max(run.node_growth_mib for run in runs),
            runs[0].output_mb,
        ]
        page = f"{statistics.median(pages):.0f}" if pages else ""
        print(f"| `{name}` | {' | '.join(f'{figure:.1f}' for figure in figures)} | {page} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=os.path.abspath, help="a jettra-server binary; built by default")
    parser.add_argument("--shell", type=os.path.abspath, help="a jettra-shell binary; built by default")
    parser.add_argument("--mongoexport", default=shutil.which("mongoexport"), help="skipped if it is not installed")
    parser.add_argument("--documents", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--dir", default="/var/tmp", help="the parent of the temporary data directory")
    given = parser.parse_args()
    if given.documents < 100 or given.rounds < 1:
        parser.error("use at least 100 documents and one round")
    if not shutil.which("time"):
        parser.error("GNU time is not installed")

    if not given.server or not given.shell:
        built = harness.build("--bin", "jettra-server", "--bin", "jettra-shell")
        given.server = given.server or built["jettra-server"]
        given.shell = given.shell or built["jettra-shell"]

    with tempfile.TemporaryDirectory(dir=given.dir) as name, Node(given.server, Path(name, "node")) as node:
        load(node, given.documents)
        measure(given, node, Path(name))
