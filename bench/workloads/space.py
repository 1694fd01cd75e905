"""Measures the size of a node's tables under steady writes with constant live data, and prints Markdown.

Fails if the tables ever exceed twice the live data and history plus 256 MiB, or if the node does not sustain the rate.
Needs pymongo.
"""

from __future__ import annotations

import argparse
import base64
import json
import random
import struct
import sys
import tempfile
import time
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import harness
from bson import ObjectId
from large.nodes import disk_bytes
from launcher import HOST, Node
from pymongo import MongoClient, ReplaceOne
from pymongo.database import Database

KINDS = ["ttl", "queue", "capped", "overwrite"]
MIB = 1 << 20
ALLOWANCE_BYTES = 256 * MIB
BATCH_BYTES = 1_000_000
# Texts are slices of this many random characters, so they cost little CPU time and do not compress.
POOL_BYTES = 32 * MIB
# A slower run does not show that the bound holds at the requested rate.
MIN_RATE_SHARE = 0.9
PROGRESS_SECONDS = 20


@dataclass(frozen=True)
class Sample:
    """Sizes in bytes."""

    tables: int
    live: int
    history: int
    garbage: int

    @property
    def bound(self) -> int:
        return 2 * (self.live + self.history) + ALLOWANCE_BYTES

    def cells(self) -> str:
        return " | ".join(f"{n / MIB:,.0f}" for n in (self.tables, self.live, self.history, self.garbage, self.bound))


