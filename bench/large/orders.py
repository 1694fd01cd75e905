"""Orders of 2,000 bytes, which are cheap to generate, and the requests on them."""

from __future__ import annotations

import functools
import random
import string
import struct
from collections.abc import Callable

import bson
from shop.client import DURABLE, Client
from shop.data import Document

ORDER_BYTES = 2_000
BATCH = 500
# The length, `_id`, `number` and `at`.
HEAD = struct.Struct("<i5s12s8sq4sq")
# Equal bodies are 16 MB apart, beyond the reach of block compression.
BODIES = 8_191
EPOCH_MS = 1_767_225_600_000


def batches_in(gigabytes: float) -> int:
    return max(1, round(gigabytes * 1e9 / (BATCH * ORDER_BYTES)))


def object_id(n: int) -> bson.ObjectId:
    return bson.ObjectId(n.to_bytes(12, "big"))


def number(n: int) -> int:
    """A unique value whose order is unrelated to that of the ids."""
    return n * 2_654_435_761 % (1 << 32)


@functools.cache
def bodies() -> list[bytes]:
    draw = random.Random(1)
    words = ["".join(draw.choices(string.ascii_lowercase, k=draw.randint(3, 10))) for _ in range(2_000)]

    def body() -> bytes:
        fields = {
            "status": draw.choice(["new", "paid", "sent", "done"]),
            "total": draw.randrange(100_000),
            "address": {"city": draw.choice(words), "zip": draw.randrange(100_000)},
            "items": [{"sku": draw.choice(words), "quantity": draw.randint(1, 9)} for _ in range(4)],
            "note": "",
        }
        missing = ORDER_BYTES - HEAD.size - len(bson.encode(fields)) + 4
        return bson.encode({**fields, "note": " ".join(draw.choices(words, k=500))[:missing]})[4:]

    return [body() for _ in range(BODIES)]


def insert(collection: str, batch: int) -> Document:
    tails = bodies()
    documents = [
        HEAD.pack(ORDER_BYTES, b"\x07_id\0", n.to_bytes(12, "big"), b"\x12number\0", number(n), b"\tat\0", EPOCH_MS + n)
        + tails[n % BODIES]
        for n in range(batch * BATCH, (batch + 1) * BATCH)
    ]
    return {"insert": collection, "documents": documents}


def create_indexes(client: Client, collection: str, fields: tuple[str, ...] = ("number", "at")) -> None:
    client.command({"createIndexes": collection, "indexes": [{"key": {name: 1}, "name": name} for name in fields]})


def get(n: int) -> Document:
    return {"find": "orders", "filter": {"_id": object_id(n)}}


def query(n: int) -> Document:
    return {"find": "orders", "filter": {"number": number(n)}}


def update(n: int) -> Document:
    return {"update": "orders", "updates": [{"q": {"_id": object_id(n)}, "u": {"$inc": {"total": 1}}}], **DURABLE}


Request = Callable[[int], Document]
REQUESTS: dict[str, Request] = {"get": get, "indexed query": query, "update": update}
