"""Random commands on the collection `c`, and the data on which they run."""
from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from bson_values import IDS

from .pipelines import Pipelines
from .values import FIELDS, PATHS, Document

CASELESS = {"locale": "en", "strength": 2}
COLLATIONS = [
    *[CASELESS] * 4,
    {"locale": "fr", "strength": 1},
    {"locale": "sv", "numericOrdering": True, "caseFirst": "upper"},
    {"locale": "de", "strength": 1, "caseLevel": True, "alternate": "shifted"},
]
INDEXES = [
    *({"key": key, "collation": CASELESS} for key in ({"s": -1}, {"a": 1}, {"l": 1}, {"n": 1, "s": 1})),
    {"key": {"s": 1}, "unique": True, "partialFilterExpression": {"s": {"$gt": "a"}}, "collation": CASELESS},
    *({"key": {path: 1}} for path in ("a", "n", "s", "t", "l", "o", "o.x", "r.x")),
    {"key": {"m": -1}},
    {"key": {"s": 1, "n": -1}},
    {"key": {"n": 1, "l": 1}},
    {"key": {"b": 1}, "sparse": True},
    {"key": {"m": 1}, "partialFilterExpression": {"m": {"$gt": 0}}},
    {"key": {"b": -1}, "unique": True},
    {"key": {"n": 1, "t": 1}, "unique": True, "sparse": True},
]


@dataclass(frozen=True)
class Data:
    """The documents and indexes of `c`, and the documents of `d`."""

    c: list[Document]
    d: list[Document]
    indexes: list[Document]


class Commands(Pipelines):
    def data(self) -> Data:
        # In the order of `_id`, so that a join returns them in the same order on both servers.
        foreign = [{"_id": number, **self.fields()} for number in range(4)]
        return Data(self.documents(8), foreign, self.sample(INDEXES, self.choice([0, 0, 3, 6])))

    def push(self, array: str) -> Document:
        order = {"x": self.choice([1, -1])} if array == "r" else self.choice([1, -1])
        modifiers = {"$position": self.randint(-2, 2), "$sort": order, "$slice": self.randint(-3, 3)}
        return {"$each": self.value(FIELDS[array]), **self.some(**modifiers)}

    def operator(self) -> Document:
        path, array = self.choice([*PATHS, "z", "c.d", "o.z"]), self.choice("lllr")
        number, element = self.choice(["n", "n", "m", "o.x", "z", "a"]), self.value("number" if array == "l" else "any")
        name, target, operand = self.choice([
            (self.choice(["$set", "$set", "$setOnInsert"]), path, self.value_at(path)),
            ("$set", self.choice(["l.$[]", "r.$[].y", "l.4", "_id"]), self.value()),
            ("$unset", path, ""),
            ("$inc", number, self.value_at("n")),
            ("$bit", number, {self.choice(["and", "or", "xor"]): self.choice([1, 6, -2])}),
            ("$mul", number, self.value_at("n")),
            (self.choice(["$min", "$max"]), path, self.value_at(path)),
            ("$rename", self.choice(["a", "n", "o.x", "missing"]), self.choice(["b", "z", "o.z"])),
            ("$push", array, self.choice([element, self.push(array)])),
            ("$addToSet", array, self.choice([element, {"$each": self.value("array")}])),
            ("$pull", array, self.choice([element, self.element_filter(array)])),
            self.choice([("$pullAll", array, self.value("array")), ("$pop", array, self.choice([1, -1]))]),
        ])
        return {name: {target: operand}}

    def change(self) -> Document:
        """The filter `q`, the update `u` and the options of one update."""
        draw, where = self.random(), self.filter()
        if draw < 0.05:
            return {"q": {"r": {"$elemMatch": self.element_filter("r")}}, "u": {"$set": {"r.$.y": self.value()}}}
        if draw < 0.1:
            return {"q": {"l": {"$type": "array"}}, "u": {"$set": {"l.$[e]": self.value()}},
                    "arrayFilters": [{"e": self.condition("n")}]}
        if draw < 0.2:
            update = self.fields()
        elif draw < 0.3:
            update = [self.reshaping()]
        else:
            update = {}
            for operator in [self.operator() for _ in range(self.choice([1, 1, 2]))]:
                for name, operands in operator.items():
                    update.setdefault(name, {}).update(operands)
        if self.chance(0.2):
            # The filter supplies the `_id`, which each server would otherwise generate. MongoDB inserts the
            # filter's other fields in the order of a hash table, so there is at most one.
            equalities = {path: self.literal(path) for path in self.sample(["s", "n", "o.x"], self.randint(0, 1))}
            return {"q": {"_id": self.choice(IDS), **equalities}, "u": update, "upsert": True}
        return {"q": where, "u": update}

    def insert(self) -> Document:
        documents = self.several(lambda: {**self.fields(), "_id": self.identifier()}, 1)
        return {"insert": "c", "documents": documents, "ordered": self.chance(0.5)}

    def narrowed(self, where: Document, data: Data) -> Document:
        """The filter for a write of one document. With an index, a server may choose any of several matches."""
        return {**where, "_id": self.choice(data.c)["_id"]} if data.indexes and data.c else where

    def update(self, data: Data) -> Document:
        change = self.change()
        is_replacement = isinstance(change["u"], dict) and not any(name.startswith("$") for name in change["u"])
        if not is_replacement and self.chance(0.4):
            change["multi"] = True
        elif "upsert" not in change:
            change["q"] = self.narrowed(change["q"], data)
        return {"update": "c", "updates": [change]}

    def delete(self, data: Data) -> Document:
        where = self.filter()
        if where and self.chance(0.4):
            return {"delete": "c", "deletes": [{"q": where, "limit": 0}]}
        return {"delete": "c", "deletes": [{"q": self.narrowed(where, data), "limit": 1}]}

    def find_and_modify(self) -> Document:
        change = self.change()
        command = {"findAndModify": "c", "query": change.pop("q"), "sort": self.sort()}
        action = {"remove": True} if self.chance(0.1) else {"update": change.pop("u"), **change, **self.some(new=True)}
        return {**command, **action, **self.some(fields=self.selection())}

    def find(self) -> Document:
        if self.chance(0.02):
            return {"find": "c", "filter": {"r.x": {"$gte": self.value("number")}}, "projection": {"r.$": 1}}
        options = self.some(sort=self.sort(), projection=self.projection(), limit=self.randint(1, 5))
        return {"find": "c", "filter": self.query(), **options, **({"skip": 1} if self.chance(0.1) else {})}

    def count(self) -> Document:
        return {"count": "c", "query": self.query(), **self.some(skip=1, limit=5)}

    def distinct(self) -> Document:
        return {"distinct": "c", "key": self.choice([*PATHS, "_id"]), **self.some(query=self.filter())}

    def aggregate(self) -> Document:
        return {"aggregate": "c", "pipeline": self.pipeline(), "cursor": {}}

    def command(self, data: Data) -> Document:
        weights = {self.find: 28, self.aggregate: 34, self.count: 4, self.distinct: 4, self.insert: 5,
                   self.find_and_modify: 6, partial(self.update, data): 17, partial(self.delete, data): 2}
        command = self.choices(list(weights), list(weights.values()))[0]()
        if "insert" not in command and self.chance(0.25):
            # `distinct` may return any one of several equal strings.
            collation = {"locale": "en", "strength": 5} if "distinct" in command else self.choice(COLLATIONS)
            command.get("updates", command.get("deletes", [command]))[0]["collation"] = collation
        return command
