#!/usr/bin/env python3
"""Compares reads and writes under collations with those of a real mongod, also in transactions.

The collection, each index and each command choose their collations independently. No difference is allowed.
"""
from __future__ import annotations

import random
import sys
from typing import Any

import command_runs
from command_runs import Document

COLLATIONS: list[Document] = [
    {"locale": "en", "strength": 1}, {"locale": "en", "strength": 2}, {"locale": "sv"}, {"locale": "simple"},
    {"locale": "de", "strength": 2, "numericOrdering": True}, {"locale": "en", "alternate": "shifted"},
]
STRINGS = ["a", "A", "ä", "b", "B", "ab", "a b", "AB", "a9", "a10", "A09", "z", "Z", ""]
KEYS = [{"s": 1}, {"s": -1, "t": 1}, {"n": 1, "s": 1}, {"l": 1}, {"o": 1}, {"o.s": 1}, {"t": 1, "_id": 1}]
BY_ID = {"$sort": {"_id": 1}}


class Generator(random.Random):
    """Commands whose results do not depend on which of several equal strings a server picks."""

    collations, last_id = COLLATIONS, 0

    def collation(self) -> Document:
        return {"collation": self.choice(self.collations)} if self.random() < 0.7 else {}

    def string(self) -> str:
        return self.choice(STRINGS)

    def strings(self) -> list[str]:
        return self.choices(STRINGS, k=self.randint(1, 3))

    def document(self) -> Document:
        self.last_id += 1
        key = {"_id": f"{self.choice('aAbB')}{self.last_id}", "n": self.randrange(3), "u": f"u{self.last_id}"}
        return key | {"s": self.string(), "t": self.string(), "l": self.strings(), "o": {"s": self.string()}}

    def data_set(self) -> list[Document]:
        self.collations, self.last_id = self.sample(COLLATIONS, 2), 0
        partial = {"partialFilterExpression": {"t": {self.choice(["$gte", "$eq"]): "b"}}}
        indexes: list[Any] = [{"key": key} | self.choice([{}, {}, partial]) for key in self.sample(KEYS, 3)]
        indexes = [index | self.collation() for index in [*indexes, {"key": {"u": 1}, "unique": True}]]
        indexes += self.choice([[], [{"key": {"$**": 1}}], [{"key": {"s": "hashed"}}]])
        steps: list[Document] = [
            {"createIndexes": "c", "indexes": [index | {"name": f"i{n}"} for n, index in enumerate(indexes)]},
            {"insert": "c", "documents": [self.document() for _ in range(30)]},
        ]
        return [{"create": "c", **self.collation()}, *self.sample(steps, 2)]

    def by_id(self) -> Document:
        return {"_id": f"{self.choice('aAbB')}{self.randint(1, 30)}"}

    def condition(self) -> Document:
        operator, path = self.choice(["$eq", "$eq", "$ne", "$gt", "$gte", "$lt"]), self.choice([*"sstl", "o.s", "_id"])
        comparison, between = {operator: self.string()}, {"$gte": self.string(), "$lte": self.string()}
        conditions: list[Document] = [
            {path: comparison}, {path: comparison}, {path: between}, {path: {"$not": comparison}}, self.by_id(),
            {path: {self.choice(["$in", "$in", "$nin", "$all"]): self.strings()}}, {path: {"$regex": "^a"}},
            {"l": {"$elemMatch": between}}, {"l": [self.string()]}, {"o": {operator: {"s": self.string()}}},
            {"$expr": {operator: ["$s", self.choice(["$t", self.string()])]}}, {"n": self.randrange(3)}, {"t": "b"},
        ]
        return self.choice(conditions)

    def query(self) -> Document:
        both = {self.choice(["$and", "$or"]): [self.condition(), self.condition()]}
        return self.choice([{}, self.condition(), self.condition(), both, both])

    def order(self) -> Document:
        paths = self.sample([*"stlno"], self.randrange(3))
        return {path: self.choice([1, -1]) for path in [*paths, "_id"]}

    def expression(self, is_update: bool = False) -> Document:
        arrays = ["$l", self.strings()]
        expressions: list[Document] = [
            {"$cmp": ["$s", "$t"]}, {"$cmp": [self.string(), self.string()]}, {"$in": ["$s", self.choice(arrays)]},
            {"$size": {self.choice(["$setUnion", "$setIntersection", "$setDifference"]): arrays}},
            {self.choice(["$setEquals", "$setIsSubset"]): arrays}, {"$indexOfArray": ["$l", "$s"]},
            {"$cmp": [{self.choice(["$min", "$max"]): "$l"}, "$s"]},
            {"$cmp": [{"$sortArray": {"input": "$l", "sortBy": 1}}, "$l"]},
            {"$cmp": [{"$maxN": {"input": "$l", "n": 2}}, "$l"]},
            {"$filter": {"input": "$l", "cond": {"$gt": ["$$this", "$s"]}}},
        ]
        # In an update, MongoDB's `$sortArray` ignores the default collation of the collection.
        return self.choice([one for one in expressions if not (is_update and "$sortArray" in str(one))])

    def stages(self) -> list[Document]:
        ids = [{"$project": {"m": {"$sortArray": {"input": "$m._id", "sortBy": 1}}}}, BY_ID]
        join, path = {"from": "c", "as": "m"}, self.choice("stl")
        inner = [{"$match": {"$expr": {"$eq": ["$s", "$$t"]}}}, {"$match": self.condition()}]
        graph = {"startWith": "$t", "connectFromField": "t", "connectToField": path, "maxDepth": 1}
        group = {"_id": self.choice(["$s", "$o", "$l", None]), "id": {"$max": "$_id"}, "set": {"$addToSet": "$t"}}
        first = {"_id": "$s", "r": {"$first": "$u"}}
        extreme = {"_id": None, "s": {self.choice(["$min", "$max"]): "$s"}}
        pipelines: list[list[Any]] = [
            [{"$project": {"r": self.expression()}}, BY_ID],
            [{"$group": group}, {"$project": {"_id": "$id", "n": {"$size": "$set"}}}, BY_ID],
            [{"$group": extreme}, {"$project": {"r": [{"$cmp": ["$s", other]} for other in STRINGS]}}],
            [{"$group": {"_id": "$s"}}, {"$count": "n"}],
            [{"$group": {"_id": "$n", "r": {"$top": {"sortBy": {"s": 1, "_id": 1}, "output": "$_id"}}}}, BY_ID],
            [{"$sort": {"s": -1, "_id": 1}}, {"$group": first}, BY_ID, {"$unset": "_id"}],
            [{"$bucket": {"groupBy": "$s", "boundaries": ["a", self.choice("bB"), "z"], "default": 0}}],
            [{"$lookup": join | {"localField": self.choice("tl"), "foreignField": path}}, *ids],
            [{"$lookup": join | {"let": {"t": "$t"}, "pipeline": inner}}, *ids],
            [{"$graphLookup": join | graph | {"restrictSearchWithMatch": self.condition()}}, *ids],
            [{"$unionWith": {"coll": "c", "pipeline": [{"$match": self.condition()}]}}, {"$count": "n"}],
            [{"$facet": {"r": [{"$match": self.condition()}, {"$sort": self.order()}, {"$limit": 2}]}}],
        ]
        return self.choice(pipelines)

    def update(self) -> Document:
        changes = [
            {self.choice(["$set", "$min", "$max"]): {"s": self.string()}}, [{"$set": {"r": self.expression(True)}}],
            {"$addToSet": {"l": {"$each": self.strings()}}}, {"$pullAll": {"p": self.strings()}},
            {"$pull": {"p": self.choice([self.string(), {"$gt": self.string()}])}}, {"$set": {"p": self.strings()}},
        ]
        updates: list[Document] = [
            *[{"q": self.query(), "u": self.choice(changes), "multi": True}] * 2,
            {"q": self.by_id(), "u": self.choice([*changes, {"$set": {"u": "U3"}}])},
            {"q": {"u": f"{self.choice('uU')}{self.randint(4, 30)}"}, "u": self.choice(changes)},
            {"q": {"l": self.string()}, "u": {"$set": {"l.$": self.string()}}, "multi": True},
            {"q": {}, "u": {"$set": {"l.$[e]": self.string()}}, "arrayFilters": [{"e": self.string()}], "multi": True},
        ]
        return self.choice(updates)

    def command(self) -> Document:
        query, collation = self.query(), self.collation()
        page = {"sort": self.order(), "limit": self.choice([3, 100]), "skip": self.randrange(2)}
        change = {"update": {"$set": {"t": self.string()}}, "sort": self.order()}
        # MongoDB reads the distinct values of `s` from the index on `n, s` even if it has another collation.
        distinct_keys = "llo" if "'n'" in str(query) else "slo"
        commands: list[Document] = [
            {"find": "c", "filter": query, "projection": self.choice([{}, {"s": 1, "_id": 0}]), **page, **collation},
            {"aggregate": "c", "pipeline": [{"$match": query}, *self.stages()], "cursor": {}, **collation},
            {"count": "c", "query": query, **collation},
            {"distinct": "c", "key": self.choice(distinct_keys), "query": query, **collation},
            {"findAndModify": "c", "query": query, **change, **collation},
            {"update": "c", "updates": [self.update() | collation]},
            {"insert": "c", "documents": [self.document() | self.choice([{}, {}, {"u": "U2"}])]},
            {"delete": "c", "deletes": [{"q": {"s": self.string(), "n": 1}, "limit": 0, **collation}]},
        ]
        return self.choices(commands, [6, 7, 2, 2, 1, 4, 1, 1])[0]


if __name__ == "__main__":
    sys.exit(command_runs.main(__doc__, Generator))
