"""Loads a data directory once, records the cost, and warms the caches of later runs."""

from __future__ import annotations

import itertools
import json
import os
import shutil
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from peers import MongoDB

from .client import DURABLE
from .commands import keys
from .data import INDEXES, SEARCH_INDEXES, UNIQUE, Dataset
from .servers import Server

BATCH_DOCUMENTS = 1000


def insert_documents(server: Server, data: Dataset) -> None:
    for name, documents in data.collections().items():
        while batch := list(itertools.islice(documents, BATCH_DOCUMENTS)):
            server.client.command({"insert": name, "documents": batch, **server.client.write_options(True)})


def build_indexes(server: Server, _: Dataset) -> None:
    for collection, definitions in INDEXES.items():
        indexes = []
        for fields in definitions:
            name = "_".join(f"{field}_{direction}" for field, direction in keys(fields).items())
            indexes.append({"key": keys(fields), "name": name, "unique": fields in UNIQUE})
        server.client.command({"createIndexes": collection, "indexes": indexes, **DURABLE})


def build_search_indexes(server: Server, _: Dataset) -> None:
    server.client.command({"createIndexes": "reviews", "indexes": SEARCH_INDEXES, **DURABLE})


STEPS = {"load/documents": insert_documents, "load/indexes": build_indexes, "load/search-indexes": build_search_indexes}


def cpu_seconds(step: Callable[[Server, Dataset], None], server: Server, data: Dataset) -> float:
    """Runs a step, and includes the checkpoints and compactions that follow it."""
    began = server.cpu_seconds()
    step(server, data)
    server.settle()
    return server.cpu_seconds() - began


@dataclass
class Store:
    """The data directory of one system."""

    program: str
    folder: Path
    start: Callable[[str, Path], AbstractContextManager[Server]]

    def load(self, data: Dataset, again: bool) -> dict[str, float]:
        """Returns the CPU seconds of each step, or nothing if another binary loaded the directory."""
        record, status = self.folder / "loaded.json", os.stat(self.program)
        binary = [status.st_size, status.st_mtime_ns]
        if again or not record.exists():
            record.unlink(missing_ok=True)
            shutil.rmtree(self.folder, ignore_errors=True)
            costs = {}
            with self.start(self.program, self.folder) as server:
                server.measure_idle_rate()
                for name, step in STEPS.items():
                    print(f"{server.name}: {name}", file=sys.stderr)
                    costs[name] = cpu_seconds(step, server, data)
            record.write_text(json.dumps({"binary": binary, "costs": costs}))
        loaded = json.loads(record.read_text())
        return loaded["costs"] if loaded["binary"] == binary else {}


def warm_up(server: Server) -> None:
    """Reads all documents and ordinary indexes, so that each server's cache has as much of them as it can hold."""
    for collection in [*INDEXES, "stock", "embeddings", "reviews"]:
        server.client.command({"count": collection, "query": {"absent": 1}, **server.client.max_time})
        if server.name == MongoDB.name:
            for fields in ["_id", *INDEXES.get(collection, [])]:
                server.client.command({"count": collection, "hint": keys(fields)})
        else:
            # JettraDB would count without the index.
            for fields in INDEXES.get(collection, []):
                walk = {"find": collection, "sort": keys(fields), "hint": keys(fields), "skip": 10**9, "limit": 1}
                server.client.command(walk | server.client.max_time)
    server.settle()
    server.measure_idle_rate()
