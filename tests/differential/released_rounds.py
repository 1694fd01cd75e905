"""The rounds of released.py: random data and statements for each entry point, and their outcomes on a node."""
from __future__ import annotations

import datetime
import json
import math
import re
from abc import ABC, abstractmethod
from dataclasses import dataclass, field, replace
from typing import Any

import mongo
import pymongo
import servers
import sql
from bson import Decimal128, Regex, json_util
from bson_values import CODEC, OBJECT_IDS, show
from mongo_statements import Statement, flags, index_statement, script, translated
from pymongo.errors import OperationFailure
from random_operations.commands import Commands, Data
from random_operations.pair import WRITES, result_of

GENERATED_ID = "generated id"
ID_PATTERN = re.compile(r"""(?<=["'])([0-9a-f]{8}-[0-9a-f-]{27}|[0-9a-f]{24})(?=["'\\])""")


@dataclass
class Outcome:
    """The JSON of a result, its error code, and after a write the JSON of the collection."""

    result: str = "null"
    code: str = ""
    stored: str = "null"
    message: str = field(default="", compare=False)
    # The checks of SQL rejected the statement with its default settings.
    has_findings: bool = field(default=False, compare=False)


class Client:
    """A client of one database, which is named after its value model."""

    def __init__(self, node: servers.Node, mongo_port: int, model: str, uses_batches: bool) -> None:
        self.node, self.model, self.uses_batches = node, model, uses_batches
        self.db: Any = pymongo.MongoClient("127.0.0.1", mongo_port, socketTimeoutMS=60_000).get_database(model, CODEC)
        self.db.command("ping")
        node.post("/api/dbs", {"name": model, "model": model})

    def post(self, route: str, body: Any, parameters: str = "") -> tuple[Outcome, str | None]:
        """Returns the outcome and the position of the next page. The result is not decoded, so every digit counts."""
        response = self.node.send("POST", f"/api/{route}?db={self.model}{parameters}", json.dumps(body).encode())
        text = response.read().decode().strip()
        if response.status != 200:
            error = json.loads(text)["error"]
            return Outcome(code=error["code"], message=error["message"], has_findings="warnings" in error), None
        return Outcome(text), response.getheader("X-Jettra-Next")

    def command(self, text: str, parameters: str = "") -> Outcome:
        outcome, _ = self.post("command", {"command": text}, parameters)
        summary = json.loads(outcome.result)
        if isinstance(summary, dict) and "message" in summary:
            outcome.result = json.dumps({name: summary[name] for name in sorted(summary.keys() - {"message", "rev"})})
        return outcome

    def require(self, text: str) -> str:
        outcome = self.command(text)
        if outcome.code:
            raise RuntimeError(f"{text}: {outcome.message}")
        return outcome.result

    def stored(self, collection: str) -> str:
        return self.require(f"db.{collection}.find()")


class Round(ABC):
    # Statements change the first collection and may join the second.
    collections = "cd"

    def __init__(self, generator: Any, indexes: list[Any]) -> None:
        self.generator, self.indexes = generator, indexes
        self.batch_size = generator.choice([1, 2, 3, 1000])

    @abstractmethod
    def load(self, client: Client) -> None:
        """Creates the indexes and the documents."""

    @abstractmethod
    def writes(self, statement: Any) -> bool: ...

    @abstractmethod
    def text(self, statement: Any) -> str: ...

    def statement(self) -> Any:
        return self.generator.statement()

    def execute(self, client: Client, statement: Any) -> Outcome:
        return client.command(self.text(statement))

    def reset(self, client: Client) -> str:
        """Restores the initial data, and returns the text of the first collection."""
        for name in self.collections:
            client.require(f"db.{name}.drop()")
        self.load(client)
        return client.stored(self.collections[0])

    def run(self, client: Client, statement: Any) -> Outcome:
        outcome = self.execute(client, statement)
        if not self.writes(statement):
            return outcome
        return replace(outcome, result=masked(outcome.result), stored=masked(client.stored(self.collections[0])))


