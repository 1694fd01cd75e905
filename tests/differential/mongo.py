#!/usr/bin/env python3
"""Runs random mongosh statements on JettraDB and on a real mongod, and fails on any unlisted difference.

MongoDB receives each statement through pymongo and has no indexes. JettraDB receives the text, has random indexes, and
stores dates in random RFC 3339 spellings. A difference is matched against the allow-list in mongo_differences.py. If
nothing explains it, it is reduced to the fewest documents and fields that show it, and matched again.
"""
from __future__ import annotations

import copy
import datetime
import random
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "mongodb"))

import pymongo
import pymongo.errors
import servers
from comparison import Failure, Tally, Unordered, outcome, parse_options, same
from mongo_differences import DIFFERENCES, explains, recognized
from mongo_equivalents import AUXILIARY, Data, Input
from mongo_statements import Statement, index_statement, script, translated
from random_operations.pipelines import SET_FIELD
from random_operations.windows import CommandsWithWindows

STATEMENTS_PER_DATA_SET = 50


@dataclass
class Case:
    """A statement, the documents that it ran on, and both outcomes."""

    statement: Statement
    data: Data
    ours: Any
    theirs: Any


def spelled(value: Any) -> Any:
    """Replaces each date by an RFC 3339 string. The zone depends on the document, so that reducing it is repeatable."""
    if isinstance(value, list):
        return [spelled(document) for document in value]
    if "t" not in value:
        return value
    zone = datetime.timezone(datetime.timedelta(minutes=random.Random(value["_id"]).choice([0, 120, -690, 1439])))
    text = value["t"].replace(tzinfo=datetime.timezone.utc).astimezone(zone).isoformat()
    return {**value, "t": text.replace("+00:00", "Z")}


def normalized(value: Any, is_set: bool = False) -> Any:
    """Turns date strings back into dates, generated ids into a constant, and sets into unordered lists."""
    if isinstance(value, dict):
        names = [name for name in value if not name.startswith(AUXILIARY)]
        return {name: normalized(value[name], name == SET_FIELD) for name in names}
    if isinstance(value, list):
        elements = [normalized(element) for element in value]
        return Unordered(elements) if is_set else elements
    if isinstance(value, str) and re.match(r"\d{4}-\d\d-\d\dT", value):
        moment = datetime.datetime.fromisoformat(value.replace("Z", "+00:00"))
        return moment.astimezone(datetime.timezone.utc).replace(tzinfo=None)
    if type(value).__name__ == "ObjectId" or (isinstance(value, str) and re.fullmatch(r"[0-9a-f-]{20,}", value)):
        return "generated id"
    return value


def snake_case(name: str) -> str:
    return re.sub("[A-Z]", lambda letter: "_" + letter[0].lower(), name)


class Pair:
    """Both servers with the same documents."""

    def __init__(self, node: servers.Node, port: int) -> None:
        self.node = node
        self.mongo: Any = pymongo.MongoClient("127.0.0.1", port, directConnection=True).t
        self.loaded: Data = {}

    def load(self, data: Data) -> None:
        for name, documents in data.items():
            if repr(self.loaded.get(name)) != repr(documents):
                self.node.replace(name, spelled(documents))
                self.mongo[name].delete_many({})
                if documents:
                    self.mongo[name].insert_many(documents)
                self.loaded[name] = copy.deepcopy(documents)

    def index(self, indexes: list[dict[str, Any]]) -> None:
        for name in "cd":
            self.node.command(f"db.{name}.drop()")
            for index in indexes:
                self.node.command(index_statement(name, index))
        self.loaded = {}

    def run(self, statement: Statement, data: Data) -> Case:
        self.load(data)
        ours = outcome(lambda: self.on_jettra(statement))
        theirs = outcome(lambda: self.on_mongo(self.mongo.c, statement), pymongo.errors.OperationFailure)
        if statement.writes():
            del self.loaded["c"]
            if isinstance(ours, Failure) and not same(stored := self.node.command("db.c.find()"), spelled(data["c"])):
                ours = [f"failed after a change: {ours.message}", *stored]
        return Case(statement, data, self.comparable(statement, ours), self.comparable(statement, theirs))

    def reference(self, statement: Statement, data: Data) -> Any:
        """The outcome on MongoDB alone, in another database."""
        database = self.mongo.client.reference
        for name, documents in data.items():
            database[name].delete_many({})
            if documents:
                database[name].insert_many(documents)

        result = outcome(lambda: self.on_mongo(database.c, statement), pymongo.errors.OperationFailure)
        return self.comparable(statement, result)

    @staticmethod
    def comparable(statement: Statement, result: Any) -> Any:
        if isinstance(result, Failure):
            return result
        is_grouped = re.search(r"\$group|\$sortByCount", statement.text())
        is_unordered = statement.writes() or statement.method == "distinct" or is_grouped
        return normalized(result, bool(is_unordered))

    def on_jettra(self, statement: Statement) -> Any:
        result = self.node.command(statement.text())
        if statement.writes():
            return [result["count"], *self.node.command("db.c.find()")]
        return result["count"] if statement.method == "countDocuments" else result

    @staticmethod
    def on_mongo(collection: Any, statement: Statement) -> Any:
        arguments = copy.deepcopy(statement.arguments)
        options = arguments.pop() if statement.writes() and len(arguments) == 3 else {}
        method = getattr(collection, snake_case(statement.method))
        result = method(*arguments, **{snake_case(name): value for name, value in options.items()})
        for name, value in statement.cursor.items():
            result = getattr(result, name)(list(value.items()) if name == "sort" else value)
        if statement.writes():
            return [getattr(result, "matched_count", getattr(result, "deleted_count", 1)), *collection.find()]
        return result if isinstance(result, int) else list(result)


