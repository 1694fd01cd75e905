"""Random statements for positional and pipeline updates, array projections, and the less common operators."""
from __future__ import annotations

import re
from typing import Any

from mongo_generator import Generator, Statement

ZONES = ["UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata", "+02:00", "-0330"]
UNITS = ["year", "quarter", "month", "week", "day", "hour", "minute", "second", "millisecond"]
PARTS = ["$hour", "$minute", "$dayOfMonth", "$dayOfYear", "$week", "$isoDayOfWeek", "$dateToParts"]
SUMMARIES = ["$sum", "$avg", "$min", "$max", "$stdDevPop", "$stdDevSamp"]


class FeatureGenerator(Generator):
    """Half of its statements are those of `Generator`."""

    def zone(self) -> dict[str, str]:
        return dict(self.one({}, *[{"timezone": self.choice(ZONES)}] * 3))

    def numbers(self) -> Any:
        return {"$ifNull": [self.array(self.randint(0, 1)), []]}

    def of_dates(self) -> Any:
        unit, week = self.choice(UNITS), self.one({}, {"startOfWeek": self.one("monday", "Fri")})
        shift = {"startDate": "$t", "unit": unit, "amount": self.one(1, 1, -1, 13, 0), **self.zone()}
        span = {"startDate": "$t", "endDate": self.date(), "unit": unit, **week, **self.zone()}
        bins = {"date": "$t", "unit": unit, "binSize": self.one(1, 1, 2, 5), **week, **self.zone()}
        day = self.one(
            {"year": 2024, "month": self.randint(-1, 14), "day": self.randint(0, 32)},
            {"isoWeekYear": 2021, "isoWeek": self.randint(0, 54), "isoDayOfWeek": self.randint(1, 8)},
        )
        text = self.one(
            {"dateString": self.one("2024-03-31T02:30:00", "2024-10-27T02:30:00")},
            {"dateString": self.one("2024-05-01", "2024-05-01T10:00:00Z")},
            {"dateString": self.one("01/05/2024 13:07", "1/5/2024 03:07", "x"), "format": "%d/%m/%Y %H:%M"},
            {"dateString": "7 Feb 2024 +0530", "format": "%d %b %Y %z"},
            {"dateString": "$missing", "onNull": "none"},
        )
        return self.one(
            *[{self.one("$dateAdd", "$dateSubtract"): shift}, {"$dateDiff": span}, {"$dateTrunc": bins}] * 2,
            {self.choice(PARTS): {"date": "$t", **self.zone()}},
            {"$dateToParts": {"date": "$t", "iso8601": True, **self.zone()}},
            {"$dateFromParts": {**day, "hour": self.randint(0, 25), **self.zone()}},
            {"$dateFromString": {**text, **self.zone(), **self.one({}, {"onError": "error"})}},
            {"$dateToString": {"date": "$t", "format": self.one("%d %H:%M %z", "%Z %j %b"), **self.zone()}},
            {self.one("$add", "$subtract"): ["$t", self.one(1000, 86_400_000, "$n", self.date)]},
            {"$lt": [{"$add": ["$t", 1]}, self.date()]}, {"$lt": ["$t", {"$subtract": ["$$NOW", 1000]}]},
            {self.one("$min", "$max"): ["$t", self.date()]}, {"$toLong": "$t"}, {"$toDate": "$t"},
        )

    def of_strings(self) -> Any:
        text, part = self.textual(self.randint(0, 1)), self.one("x", "y", " ", "", "xy")
        bounds = self.one([], [self.randint(0, 2)], [self.randint(0, 2), self.randint(0, 3)])
        regex = self.one("x", "(x)(y)?", r"\w", "y*", re.compile("x", re.IGNORECASE))
        return self.one(
            {self.one("$ltrim", "$rtrim"): {"input": text, **self.one({}, {"chars": "x "})}},
            {self.one("$indexOfCP", "$indexOfBytes"): [text, part or "b", *bounds]},
            {self.one("$substr", "$substrBytes"): [text, self.randint(0, 3), self.randint(-1, 2)]},
            {"$strLenBytes": text}, {"$strcasecmp": [text, self.string()]},
            {self.one("$replaceOne", "$replaceAll"): {"input": text, "find": part, "replacement": self.string()}},
            {self.one("$regexFind", "$regexFindAll", "$regexMatch"): {"input": text, "regex": regex}},
        )

    def of_arrays(self) -> Any:
        array = self.array(self.randint(0, 1))
        longest = self.one({}, {"useLongestLength": True}, {"useLongestLength": True, "defaults": [8, 9]})
        # MongoDB leaves the order of a set unspecified.
        combined = {self.one("$setUnion", "$setIntersection", "$setDifference"): [array, self.array(0)]}
        return self.one(
            {self.choice(SUMMARIES): self.one(array, ["$n", "$s", self.number()], ["$l", 1], "$o.x")},
            {self.one("$first", "$last", "$reverseArray"): [self.one(array, "$a")]},
            {self.one("$firstN", "$lastN", "$minN", "$maxN"): {"input": array, "n": self.randint(1, 3)}},
            {"$indexOfArray": [array, self.number(), *self.one([], [1], [0, 2])]},
            {"$range": [self.randint(-2, 2), self.randint(-3, 5), *self.one([], [2], [-1], [0])]},
            {"$zip": {"inputs": [array, self.array(0)], **longest}},
            *[{"$sortArray": {"input": self.one(array, combined, combined), "sortBy": self.one(1, -1)}}] * 2,
            {"$sortArray": {"input": {"$map": {"input": array, "in": {"v": "$$this"}}}, "sortBy": {"v": -1}}},
            {self.one("$setEquals", "$setIsSubset"): [self.numbers(), self.numbers()]},
            {self.one("$allElementsTrue", "$anyElementTrue"): [self.one(self.numbers, "$o.x")]},
        )

    def of_values(self) -> Any:
        single, whole = self.one("$a", "$n", "$s"), self.one("$a", {"$first": "$o"}, {"x": "$n", "z": 1})
        target = {"input": single, "to": self.one("int", "long", "double", "bool"), "onError": -9, "onNull": -8}
        inner = {"$let": {"vars": {"v": "$$w", "w": "$$v"}, "in": ["$$v", "$$w"]}}
        return self.one(
            {"$let": {"vars": {"v": self.numeric(1), "w": "$a"}, "in": self.one({"$add": ["$$v", 1]}, "$$w.x", inner)}},
            {"$mergeObjects": self.one("$o", [whole, {"y": "$s"}], [{"x": 0}, None, whole])},
            {"$objectToArray": whole}, {"$arrayToObject": {"$objectToArray": whole}},
            {"$arrayToObject": [[["k", "$n"], [self.string(), 1], ["k", "$s"]]]},
            {"$setField": {"field": self.one("x", "q"), "input": whole, "value": self.one("$n", "$$REMOVE")}},
            {"$unsetField": {"field": "x", "input": whole}},
            {self.one("$isNumber", "$isArray", "$toBool", "$toLong", "$toDouble"): [single]}, {"$convert": target},
        )

    def feature(self) -> Any:
        return self.one(self.of_dates, self.of_dates, self.of_strings, self.of_arrays, self.of_values)

    def ranking(self) -> list[Any]:
        count, value = {"n": self.randint(1, 3)}, self.one("$n", "$s", "$l")
        ranked = {"output": value, "sortBy": {"k": self.one(1, -1), "_id": 1}}
        accumulator = self.one(
            {self.one("$top", "$bottom"): ranked}, {self.one("$topN", "$bottomN"): {**ranked, **count}},
            {self.one("$firstN", "$lastN", "$minN", "$maxN"): {"input": value, **count}},
            {"$mergeObjects": {"$first": "$o"}},
        )
        return [{"$set": {"k": {"$ifNull": ["$n", 0]}}}, {"$group": {"_id": self.one(None, "$s"), "r": accumulator}}]

    def union(self) -> list[Any]:
        other = self.one("d", {"coll": "d"}, {"coll": self.one("c", "d"), "pipeline": [self.stage()]})
        return [*self.one([], [self.stage()]), {"$unionWith": other}, *self.one([], [self.stage()])]

    def element_filter(self) -> tuple[str, dict[str, Any]]:
        """An array, and a filter with one condition on its elements."""
        bound = {self.one("$gt", "$lte", "$eq"): self.number()}
        array, where = self.one(
            ("l", {"l": self.one(self.number, bound, {"$in": [1, 2]}, {"$elemMatch": {"$gt": 0, "$lt": 3}})}),
            ("o", {"o.x": self.one(self.number, bound)}), ("o", {"o": {"$elemMatch": {"y": bound}}}),
        )
        return array, {**where, **self.one({}, {}, {"n": {"$gte": 0}})}

    def array_update(self) -> list[Any]:
        array, where = self.element_filter()
        field = "" if array == "l" else self.one(".x", ".z")
        operator, bound = self.one("$set", "$inc", "$unset", "$max"), {self.one("$gt", "$lt"): self.number()}
        filters = {"arrayFilters": [{"e" if array == "l" else "e.y": bound}]}
        second = self.one(f"{array}.$[]{field and '.w'}", f"{array}.$[]{field}", f"{array}.0")
        return list(self.one(
            *[[where, {operator: {f"{array}.${field}": self.number()}}]] * 2,
            [where, {"$set": {f"{array}.${field}": 9, f"{array}.1{field and '.w'}": 8}}],
            [self.one(where, {}), {operator: {f"{self.one(array, array, 'a')}.$[]{field}": self.number()}}],
            [where, {operator: {f"{array}.$[e]{field}": self.number()}}, filters],
            [where, {"$set": {f"{array}.$[e]{field}": 9, second: 8}}, filters],
            [self.one(where, {}), {"$pullAll": {self.one("l", "l", "a"): self.some(self.scalar, 0, 3)}}],
        ))

    def pipeline_update(self) -> list[Any]:
        stage = self.one(
            {"$set": {"r": self.one(self.feature, self.expression(1))}}, {"$unset": ["a", "o.x"]},
            {"$project": {"n": 1, "l": 1}}, {"$replaceWith": {"v": "$n"}}, {"$set": {"_id": "other"}}, {"$limit": 1},
        )
        return [self.one({}, {"n": self.number()}), [stage], *self.one([], [{"upsert": True}])]

    def array_projection(self) -> list[Any]:
        array, where = self.element_filter()
        part = {"$slice": self.one(self.randint(-2, 2), [self.randint(-3, 2), self.randint(1, 2)])}
        chosen = self.one(
            {self.one("l", "a", "o", "o.x"): part}, {f"{array}.$": 1},
            {"o": {"$elemMatch": {"x": self.one(self.number, {"$gte": 1})}}}, {"l": {"$elemMatch": {"$gt": 1}}},
        )
        return [where, {**chosen, **self.one({}, {}, {"n": 1}, {"n": 0}, {"_id": 0}, {"_id": 1})}]

    def statement(self) -> Statement:
        if self.random() < 0.5:
            return super().statement()
        update = self.one("updateOne", "updateMany")
        method, arguments = self.one(
            *[lambda: ("aggregate", [[{"$project": {"r": self.feature()}}]])] * 10,
            lambda: ("aggregate", [self.ranking()]), lambda: ("aggregate", [self.union()]),
            *[lambda: (update, self.array_update())] * 3, lambda: (update, self.pipeline_update()),
            *[lambda: ("find", self.array_projection())] * 2,
        )
        return Statement(method, arguments, {})
