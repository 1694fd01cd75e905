"""Runs one workload on one cluster."""

from __future__ import annotations

import math
import sys
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import processes
from jettra import Jettra
from pymongo import MongoClient
from pymongo.collection import Collection
from pymongo.errors import PyMongoError
from system import System, address

from .workloads import Document, Workload

COLUMNS = [
    "Rate, /s",
    "Failed",
    "p99, ms",
    "Attempts: mean, p99",
    "CPU, ms",
    "Log entries",
    "Hot writer's p99, ms",
]
HOT_PAUSE_SECONDS = 0.01
# This long after the start of a workload, a transaction that conflicts counts as failed instead of being retried.
RETRY_SECONDS = 180


@dataclass
class Sample:
    attempts: int
    seconds: float
    has_failed: bool


def uri(system: System) -> str:
    """Connects to the leader itself: the addresses that a cluster advertises may be those of its relays."""
    leader = address(system.port(system.leader(), "mongo"))
    return f"mongodb://{leader}/?directConnection=true&w=majority&journal=true"


def p99(values: list[float]) -> float:
    return sorted(values)[math.ceil(0.99 * len(values)) - 1]


def log_index(system: System) -> int:
    """The leader's last applied entry; 0 for MongoDB."""
    if not isinstance(system, Jettra):
        return 0
    with urllib.request.urlopen(f"{system.cluster.leader().http.url}/api/dbs", timeout=10) as response:
        return int(response.headers["X-Jettra-Index"])


def perform(workload: Workload, collection: Collection, number: int, deadline: float) -> Sample:
    """Runs an operation. A transaction is retried at once in the same session, as by `withTransaction`."""
    started = time.monotonic()
    attempts = 0

    with collection.database.client.start_session() as session:
        while True:
            attempts += 1
            try:
                if workload.is_transaction:
                    with session.start_transaction():
                        workload.operation(collection, number, session)
                else:
                    workload.operation(collection, number, None)
                return Sample(attempts, time.monotonic() - started, has_failed=False)
            except PyMongoError as error:
                if not error.has_error_label("TransientTransactionError") or time.monotonic() > deadline:
                    print(f"{collection.name}: {str(error)[:120]}", file=sys.stderr)
                    return Sample(attempts, time.monotonic() - started, has_failed=True)


def write_until(stop: threading.Event, collection: Collection, update: Document | None) -> list[float]:
    """Repeats the update, if there is one, and returns its latencies."""
    latencies = []
    while update and not stop.wait(HOT_PAUSE_SECONDS):
        started = time.monotonic()
        collection.update_one({"_id": 1}, update)
        latencies.append(time.monotonic() - started)
    return latencies


def prepare(client: MongoClient, name: str, workload: Workload, operations: int) -> Collection:
    collection = client.contention.create_collection(name, **workload.options)
    if workload.index:
        collection.create_index(workload.index)
    if documents := workload.documents(operations):
        collection.insert_many(documents)
    return collection


def measure(system: System, name: str, workload: Workload, clients: int, operations: int) -> list[str]:
    """Returns the cells for COLUMNS. CPU time and log entries are per operation, and include the hot writer's."""
    with MongoClient(uri(system), minPoolSize=clients, maxPoolSize=clients + 1) as client:
        collection = prepare(client, name, workload, operations)
        first_index = log_index(system)
        cost = processes.Cost(system.pids())
        started = time.monotonic()
        stop = threading.Event()

        with ThreadPoolExecutor(1) as background, ThreadPoolExecutor(1 if workload.hot_update else clients) as pool:
            hot_writer = background.submit(write_until, stop, collection, workload.hot_update)
            try:
                deadline = started + RETRY_SECONDS
                samples = list(pool.map(lambda n: perform(workload, collection, n, deadline), range(operations)))
            finally:
                stop.set()

        seconds = time.monotonic() - started
        cpu_seconds = cost.so_far()["processorSeconds"]
        entries = log_index(system) - first_index
        effects = workload.effects(collection)

    failed = sum(sample.has_failed for sample in samples)
    if not operations - failed <= effects <= operations:
        raise SystemExit(f"{name} on {system.name}: {operations - failed} operations succeeded, {effects} took effect")

    attempts: list[float] = [sample.attempts for sample in samples]
    return [
        f"{(operations - failed) / seconds:,.1f}",
        str(failed),
        f"{1000 * p99([sample.seconds for sample in samples]):,.0f}",
        f"{sum(attempts) / operations:.2f}, {p99(attempts)}",
        f"{1000 * cpu_seconds / operations:.1f}",
        f"{entries / operations:.2f}" if entries else "",
        f"{1000 * p99(hot_writer.result()):,.0f}" if hot_writer.result() else "",
    ]
