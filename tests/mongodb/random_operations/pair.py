"""Runs a command on JettraDB and on MongoDB, and makes the outcomes comparable."""
from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

import pymongo
from bson import Decimal128
from bson_values import CODEC, show
from pymongo.errors import OperationFailure

from .commands import Data
from .pipelines import ROUNDED_FIELD, SET_FIELD, UNORDERED_STAGES
from .trees import agree, parts
from .values import Document

WRITES = ("insert", "update", "delete", "findAndModify")
RESULT_FIELDS = ("n", "nModified", "upserted", "lastErrorObject", "value")
BAD_VALUE = 2
PARALLEL_ARRAYS = 171
DUPLICATE_KEY = 11000


@dataclass(eq=False)
class Outcome:
    """A result, the codes of its errors, and after a write the collection. The message is not compared."""

    value: Any = None
    codes: tuple[int, ...] = ()
    documents: list[Document] | None = None
    message: str = ""

    @property
    def result(self) -> str:
        return "" if self.value is None else show(self.value)

    @property
    def stored(self) -> str:
        return "" if self.documents is None else show(self.documents)

    def changed(self, change: Callable[[Any], Any]) -> Outcome:
        return replace(self, value=change(self.value), documents=change(self.documents))

    def __eq__(self, other: Any) -> bool:
        return (self.codes, self.result, self.stored) == (other.codes, other.result, other.stored)

    def __str__(self) -> str:
        errors = f"error {', '.join(map(str, self.codes))}: {self.message[:200]}" if self.codes else ""
        return "; ".join(filter(None, [errors, self.result, self.stored and f"stored {self.stored}"]))


@dataclass
class Case:
    command: Document
    data: Data
    ours: Outcome
    theirs: Outcome
    # Runs another command on MongoDB.
    reference: Callable[[Document, Data], Outcome]

    def statement(self) -> Document:
        """The part of the command that has its filter and options."""
        return self.command.get("updates", self.command.get("deletes", [self.command]))[0]

    def inputs(self) -> list[Any]:
        return list(parts([self.command, self.data.c, self.data.d]))

    def ask(self, command: Document | None = None, **data: list[Document]) -> Outcome:
        """MongoDB's outcome with another command, or with other parts of the data."""
        return self.reference(command or self.command, replace(self.data, **data))

    def initial_documents(self) -> list[Document]:
        """The documents of `c` that the indexes have accepted, in the order of `_id`."""
        return self.ask({"find": "c"}).value

    def behaves_like(self, command: Document | None = None, **data: list[Document]) -> bool:
        """Whether JettraDB's outcome is exactly MongoDB's for that other input."""
        return self.ours == self.ask(command, **data)

    def differs_only_in(self, may_differ: Callable[[Any, Any], bool]) -> bool:
        """Whether the outcomes are equal except for such pairs of JettraDB's value and MongoDB's."""
        ours, theirs = ([one.value, one.documents] for one in (self.ours, self.theirs))
        return self.ours.codes == self.theirs.codes and agree(ours, theirs, may_differ)

    def fails_with(self, code: int) -> bool:
        """Whether JettraDB reports this error, and has neither made nor reported a change."""
        name = next(iter(self.command))
        counts = {"update": {"n": 0, "nModified": 0}, "delete": {"n": 0}, "insert": {"n": 0}}
        reply = {**counts[name], "rejected": [0]} if name in counts else None
        return self.ours == Outcome(reply, (code,), self.initial_documents() if name in WRITES else None)

    def symptom(self) -> str | None:
        """How the outcomes differ, or None if they agree."""
        if set(self.ours.codes) != set(self.theirs.codes):
            ours, theirs = (f"error {max(one.codes)}" if one.codes else "success" for one in (self.ours, self.theirs))
            return f"{ours} instead of {theirs}"
        if self.ours == self.theirs:
            return None
        return "another result" if self.ours.stored == self.theirs.stored else "other stored documents"

    def __str__(self) -> str:
        data = "".join(f"\n  {name}: {show(part)}" for name, part in vars(self.data).items() if part)
        return f"  {show(self.command)}{data}\n  JettraDB: {self.ours}\n  MongoDB:  {self.theirs}"


def by_value(value: Any) -> Any:
    """Replaces numbers by their value: `distinct` may return any one of several equal numbers."""
    if isinstance(value, dict):
        return {name: by_value(member) for name, member in value.items()}
    if isinstance(value, list):
        return [by_value(element) for element in value]
    if isinstance(value, (int, float, Decimal128)) and not isinstance(value, bool):
        return float(str(value)) + 0.0
    return value


def result_of(command: Document, reply: Document) -> Any:
    """The part of a reply that must be equal, with unspecified orders made canonical."""
    if "values" in reply:
        return sorted(by_value(reply["values"]), key=show)
    if "cursor" not in reply:
        rejected = [error["index"] for error in reply.get("writeErrors", [])]
        result = {name: reply[name] for name in RESULT_FIELDS if name in reply}
        return {**result, "rejected": rejected} if rejected else result
    rows = reply["cursor"]["firstBatch"]
    for row in rows:
        if isinstance(row.get(SET_FIELD), list):
            row[SET_FIELD].sort(key=show)
        if isinstance(number := row.get(ROUNDED_FIELD), (float, Decimal128)):
            row[ROUNDED_FIELD] = f"{type(number).__name__} {by_value(number):.10g}"
    if any(name in stage for stage in command.get("pipeline", []) for name in UNORDERED_STAGES):
        rows.sort(key=show)
    return rows


