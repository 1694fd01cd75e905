"""The latency of light traffic beside background jobs on the large store."""

from __future__ import annotations

import time
from collections.abc import Callable

from launcher import Node
from shop.client import DURABLE

from . import growth, nodes, orders, traffic
from .nodes import Options, report

# The jobs that change data work on a second collection, so that the store can be used again.
SCRATCH = "scratch"


def jobs(node: Node, options: Options) -> dict[str, Callable[[], object]]:
    state = options.data / "jettra/data/state"

    def command(body: dict[str, object]) -> None:
        with traffic.connect(node.mongo_port) as client:
            client.command(body | DURABLE)

    def scrub() -> None:
        node.http.call("PUT", "/api/cluster/settings", {"scrubIntervalMs": 1_000})
        nodes.wait("the scrub starts", lambda: node.http.metric("jettra_scrub_progress") > 0)
        time.sleep(options.seconds)
        node.http.call("PUT", "/api/cluster/settings", {"scrubIntervalMs": 0})

    def backup() -> None:
        file = node.http.call("POST", "/api/backup?db=shop")["file"]
        node.http.call("DELETE", f"/api/backup?file={file}")

    def delete() -> None:
        oldest = {"_id": {"$lt": orders.object_id(growth.tenth(options) * orders.BATCH // 5)}}
        command({"delete": SCRATCH, "deletes": [{"q": oldest, "limit": 0}]})

    def purge() -> None:
        node.http.call("POST", f"/api/history/purge?db=shop&col={SCRATCH}")
        nodes.wait("the purge ends", lambda: not node.http.call("GET", "/api/history?db=shop")["purging"])

    def drop() -> None:
        before = nodes.disk_bytes(state)
        end = time.monotonic() + 3 * options.seconds
        node.http.call("PUT", "/api/cluster/settings", {"recoveryWindowMs": 0})
        command({"drop": SCRATCH})
        nodes.wait("space is released", lambda: nodes.disk_bytes(state) < before * 0.95 or time.monotonic() > end)
        nodes.settle(node)
        report("Space that the drop freed", f"{(before - nodes.disk_bytes(state)) / 1e9:.2f} GB")
        node.http.call("PUT", "/api/cluster/settings", {"recoveryWindowMs": 3_600_000})

    index = {"createIndexes": SCRATCH, "indexes": [{"key": {"number": 1}, "name": "number"}]}
    return {
        "no job": lambda: time.sleep(options.seconds),
        "an index build": lambda: command(dict(index)),
        "a large delete": delete,
        "a purge": purge,
        "a drop": drop,
        "a scrub": scrub,
        "a backup": backup,
    }


def measure(options: Options) -> None:
    hot = growth.hot_set(options)
    with growth.store(options) as node:
        with traffic.connect(node.mongo_port) as client:
            client.command({"drop": SCRATCH})
        traffic.Load().run(node.mongo_port, SCRATCH, range(growth.tenth(options)))
        traffic.saturate(node.mongo_port, orders.query, iter(hot), 1, 60)

        for name, job in jobs(node, options).items():
            nodes.settle(node)
            seconds, latencies = traffic.beside(node.mongo_port, hot, job)
            figures = [*map(traffic.p99, latencies), max(map(max, latencies))]
            result = "; ".join(f"{figure * 1e3:.1f} ms" for figure in figures)
            report(f"Beside {name} ({seconds:.0f} s): p99 of queries; p99 of updates; slowest", result)
