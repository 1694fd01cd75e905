"""Measures the query engine on a standalone node, verifies every result, and prints Markdown tables.

  spill       a node with a memory limit sorts and groups 200 MB and 2 GB
  concurrent  it answers 100 concurrent aggregations over 40,000 documents of 1 kB
  cursor      it returns 200,000 sorted documents of 1 kB at several batch sizes
  point       CPU time per put, get and small find without a limit, alternating with --baseline

The node loads the data without the limit, and restarts with it. CPU time is the server's. In the first three parts it
includes 50 point reads per second, whose latency is reported. The exit status is 1 after an error or a wrong result.
Needs Linux and about 8 GB in TMPDIR, which must not be in memory.
"""
from __future__ import annotations

import argparse
import contextlib
import json
import math
import multiprocessing
import os
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import harness
import processes
import wire
from launcher import Failed, Node
from limited import memory_limit
from raw_http import connect, request
from wire import integer

DB = "bench"
GROUP_SIZE = 4
# A prime above any number of documents, so that multiplying by it permutes them.
STRIDE = 2_654_435_761
BODY_BYTES = 2_000_000
PROBE_SECONDS = 0.02
MAX_TIME = {"maxTimeMS": 600_000}
GROUP = {"$group": {"_id": "$g", "all": {"$push": "$pad"}}}


def expect(condition: bool, problem: str) -> None:
    if not condition:
        raise Failed(problem)


