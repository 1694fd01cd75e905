"""Workloads in which clients compete for the same documents. Each checks the final data against its replies."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from pymongo.client_session import ClientSession
from pymongo.collection import Collection

Document = dict[str, Any]
# Receives the operation's unique number, and the session of its transaction if it has one.
Operation = Callable[[Collection, int, "ClientSession | None"], object]

PRODUCTS = 8
STOCK = 1_000_000
THINK_SECONDS = 0.05


@dataclass
class Workload:
    # The initial documents for a number of operations.
    documents: Callable[[int], list[Document]]
    operation: Operation
    # The number of operations whose effect the collection shows.
    effects: Callable[[Collection], int]
    is_transaction: bool = False
    index: list[tuple[str, int]] = field(default_factory=list)
    options: Document = field(default_factory=dict)
    # If set, a single client runs the operations, while another repeats this update of the counter.
    hot_update: Document | None = None


def counter(_: int) -> list[Document]:
    return [{"_id": 1, "name": "orders", "n": 0, "cap": STOCK, "stock": STOCK, "views": 0}]


def total(collection: Collection) -> int:
    return sum(document["n"] for document in collection.find())


def count(condition: Document) -> Callable[[Collection], int]:
    return lambda collection: collection.count_documents(condition)


def increment(condition: Document, update: object) -> Workload:
    return Workload(counter, lambda collection, *_: collection.update_one(condition, update), total)


def jobs(operations: int) -> list[Document]:
    return [{"_id": n, "state": "new" if n % 3 else "retry", "at": n} for n in range(2 * operations)]


def claim(collection: Collection, number: int, session: ClientSession | None) -> None:
    ready = {"state": {"$in": ["new", "retry"]}}
    collection.find_one_and_update(ready, {"$set": {"state": "taken", "by": number}}, sort=[("at", 1)], session=session)


def upsert_user(collection: Collection, number: int, _: ClientSession | None) -> None:
    collection.update_one({"email": f"User{number}@example.com"}, {"$inc": {"n": 1}}, upsert=True)


def sign_up(collection: Collection, number: int, session: ClientSession | None) -> None:
    user = {"email": f"user{number}@example.com"}
    if collection.find_one(user, session=session) is None:
        collection.insert_one(user, session=session)


def products(_: int) -> list[Document]:
    return [{"_id": n, "stock": STOCK, "n": 0} for n in range(PRODUCTS)]


def reserve(collection: Collection, number: int, session: ClientSession | None) -> None:
    in_stock = {"_id": number % PRODUCTS, "stock": {"$gte": 1}}
    collection.update_one(in_stock, {"$inc": {"stock": -1, "n": 1}}, session=session)
    collection.insert_one({"_id": f"order{number}", "n": 0}, session=session)


def sell_slowly(collection: Collection, _: int, session: ClientSession | None) -> None:
    # It reads the stock, so that it does not commute with another writer of that field.
    collection.find_one_and_update({"_id": 1}, {"$inc": {"stock": -1, "n": 1}}, {"stock": 1}, session=session)
    time.sleep(THINK_SECONDS)


INCREMENT = {"$inc": {"n": 1}}
QUEUE_INDEX = [("state", 1), ("at", 1)]
CASE_INSENSITIVE = {"collation": {"locale": "en", "strength": 2}}

WORKLOADS = {
    "counter": increment({"_id": 1}, INCREMENT),
    "counter-by-name": increment({"name": "orders"}, INCREMENT),
    "counter-pipeline": increment({"_id": 1}, [{"$set": {"n": {"$add": ["$n", 1]}}}]),
    "counter-expr": increment({"_id": 1, "$expr": {"$lt": ["$n", "$cap"]}}, INCREMENT),
    "queue": Workload(jobs, claim, count({"state": "taken"}), index=QUEUE_INDEX),
    "upsert-collated": Workload(lambda _: [], upsert_user, total, options=CASE_INSENSITIVE),
    "tx-queue": Workload(jobs, claim, count({"state": "taken"}), is_transaction=True, index=QUEUE_INDEX),
    "tx-sign-up": Workload(lambda _: [], sign_up, count({}), is_transaction=True),
    "tx-stock": Workload(products, reserve, total, is_transaction=True),
    "tx-long-other-field": Workload(counter, sell_slowly, total, True, hot_update={"$inc": {"views": 1}}),
    "tx-long-same-field": Workload(counter, sell_slowly, total, True, hot_update={"$inc": {"stock": 1}}),
}