def masked(text: str) -> str:
    """Hides the UUIDs and ObjectIds that a node generated. They begin with the time, so both nodes sort them alike."""
    known = set(map(str, OBJECT_IDS))
    return ID_PATTERN.sub(lambda found: found[0] if found[0] in known else GENERATED_ID, text)


class Sql(Round):
    collections = "tu"

    def __init__(self, seed: int, _model: str) -> None:
        generator = sql.Generator(seed)
        super().__init__(generator, generator.sample(sql.INDEXES, generator.choice([0, 2, 4])))
        self.data = [[generator.row(str(n)) for n in range(size)] for size in (10, 5)]

    def load(self, client: Client) -> None:
        for name, rows in zip(self.collections, self.data):
            for columns in self.indexes:
                client.require(f"CREATE INDEX ON {name} ({columns})")
            client.require(f"db.{name}.insertMany({script(rows)})")

    def writes(self, statement: str) -> bool:
        return not statement.startswith("SELECT")

    def text(self, statement: str) -> str:
        return statement

    def execute(self, client: Client, statement: str) -> Outcome:
        outcome = client.command(statement)
        if not outcome.has_findings:
            return outcome
        return replace(client.command(statement, servers.NO_CHECKS), has_findings=True)


class Mongosh(Round):
    def __init__(self, seed: int, model: str) -> None:
        # Text can express only the values of `json`, so the generator has that model for both databases.
        generator = CommandsWithConversions(seed, "json")
        self.model, self.data = model, generator.data()
        super().__init__(generator, self.data.indexes)

    def load(self, client: Client) -> None:
        for name, documents in zip(self.collections, (self.data.c, self.data.d)):
            for index in self.indexes:
                client.require(index_statement(name, index))
            stored = mongo.spelled(documents) if self.model == "json" else documents
            client.require(f"db.{name}.insertMany({script(stored)})")

    def statement(self) -> Statement:
        return translated(self.generator.command(self.data))

    def writes(self, statement: Statement) -> bool:
        return statement.writes()

    def text(self, statement: Statement) -> str:
        return statement.text()


class Http(Mongosh):
    """Sends finds and pipelines to their own routes, and the other statements as text."""

    def execute(self, client: Client, statement: Statement) -> Outcome:
        arguments = json.loads(json.dumps(statement.arguments, default=extended_json))
        if statement.method == "aggregate":
            return client.post("aggregate", arguments[0], "&col=c")[0]
        if statement.method != "find":
            return super().execute(client, statement)
        query = {"col": "c", "limit": 0, **dict(zip(("filter", "fields"), arguments))}
        query.update({name.replace("skip", "offset"): value for name, value in statement.cursor.items()})
        if query["limit"] or not client.uses_batches:
            return client.post("query", query)[0]
        pages = []
        while True:
            page, query["after"] = client.post("query", {**query, "limit": self.batch_size})
            if page.code:
                return page
            pages.append(page.result[1:-1])
            if not query["after"]:
                return Outcome(f"[{','.join(filter(None, pages))}]")
            query.pop("offset", None)


def extended_json(value: datetime.datetime | Regex[str]) -> Any:
    if isinstance(value, Regex):
        return {"$regex": value.pattern, "$options": flags(value)}
    return json_util.default(value)


def plain(value: Any) -> Any:
    """Replaces the values that a `json` database cannot store."""
    if isinstance(value, dict):
        return {name: plain(member) for name, member in value.items()}
    if isinstance(value, list):
        return [plain(element) for element in value]
    if isinstance(value, (float, Decimal128)):
        return float(str(value)) if math.isfinite(float(str(value))) else 0.5
    is_accepted = type(value).__name__ in ("NoneType", "bool", "int", "Int64", "str", "DatetimeMS", "ObjectId")
    return value if is_accepted else type(value).__name__