class Server:
    codec = CODEC

    def __init__(self, uri: str, database: str) -> None:
        self.db: Any = pymongo.MongoClient(uri, socketTimeoutMS=60_000).get_database(database, CODEC)
        for name in ("c", "d"):
            self.db.create_collection(name)

    def create_indexes(self, indexes: list[Document]) -> None:
        """Replaces the indexes of `c`, which is empty afterwards."""
        self.load("c", [])
        self.db.c.drop_indexes()
        if indexes:
            self.db.command("createIndexes", "c", indexes=[{**one, "name": f"i{n}"} for n, one in enumerate(indexes)])

    def load(self, collection: str, documents: list[Document]) -> dict[int, int]:
        """Replaces the documents. Returns the position and the error code of each one that an index rejects."""
        self.db[collection].delete_many({})
        if not documents:
            return {}
        reply = self.db.command("insert", collection, documents=documents, ordered=False, codec_options=CODEC)
        return {error["index"]: error["code"] for error in reply.get("writeErrors", [])}

    def run(self, command: Document) -> Outcome:
        try:
            reply = self.db.command(command, codec_options=self.codec)
        except OperationFailure as error:
            outcome = Outcome(codes=(error.code,), message=error.details["errmsg"])
        else:
            errors = reply.get("writeErrors", [])
            codes, messages = tuple(one["code"] for one in errors), "; ".join(one["errmsg"] for one in errors)
            outcome = Outcome(result_of(command, reply), codes, message=messages)
        if next(iter(command)) in WRITES:
            outcome.documents = list(self.db.c.find().sort("_id"))
        return outcome


class Reference(Server):
    """MongoDB, made to scan in the order of `_id`. It enforces the indexes, but only JettraDB reads through them."""

    # An error message may quote a part of a character.
    codec = CODEC.with_options(unicode_decode_error_handler="replace")

    def __init__(self, uri: str, database: str) -> None:
        super().__init__(uri, database)
        # The two query engines of MongoDB 7.0 have different codes for the same error.
        self.db.client.admin.command("setParameter", internalQueryFrameworkControl="forceClassicEngine")
        # The optimizer reorders stages and operands, which changes the error or which of two equal numbers is returned.
        self.db.client.admin.command("configureFailPoint", "disablePipelineOptimization", mode="alwaysOn")

    def create_indexes(self, indexes: list[Document]) -> None:
        super().create_indexes([{**index, "hidden": True} for index in indexes])

    def run(self, command: Document) -> Outcome:
        # The optimizer would remove this stage. If it stays, a `$sort` after it sees only the fields that the pipeline
        # needs, and so misses the elements of an array that are not objects.
        if command.get("pipeline", [])[:1] == [{"$match": {}}]:
            command = {**command, "pipeline": command["pipeline"][1:]}

        name, hint = next(iter(command)), {"hint": "_id_"}
        if name in ("update", "delete"):
            command = {**command, f"{name}s": [{**statement, **hint} for statement in command[f"{name}s"]]}
        elif name not in ("insert", "distinct"):
            command = {**command, **hint}
        return super().run(command)


class Oracle:
    """Runs each command on its own data, in a database that the comparison does not use."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.loaded: Data | None = None
        self.is_changed = False

    def __call__(self, command: Document, data: Data) -> Outcome:
        if self.loaded is None or self.loaded.indexes != data.indexes:
            self.server.create_indexes(data.indexes)
        if self.loaded is None or self.is_changed or show(vars(self.loaded)) != show(vars(data)):
            self.server.load("c", data.c)
            self.server.load("d", data.d)

        self.loaded = data
        self.is_changed = next(iter(command)) in WRITES
        return self.server.run(command)


class Pair:
    """Both servers, with the same data."""

    def __init__(self, ours: Server, theirs: Server, oracle: Oracle) -> None:
        self.ours, self.theirs = ours, theirs
        self.oracle = oracle
        # The text of each part of the data, while both servers are known to hold it.
        self.loaded: dict[str, str] = {}

    def load(self, data: Data) -> None:
        if self.loaded.get("indexes") != show(data.indexes):
            self.loaded.pop("c", None)
            for server in (self.ours, self.theirs):
                server.create_indexes(data.indexes)
        for name, documents in (("c", data.c), ("d", data.d)):
            if self.loaded.get(name) != show(documents):
                rejected = self.theirs.load(name, documents)
                # JettraDB accepts some parallel arrays, so it would start with more documents.
                self.ours.load(name, [one for n, one in enumerate(documents) if rejected.get(n) != PARALLEL_ARRAYS])
        self.loaded = {name: show(part) for name, part in vars(data).items()}

    def run(self, command: Document, data: Data) -> Case:
        self.load(data)
        case = Case(command, data, self.ours.run(command), self.theirs.run(command), self.oracle)
        if case.theirs.stored:
            self.loaded["c"] = case.theirs.stored if case.ours.stored == case.theirs.stored else "unknown"
        return case
