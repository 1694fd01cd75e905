"""Measures the CPU time of `$setWindowFields` on JettraDB and MongoDB, and prints a Markdown table.

Each shape runs on both servers, and on JettraDB also with ten times the rows and with ten times the frame. A `$group`
sums the results, which must agree; the last shape returns whole documents instead. Needs Linux and pymongo.
"""
from __future__ import annotations

import argparse
import math
import random
import statistics
import tempfile
from datetime import datetime, timedelta
from pathlib import Path

import harness
from harness import program
from shop import servers
from shop.data import Document
from shop.measuring import timed

FRAME_ROWS = 100
PARTITIONS = 4
ROUNDS = 3
BATCH = 5000


def shapes(frame: int) -> dict[str, list[Document]]:
    def pipeline(function: Document, partition: str = "$sensor") -> list[Document]:
        stage = {"partitionBy": partition, "sortBy": {"time": 1}, "output": {"v": function}}
        return [{"$setWindowFields": stage}, {"$group": {"_id": None, "v": {"$sum": "$v"}}}]

    running = {"$sum": "$x", "window": {"documents": ["unbounded", "current"]}}
    rows = {"window": {"documents": [-frame, 0]}}
    seconds = {"window": {"range": [-frame * PARTITIONS, 0], "unit": "second"}}
    return {
        "rank": pipeline({"$rank": {}}),
        "rank, partitions of 5": pipeline({"$rank": {}}, "$batch"),
        "shift": pipeline({"$shift": {"output": "$x", "by": -frame}}),
        "running sum": pipeline(running),
        "mean of the partition": pipeline({"$avg": "$x"}),
        "moving mean": pipeline({"$avg": "$x", **rows}),
        "sum over a time range": pipeline({"$sum": "$x", **seconds}),
        "moving maximum": pipeline({"$max": "$x", **rows}),
        "moving covariance": pipeline({"$covariancePop": ["$x", "$batch"], **rows}),
        "moving median": pipeline({"$median": {"input": "$x", "method": "approximate"}, **rows}),
        "exponential mean": pipeline({"$expMovingAvg": {"input": "$x", "N": frame}}),
        "running sum, whole documents": pipeline(running)[:1],
    }


def load(server: servers.Server, collection: str, count: int) -> None:
    generator = random.Random(1)
    seconds = generator.sample(range(count), count)
    for start in range(0, count, BATCH):
        documents = [
            {
                "_id": n,
                "sensor": f"sensor-{n % PARTITIONS}",
                "batch": n // 5,
                "time": datetime(2025, 1, 1) + timedelta(seconds=seconds[n]),
                "x": generator.randrange(100_000) / 100,
                "note": generator.randbytes(60).hex(),
            }
            for n in range(start, min(start + BATCH, count))
        ]
        server.client.command({"insert": collection, "documents": documents})


def aggregate(collection: str, pipeline: list[Document]) -> Document:
    return {"aggregate": collection, "pipeline": pipeline, "cursor": {}}


def cpu_ms(server: servers.Server, command: Document) -> float:
    samples: list[tuple[float, float]] = []
    for _ in range(ROUNDS):
        with timed(server, samples):
            for _reply in server.client.replies(server.client.encode(command)):
                pass
    return 1000 * statistics.median(cpu for cpu, _ in samples)


def measure(name: str, ours: servers.Server, theirs: servers.Server) -> str:
    """A row of the table. Comparing the first result is also the warm-up."""
    pipeline = shapes(FRAME_ROWS)[name]
    first = aggregate("base", [*pipeline, {"$limit": 1}])
    results = [server.client.command(first)["cursor"]["firstBatch"][0]["v"] for server in (ours, theirs)]
    if not math.isclose(results[0], results[1], rel_tol=1e-6):
        raise SystemExit(f"{name}: the results differ: {results}")

    base = cpu_ms(ours, aggregate("base", pipeline))
    reference = cpu_ms(theirs, aggregate("base", pipeline))
    rows = cpu_ms(ours, aggregate("tenfold", pipeline)) / base
    wider = shapes(10 * FRAME_ROWS)[name]
    frame = "" if wider == pipeline else f"{cpu_ms(ours, aggregate('base', wider)) / base:.1f}"
    return f"| {name} | {base:.0f} ms | {reference:.0f} ms | {base / reference:.2f} | {rows:.1f} | {frame} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=program, help="the binary; by default the dist profile is built")
    parser.add_argument("--mongod", type=program, default="mongod")
    parser.add_argument("--documents", type=int, default=30_000, help="the base size; the default is 30000")
    options = parser.parse_args()
    if options.documents < 1:
        parser.error("--documents must be positive")
    binary = options.server or harness.build_server()

    with (
        tempfile.TemporaryDirectory() as folder,
        servers.jettra(binary, Path(folder, "jettra"), {}) as ours,
        servers.mongodb(options.mongod, Path(folder, "mongodb")) as theirs,
    ):
        load(ours, "tenfold", 10 * options.documents)
        for server in (ours, theirs):
            load(server, "base", options.documents)
            server.settle()
            server.measure_idle_rate()

        print("| shape | JettraDB | MongoDB | ratio | 10× rows | 10× frame |\n|---|--:|--:|--:|--:|--:|")
        for name in shapes(FRAME_ROWS):
            print(measure(name, ours, theirs), flush=True)