class Collection:
    """Documents with a unique key `k` in scattered order, a group `g` of four keys, and a text that `k` selects."""

    def __init__(self, name: str, count: float, document_bytes: int) -> None:
        self.name, self.document_bytes = name, document_bytes
        self.groups = max(10, int(count) // GROUP_SIZE)
        self.count = self.groups * GROUP_SIZE
        generator = random.Random(0)
        self.pads = [generator.randbytes((document_bytes - 50) // 2).hex().encode() for _ in range(4099)]

    def pad(self, key: int) -> bytes:
        return self.pads[key % len(self.pads)]

    def document(self, number: int) -> bytes:
        key = number * STRIDE % self.count
        return b'{"_id":"d%08d","k":%d,"g":%d,"pad":"%s"}' % (number, key, key // GROUP_SIZE, self.pad(key))

    def path(self, route: str) -> str:
        return f"/api/{route}?db={DB}&col={self.name}"

    def get(self, number: int) -> bytes:
        return request("GET", f"{self.path('doc')}&id=d{number:08}")

    def load(self, node: Node, model: str) -> None:
        step = max(1, min(10_000, BODY_BYTES // self.document_bytes))
        with connect(node.port) as http:
            http.exchange(request("POST", "/api/dbs", json.dumps({"name": DB, "model": model}).encode()))
            for start in range(0, self.count, step):
                body = b",".join(map(self.document, range(start, min(start + step, self.count))))
                http.exchange(request("POST", self.path("docs"), b"[%s]" % body))

    def sort(self, node: Node, batch_size: int = 0) -> None:
        command = {"find": self.name, "sort": {"k": 1}, **MAX_TIME, **({"batchSize": batch_size} if batch_size else {})}
        key = -1
        for key, row in enumerate(wire.rows(node.mongo_port, DB, command)):
            expect(integer(row[b"k"]) == key and row[b"pad"][4:-1] == self.pad(key), "a sorted row is wrong")
        expect(key + 1 == self.count, f"{key + 1} rows instead of {self.count}")

    def group_ids(self, node: Node, options: dict[str, Any]) -> Iterator[int]:
        for row in wire.rows(node.mongo_port, DB, {"aggregate": self.name, "cursor": {}, **options}):
            group = integer(row[b"_id"])
            pads = sorted(pad[4:-1] for pad in wire.fields(row[b"all"]).values())
            expect(pads == sorted(self.pad(group * GROUP_SIZE + n) for n in range(GROUP_SIZE)), "a group is wrong")
            yield group

    def group(self, node: Node) -> None:
        found = sorted(self.group_ids(node, {"pipeline": [GROUP], **MAX_TIME}))
        expect(found == list(range(self.groups)), "groups are missing or repeated")

    def first_groups(self, node: Node) -> None:
        """Runs with the default timeout."""
        found = list(self.group_ids(node, {"pipeline": [GROUP, {"$sort": {"_id": 1}}, {"$limit": 10}]}))
        expect(found == list(range(10)), "the first groups are wrong")


def probe(node: Node, collection: Collection, pipe: Connection) -> None:
    """Samples point reads and memory until a message arrives. Sends the p99 in ms, the peak in MiB and any error."""
    times, peak, failure = [], 0.0, ""
    try:
        with connect(node.port) as http:
            while True:
                number, began = random.randrange(collection.count), time.monotonic()
                expect(b"d%08d" % number in http.exchange(collection.get(number)), "another document was returned")
                took = time.monotonic() - began
                # A stall also counts for the reads that were due during it.
                times += [took - n * PROBE_SECONDS for n in range(int(took / PROBE_SECONDS) + 1)]
                peak = max(peak, processes.memory_mib(node.pid, "RssAnon"))
                if pipe.poll(PROBE_SECONDS - took % PROBE_SECONDS):
                    break
    except (Failed, OSError) as error:
        failure = f"a point read: {error}"
    pipe.send((1000 * sorted(times)[len(times) * 99 // 100] if times else math.nan, peak, failure))


class Benchmark:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.has_failed = False

    @contextlib.contextmanager
    def limited_node(self, folder: Path, *collections: Collection) -> Iterator[Node]:
        options, began = self.options, time.monotonic()
        with Node(options.server, folder, options.settings) as node:
            for collection in collections:
                collection.load(node, options.model)
            processes.wait_until_idle([node.pid])
        print(f"loaded in {time.monotonic() - began:.0f} s", file=sys.stderr)
        with (
            memory_limit(options.memory_mib << 20, not options.rlimit) as limit,
            Node(options.server, folder, options.settings, limit.launch) as node,
        ):
            print(f"Limited to {options.memory_mib} MiB by {limit.name}.\n")
            print("| workload | CPU | elapsed | peak anonymous memory | p99 of point reads | result |")
            print("|---|--:|--:|--:|--:|---|")
            yield node

    def measure(self, title: str, node: Node, collection: Collection, work: Callable[[Node], None]) -> float:
        """Prints a row. Returns the CPU seconds, or NaN after a failure."""
        processes.wait_until_idle([node.pid])
        # In a thread, the probe would measure waits for the interpreter's lock.
        ours, theirs = multiprocessing.Pipe()
        prober = multiprocessing.get_context("fork").Process(target=probe, args=(node, collection, theirs), daemon=True)
        prober.start()
        cpu, began, failure = processes.processor_seconds([node.pid]), time.monotonic(), ""
        try:
            work(node)
        except (Failed, OSError) as error:
            failure = str(error)
        cpu, elapsed = processes.processor_seconds([node.pid]) - cpu, time.monotonic() - began
        ours.send(None)
        prober.join()
        expect(prober.exitcode == 0, "the probe crashed")
        p99, peak, probe_failure = ours.recv()
        failure = failure or probe_failure
        self.has_failed |= bool(failure)
        result = f"failed: {failure}" if failure else "verified"
        print(f"| {title} | {cpu:.2f} s | {elapsed:.1f} s | {peak:.0f} MiB | {p99:.1f} ms | {result} |", flush=True)
        return math.nan if failure else cpu

    def spill(self, folder: Path) -> None:
        size = self.options.document_bytes
        small = Collection("small", 200e6 * self.options.scale / size, size)
        large = Collection("large", 10 * small.count, size)
        with self.limited_node(folder, small, large) as node:
            for name in ("sort", "group"):
                base, tenfold = (
                    self.measure(f"{name} {one.count * size / 1e6:,.0f} MB", node, one, getattr(one, name))
                    for one in (small, large)
                )
                print(f"| {name}, ratio | {ratio(tenfold, base):.1f} | | | | |")

    def concurrent(self, folder: Path) -> None:
        collection, clients = Collection("c", 40_000 * self.options.scale, 1000), self.options.clients

        def work(node: Node) -> None:
            with ThreadPoolExecutor(clients) as pool:
                queries = [pool.submit(collection.first_groups, node) for _ in range(clients)]
            if errors := [error for query in queries if (error := query.exception())]:
                raise Failed(f"{len(errors)} errors, such as: {errors[0]}")

        with self.limited_node(folder, collection) as node:
            self.measure(f"{clients} aggregations of {collection.count:,} documents", node, collection, work)

    def cursor(self, folder: Path) -> None:
        collection = Collection("c", 200_000 * self.options.scale, 1000)
        with self.limited_node(folder, collection) as node:
            for size in self.options.batch_sizes:
                title = f"{collection.count:,} sorted documents, batch size {size or 'unset'}"
                self.measure(title, node, collection, partial(collection.sort, batch_size=size))

    def point(self, folder: Path) -> None:
        options = self.options
        collection = Collection("c", 2000 * options.scale, 256)
        programs = {"server": (options.server, options.settings)}
        if options.baseline:
            programs["baseline"] = (options.baseline, {})
        with contextlib.ExitStack() as stack:
            nodes = {
                name: stack.enter_context(Node(program, folder / name, settings))
                for name, (program, settings) in programs.items()
            }
            for node in nodes.values():
                collection.load(node, options.model)
                node.http.call("POST", "/api/index", {"db": DB, "col": "c", "field": "g"})
            print(f"CPU time per HTTP request: the median and the range of {options.rounds} rounds.\n")
            print("| request | server | baseline | ratio |\n|---|--:|--:|--:|")
            for kind in ("get", "find", "put"):
                samples: dict[str, list[float]] = {name: [] for name in nodes}
                for round_ in range(options.rounds):
                    requests = point_requests(kind, collection, round_)
                    for name in sorted(nodes, reverse=round_ % 2 == 1):
                        samples[name].append(cpu_microseconds(nodes[name], requests))
                medians = [statistics.median(one) for one in samples.values()]
                cells = [f"{statistics.median(one):.0f} µs ({min(one):.0f}–{max(one):.0f})" for one in samples.values()]
                cells += [f"{ratio(*medians):.2f}"] if options.baseline else ["", ""]
                print(f"| {kind} | {' | '.join(cells)} |", flush=True)


def point_requests(kind: str, collection: Collection, round_: int) -> list[tuple[bytes, bytes]]:
    """The requests of a round, each with a part of its response. Reads are repeated, because CPU time is in ticks."""
    numbers = range(collection.count)
    if kind == "get":
        return [(collection.get(n), b"d%08d" % n) for n in numbers] * 4
    if kind == "find":
        query = partial(request, "POST", collection.path("query"))
        return [(query(b'{"filter":{"g":%d}}' % (n // GROUP_SIZE)), b'"k":%d,' % n) for n in numbers] * 2
    bodies = (collection.document(n)[:-1] + b',"round":%d}' % round_ for n in numbers)
    return [(request("POST", collection.path("doc"), body), b'"rev"') for body in bodies]


def cpu_microseconds(node: Node, requests: list[tuple[bytes, bytes]]) -> float:
    with connect(node.port) as http:
        began = processes.processor_seconds([node.pid])
        for data, wanted in requests:
            expect(wanted in http.exchange(data), "a response is wrong")
        return (processes.processor_seconds([node.pid]) - began) * 1e6 / len(requests)


def ratio(value: float, base: float) -> float:
    return value / base if base else math.nan


def main() -> int:
    parts = ["spill", "concurrent", "cursor", "point"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", type=os.path.abspath, help="the binary; by default the dist profile is built")
    parser.add_argument("--baseline", type=os.path.abspath, help="a second binary for `point`")
    parser.add_argument("--only", choices=parts, action="append", help="run this part; may be repeated")
    parser.add_argument("--scale", type=float, default=1, help="a factor for all numbers of documents")
    parser.add_argument("--model", choices=["json", "bson"], default="bson")
    parser.add_argument("--settings", type=json.loads, default={}, help="more settings for --server, as JSON")
    parser.add_argument("--memory-mib", type=int, default=512)
    parser.add_argument("--rlimit", action="store_true", help="use RLIMIT_DATA even if a cgroup is available")
    parser.add_argument("--document-bytes", type=int, default=4000, help="for `spill`; the default is 4000")
    parser.add_argument("--clients", type=int, default=100, help="for `concurrent`")
    parser.add_argument("--batch-sizes", type=int, nargs="+", default=[0, 1000, 100, 10], help="0 leaves it unset")
    parser.add_argument("--rounds", type=int, default=5, help="for `point`")
    options = parser.parse_args()
    options.server = options.server or harness.build_server()
    benchmark = Benchmark(options)
    for part in options.only or parts:
        print(f"\n## {part}\n", flush=True)
        try:
            with tempfile.TemporaryDirectory() as folder:
                getattr(benchmark, part)(Path(folder))
        except (Failed, OSError) as error:
            print(f"\nfailed: {error}")
            benchmark.has_failed = True
    return int(benchmark.has_failed)
