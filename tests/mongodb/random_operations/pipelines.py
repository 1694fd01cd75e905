"""Random aggregation pipelines on the collection `c`, which may read `d`."""
from __future__ import annotations

from bson import Decimal128

from .filters import Filters
from .values import Document

# These stages return their groups in any order, so they only end a pipeline.
UNORDERED_STAGES = ("$group", "$sortByCount")
# The field for the result of `$addToSet` or `$graphLookup`, whose elements have any order.
SET_FIELD = "set"
# The field for the result of a mathematical function, whose type and first digits are compared.
ROUNDED_FIELD = "rounded"


class Pipelines(Filters):
    def accumulator(self, has_unique_ids: bool) -> Document:
        value, count = self.expression(depth=0), self.randint(1, 3)
        number = self.one("$n", "$n", "$a", "$l", 1, lambda: self.expression("number"))
        # A `json` database orders objects in its own way.
        ranked = value if self.is_bson else self.one("$n", "$s", "$l")
        ranking = {"output": value, "sortBy": {"n": self.choice([1, -1]), "_id": 1}}
        rankings = [
            {"v": {self.choice(["$top", "$bottom"]): ranking}},
            {"v": {self.choice(["$topN", "$bottomN"]): {**ranking, "n": count}}},
        ]
        return self.choice([
            {"v": {self.choice(["$sum", "$avg"]): number}},
            {"v": {self.choice(["$min", "$max", "$first", "$last", "$push"]): value}},
            {"v": {self.choice(["$firstN", "$lastN", "$minN", "$maxN"]): {"input": ranked, "n": count}}},
            *(rankings if has_unique_ids else []),
            {"v": self.one({"$count": {}}, {"$mergeObjects": "$o"}, {"$stdDevPop": number}, {"$stdDevSamp": number})},
            {SET_FIELD: {"$addToSet": value}},
        ])

    def reshaping(self) -> Document:
        """A stage that is also allowed in an update."""
        path = self.one("v", "a", "a.z", "o.z", "r.z")
        return self.one(
            *[lambda: {self.one("$set", "$addFields"): {path: self.call("result" if path == "v" else "any")}}] * 2,
            {"$unset": self.one("a", "r.x", self.sample(["a", "n", "o.x", "r.y"], 2))},
            {"$project": self.one(self.selection, self.selection, lambda: {"n": 1, "l": 1, "v": self.call()})},
            {"$replaceWith": {**self.one({"_id": "$_id"}, {"_id": "$_id"}, {}), "v": self.expression()}},
            {"$replaceRoot": {"newRoot": {"$mergeObjects": [{"_id": "$_id"}, "$o"]}}},
        )

    def lookup(self) -> Document:
        local, foreign = self.one("l", "r", "a", "n", "s", "r.x"), self.one("n", "a", "l", "s", "r.x", "_id")
        fields, project = {"localField": local, "foreignField": foreign}, {"$project": {"n": 1}}
        match = {"$match": {"$expr": {self.one("$eq", "$eq", "$lt"): ["$" + foreign, "$$v"]}}}
        correlated = {"let": {"v": "$" + local}, "pipeline": [match, project]}
        join = self.one(fields, fields, {**fields, "pipeline": [project]}, correlated, correlated)
        return {"$lookup": {"from": "d", **join, "as": "joined"}}

    def stage(self) -> Document:
        """A stage that keeps the order of the stream determined."""
        path = "$" + self.one("l", "r", "a", "n", "r.x")
        unwinding = self.some(includeArrayIndex="i", preserveNullAndEmptyArrays=self.chance(0.8))
        return self.one(
            self.reshaping, self.reshaping, self.reshaping, self.lookup,
            {"$unwind": self.one(path, {"path": path, **unwinding})},
            lambda: {"$match": self.filter()},
            self.one({"$skip": self.randint(0, 3)}, {"$limit": self.randint(1, 6)}),
        )

    def union(self) -> Document:
        # MongoDB reads the other collection in the order of insertion, which for `bson` is that of `_id` only in `d`.
        other, stage = "d" if self.is_bson else self.choice("cd"), self.one(self.stage, {"$match": self.filter()})
        return {"$unionWith": self.one("d", {"coll": "d"}, *[{"coll": other, "pipeline": [stage]}] * 2)}

    def summary(self, has_unique_ids: bool) -> Document:
        """A last stage. It ranks documents only if `_id` breaks the ties."""
        day = {"$dateTrunc": {"date": "$t", "unit": self.one("day", "week", "month")}}
        pair = {"k": "$n", "m": self.one("$b", *self.bson({"$type": "$a"}))}
        key = self.one(None, "$a", "$n", "$s", "$l", pair, day, self.expression)
        output = {**self.accumulator(has_unique_ids), **self.some(count={"$sum": 1})}
        boundaries = [0, 1.0, Decimal128("2.5") if self.is_bson else 2.5]
        bucket = {"groupBy": self.choice(["$n", "$a"]), "boundaries": boundaries, "default": "other"}
        return self.choice([
            *[{"$group": {"_id": key, **output}}] * 5,
            {"$sortByCount": self.one("$a", "$n", *self.bson("$t"))},
            {"$bucket": {**bucket, **self.some(output=output)}},
            {"$count": "count"},
            {"$facet": {"first": [self.stage()], "matches": [{"$match": self.filter()}, {"$count": "count"}]}},
        ])

    def graph_lookup(self) -> Document:
        start, source, target = self.choices(["n", "m", "l", "s", "r.x", "_id"], k=3)
        # In a `json` database, null does not match an element of `r` that lacks `x`.
        target = "l" if target == "r.x" and not self.is_bson else target
        edges = {"startWith": "$" + start, "connectFromField": source, "connectToField": target}
        options = self.some(maxDepth=self.randint(0, 2), depthField="depth", restrictSearchWithMatch=self.filter())
        return {"$graphLookup": {"from": self.choice("cd"), **edges, "as": SET_FIELD, **options}}

    def special_pipeline(self) -> list[Document]:
        verdicts = self.sample(["$$KEEP", "$$PRUNE", "$$DESCEND", "$$DESCEND"], 2)
        pipelines: list[list[Document]] = [
            *self.bson([{"$limit": 1}, {"$project": {"v": self.search()}}]) * 2,
            *self.bson([{"$limit": 2}, {"$project": {ROUNDED_FIELD: self.function()}}]) * 2,
            [self.graph_lookup()],
            [{"$redact": {"$cond": [{"$gt": ["$x", self.choice([1, "$$ROOT.n"])]}, *verdicts]}}],
        ]
        return self.choice(pipelines)

    def pipeline(self) -> list[Document]:
        if self.chance(0.2 if self.is_bson else 0.04):
            return self.special_pipeline()
        stages = [{"$match": self.query()}] if self.chance(0.3) else []
        if self.chance(0.45):
            return [*stages, {"$project": {"v": self.call(may_fail=not stages)}}]
        if self.chance(0.4):
            window = self.some(**{"$skip": self.randint(0, 2), "$limit": self.randint(1, 5)})
            stages += [{"$sort": self.sort()}, *({name: count} for name, count in window.items())]
        if self.chance(0.35):
            return [*stages, self.summary(has_unique_ids=True)]
        stages += self.several(lambda: self.union() if self.chance(0.1) else self.stage())
        return [*stages, self.summary(has_unique_ids=False)] if self.chance(0.25) else stages
