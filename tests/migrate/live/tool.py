"""Runs `jettra-shell migrate`, and compares its result without it."""
from __future__ import annotations

import contextlib
import hashlib
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import bson
import pymongo
from bson.raw_bson import RawBSONDocument

LIMIT_SECONDS = 3600


@dataclass
class Migration:
    process: subprocess.Popen[bytes]
    log: Path

    def wait_until(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + LIMIT_SECONDS
        while not condition():
            assert self.process.poll() is None and time.monotonic() < deadline, "the migration has ended or stalled"
            time.sleep(0.02)

    def wait_until_ready(self) -> None:
        self.wait_until(lambda: "type 'cutover'" in self.log.read_text())

    def finish(self, code: int, *expected: str) -> None:
        """Confirms the cutover, and checks the exit code and the output."""
        self.process.communicate(b"cutover\n", timeout=LIMIT_SECONDS)
        assert self.process.returncode == code, self.process.returncode
        for part in expected:
            assert part in self.log.read_text(), part


@contextlib.contextmanager
def migration(shell: str, source: str, target: str, *options: str) -> Iterator[Migration]:
    """Kills the process and prints its output when the block ends."""
    with tempfile.NamedTemporaryFile() as log:
        command = [shell, "migrate", source, "--to", target, *options]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log) as process:
            try:
                yield Migration(process, Path(log.name))
            finally:
                process.kill()
                output = Path(log.name).read_text()
                print("$ migrate", *options, f"\n{output}", flush=True)
    assert "horse" not in output, "the output has a part of the password"


def normalized(options: dict[str, Any]) -> dict[str, Any]:
    options.get("collation", {}).pop("version", None)
    options.pop("insertionOrder", None)
    return options


def contents(client: pymongo.MongoClient, is_ordered: bool) -> dict[str, Any]:
    """The options and indexes of each collection, and a digest of its raw documents."""
    found = {}
    for name in set(client.list_database_names()) - {"admin", "config", "local"}:
        db = client[name]
        for entry in db.list_collections(filter={"name": {"$ne": "system.views"}}):
            collection = db[entry["name"]]
            raw = collection.with_options(codec_options=bson.CodecOptions(RawBSONDocument))
            hashes = [hashlib.sha256(document.raw).digest() for document in raw.find()]
            if entry["type"] == "view" or not (is_ordered or entry["options"].get("capped")):
                hashes.sort()

            indexes = {} if entry["type"] == "view" else collection.index_information()
            found[collection.full_name] = {
                "options": normalized(entry["options"]),
                "indexes": {name: normalized(index) for name, index in indexes.items()},
                "documents": (len(hashes), hashlib.sha256(b"".join(hashes)).hexdigest()),
            }
    return found


def assert_identical(source: pymongo.MongoClient, target: pymongo.MongoClient, is_ordered: bool = False) -> None:
    originals = contents(source, is_ordered)
    copies = contents(target, is_ordered)
    assert originals.keys() == copies.keys(), originals.keys() ^ copies.keys()
    for name, original in originals.items():
        assert original == copies[name], f"{name}:\n{original}\n{copies[name]}"
    print(f"identical: {sum(one['documents'][0] for one in originals.values())} documents\n")
