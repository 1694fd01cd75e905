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
    def accumulator(self) -> Document:
        value, count = self.expression(depth=0), self.randint(1, 3)
        ranking = {"output": value, "sortBy": {"n": self.choice([1, -1]), "_id": 1}}
        return self.choice([
            {"v": {self.choice(["$sum", "$avg"]): self.choice(["$n", "$n", "$a", 1])}},
            {"v": {self.choice(["$min", "$max", "$first", "$last", "$push"]): value}},
            {"v": {self.choice(["$firstN", "$lastN", "$minN", "$maxN"]): {"input": value, "n": count}}},
            {"v": {self.choice(["$top", "$bottom"]): ranking}},
            {"v": {self.choice(["$topN", "$bottomN"]): {**ranking, "n": count}}},
            {"v": self.choice([{"$count": {}}, {"$mergeObjects": "$o"}, {"$stdDevPop": "$n"}, {"$stdDevSamp": "$n"}])},
            {SET_FIELD: {"$addToSet": value}},
        ])

    def reshaping(self) -> Document:
        """A stage that is also allowed in an update."""
        return self.choice([
            {self.choice(["$set", "$addFields"]): {self.choice(["v", "a", "o.z", "r.z"]): self.call()}},
            {"$unset": self.sample(["a", "n", "o.x", "r.y"], 2)},
            {"$project": self.selection()},
            {"$replaceWith": {"_id": "$_id", "v": self.expression()}},
            {"$replaceRoot": {"newRoot": {"$mergeObjects": [{"_id": "$_id"}, "$o"]}}},
        ])

    def widening(self) -> Document:
        """A stage that adds documents to the stream, or joins them."""
        path, foreign = self.choice(["l", "r", "a", "n", "r.x"]), self.choice(["n", "a", "l", "_id"])
        correlated = [{"$match": {"$expr": {self.choice(["$eq", "$lt"]): ["$n", "$$n"]}}}, {"$project": {"n": 1}}]
        unwinding = self.some(includeArrayIndex="i", preserveNullAndEmptyArrays=True)
        return self.choice([
            {"$unwind": "$" + path},
            {"$unwind": {"path": "$" + path, **unwinding}},
            {"$lookup": {"from": "d", "localField": path, "foreignField": foreign, "as": "joined"}},
            {"$lookup": {"from": "d", "let": {"n": "$m"}, "pipeline": correlated, "as": "joined"}},
            {"$unionWith": {"coll": "d", "pipeline": [{"$match": self.filter()}]}},
        ])

    def summary(self) -> Document:
        key = self.choice([None, "$a", "$n", "$s", "$l", {"k": "$n", "type": {"$type": "$a"}}])
        bucket = {"groupBy": self.choice(["$n", "$a"]), "boundaries": [0, 1.0, Decimal128("2.5")], "default": "other"}
        return self.choice([
            *[{"$group": {"_id": key, **self.accumulator()}}] * 4,
            {"$sortByCount": self.choice(["$a", "$n", "$t"])},
            {"$bucket": {**bucket, **self.some(output={"v": {"$sum": "$m"}})}},
            {"$count": "count"},
            {"$facet": {"first": [{"$limit": 1}], "matches": [{"$match": self.filter()}, {"$count": "count"}]}},
        ])

    def graph_lookup(self) -> Document:
        start, source, target = self.choices(["n", "m", "l", "s", "r.x", "_id"], k=3)
        edges = {"startWith": "$" + start, "connectFromField": source, "connectToField": target}
        options = self.some(maxDepth=self.randint(0, 2), depthField="depth", restrictSearchWithMatch=self.filter())
        return {"$graphLookup": {"from": self.choice("cd"), **edges, "as": SET_FIELD, **options}}

    def special_pipeline(self) -> list[Document]:
        verdicts = self.sample(["$$KEEP", "$$PRUNE", "$$DESCEND", "$$DESCEND"], 2)
        pipelines: list[list[Document]] = [
            *[[{"$limit": 1}, {"$project": {"v": self.search()}}]] * 2,
            *[[{"$limit": 2}, {"$project": {ROUNDED_FIELD: self.function()}}]] * 2,
            [self.graph_lookup()],
            [{"$redact": {"$cond": [{"$gt": ["$x", self.choice([1, "$$ROOT.n"])]}, *verdicts]}}],
        ]
        return self.choice(pipelines)

    def pipeline(self) -> list[Document]:
        if self.chance(0.2):
            return self.special_pipeline()
        stages = [{"$match": self.query()}] if self.chance(0.3) else []
        if self.chance(0.45):
            return [*stages, {"$project": {"v": self.call()}}]
        if self.chance(0.4):
            window = self.some(**{"$skip": self.randint(0, 2), "$limit": self.randint(1, 5)})
            stages += [{"$sort": self.sort()}, *({name: count} for name, count in window.items())]
        if self.chance(0.5):
            return [*stages, self.summary()]
        stages += [make() for make in (self.widening, self.reshaping) if self.chance(0.6)]
        return [*stages, {"$match": self.filter()}] if self.chance(0.2) else stages
