"""The heavy clients. Each prepares its data and returns a call, which returns the units of work that it has done."""

from __future__ import annotations

import datetime
import json
import time
from collections.abc import Callable
from dataclasses import dataclass

from launcher import Endpoint, wait_until
from shop.client import DURABLE

from .database import COLLECTION, DOCUMENTS, HEAVY, Batch, Database

# Returns None if no work is left.
Call = Callable[[Database], int | None]
# Excludes the documents of a tenant in the same collection.
OWN = {"k": {"$gte": 0}}
# The documents that `delete` and `expire` remove. They end early if none is left.
REMOVED = 40_000
# mongoimport and mongorestore insert batches of this size.
TOOL_BATCH = 1000


def idle(_db: Database, _http: Endpoint | None) -> Call:
    def call(_db: Database) -> int:
        time.sleep(0.1)
        return 0

    return call


def inserts_of(batch: Batch) -> Call:
    return lambda db: db.insert(batch.next())


def insert(_db: Database, _http: Endpoint | None) -> Call:
    return inserts_of(Batch())


def import_file(_db: Database, http: Endpoint | None) -> Call:
    if http is None:
        return inserts_of(Batch(TOOL_BATCH))

    lines = [json.dumps(document) for document in DOCUMENTS] * 8
    file = "\n".join(lines).encode()
    return lambda _: http.call("POST", f"/api/import?db={HEAVY}&col={COLLECTION}&format=ndjson", file)["inserted"]


def restore(db: Database, http: Endpoint | None) -> Call:
    if http is None:
        return inserts_of(Batch(TOOL_BATCH))

    db.fill(30_000)
    backup = http.call("POST", f"/api/backup?db={HEAVY}")

    def call(_db: Database) -> int:
        http.call("POST", "/api/restore", {"file": backup["file"], "db": "restored"})
        return backup["documents"]

    return call


def update(db: Database, _http: Endpoint | None) -> Call:
    db.fill(10_000)
    return lambda db: db.update(OWN, {"$inc": {"n": 1}}, multi=True)


def delete(db: Database, _http: Endpoint | None) -> Call:
    db.fill(REMOVED)
    return lambda db: db.run("delete", deletes=[{"q": OWN, "limit": 0}], **DURABLE)["n"] or None


def push(db: Database, _http: Endpoint | None) -> Call:
    db.insert([{"_id": "large", "items": DOCUMENTS}])
    return lambda db: db.update({"_id": "large"}, {"$push": {"items": {"n": 1}}})


def expire(db: Database, _http: Endpoint | None) -> Call:
    """Returns when the first document has expired."""
    # Shortening the TTL makes all documents due at once, however long they took to insert.
    db.index("at", expireAfterSeconds=86_400)
    db.fill(REMOVED, at=datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(hours=1))
    total = db.run("count")["n"]
    db.run("collMod", index={"name": "at", "expireAfterSeconds": 1}, **DURABLE)
    wait_until("documents expire", lambda: db.run("count")["n"] < total)
    remaining = db.run("count")["n"]

    def call(db: Database) -> int | None:
        nonlocal remaining
        if remaining == total - REMOVED:
            return None

        time.sleep(0.1)
        before = remaining
        remaining = db.run("count")["n"]
        return before - remaining

    return call


def group(db: Database, _http: Endpoint | None) -> Call:
    db.fill(30_000)
    pipeline = [{"$group": {"_id": "$k", "last": {"$max": "$text"}}}, {"$sort": {"last": 1}}, {"$limit": 1}]
    return lambda db: len(db.run("aggregate", pipeline=pipeline, cursor={})["cursor"]["firstBatch"])


@dataclass(frozen=True)
class Heavy:
    # The HTTP port is None for MongoDB.
    prepare: Callable[[Database, Endpoint | None], Call]
    connections: int = 1
    placements: tuple[str, ...] = ("alone", "other", "same")


CLIENTS = {
    "none": Heavy(idle, placements=("other",)),
    "insert": Heavy(insert, connections=2),
    "import": Heavy(import_file),
    # No other client may write to a collection that is being restored.
    "restore": Heavy(restore, placements=("alone", "other")),
    "update": Heavy(update),
    "delete": Heavy(delete),
    "push": Heavy(push, connections=4),
    "expire": Heavy(expire),
    "group": Heavy(group, connections=8),
}
