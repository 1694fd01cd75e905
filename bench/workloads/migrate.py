"""Compares `jettra-shell migrate` with `mongodump | mongorestore`, and measures its cutover. Prints Markdown.

The source is a replica set of one member with orders of 2,000 bytes and two indexes. Each run has a new standalone
target. Needs Linux, pymongo, and mongod, mongodump and mongorestore on PATH.
"""

from __future__ import annotations

import argparse
import collections
import contextlib
import os
import random
import re
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
import processes
from harness import program
from large import orders
from launcher import Failed, Node
from shop.client import Client
from shop.servers import mongodb

Figures = dict[str, float]
WRITER_INTERVAL = 0.05


def uri(port: int) -> str:
    return f"mongodb://127.0.0.1:{port}/"


def dump_and_restore(source: int, target: int) -> Figures:
    started = time.monotonic()
    command = ["mongodump", "--quiet", "--archive", "--db", "shop", "--uri", uri(source)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as dump:
        subprocess.run(["mongorestore", "--quiet", "--archive", "--uri", uri(target)], stdin=dump.stdout, check=True)
    return {"documents and indexes, s": time.monotonic() - started}


def migrate(shell: str, source: int, target: int, stop_writers: Callable[[], None]) -> Figures:
    """Times the phases by the arrival of the lines that end them."""
    command = [shell, "migrate", uri(source), "--to", uri(target)]
    ends = {"start": time.monotonic()}
    line = ""
    peak = 0.0
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True) as process:
        assert process.stdin and process.stdout
        for line in process.stdout:
            if end := re.match(r"\w+ +(found|built|the copy is verified)", line):
                ends.setdefault(end[1], time.monotonic())
            peak = max(peak, processes.memory_mib(process.pid, "VmHWM") * 2**20 / 1e6)
            if "type 'cutover'" in line:
                stop_writers()
                os.write(process.stdin.fileno(), b"cutover\n")
    if process.returncode != 0:
        raise Failed(f"migrate exited with {process.returncode}: {line}")

    ready = ends["the copy is verified"]
    return {
        "check, s": ends["found"] - ends["start"],
        "documents and indexes, s": ends["built"] - ends["found"],
        "verification, s": ready - ends["built"],
        "pause at the cutover, s": time.monotonic() - ready,
        "peak memory, MB": peak,
    }


def write(source: int, documents: int, rate: int, stopped: threading.Event) -> float:
    """Updates random orders, and returns the rate that it achieved."""
    started = time.monotonic()
    count = 0
    with contextlib.closing(Client(source)) as client:
        while not stopped.wait(max(0, started + count / rate - time.monotonic())):
            ids = [orders.object_id(random.randrange(documents)) for _ in range(max(1, int(rate * WRITER_INTERVAL)))]
            updates = [{"q": {"_id": one}, "u": {"$inc": {"total": 1}}} for one in ids]
            client.command({"update": "orders", "updates": updates})
            count += len(ids)
    return count / (time.monotonic() - started)


def migrate_under_writes(shell: str, source: int, target: int, documents: int, rate: int) -> Figures:
    def stop_writers() -> None:
        stopped.set()
        writer.result()

    stopped = threading.Event()
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write, source, documents, rate, stopped)
        try:
            return migrate(shell, source, target, stop_writers) | {"updates per second": writer.result()}
        finally:
            stopped.set()


@contextlib.contextmanager
def new_target(server: str, root: str, documents: int) -> Iterator[int]:
    """Yields the port of an empty node, and afterwards checks that it has received everything."""
    with tempfile.TemporaryDirectory(dir=root) as folder, Node(server, Path(folder)) as node:
        yield node.mongo_port
        with contextlib.closing(Client(node.mongo_port)) as client:
            found = client.command({"collStats": "orders"})
        if found["count"] != documents or found["nindexes"] != 3:
            raise Failed(f"the target has {found['count']} documents and {found['nindexes']} indexes")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--server", type=program, help="the jettra-server to use (default: build the dist profile)")
    add("--shell", type=program, help="a jettra-shell with the feature migrate (default: likewise)")
    add("--megabytes", type=int, default=1000, help="the size of the documents (default: 1000)")
    add("--rate", type=int, default=500, help="updates per second in the run under writes (default: 500)")
    add("--rounds", type=int, default=3, help="repetitions of each run (default: 3)")
    arguments = parser.parse_args()

    if min(arguments.megabytes, arguments.rate, arguments.rounds) < 1:
        parser.error("--megabytes, --rate and --rounds must be at least 1")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    server = arguments.server or harness.build_server()
    shell = arguments.shell or harness.build("--bin", "jettra-shell", "-F", "jettra-shell/migrate")["jettra-shell"]
    batches = orders.batches_in(arguments.megabytes / 1000)
    documents = batches * orders.BATCH

    results = collections.defaultdict(list)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as root, mongodb("mongod", Path(root, "source")) as source:
        for batch in range(batches):
            source.client.command(orders.insert("orders", batch))
        orders.create_indexes(source.client, "orders")

        port = source.process.port
        runs: dict[str, Callable[[int], Figures]] = {
            "mongodump and mongorestore": lambda target: dump_and_restore(port, target),
            "migrate": lambda target: migrate(shell, port, target, lambda: None),
            "migrate under writes": lambda target: migrate_under_writes(shell, port, target, documents, arguments.rate),
        }
        for name in list(runs) * arguments.rounds:
            source.settle()
            with new_target(server, root, documents) as target:
                for figure, value in runs[name](target).items():
                    results[name, figure].append(value)

    print(f"{harness.version(server)}, {arguments.megabytes} MB, rounds: {arguments.rounds}\n")
    print("| Run | Measurement | Median | Maximum |\n|---|---|--:|--:|")
    for (name, figure), values in results.items():
        print(f"| {name} | {figure} | {statistics.median(values):.1f} | {max(values):.1f} |")
