#!/usr/bin/env python3
"""Compares capped collections, validators, views, `$out` and `$merge` with a real mongod, through the MongoDB port.

Each round sends one random sequence of commands to both servers. Replies must have the same documents, in the same
order and with the same types, and errors must have the same code.
"""
from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "mongodb"))

import pymongo
import pymongo.errors
import servers
from bson import Decimal128, Int64, json_util
from bson_values import REGEXES
from comparison import parse_options
from random_operations.values import Values

Command = dict[str, Any]
FIELDS = ["a", "b", "x", "y"]
TYPES = ["int", "long", "double", "decimal", "number", "string", "object", "array", "bool", "null", "date"]


class Rounds(Values):
    """Each kind of round yields commands on the collections `c`, `t` and `v`."""

    def item(self) -> Any:
        return self.one(self.value, self.value, self.value, self.value("date"), Int64(2), Decimal128("1.5"))

    def row(self, key: int) -> Command:
        others = {name: self.item() for name in self.sample(FIELDS, self.randint(0, 3))}
        return {"_id": key, "n": self.randint(0, 4), **others}

    def fill(self, name: str, count: int) -> Command:
        return {"insert": name, "documents": [self.row(key) for key in range(count)]}

    def on_n(self) -> Command:
        return dict(self.one({}, {"n": {self.one("$eq", "$ne", "$gt", "$lte"): self.randint(0, 4)}}))

    def keyword(self, depth: int) -> Command:
        names, bound = self.sample(FIELDS, self.randint(1, 2)), self.one("minimum", "maximum")
        options: list[Any] = [
            {"bsonType": self.sample(TYPES, self.randint(1, 5))}, {"type": self.one("number", "boolean", "array")},
            {bound: self.value("number"), f"exclusive{bound.title()}": self.one(True, False)}, {"required": names},
            {self.one("min", "max") + self.one("Length", "Items", "Properties"): self.randint(0, 3)},
            {"enum": self.several(self.item, 1, 4)}, {"multipleOf": self.one(2, 0.5, 0.1)}, {"uniqueItems": True},
            {"pattern": self.one("^a", "b$", "^(?!a)")}, {"dependencies": {"x": names}},
        ]
        if depth > 0:
            first, second = self.schema(depth - 1), self.schema(depth - 1)
            options += [
                {"items": first}, {"items": [first], "additionalItems": self.one(False, second)}, {"not": first},
                {"properties": {"x": first}, "additionalProperties": self.one(True, False, second)},
                {"patternProperties": {"^[ay]": first}}, {"dependencies": {"y": first}},
                {self.one("allOf", "anyOf", "oneOf"): [first, second]},
            ]
        return dict(self.choice(options))

    def schema(self, depth: int) -> Command:
        return {name: value for _ in range(self.one(1, 1, 2)) for name, value in self.keyword(depth).items()}

    def json_schema(self) -> Command:
        return {"$jsonSchema": self.one(self.schema(1), *[{"properties": {self.choice(FIELDS): self.schema(2)}}] * 4)}

    def update(self) -> Command:
        change = self.one({"$set": {self.choice(FIELDS): self.item()}}, {"$inc": {"n": 1}}, {"$unset": {"a": 1}})
        return {"update": "c", "updates": [{"q": self.on_n(), "u": change}]}

    def schemas(self) -> Iterator[Command]:
        yield self.fill("c", 40)
        for _ in range(30):
            yield {"find": "c", "filter": self.one(self.json_schema(), {"$nor": [self.json_schema()]})}

    def validators(self) -> Iterator[Command]:
        yield self.fill("c", 5)
        for key in range(5, 15):
            operators = self.one(self.on_n, {"$expr": {"$lt": ["$n", "$a"]}}, {"a": {"$not": self.choice(REGEXES)}})
            level, action = self.one("strict", "moderate", "off"), self.one("error", "error", "warn")
            setting = self.one({"validationLevel": level}, {"validationAction": action})
            yield {"collMod": "c", "validator": self.one(self.json_schema, operators), **setting}
            yield {"insert": "c", "documents": [self.row(key)], "bypassDocumentValidation": self.random() < 0.2}
            yield self.update()
        yield {"find": "c"}
        yield {"listCollections": 1, "filter": {"name": "c"}}

    def capped(self) -> Iterator[Command]:
        limit = self.one({}, {"max": self.randint(1, 8)})
        yield {"create": "c", "capped": True, "size": self.randint(50, 600), **limit}
        keys = self.sample(range(1000), 40)
        for _ in range(10):
            yield {"insert": "c", "documents": self.several(lambda: self.row(keys.pop()), 1, 4)}
            yield self.one(
                self.update, {"delete": "c", "deletes": [{"q": self.on_n(), "limit": self.one(0, 1, 1)}]},
                {"collMod": "c", **self.one({"cappedMax": self.randint(0, 8)}, {"cappedSize": self.randint(50, 600)})},
            )
            order = self.one({}, {"tailable": True}, {"sort": {"$natural": -1}}, {"hint": {"$natural": -1}})
            yield {"find": "c", "filter": self.on_n(), "skip": self.one(0, 0, 1), **order}

    def view_stage(self) -> Command:
        return dict(self.one(
            {"$match": self.on_n()}, {"$sort": {"n": -1, "_id": 1}}, {"$skip": 1}, {"$limit": 6}, {"$unset": "a"},
            {"$set": {"n": {"$mod": ["$_id", 3]}}}, {"$project": {"n": 1, "x": "$b"}},
        ))

    def views(self) -> Iterator[Command]:
        yield self.fill("c", 10)
        yield {"create": "t", "viewOn": "c", "pipeline": self.several(self.view_stage, 0, 2)}
        yield {"create": "v", "viewOn": "t", "pipeline": self.several(self.view_stage, 0, 2)}
        lookup = {"$lookup": {"from": "v", "localField": "n", "foreignField": self.one("n", "_id"), "as": "m"}}
        for _ in range(4):
            order = self.one({}, {"n": 1, "_id": -1})
            yield {"find": "v", "filter": self.on_n(), "sort": order, "skip": self.one(0, 1), "limit": self.one(0, 3)}
            yield {"count": "v", "query": self.on_n()}
            yield {"aggregate": "c", "pipeline": [self.one(lookup, {"$unionWith": "v"})], "cursor": {}}
            yield {"collMod": "t", "viewOn": self.one("c", "c", "v"), "pipeline": self.several(self.view_stage, 0, 3)}

    def outputs(self) -> Iterator[Command]:
        yield self.fill("c", 8)
        yield {"createIndexes": "t", "indexes": [{"key": {"k": 1}, "name": "k", "unique": True}]}
        total = [{"$set": {"n": {"$add": ["$n", "$$new.n"]}}}]
        for _ in range(5):
            # The effect of a failed `$merge` is unspecified, so each begins with a new target.
            stored = [self.view_stage(), {"$set": {"k": "$_id"}}, {"$out": "t"}]
            yield {"aggregate": "c", "pipeline": stored, "cursor": {}}
            key = self.one("$_id", "$n", {"$add": ["$_id", 3]})
            merge = {
                "into": "t", "on": self.one("_id", "_id", "k", ["k"]),
                "whenMatched": self.one("merge", "merge", "replace", "keepExisting", "fail", total),
                "whenNotMatched": self.one("insert", "insert", "insert", "discard", "fail"),
            }
            last = self.one({"$out": "t"}, *[{"$merge": merge}] * 4)
            stages = [self.view_stage(), {"$set": {"_id": key, "k": key}}, last]
            yield {"aggregate": "c", "pipeline": stages, "cursor": {}}


