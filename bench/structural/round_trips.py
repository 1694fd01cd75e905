"""The latency of calls at the leader of three distant nodes, while other clients read another collection."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from contended.running import uri
from jettra import Jettra
from launcher import Failed
from peers import MongoDB
from pymongo import MongoClient
from pymongo.collection import Collection
from pymongo.read_concern import ReadConcern
from system import System

from .plan import Plan
from .table import Row

ROUND_TRIP_MS = 100
READERS = 3
DOCUMENTS = 9
CALLS_PER_ROUND = 5
INCREMENT = {"$inc": {"n": 1}}


def find(collection: Collection) -> bool:
    # This is JettraDB's default. MongoDB's would consult no other node.
    return collection.with_options(read_concern=ReadConcern("linearizable")).find_one({"_id": 0}) is not None


def update_many(collection: Collection) -> bool:
    return collection.update_many({"group": 1}, INCREMENT).modified_count == DOCUMENTS


def transaction(collection: Collection) -> bool:
    with collection.database.client.start_session() as session, session.start_transaction():
        return collection.update_one({"_id": 0}, INCREMENT, session=session).modified_count == 1


# Each call returns whether its reply is the expected one.
CALLS: list[tuple[str, Callable[[Collection], bool], float]] = [
    ("A find", find, 1.3),
    ("`update_many` of nine documents", update_many, 1.3),
    ("A transaction of one update", transaction, 2.4),
]


def milliseconds(call: Callable[[Collection], bool], collection: Collection) -> float:
    began = time.monotonic()
    if not call(collection):
        raise Failed(f"{call.__name__} got an unexpected reply")
    return 1000 * (time.monotonic() - began)


@contextlib.contextmanager
def readers(collection: Collection) -> Iterator[None]:
    stop = threading.Event()

    def read() -> None:
        while not stop.is_set():
            milliseconds(find, collection)

    with ThreadPoolExecutor(READERS) as pool:
        threads = []
        try:
            for _ in range(READERS):
                threads.append(pool.submit(read))
                # Readers that start together would share every confirmation of the leadership.
                time.sleep(ROUND_TRIP_MS / READERS / 1000)
            yield
        finally:
            stop.set()

    for thread in threads:
        thread.result()


def measure(plan: Plan, folder: Path) -> list[Row]:
    delay_ms = ROUND_TRIP_MS // 2
    systems: list[System] = [Jettra(name, program, plan.generator, delay_ms) for name, program in plan.builds.items()]
    if plan.mongod:
        systems.append(MongoDB(plan.mongod, plan.generator, delay_ms))

    # The clusters are nearly idle, so none is suspended, which would cause elections.
    with contextlib.ExitStack() as stack:
        databases = []
        for system in systems:
            stack.enter_context(system.running(folder / system.name))
            client = stack.enter_context(MongoClient(uri(system), minPoolSize=READERS + 1, socketTimeoutMS=60_000))
            for collection in (client.bench.measured, client.bench.other):
                collection.insert_many([{"_id": number, "group": 1, "n": 0} for number in range(DOCUMENTS)])
            databases.append((system.name, client.bench))

        # All clusters have the same kind of relay.
        round_trip_ms = systems[0].round_trip_ms
        assert round_trip_ms

        rows = [Row(f"{title}: round trips", target) for title, _, target in CALLS]
        for name, database in plan.turns(databases):
            with readers(database.other):
                for row, (_, call, _) in zip(rows, CALLS, strict=True):
                    for _ in range(CALLS_PER_ROUND):
                        row.add(name, milliseconds(call, database.measured) / round_trip_ms)
        return rows
