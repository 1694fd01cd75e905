"""Sends the same random commands on the collection `c` to JettraDB and a mongod, and compares the replies.

JettraDB alternates between its value models, and every second group of commands runs in a transaction.
"""
from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any, Protocol

import pymongo
import pymongo.errors
import servers
from comparison import Failure, exit_status, parse_options, same

Document = dict[str, Any]

GROUPS_PER_DATA_SET = 4
COMMANDS_PER_GROUP = 15
# JettraDB's codes for those of MongoDB: unsorted boundaries of `$bucket` are a BadValue.
OTHER_CODES = {40194: 2}


class Commands(Protocol):
    def data_set(self) -> list[Document]:
        """The commands that create and fill the collection."""

    def command(self) -> Document:
        """A read or a write."""


def run(database: Any, command: Document, session: Any) -> Any:
    try:
        reply = database.command(command, session=session)
    except pymongo.errors.OperationFailure as error:
        return Failure(str(error), OTHER_CODES.get(error.code, error.code))

    if "cursor" in reply:
        rows = reply["cursor"]["firstBatch"]
        # A `json` database adds exactly, and returns a sum with many digits as a decimal.
        rows = [row | {"sum": float(str(row["sum"]))} if "sum" in row else row for row in rows]
        return sorted(rows, key=lambda index: index["name"]) if "listIndexes" in command else rows
    if errors := reply.get("writeErrors"):
        return Failure(str(errors), errors[0]["code"])
    return reply.get("n", reply.get("value", reply.get("values")))


def for_reference(command: Document) -> Document:
    """MongoDB 7.0 reads the keys of a `$group` without accumulators even from an index with another collation."""
    has_plain_group = any(list(stage.get("$group", {})) == ["_id"] for stage in command.get("pipeline", []))
    return command | {"hint": {"$natural": 1}} if has_plain_group else command


def collate_as_equal(aggregate: Callable[..., Any], command: Document, ours: Any, theirs: Any) -> bool:
    """Whether two results of `distinct` differ only in their order and in which of several equal values they have."""
    if "distinct" not in command or Failure in (type(ours), type(theirs)) or len(ours) != len(theirs):
        return False
    stages = [{"$limit": 1}, {"$match": {"$expr": {"$setEquals": [{"$literal": ours}, {"$literal": theirs}]}}}]
    return bool(list(aggregate(stages, collation=command.get("collation"))))


def compare(databases: list[Any], commands: list[Document], in_transaction: bool, counts: Counter[str]) -> bool:
    """Runs a group of commands up to its first difference, and returns whether it had none."""
    with databases[0].client.start_session() as first, databases[1].client.start_session() as second:
        sessions = [first, second]
        for command in commands:
            # MongoDB allows neither in a transaction.
            if in_transaction and ("count" in command or "$unionWith" in str(command)):
                continue
            if in_transaction and not first.in_transaction:
                for session in sessions:
                    session.start_transaction()
            ours = run(databases[0], command, first)
            theirs = run(databases[1], for_reference(command), second)
            if not same(ours, theirs) and not collate_as_equal(databases[1].c.aggregate, command, ours, theirs):
                counts["different"] += 1
                print(f"{command!s:.900}\n  JettraDB: {ours!s:.900}\n  MongoDB:  {theirs!s:.900}")
                return False
            counts["both reject" if isinstance(ours, Failure) else "same result" if ours else "both empty"] += 1
            if in_transaction and isinstance(ours, Failure):
                for session in sessions:
                    session.abort_transaction()
        if first.in_transaction:
            for session in sessions:
                session.commit_transaction()
    return True


def main(description: str | None, new_generator: Callable[[int], Commands]) -> int:
    options = parse_options(description, "--data-sets", 50, uses_mongod=True)
    generator = new_generator(options.seed)
    counts: Counter[str] = Counter()
    reference = servers.mongod(options.mongod, "--replSet", "reference")
    with servers.jettra(options.server) as node, reference as other:
        # A database that HTTP creates has the `json` model.
        node.command("db.other.insertOne({})")
        direct: Any = pymongo.MongoClient("127.0.0.1", other, directConnection=True)
        member = {"_id": 0, "host": f"127.0.0.1:{other}"}
        direct.admin.command("replSetInitiate", {"_id": "reference", "members": [member]})
        clients: list[Any] = [
            pymongo.MongoClient("127.0.0.1", node.mongo_port, directConnection=True),
            pymongo.MongoClient("127.0.0.1", other, replicaSet="reference"),
        ]
        for number in range(options.data_sets):
            databases = [client["t" if number % 2 else "typed"] for client in clients]
            for database in databases:
                database.c.drop()
            setup = generator.data_set()
            groups = [[generator.command() for _ in range(COMMANDS_PER_GROUP)] for _ in range(GROUPS_PER_DATA_SET)]
            for position, group in enumerate([setup, *groups]):
                if not compare(databases, group, position % 2 == 1, counts):
                    print(f"  set {number}, group {position}: {[step for step in setup if 'insert' not in step]}\n")
                    break
    return exit_status(counts)
