"""Random commands on the collection `c`, and the data on which they run."""
from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from .pipelines import Pipelines
from .values import PATHS, Document

CASELESS = {"locale": "en", "strength": 2}
COLLATIONS = [
    *[CASELESS] * 4,
    {"locale": "fr", "strength": 1},
    {"locale": "sv", "numericOrdering": True, "caseFirst": "upper"},
    {"locale": "de", "strength": 1, "caseLevel": True, "alternate": "shifted"},
]
INDEXES = [
    *({"key": {path: 1}} for path in ("a", "n", "s", "t", "l", "o", "o.x", "r.x")),
    *({"key": key} for key in ({"m": -1}, {"s": 1, "n": -1}, {"t": -1, "n": 1})),
    {"key": {"b": 1}, "sparse": True},
    {"key": {"$**": 1}},
    {"key": {"m": 1}, "partialFilterExpression": {"m": {"$gt": 0}}},
]
# These need a collation or can reject a write. The reference for `json` has no indexes.
BSON_INDEXES = [
    *({"key": key, "collation": CASELESS} for key in ({"s": -1}, {"a": 1}, {"l": 1}, {"n": 1, "s": 1})),
    {"key": {"s": 1}, "unique": True, "partialFilterExpression": {"s": {"$gt": "a"}}, "collation": CASELESS},
    {"key": {"n": 1, "l": 1}},
    {"key": {"l": 1, "m": -1}},
    {"key": {"r.x": 1, "r.y": -1}},
    {"key": {"r.y": 1, "r.x": 1, "n": 1}, "collation": CASELESS},
    {"key": {"r.y": 1, "r.x": 1}, "unique": True, "sparse": True},
    {"key": {"r.x": 1, "r.y": 1}, "unique": True},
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
        # `d` is in the order of `_id`, so that a join returns the same order on both servers. For `json`, so is `c`.
        ids = self.sample(self.pools["id"], 8)
        keys = (ids, range(4)) if self.is_bson else (sorted(ids), "abcd")
        c, d = ([{"_id": key, **self.fields()} for key in part] for part in keys)
        return Data(c, d, self.sample([*INDEXES, *self.bson(*BSON_INDEXES)], self.choice([0, 0, 3, 6])))

    def push(self, array: str) -> Document:
        # A `json` database sorts a missing `x` before null.
        order = {"x": self.choice([1, -1])} if array == "r" and self.is_bson else self.choice([1, -1])
        modifiers = {"$position": self.randint(-2, 2), "$sort": order, "$slice": self.randint(-3, 3)}
        return {"$each": self.value("records" if array == "r" else "array"), **self.some(**modifiers)}

    def operator(self) -> Document:
        path = self.choice([*PATHS, "z", "c.d", "o.z", "l.5"])
        other = self.choice(self.ordered([path, "a"]))
        number, array = self.one("n", "n", "m", "o.x", "z", "a", "l.0", other), self.one(*"llllrrz", other)
        element = self.value("number" if array == "l" else "any")
        name, target, operand = self.choice([
            (self.choice(["$set", "$set", "$setOnInsert"]), path, self.value_at(path)),
            ("$set", self.one("l.$[]", "r.$[].y", "l.4", *self.bson("_id")), self.value()),
            ("$unset", path, ""),
            ("$inc", number, self.value_at("n")),
            *self.bson(("$bit", number, {self.choice(["and", "or", "xor"]): self.choice([1, 6, -2])})),
            ("$mul", number, self.value_at("n")),
            (self.choice(["$min", "$max"]), path, self.value_at(path)),
            ("$rename", self.choice(["a", "n", "a.x", "o.x", "missing"]), self.choice(["b", "z", "z.x", "o.z"])),
            ("$push", array, self.choice([element, self.push(array)])),
            ("$addToSet", array, self.choice([element, {"$each": self.value("array")}])),
            ("$pull", array, self.choice([element, self.element_filter(array)])),
            self.choice([("$pullAll", array, self.value("array")), ("$pop", array, self.choice([1, -1]))]),
        ])
        return {name: {target: operand}}

    def positional_change(self) -> Document:
        array, name = self.choice("lr"), self.one("$set", "$set", "$inc", "$unset", "$max")
        position, field = self.one("$", "$", "$[]", "$[e]", "$[e]"), "" if array == "l" else self.one(".x", ".y", ".z")
        root = self.one(array, array, "a") if position == "$[]" else array
        paths = {f"{root}.{position}{field}": self.value("any" if name == "$set" else "number")}
        if self.chance(0.25):
            # The second path may select the same element, which is a conflict.
            paths[f"{array}.{self.one('$[]', 0, 1)}{self.one(field, field and '.w')}"] = 8
        where = self.one(self.positional_filter(array), *([] if position == "$" else [{}, {array: {"$type": "array"}}]))
        filters = [{"e" if array == "l" else "e.y": self.condition("n") if self.is_bson else self.comparison("n")}]
        return {"q": where, "u": {name: paths}, **({"arrayFilters": filters} if position == "$[e]" else {})}

    def change(self) -> Document:
        """The filter `q`, the update `u` and the options of one update."""
        draw, where = self.random(), self.filter()
        if draw < 0.2:
            return self.positional_change()
        if draw < 0.28:
            update = self.fields()
        elif draw < 0.38:
            update = [self.one({"$set": {"_id": "other"}}, {"$limit": 1}) if self.chance(0.15) else self.reshaping()]
        else:
            update = {}
            for operator in [self.operator() for _ in range(self.choice([1, 1, 2]))]:
                for name, operands in operator.items():
                    update.setdefault(name, {}).update(operands)
        if not self.chance(0.25):
            return {"q": where, "u": update}
        if self.is_bson or self.chance(0.2):
            # The comparison for `bson` includes ids and field order. The filter therefore supplies the `_id`, and at
            # most one other field, since MongoDB inserts those in the order of a hash table.
            equalities = {path: self.literal(path) for path in self.sample(["s", "n", "o.x"], self.randint(0, 1))}
            where = {"_id": self.value("id"), **equalities}
        return {"q": where, "u": update, "upsert": True}

    def insert(self) -> Document:
        documents = self.several(lambda: {**self.fields(), "_id": self.value_at("_id")}, 1, 3 if self.is_bson else 1)
        return {"insert": "c", "documents": documents, "ordered": self.chance(0.5)}

    def narrowed(self, where: Document, data: Data) -> Document:
        """The filter for a write of one document. With an index, a driver's command may choose any match."""
        return {**where, "_id": self.choice(data.c)["_id"]} if self.is_bson and data.indexes and data.c else where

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
        if (where or not self.is_bson) and self.chance(0.4):
            return {"delete": "c", "deletes": [{"q": where, "limit": 0}]}
        return {"delete": "c", "deletes": [{"q": self.narrowed(where, data), "limit": 1}]}

    def find_and_modify(self) -> Document:
        change = self.change()
        command = {"findAndModify": "c", "query": change.pop("q"), "sort": self.sort()}
        action = {"remove": True} if self.chance(0.1) else {"update": change.pop("u"), **change, **self.some(new=True)}
        return {**command, **action, **self.some(fields=self.selection())}

    def find(self) -> Document:
        if self.chance(0.06):
            array = self.choice("lr")
            projection = {f"{array}.$": 1, **self.one({}, {}, {"n": 1}, {"n": 0}, {"_id": 0}, {"_id": 1})}
            return {"find": "c", "filter": self.positional_filter(array), "projection": projection}
        options = self.some(sort=self.sort(), projection=self.projection(), limit=self.randint(0, 5))
        skip = {"skip": self.randint(0, 3)} if self.chance(0.15) else {}
        return {"find": "c", "filter": self.query(), **options, **skip}

    def count(self) -> Document:
        return {"count": "c", "query": self.query(), **(self.some(skip=1, limit=5) if self.is_bson else {})}

    def distinct(self) -> Document:
        return {"distinct": "c", "key": self.choice(self.ordered([*PATHS, "_id"])), **self.some(query=self.filter())}

    def aggregate(self) -> Document:
        return {"aggregate": "c", "pipeline": self.pipeline(), "cursor": {}}

    def command(self, data: Data) -> Document:
        weights = {self.find: 26, self.aggregate: 40, self.count: 4, self.distinct: 4, self.insert: 4,
                   partial(self.update, data): 19, partial(self.delete, data): 2}
        weights.update(self.bson((self.find_and_modify, 6)))
        command = self.choices(list(weights), list(weights.values()))[0]()
        if self.is_bson and "insert" not in command and self.chance(0.25):
            # `distinct` may return any one of several equal strings.
            collation = {"locale": "en", "strength": 5} if "distinct" in command else self.choice(COLLATIONS)
            command.get("updates", command.get("deletes", [command]))[0]["collation"] = collation
        return command
