"""Loads and searches a JettraDB node through its MongoDB port."""

from __future__ import annotations

import contextlib
import random
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import bson
from launcher import Node
from shop.client import Client
from shop.data import Document

from .data import DIMENSIONS, LIMIT, Dataset, Matrix, Timing, timed

BATCH = 500
LOADERS = 2
WRITES_PER_SECOND = 200
# Several writers keep that rate even if each write takes long.
WRITERS = 4
# A filter on this many indexed groups selects 1 %.
GROUPS = 100


class Collection:
    def __init__(self, node: Node, data: Dataset, has_arrays: bool) -> None:
        self.node = node
        self.data = data
        self.has_arrays = has_arrays

    def connect(self) -> contextlib.closing[Client]:
        return contextlib.closing(Client(self.node.mongo_port))

    def value(self, vector: Matrix) -> object:
        return vector.tolist() if self.has_arrays else bson.Binary(b"\x27\0" + vector.tobytes(), 9)

    def document(self, n: int) -> Document:
        key = bson.ObjectId(n.to_bytes(12, "big"))
        return {"_id": key, "n": n, "group": n % GROUPS, "half": n % 2, "v": self.value(self.data.vectors[n])}

    def load(self) -> None:
        field = {"type": "vector", "path": "v", "numDimensions": DIMENSIONS, "similarity": "cosine"}
        fields = [field, *({"type": "filter", "path": path} for path in ("group", "half"))]
        with self.connect() as client:
            client.command({"createIndexes": "items", "indexes": [{"name": "group", "key": {"group": 1}}]})
            index = {"name": "v", "type": "vectorSearch", "definition": {"fields": fields}}
            client.command({"createSearchIndexes": "items", "indexes": [index]})

        numbers = range(len(self.data.vectors))
        starts = iter(numbers[::BATCH])

        def insert(_: int) -> None:
            with self.connect() as client:
                for first in starts:
                    client.command({"insert": "items", "documents": map(self.document, numbers[first : first + BATCH])})

        with ThreadPoolExecutor(LOADERS) as pool:
            list(pool.map(insert, range(LOADERS)))

    def searcher(self, client: Client, condition: Document) -> Callable[[int], list[int]]:
        def encode(query: Matrix) -> bytes:
            search = {"index": "v", "path": "v", "queryVector": self.value(query), "exact": True, "limit": LIMIT}
            pipeline = [{"$vectorSearch": {**search, "filter": condition}}, {"$project": {"_id": 0, "n": 1}}]
            return client.encode({"aggregate": "items", "pipeline": pipeline, "cursor": {}, **client.max_time})

        def search(n: int) -> list[int]:
            reply, _ = next(client.replies(requests[n]))
            return [row["n"] for row in bson.decode(reply)["cursor"]["firstBatch"]]

        requests = [encode(query) for query in self.data.queries]
        return search

    def first_query_seconds(self) -> float:
        with self.connect() as client:
            search = self.searcher(client, {})
            began = time.monotonic()
            search(0)
            return time.monotonic() - began

    def measure(self, condition: Document, seconds: float) -> Timing:
        with self.connect() as client:
            return timed(self.searcher(client, condition), seconds)

    def measure_beside_writes(self, seconds: float) -> tuple[Timing, float]:
        """Also returns the achieved rate of writes."""
        done = threading.Event()
        with ThreadPoolExecutor(WRITERS) as pool:
            rates = [pool.submit(self.write_until, done, writer) for writer in range(WRITERS)]
            try:
                timing = self.measure({}, seconds)
            finally:
                done.set()
            return timing, sum(rate.result() for rate in rates)

    def write_until(self, done: threading.Event, writer: int) -> float:
        """Scales random vectors by powers of two, which changes the stored data but no answer."""
        began = time.monotonic()
        count = 0
        with self.connect() as client:
            while not done.wait(began + (count * WRITERS + writer) / WRITES_PER_SECOND - time.monotonic()):
                n = random.randrange(len(self.data.vectors))
                change = {"$set": {"v": self.value(self.data.vectors[n] * 2.0 ** random.randint(1, 8))}}
                client.command({"update": "items", "updates": [{"q": {"_id": self.document(n)["_id"]}, "u": change}]})
                count += 1
        return count / (time.monotonic() - began)
