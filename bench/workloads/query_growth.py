"""Measures how the cost of queries grows with their input, and prints a Markdown table.

Each workload runs on a fresh standalone node at a base size and at ten times that size. The figures are the CPU time of
the server process per run and the growth of its peak resident memory, so other load on the machine hardly affects
them. A linear workload has a ratio of about 10. Needs Linux.
"""
from __future__ import annotations

import argparse
import http.client
import json
from collections.abc import Callable
from typing import Any

import harness
import processes
from launcher import INHERITING, Node

# A workload is repeated until it has used this much CPU time, since the kernel counts in ticks of 10 ms.
MIN_CPU_SECONDS = 0.3


class Client:
    """A client of a standalone node."""

    def __init__(self, port: int) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=700)

    def post(self, path: str, body: Any, status: int = 200) -> Any:
        self.connection.request("POST", path, body if isinstance(body, bytes) else json.dumps(body).encode())
        response = self.connection.getresponse()
        text = response.read()
        if response.status != status:
            raise SystemExit(f"{path}: expected {status}, received {response.status} {text[:300]!r}")
        return json.loads(text)

    def command(self, text: str, options: str = "") -> Any:
        return self.post(f"/api/command?db=t&timeout=600{options}", {"command": text})

    def load(self, collection: str, documents: list[dict[str, Any]]) -> None:
        for start in range(0, len(documents), 1000):
            self.post(f"/api/docs?db=t&col={collection}", documents[start : start + 1000])


def expect(result: Any, wanted: Any) -> None:
    if result != wanted:
        raise SystemExit(f"expected {wanted}, received {result}")


# Prepares a node for a size, and returns the work to measure.
Workload = Callable[[Client, int], Callable[[], None]]


def parameters(node: Client, size: int) -> Callable[[], None]:
    body = b'{"command":"SELECT ? FROM c","params":[' + b"0," * (size - 1) + b"0]}"
    return lambda: expect(node.post("/api/command?db=t", body, 400)["error"]["code"], "bad_request")


def multikey_count(node: Client, size: int) -> Callable[[], None]:
    node.command("db.c.createIndex({l: 1})")
    node.load("c", [{"l": list(range(size))}])
    return lambda: expect(node.command("db.c.countDocuments({l: {$gte: 0}})")["count"], 1)


def lookup(join: str) -> Workload:
    def prepare(node: Client, size: int) -> Callable[[], None]:
        for collection in "ab":
            node.load(collection, [{"_id": f"{n:06}", "k": n} for n in range(size)])
        text = f'db.a.aggregate([{{$lookup: {{from: "b", {join}, as: "r"}}}}, {{$unwind: "$r"}}, {{$count: "n"}}])'
        return lambda: expect(node.command(text), [{"n": size}])

    return prepare


def sql_join(condition: str, is_indexed: bool) -> Workload:
    """A join in which each document of `a` matches two of `b`."""

    def prepare(node: Client, size: int) -> Callable[[], None]:
        node.load("a", [{"n": n, "refs": [f"{n:06}", f"{n + 1:06}"]} for n in range(size)])
        node.load("b", [{"_id": f"{n:06}", "n": n, "m": n - 1} for n in range(size + 1)])
        for field in "nm" if is_indexed else "":
            node.command(f"CREATE INDEX ON b ({field})")
        return lambda: expect(node.command(f"SELECT COUNT(*) AS n FROM a JOIN b ON {condition}"), [{"n": 2 * size}])

    return prepare


def updates_in_transaction(node: Client, size: int) -> Callable[[], None]:
    node.load("c", [{"_id": str(n), "n": 0} for n in range(size)])

    def work() -> None:
        transaction = node.post("/api/tx/begin", b"")["txID"]
        for n in range(size):
            expect(node.command(f"UPDATE c SET n = n + 1 WHERE _id = '{n}'", f"&tx={transaction}")["modified"], 1)
        node.post(f"/api/tx/commit?txID={transaction}", b"")

    return work


WORKLOADS: dict[str, tuple[str, int, Workload]] = {
    "params": ("too many `params`, rejected", 800_000, parameters),
    "multikey": ("count through a multikey index, elements", 1000, multikey_count),
    "lookup": ("`$lookup` without an index, rows per side", 1000, lookup('localField: "k", foreignField: "k"')),
    "lookup-expr": (
        "`$lookup` on `$expr` equality, rows per side",
        1000,
        lookup('let: {v: "$k"}, pipeline: [{$match: {$expr: {$eq: ["$k", "$$v"]}}}]'),
    ),
    "join-any": ("SQL join on `ANY`, rows per side", 2000, sql_join("b._id = ANY(a.refs)", False)),
    "join-range": ("SQL join on an indexed range", 2000, sql_join("b.n BETWEEN a.n AND a.n + 1", True)),
    "join-scan": ("SQL join on a range without an index", 2000, sql_join("b.n BETWEEN a.n AND a.n + 1", False)),
    "join-or": ("SQL join on `OR`", 2000, sql_join("b.n = a.n OR b.m = a.n", True)),
    "transaction": ("`UPDATE`s by `_id` in one transaction", 1000, updates_in_transaction),
}


def measure(program: str, workload: Workload, size: int) -> tuple[float, float]:
    """CPU seconds per run, and the MiB by which the first run raised the peak of resident memory."""
    with Node(program, None, {"MongoPort": None}, INHERITING) as node:
        work = workload(Client(node.port), size)
        processes.wait_until_idle([node.pid])
        peak = processes.memory_mib(node.pid, "VmHWM")
        began = processes.processor_seconds([node.pid])
        runs = 1
        work()
        growth = processes.memory_mib(node.pid, "VmHWM") - peak
        while (seconds := processes.processor_seconds([node.pid]) - began) < MIN_CPU_SECONDS:
            work()
            runs += 1
        return seconds / runs, growth


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", help="the binary to measure; by default the dist profile is built")
    parser.add_argument("--scale", type=float, default=1, help="a factor for all sizes")
    parser.add_argument("--only", choices=list(WORKLOADS), action="append", help="run this workload; may be repeated")
    options = parser.parse_args()
    program = options.server or harness.build_server()
    print("| workload | size | CPU | CPU at 10× | ratio | added peak memory at 10× |\n|---|--:|--:|--:|--:|--:|")
    for name in options.only or WORKLOADS:
        title, base, workload = WORKLOADS[name]
        size = int(base * options.scale)
        (small, _), (large, memory) = (measure(program, workload, n) for n in (size, 10 * size))
        figures = f"{small:.3f} s | {large:.3f} s | {large / small:.1f} | {memory:.0f} MiB"
        print(f"| {title} | {size} | {figures} |", flush=True)
