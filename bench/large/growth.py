"""Loads the large store, and measures what may depend on its size."""

from __future__ import annotations

import contextlib
import itertools
import os
import random
import shutil
import statistics
import sys
import time
from pathlib import Path

import processes
from launcher import Failed, Mongod, Node

from . import nodes, orders, traffic
from .nodes import Options, report

HOT_ORDERS = 1_000
RANDOM_CLIENTS = 16


def tenth(options: Options) -> int:
    """The number of batches in a tenth of the store."""
    return orders.batches_in(options.gigabytes / 10)


def hot_set(options: Options) -> list[int]:
    return random.Random(1).choices(range(tenth(options) * orders.BATCH), k=HOT_ORDERS)


def hot_costs(node: Node | Mongod, options: Options) -> list[float]:
    """The median CPU time of each kind of request in microseconds."""

    def cost(request: orders.Request) -> float:
        before = processes.precise_seconds(node.pid)
        count = traffic.saturate(node.mongo_port, request, itertools.cycle(hot_set(options)), 1, options.seconds / 20)
        return (processes.precise_seconds(node.pid) - before) / count * 1e6

    nodes.settle(node)
    traffic.saturate(node.mongo_port, orders.query, iter(hot_set(options)), 1, 60)
    return [statistics.median(cost(request) for _ in range(3)) for request in orders.REQUESTS.values()]


def load(name: str, node: Node | Mongod, options: Options) -> None:
    with traffic.connect(node.mongo_port) as client:
        orders.create_indexes(client, "orders")

    loader = traffic.Load()
    cpu = []
    elapsed = memory = 0.0
    hot = []
    for part in range(10):
        began = time.monotonic()
        before = processes.processor_seconds([node.pid])
        loader.run(node.mongo_port, "orders", range(part * tenth(options), (part + 1) * tenth(options)))
        cpu.append(processes.processor_seconds([node.pid]) - before)
        elapsed += time.monotonic() - began
        memory = max(memory, processes.memory_mib(node.pid, "RssAnon"))
        print(f"{name}: {part + 1}/10, {cpu[-1]:.1f} s of CPU, slowest {max(loader.latencies):.2f} s", file=sys.stderr)
        if part in (0, 9):
            hot.append(hot_costs(node, options))

    report(f"{name} load: errors; slowest batch", f"{loader.errors}; {max(loader.latencies):.2f} s")
    report(f"{name} load: elapsed; CPU time; memory", f"{elapsed:.0f} s; {sum(cpu):.0f} s; {memory:.0f} MiB")
    report(f"{name} load: CPU time of the last tenth over the first", f"{cpu[-1] / cpu[0]:.2f}")
    written = traffic.written_bytes(node.pid) / (options.gigabytes * 1e9)
    report(f"{name} load: bytes written over bytes of documents", f"{written:.2f}")
    for request, small, large in zip(orders.REQUESTS, *hot):
        report(f"{name} hot {request}: CPU time at a tenth; at full size", f"{small:.0f} µs; {large:.0f} µs")


def is_missing(folder: Path) -> bool:
    """Whether `folder` lacks a complete store. An incomplete one is removed."""
    if (folder / "loaded").exists():
        return False
    shutil.rmtree(folder, ignore_errors=True)
    return True


def load_jettra(options: Options) -> None:
    folder = options.data / "jettra"
    if is_missing(folder):
        with nodes.jettra(options, folder) as node:
            load("JettraDB", node, options)
        report("JettraDB: size on disk", f"{nodes.disk_bytes(folder) / 1e9:.1f} GB")
        (folder / "loaded").touch()


def load_mongodb(options: Options) -> None:
    folder = options.data / "mongodb"
    if not options.mongod or not is_missing(folder):
        return

    with nodes.mongodb(options, is_limited=not options.quick_peer) as node:
        if options.quick_peer:
            traffic.Load().run(node.mongo_port, "orders", range(10 * tenth(options)))
            with traffic.connect(node.mongo_port) as client:
                orders.create_indexes(client, "orders")
                client.command({"fsync": 1, "$db": "admin"})
        else:
            load("MongoDB", node, options)
    (folder / "loaded").touch()


def evict(folder: Path) -> None:
    """Removes the files from the page cache, where they may be held outside the memory limit."""
    for path in filter(Path.is_file, folder.rglob("*")):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def store(options: Options) -> contextlib.AbstractContextManager[Node]:
    """A node with the large store."""
    load_jettra(options)
    evict(options.data / "jettra")
    return nodes.jettra(options, options.data / "jettra")


def random_access(options: Options) -> None:
    def measure(name: str, node: Node | Mongod) -> None:
        ids = traffic.uniform(10 * tenth(options) * orders.BATCH)
        nodes.settle(node)
        traffic.saturate(node.mongo_port, orders.get, ids, RANDOM_CLIENTS, options.seconds / 2)
        for kind in ("get", "update"):
            count = traffic.saturate(node.mongo_port, orders.REQUESTS[kind], ids, RANDOM_CLIENTS, options.seconds)
            report(f"{name}: uniformly random {kind}s", f"{count / options.seconds:,.0f}/s")

    with store(options) as node:
        measure("JettraDB", node)
    if options.mongod:
        load_mongodb(options)
        evict(options.data / "mongodb")
        with nodes.mongodb(options) as mongod:
            measure("MongoDB", mongod)


def grouping(options: Options) -> None:
    pipeline = [{"$group": {"_id": "$status", "count": {"$sum": 1}, "total": {"$sum": "$total"}}}]
    with store(options) as node, traffic.connect(node.mongo_port) as client:
        began = time.monotonic()
        groups = client.command({"aggregate": "orders", "pipeline": pipeline, "cursor": {}})["cursor"]["firstBatch"]
        if sum(group["count"] for group in groups) != 10 * tenth(options) * orders.BATCH:
            raise Failed(f"orders are missing: {groups}")
        report("Grouping all orders from the disk", f"{time.monotonic() - began:.1f} s")