def smaller(data: Data, statement: Statement) -> Iterator[Data]:
    """Variants of the data with less in them, the boldest first."""
    words = {"_id", *re.findall(r"\w+", statement.text())}
    if data["d"] and not words & {"lookup", "graphLookup", "unionWith"}:
        yield {**data, "d": []}
    for name, documents in data.items():
        needed = [{field: value for field, value in one.items() if field in words} for one in documents]
        if needed != documents:
            yield {**data, name: needed}
        if len(documents) > 2:
            yield from ({**data, name: [document]} for document in documents)
        yield from ({**data, name: documents[:n] + documents[n + 1 :]} for n in range(len(documents)))


def reduced(pair: Pair, case: Case) -> Case:
    while True:
        attempts = (pair.run(case.statement, data) for data in smaller(case.data, case.statement))
        kinds = (isinstance(case.ours, Failure), isinstance(case.theirs, Failure))
        for attempt in attempts:
            is_alike = kinds == (isinstance(attempt.ours, Failure), isinstance(attempt.theirs, Failure))
            if is_alike and not same(attempt.ours, attempt.theirs):
                case = attempt
                break
        else:
            return case


def report(case: Case) -> str:
    data = "".join(f"\n  {name}: {script(documents)}" for name, documents in case.data.items() if documents)
    return f"{case.statement.text()}{data}\n  JettraDB: {case.ours}\n  MongoDB:  {case.theirs}"


def main() -> int:
    options = parse_options(__doc__, "--statements", 5000, uses_mongod=True)
    tally = Tally()
    generator = CommandsWithWindows(options.seed, "json")
    with servers.jettra(options.server) as node, servers.mongod(options.mongod) as port:
        pair = Pair(node, port)
        print(f"MongoDB {pair.mongo.client.server_info()['version']}", flush=True)
        for name, difference in DIFFERENCES.items():
            example = pair.run(difference.statement, {"c": difference.documents, "d": difference.documents})
            given = Input(example.statement, example.data, pair.reference)
            if same(example.ours, example.theirs) or not explains((name,), given, example.ours):
                tally.fail(f"the example of {name} does not show that difference: {report(example)}")
        for number in range(options.statements):
            if number % STATEMENTS_PER_DATA_SET == 0:
                data = generator.data()
                pair.index(data.indexes)
            case = pair.run(translated(generator.command(data)), {"c": data.c, "d": data.d})
            if same(case.ours, case.theirs):
                tally.agreed(case.ours)
                continue
            listed = recognized(Input(case.statement, case.data, pair.reference), case.ours)
            if listed is None:
                case = reduced(pair, case)
                listed = recognized(Input(case.statement, case.data, pair.reference), case.ours)
            tally.differed(listed, report(case))
    return tally.finish()


if __name__ == "__main__":
    sys.exit(main())
