"""Many streams, collections and cores, on a small store."""

from __future__ import annotations

import contextlib
import functools
import os
import resource
import selectors
import statistics
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import bson
import processes
import wire
from launcher import Failed, Node

from . import nodes, orders, traffic
from .members import scratch
from .nodes import Options, report

STREAMS = 1_000
COLLECTIONS = 10_000


def write_cost(node: Node, options: Options) -> str:
    def cost() -> float:
        before = processes.precise_seconds(node.pid)
        count = traffic.saturate(node.mongo_port, orders.update, traffic.uniform(10_000), 1, options.seconds / 10)
        return (processes.precise_seconds(node.pid) - before) / count

    nodes.settle(node)
    return f"{statistics.median(cost() for _ in range(5)) * 1e6:.0f} µs"


@contextlib.contextmanager
def idle_streams(node: Node) -> Iterator[None]:
    """Watches collections that nobody writes. As in a driver, each stream always has a `getMore` in flight."""
    done = threading.Event()
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for n in range(STREAMS):
            client = stack.enter_context(traffic.connect(node.mongo_port))
            cursor = client.command({"aggregate": f"idle{n}", "pipeline": [{"$changeStream": {}}], "cursor": {}})
            request = client.encode({"getMore": cursor["cursor"]["id"], "collection": f"idle{n}"})
            client.socket.sendall(request)
            selector.register(client.socket, selectors.EVENT_READ, (client, request))

        def poll() -> None:
            while not done.is_set():
                for client, request in (key.data for key, _ in selector.select(0.1)):
                    if b"errmsg" in (reply := wire.receive(client.input)):
                        raise Failed(bson.decode(reply)["errmsg"])
                    client.socket.sendall(request)

        stack.callback(stack.enter_context(ThreadPoolExecutor()).submit(poll).result)
        stack.callback(done.set)
        yield


def create_collections(node: Node) -> None:
    index = {"key": {"at": 1}, "name": "at", "expireAfterSeconds": 3_600}
    with traffic.connect(node.mongo_port) as client:
        # The collections that a database starts with count towards the limit.
        node.http.call("PUT", "/api/cluster/settings", {"maxCollections": 2 * COLLECTIONS})
        for n in range(COLLECTIONS):
            client.command({"createIndexes": f"c{n}", "indexes": [index]})


def streams_and_collections(options: Options) -> None:
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))

    with scratch(options) as folder, nodes.jettra(options, folder) as node:
        traffic.Load().run(node.mongo_port, "orders", range(20))
        report("CPU time per update", write_cost(node, options))
        with idle_streams(node):
            report(f"The same with {STREAMS:,} idle change streams", write_cost(node, options))

        seconds = traffic.timed(lambda: create_collections(node))
        report(f"The same with {COLLECTIONS:,} collections (created in {seconds:.0f} s)", write_cost(node, options))


def parallel_scan(options: Options) -> None:
    """The orders fit into the page cache, but not into the node's cache."""
    cores = sorted(os.sched_getaffinity(0))
    with scratch(options) as folder:
        with nodes.jettra(options, folder) as node:
            traffic.Load().run(node.mongo_port, "orders", range(orders.batches_in(min(1, options.gigabytes))))
            nodes.settle(node)

        for count in (1, 2):
            # The node inherits the cores.
            os.sched_setaffinity(0, cores[:count])
            with nodes.jettra(options, folder) as node, traffic.connect(node.mongo_port) as client:
                os.sched_setaffinity(0, cores)
                find = {"find": "orders", "filter": {"address.city": "-"}}
                times = [traffic.timed(functools.partial(client.command, find)) for _ in range(7)]
            report(f"An unindexed filter on {count} of the cores", f"{statistics.median(times):.3f} s")