class Traffic:
    """Writes one kind of traffic to the collection of that name."""

    def __init__(self, database: Database[dict[str, Any]], kind: str, options: argparse.Namespace) -> None:
        self.kind = kind
        self.text_bytes: int = options.document_bytes
        self.has_random_ids: bool = options.random_ids
        self.live_documents = int(options.live * 1e6) // self.text_bytes
        self.written_documents = 0
        self.random = random.Random(0)
        self.pool = base64.b64encode(self.random.randbytes(POOL_BYTES // 4 * 3)).decode()

        cap: dict[str, Any] = {"capped": True, "size": int(options.live * 1e6)} if kind == "capped" else {}
        self.collection = database.create_collection(kind, **cap)
        if kind == "ttl":
            self.collection.create_index("at", expireAfterSeconds=round(options.live / options.rate))

    @property
    def written_bytes(self) -> int:
        return self.written_documents * self.text_bytes

    def identifier(self, number: int) -> ObjectId:
        # Multiplying by an odd number permutes the 32-bit integers.
        prefix = number * 0x9E3779B1 % 2**32 if self.has_random_ids else 0
        return ObjectId(struct.pack(">IQ", prefix, number))

    def document(self, number: int, now: datetime) -> dict[str, Any]:
        start = self.random.randrange(POOL_BYTES - self.text_bytes)
        return {"_id": self.identifier(number), "at": now, "text": self.pool[start : start + self.text_bytes]}

    def write_batch(self) -> None:
        now = datetime.now(timezone.utc)
        numbers = range(self.written_documents, self.written_documents + BATCH_BYTES // self.text_bytes)
        self.written_documents = numbers.stop
        is_filled = numbers.start >= self.live_documents

        if self.kind == "overwrite" and is_filled:
            documents = [self.document(n, now) for n in self.random.sample(range(self.live_documents), len(numbers))]
            self.collection.bulk_write([ReplaceOne({"_id": new["_id"]}, new) for new in documents], ordered=False)
            return

        self.collection.insert_many([self.document(n, now) for n in numbers])
        if self.kind == "queue" and is_filled:
            self.collection.delete_many({"_id": {"$in": [self.identifier(n - self.live_documents) for n in numbers]}})


def take_sample(node: Node) -> Sample:
    collections = node.http.call("GET", "/api/history?db=space")["collections"]
    return Sample(
        tables=disk_bytes(node.folder / "data/state"),
        live=sum(usage["documentBytes"] + usage["indexBytes"] for usage in collections),
        history=sum(usage["historyBytes"] for usage in collections),
        garbage=int(node.http.metric("jettra_store_garbage_bytes")),
    )


def measure(node: Node, traffic: Traffic, options: argparse.Namespace) -> bool:
    """Prints one row, and returns whether the run has passed."""
    samples: list[Sample] = []
    slowest = 0.0
    start = next_sample = time.monotonic()
    while (began := time.monotonic()) < start + 60 * options.minutes:
        traffic.write_batch()
        slowest = max(slowest, time.monotonic() - began)

        if began >= next_sample:
            next_sample = began + 1
            samples.append(take_sample(node))
            if len(samples) % PROGRESS_SECONDS == 0:
                print(f"  {traffic.kind} after {began - start:.0f} s | {samples[-1].cells()}", file=sys.stderr)
        time.sleep(max(0, start + traffic.written_bytes / (options.rate * 1e6) - time.monotonic()))

    rate = traffic.written_bytes / 1e6 / (time.monotonic() - start)
    worst = max(samples, key=lambda sample: sample.tables / sample.bound)
    verdict = "passed"
    if worst.tables > worst.bound:
        verdict = "above the bound"
    elif rate < MIN_RATE_SHARE * options.rate:
        verdict = "too slow"

    halves = [samples[: (len(samples) + 1) // 2], samples[len(samples) // 2 :]]
    peaks = " | ".join(f"{max(sample.tables for sample in half) / MIB:,.0f}" for half in halves)
    amplification = node.http.metric("jettra_store_table_written_bytes_total") / traffic.written_bytes
    costs = f"{rate:.1f} | {amplification:.1f} | {slowest:.2f}"
    print(f"| {traffic.kind} | {worst.cells()} | {peaks} | {costs} | {verdict} |", flush=True)
    return verdict == "passed"


def run(server: str, kind: str, options: argparse.Namespace) -> bool:
    with tempfile.TemporaryDirectory(dir=options.data) as folder, Node(server, Path(folder), options.config) as node:
        client: MongoClient[dict[str, Any]] = MongoClient(HOST, node.mongo_port, directConnection=True)
        with client:
            traffic = Traffic(client.space, kind, options)
            retention = {"maxAgeMs": int(options.history * 1000)}
            node.http.call("PUT", f"/api/history/retention?db=space&col={kind}", retention)
            node.http.call("PUT", "/api/cluster/settings", {"maxChangeRevisions": options.change_revisions})
            return measure(node, traffic, options)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--server", type=harness.program, help="the jettra-server to measure (default: build the dist profile)")
    add("--only", nargs="+", choices=KINDS, default=KINDS, metavar="KIND", help=f"of {', '.join(KINDS)}")
    add("--rate", type=float, default=10, help="MB of documents per second (default: 10)")
    add("--minutes", type=float, default=20, help="per kind of traffic (default: 20)")
    add("--live", type=float, default=50, help="MB of live documents (default: 50)")
    add("--history", type=float, default=5, help="seconds for which previous versions are retained (default: 5)")
    add("--change-revisions", type=int, default=100_000, help="the setting maxChangeRevisions (default: 100000)")
    add("--document-bytes", type=int, default=8_000, help="the size of a document's text (default: 8000)")
    add("--random-ids", action="store_true", help="use scattered ids instead of ascending ones")
    add("--config", type=json.loads, default={}, help="a JSON object with configuration keys of the node")
    add("--data", type=Path, default=Path("/var/tmp"), help="the folder for temporary data (default: /var/tmp)")
    options = parser.parse_args()

    if options.rate <= 0 or options.minutes <= 0 or options.live < 1 or options.history < 0:
        parser.error("--rate and --minutes must be above 0, --live at least 1, and --history at least 0")
    if not 100 <= options.document_bytes <= BATCH_BYTES:
        parser.error(f"--document-bytes must be from 100 to {BATCH_BYTES}")
    if not isinstance(options.config, dict) or not options.data.is_dir():
        parser.error("--config must be a JSON object, and --data an existing folder")
    return options


def main() -> int:
    options = parse_arguments()
    server = options.server or harness.build_server()

    print(f"{harness.version(server)}, {options.rate:g} MB/s for {options.minutes:g} minutes.")
    print("Sizes are in MiB. The first five are of the sample in which the tables were largest for their bound.\n")
    columns = ["Tables", "Live", "History", "Garbage", "Bound", "Peak, first half", "Peak, second half", "MB/s"]
    columns += ["Table bytes written per byte", "Slowest batch, s"]
    print(f"| Traffic | {' | '.join(columns)} | Result |\n|---|{'--:|' * len(columns)}---|", flush=True)

    results = [run(server, kind, options) for kind in options.only]
    return 0 if all(results) else 1
