"""Shapes with binary data and large documents. They create their own collections, and are reported separately."""

from __future__ import annotations

import random
from collections.abc import Callable

from .commands import Command, find, keys, large, update
from .data import Document, Parameters

# A file has 2 MB, in chunks of the drivers' default size.
CHUNK_BYTES = 255 << 10
CHUNKS = 8
STORED_FILE = -2


def read_file(file: int) -> Command:
    return large(find({"files_id": file}, "n", on="fs.chunks"))


def write_file(file: int) -> Command:
    rng = random.Random(file)
    chunks = [
        {"_id": file * CHUNKS + n, "files_id": file, "n": n, "data": rng.randbytes(CHUNK_BYTES)} for n in range(CHUNKS)
    ]
    return Command({"insert": "fs.chunks", "documents": chunks}, effect=read_file(file), is_retryable=True)


def setup() -> list[Document]:
    """The commands that store one file, and one document of 170 KB."""
    rng = random.Random(0)
    lines = [{"n": n, "name": f"line {n}", "value": rng.random(), "note": rng.randbytes(13).hex()} for n in range(2000)]
    return [
        {"createIndexes": "fs.chunks", "indexes": [{"key": keys("files_id n"), "name": "chunks", "unique": True}]},
        write_file(STORED_FILE).body,
        {"insert": "reports", "documents": [{"_id": 1, "views": 0, "lines": lines}]},
    ]


LARGE_VALUES: dict[str, Callable[[Parameters], Command | list[Command]]] = {
    "read-file": lambda p: read_file(STORED_FILE),
    "write-counter": lambda p: update({"_id": 1}, {"$inc": {"views": 1}}, "reports"),
    "write-file": lambda p: write_file(p.call),
}


def is_large_value(name: str) -> bool:
    return name.startswith("large/")
