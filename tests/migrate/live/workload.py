"""The data of the source, and the clients that change it during a migration."""
from __future__ import annotations

import contextlib
import datetime
import random
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import bson
import pymongo
from pymongo.database import Database

ORDERS_PER_MEGABYTE = 500
SEATS = 200
PAUSE_SECONDS = 0.02


def order_id(n: int) -> Any:
    """Ids of five types, so that a resumed scan has to continue across types."""
    return [n, f"order {n}", {"n": n}, n.to_bytes(8, "big"), bson.ObjectId(n.to_bytes(12, "big"))][n % 5]


def order(n: int, draw: random.Random) -> dict[str, Any]:
    amounts = {"total": bson.Decimal128(f"{n}.50"), "weight": draw.random(), "views": bson.Int64(0)}
    return {"_id": order_id(n), "number": n, **amounts, "note": draw.randbytes(120).hex() * 8}


def load(db: Database, orders: int, draw: random.Random) -> None:
    for start in range(0, orders, ORDERS_PER_MEGABYTE):
        db.orders.insert_many([order(n, draw) for n in range(start, start + ORDERS_PER_MEGABYTE)])
    db.orders.create_index("number", unique=True)
    db.orders.create_index([("weight", -1), ("total", 1)], partialFilterExpression={"views": {"$gt": 0}})

    db.seats.insert_many([{"_id": n, "holder": n} for n in range(SEATS)])
    db.seats.create_index("holder", unique=True)
    db.command("collMod", "seats", validator={"holder": {"$lt": 100}}, validationAction="warn")
    db.sessions.create_index("at", expireAfterSeconds=2)
    db.create_collection("log", capped=True, size=1 << 20, max=50)
    db.create_collection("taken", viewOn="seats", pipeline=[{"$match": {"holder": {"$lt": 5}}}])

    db.create_collection("places", collation={"locale": "sv", "strength": 1})
    db.places.insert_many([{"_id": name, "at": [n, n], "title": name} for n, name in enumerate("zÅaBö")])
    db.places.insert_one({"_id": "road", "at": {"type": "LineString", "coordinates": [[0, 0], [1, 1]]}})
    db.places.create_index([("at", "2dsphere")])
    db.places.create_index([("title", "text")], collation={"locale": "simple"})

    values = [bson.Regex("a", "im"), bson.Code("x", {"x": 1}), bson.MaxKey(), -0.0, bson.Timestamp(0, 0), "\0"]
    db.client.other.values.insert_many([{"v": [value], "$a": {"b.c": 1}} for value in values])


@contextlib.contextmanager
def writers(db: Database, orders: int, seed: int) -> Iterator[None]:
    """Inserts, updates, deletes and runs transactions until the block ends."""

    def change_orders(draw: random.Random) -> None:
        updated, deleted, saved = (draw.randrange(orders * 11 // 10) for _ in range(3))
        db.orders.bulk_write([
            pymongo.UpdateOne({"_id": order_id(updated)}, {"$inc": {"views": 1}}),
            pymongo.DeleteOne({"_id": order_id(deleted)}),
            pymongo.ReplaceOne({"_id": order_id(saved)}, order(saved, draw), upsert=True),
        ])

    def exchange_seats(draw: random.Random) -> None:
        def exchange(session: Any) -> None:
            first, second = draw.sample(range(SEATS), 2)
            for old, new in ((first, -1), (second, first), (-1, second)):
                db.seats.update_one({"holder": old}, {"$set": {"holder": new}}, session=session)

        with db.client.start_session() as session:
            session.with_transaction(exchange)

    def append(draw: random.Random) -> None:
        db.log.insert_one({"_id": draw.random()})
        db.sessions.insert_one({"at": datetime.datetime.now(datetime.timezone.utc)})

    def repeat(step: Callable[[random.Random], None]) -> int:
        draw = random.Random(seed)
        count = 0
        while not stopped.wait(PAUSE_SECONDS):
            with contextlib.suppress(pymongo.errors.ConnectionFailure):
                step(draw)
                count += 1
        return count

    stopped = threading.Event()
    with ThreadPoolExecutor() as pool:
        running = {step.__name__: pool.submit(repeat, step) for step in (change_orders, exchange_seats, append)}
        try:
            yield
        finally:
            stopped.set()
    counts = {name: future.result() for name, future in running.items()}
    print("writes:", counts)
    assert all(counts.values())