class CommandsWithConversions(Commands):
    """Adds conversions of strings, and operands that the generator rarely has, in queries and updates."""

    DATES = ("03/04/2024", "13/04/2024", "3/4/24", "7.6.2024", "June 15th, 2024", "2024-06-15", "2024-06-15 12:30 EST")
    NUMBERS = ("007", "+5", ".5", "5.", "-", "12", "1e400", "-0x1p3", "0." + "123456789" * 4)

    def conversion(self) -> Any:
        text = self.choice(self.DATES)
        local = {"$dateFromString": {"dateString": text, "format": "%d/%m/%Y", "onError": None}}
        target = self.choice(["int", "long", "double", "decimal"])
        return self.choice([
            {"$dateFromString": {"dateString": text, "onError": local}},
            {"$convert": {"input": text, "to": "date", "onError": "invalid"}},
            {"$convert": {"input": self.choice(self.NUMBERS), "to": target, "onError": "invalid"}},
        ])

    def rare_expression(self) -> Any:
        function = self.choice(["$sin", "$tan", "$acos", "$atan", "$cosh", "$atanh"])
        return self.choice([
            self.choice(["$l.0", "$r.1.x", "$a.0"]),
            {function: {"$toDecimal": self.choice(["0", "0.75", "-1", "1E-30", "12345.678"])}},
            {"$indexOfCP": ["$s", "", self.randint(0, 3)]},
        ])

    def command(self, data: Data) -> dict[str, Any]:
        if not self.chance(0.08):
            return super().command(data)

        stages = [{"$set": {"v": self.conversion() if self.chance(0.5) else self.rare_expression()}}]
        if self.chance(0.5):
            return {"aggregate": "c", "pipeline": stages, "cursor": {}}
        return {"update": "c", "updates": [{"q": {}, "u": stages, "multi": self.chance(0.5)}]}


def canonical(value: Any) -> str:
    return json_util.dumps(value, json_options=json_util.CANONICAL_JSON_OPTIONS)


class Driver(Round):
    def __init__(self, seed: int, model: str) -> None:
        generator = CommandsWithConversions(seed, "bson")
        self.model, self.data = model, generator.data()
        super().__init__(generator, self.data.indexes)
        if model == "json":
            for documents in (self.data.c, self.data.d):
                documents[:] = [{**plain(document), "_id": str(n)} for n, document in enumerate(documents)]

    def load(self, client: Client) -> None:
        for number, index in enumerate(self.indexes):
            client.db.command("createIndexes", "c", indexes=[{**index, "name": f"i{number}"}])
        for name, documents in zip(self.collections, (self.data.c, self.data.d)):
            client.db.command("insert", name, documents=documents, ordered=False, codec_options=CODEC)

    def statement(self) -> dict[str, Any]:
        command = self.generator.command(self.data)
        return plain(command) if self.model == "json" else command

    def writes(self, statement: dict[str, Any]) -> bool:
        return next(iter(statement)) in WRITES

    def text(self, statement: dict[str, Any]) -> str:
        return show(statement)

    def execute(self, client: Client, statement: dict[str, Any]) -> Outcome:
        size = self.batch_size if client.uses_batches else 100_000
        batching = {"find": {"batchSize": size}, "aggregate": {"cursor": {"batchSize": size}}}
        try:
            if options := batching.get(next(iter(statement))):
                cursor = client.db.cursor_command({**statement, **options}, codec_options=CODEC)
                return Outcome(canonical(list(cursor.batch_size(size))))
            reply = client.db.command(statement, codec_options=CODEC)
        except OperationFailure as error:
            return Outcome(code=str(error.code), message=error.details["errmsg"])
        errors = reply.get("writeErrors", [])
        code, message = ("; ".join(str(error[name]) for error in errors) for name in ("code", "errmsg"))
        result = reply["values"] if "values" in reply else result_of(statement, reply)
        return Outcome(canonical(result), code, message=message)