def reply(database: Any, command: Command) -> Command:
    """The parts of a reply that are specified, with the target of a pipeline that writes."""
    try:
        result = database.command(command)
    except pymongo.errors.OperationFailure as error:
        return {"code": error.code}
    if "writeErrors" in result:
        return {"code": result["writeErrors"][0]["code"]}
    rows = result.get("cursor", {}).get("firstBatch")
    if result.get("cursor", {}).get("id"):
        database.command("killCursors", command["find"], cursors=[result["cursor"]["id"]])
    if "listCollections" in command:
        rows = [row["options"] for row in rows]
    if "aggregate" in command and {"$out", "$merge"} & set(command["pipeline"][-1]):
        rows = list(database.t.find().sort("_id"))
    return {"n": int(result.get("n", 0)), "modified": result.get("nModified"), "rows": rows}


def compare(databases: list[Any], commands: Iterator[Command], counts: Counter[str]) -> None:
    """Runs one round, up to its first difference."""
    for database in databases:
        for name in "vtc":
            database.drop_collection(name)
    sent = []
    for command in commands:
        sent.append(json_util.dumps(command))
        replies = [reply(database, command) for database in databases]
        ours, theirs = (json_util.dumps(one, json_options=json_util.CANONICAL_JSON_OPTIONS) for one in replies)
        if ours != theirs:
            counts["different"] += 1
            print(*sent, f"  JettraDB: {ours}", f"  MongoDB:  {theirs}\n", sep="\n")
            return
        counts["both reject" if "code" in replies[0] else "same result"] += 1


def main() -> int:
    options = parse_options(__doc__, "--rounds", 250, uses_mongod=True)
    rounds = Rounds(options.seed, "json")
    kinds = [rounds.schemas, rounds.validators, rounds.capped, rounds.views, rounds.outputs]
    counts: Counter[str] = Counter()
    with servers.jettra(options.server) as node, servers.mongod(options.mongod) as other:
        ports = (node.mongo_port, other)
        databases: list[Any] = [pymongo.MongoClient("127.0.0.1", one, directConnection=True).t for one in ports]
        for number in range(options.rounds):
            compare(databases, kinds[number % len(kinds)](), counts)
    print(dict(counts))
    return 1 if counts["different"] else 0


if __name__ == "__main__":
    sys.exit(main())
