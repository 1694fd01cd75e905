"""A connection to the one collection of a database, and the documents that heavy clients write."""

from __future__ import annotations

import itertools
import random
from typing import Any

import bson
import wire
from shop.client import DURABLE, Client

COLLECTION = "docs"
HEAVY = "heavy"
BATCH = 5000

# With an id, each has about 400 bytes.
DOCUMENTS = [{"k": n * 7919 % BATCH, "n": 0, "text": random.Random(n).randbytes(176).hex()} for n in range(BATCH)]
OBJECT_ID = b"\x07_id\0"
IDS = itertools.count()


class Batch:
    """Encoded documents that get new, ascending ids each time, as from a driver."""

    def __init__(self, size: int = BATCH, **fields: object) -> None:
        encoded = [bson.encode(document | fields) for document in DOCUMENTS[:size]]
        self.parts = [(wire.INT32.pack(len(one) + len(OBJECT_ID) + 12) + OBJECT_ID, one[4:]) for one in encoded]

    def next(self) -> list[bytes]:
        return [head + next(IDS).to_bytes(12, "big") + tail for head, tail in self.parts]


class Database(Client):
    """Writes wait for a majority, and are retryable where a driver's are. They return the number of documents."""

    def __init__(self, port: int, name: str = HEAVY) -> None:
        super().__init__(port)
        self.name = name

    def run(self, command: str, **fields: Any) -> dict[str, Any]:
        return self.command({command: COLLECTION, **fields, "$db": self.name})

    def index(self, field: str, **options: object) -> None:
        self.run("createIndexes", indexes=[{"key": {field: 1}, "name": field, **options}], **DURABLE)

    def insert(self, documents: list[Any]) -> int:
        return self.run("insert", documents=documents, **self.write_options(True))["n"]

    def fill(self, count: int, **fields: object) -> None:
        batch = Batch(BATCH, **fields)
        for _ in range(count // BATCH):
            self.insert(batch.next())

    def update(self, query: object, change: object, multi: bool = False) -> int:
        statement = {"q": query, "u": change, "multi": multi}
        return self.run("update", updates=[statement], **self.write_options(not multi))["n"]

    def find(self, key: str) -> int:
        return len(self.run("find", filter={"_id": key}, limit=1, singleBatch=True)["cursor"]["firstBatch"])
