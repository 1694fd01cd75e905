"""Random documents and mongosh statements.

Values come from a small pool, so that conditions match. Field `n` is a number, `s` a string, `t` a date, `l` a list of
numbers and `o` a list of objects; `a` and `b` hold anything.
"""
from __future__ import annotations

import datetime
import json
import random
import re
from dataclasses import dataclass
from typing import Any

NUMBERS = [0, 1, 1, 2, 2, 3, -1, 7, 2.5, -0.5, 1.0]
STRINGS = ["", "x", "y", "xy", "X", "a b", " x ", "10"]
EPOCH = datetime.datetime(2024, 5, 1)
DATES = [EPOCH + datetime.timedelta(milliseconds=ms) for ms in (-1, 0, 250, 1000, 36_000_000, 86_400_000, 10**10)]
# The end of a month, and the days around changes of daylight saving time in Europe and the United States.
DATES += [datetime.datetime(2024, *parts) for parts in ((1, 31, 23), (3, 30, 1, 30), (10, 27, 0, 30), (11, 3, 6, 30))]
PATHS = ["a", "a", "b", "n", "n", "s", "l", "l", "a.x", "a.0", "l.1", "o.x", "o.y", "o.0.x", "b.x.y"]
COMPARISONS = ["$eq", "$ne", "$gt", "$gte", "$lt", "$lte"]


@dataclass
class Statement:
    """`db.c.<method>(<arguments>)`, with cursor methods such as `sort` after `find`."""

    method: str
    arguments: list[Any]
    cursor: dict[str, Any]

    def text(self) -> str:
        calls = "".join(f".{name}({script(value)})" for name, value in self.cursor.items())
        return f"db.c.{self.method}({', '.join(map(script, self.arguments))}){calls}"

    def writes(self) -> bool:
        return self.method.startswith(("update", "replace", "delete", "insert"))


def script(value: Any) -> str:
    """A value as mongosh text."""
    if isinstance(value, datetime.datetime):
        return f'ISODate("{value.isoformat()}Z")'
    if isinstance(value, re.Pattern):
        return f"/{value.pattern}/{'i' if value.flags & re.IGNORECASE else ''}"
    if isinstance(value, dict):
        names = (name if name.lstrip("$").isidentifier() else json.dumps(name) for name in value)
        return "{" + ", ".join(f"{name}: {script(value[key])}" for name, key in zip(names, value)) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(script, value)) + "]"
    return json.dumps(value)


class Generator(random.Random):
    def one(self, *options: Any) -> Any:
        """Picks an option, and calls it if it is a function."""
        option = self.choice(options)
        return option() if callable(option) else option

    def some(self, make: Any, least: int, most: int) -> list[Any]:
        return [make() for _ in range(self.randint(least, most))]

    def number(self) -> Any:
        return self.choice(NUMBERS)

    def string(self) -> str:
        return self.choice(STRINGS)

    def date(self) -> datetime.datetime:
        return self.choice(DATES)

    def pattern(self) -> re.Pattern[str]:
        return re.compile(self.one("^x", "y$", "x|b", r"\d"), self.one(0, re.IGNORECASE))

    def scalar(self) -> Any:
        return self.one(self.number, self.number, self.number, self.string, self.string, None, True, False)

    def value(self, depth: int = 2) -> Any:
        if depth == 0 or self.random() < 0.65:
            return self.scalar()
        return self.one(lambda: self.some(lambda: self.value(depth - 1), 0, 3), lambda: self.object(depth - 1))

    def object(self, depth: int = 1) -> dict[str, Any]:
        return {name: self.value(depth) for name in ("x", "y") if self.random() < 0.75}

    def document(self, name: str) -> dict[str, Any]:
        fields = {
            "a": self.value(), "b": self.value(), "n": self.number(), "s": self.string(), "t": self.date(),
            "l": self.some(self.number, 0, 4), "o": self.some(self.object, 0, 3),
        }
        return {"_id": name, **{field: value for field, value in fields.items() if self.random() < 0.9}}

    def condition(self, depth: int = 2) -> dict[str, Any]:
        options: list[Any] = [lambda: {self.choice(COMPARISONS): self.value(1)}] * 5 + [
            lambda: {"$gte": self.number(), "$lt": self.number()},
            lambda: {self.one("$in", "$in", "$nin", "$all"): self.some(lambda: self.value(1), 0, 3)},
            lambda: {"$exists": self.one(True, False, 1, 0)},
            lambda: {self.one("$in", "$nin", "$all"): [self.pattern(), self.one(self.pattern, self.scalar)]},
            lambda: {self.one("$regex", "$not"): self.pattern()},
            lambda: {"$type": self.one("null", "bool", "number", "string", "object", "array")},
            lambda: {"$size": self.randint(0, 3)},
            lambda: {"$mod": [self.one(2, 3, -2), self.one(0, 1, -1)]},
            lambda: {"$regex": self.one("^x", "y$", "x|b", "^$", r"\d"), "$options": self.one("", "i")},
        ]
        if depth:
            options += [
                lambda: {"$not": self.condition(depth - 1)},
                lambda: {"$elemMatch": self.condition(depth - 1)},
                lambda: {"$elemMatch": {self.one("x", "y"): self.one(self.scalar, lambda: self.condition(0))}},
            ]
        return dict(self.one(*options))

    def filter(self, depth: int = 2) -> dict[str, Any]:
        draw = self.random()
        if depth and draw < 0.2:
            return {self.one("$and", "$or", "$or", "$nor"): self.some(lambda: self.filter(depth - 1), 1, 3)}
        if draw < 0.27:
            return {"$expr": self.truth(1)}
        if draw < 0.4:
            among = {self.one("$in", "$nin"): self.some(self.date, 1, 3)}
            return {"t": self.one(self.date, among, *[{self.choice(COMPARISONS): self.date()}] * 3)}
        paths = self.sample(PATHS, self.one(1, 1, 1, 2))
        return {path: self.one(self.value, self.condition, self.condition) for path in paths}

    def numeric(self, depth: int) -> Any:
        if depth == 0:
            return self.one("$n", "$n", self.number)

        def inner() -> Any:
            return self.numeric(depth - 1)

        part = self.one("$year", "$month", "$dayOfMonth", "$dayOfWeek", "$hour", "$millisecond", "$isoWeek")
        return self.one(
            inner, {part: "$t"},
            lambda: {self.one("$add", "$multiply", "$subtract"): [inner(), inner()]},
            lambda: {self.one("$divide", "$mod"): [inner(), self.one(2, 4, -2, 0.5)]},
            lambda: {self.one("$abs", "$ceil", "$floor", "$toInt"): inner()},
            lambda: {self.one("$round", "$trunc"): [inner(), self.one(0, 1)]},
            lambda: {"$size": {"$ifNull": [self.array(depth - 1), []]}},
            lambda: {"$strLenCP": {"$ifNull": [self.textual(depth - 1), ""]}},
            lambda: {"$arrayElemAt": [self.array(depth - 1), self.randint(-3, 3)]},
            lambda: {"$cmp": [self.expression(depth - 1), self.expression(depth - 1)]},
            lambda: {"$reduce": {"input": "$l", "initialValue": inner(), "in": {"$add": ["$$value", "$$this"]}}},
        )

    def textual(self, depth: int) -> Any:
        if depth == 0:
            return self.one("$s", "$s", self.string)

        def inner() -> Any:
            return self.textual(depth - 1)

        return self.one(
            inner,
            lambda: {"$concat": [inner(), inner()]},
            lambda: {self.one("$toLower", "$toUpper"): inner()},
            lambda: {"$trim": {"input": inner()}},
            lambda: {"$substrCP": [inner(), self.randint(0, 2), self.randint(0, 2)]},
            lambda: {"$arrayElemAt": [{"$split": [inner(), self.one(" ", "x")]}, self.randint(-1, 1)]},
            {"$dateToString": {"date": "$t", "format": self.one("%Y-%m-%d", "%H:%M:%S.%L", "%j %U %V %u")}},
        )

    def array(self, depth: int) -> Any:
        if depth == 0:
            return self.one("$l", "$l", lambda: self.some(self.number, 0, 3))

        def inner() -> Any:
            return self.array(depth - 1)

        return self.one(
            inner,
            lambda: {"$concatArrays": [inner(), inner()]},
            lambda: {"$slice": [inner(), self.randint(-2, 2), *self.one([], [1], [2])]},
            lambda: {"$filter": {"input": inner(), "cond": {self.choice(COMPARISONS): ["$$this", self.numeric(0)]}}},
            lambda: {"$map": {"input": inner(), "as": "v", "in": {"$multiply": ["$$v", self.numeric(0)]}}},
        )

    def truth(self, depth: int) -> Any:
        return self.one(
            lambda: {self.choice(COMPARISONS): [self.numeric(depth), self.numeric(0)]},
            lambda: {self.choice(COMPARISONS): [self.expression(depth), self.expression(0)]},
            lambda: {self.choice(COMPARISONS): ["$t", self.date()]},
            lambda: {self.one("$and", "$or"): self.some(lambda: self.expression(depth), 1, 2)},
            lambda: {"$not": [self.expression(depth)]},
            lambda: {"$in": [self.numeric(0), {"$ifNull": [self.array(depth), []]}]},
            lambda: {"$regexMatch": {"input": self.textual(depth), "regex": self.one("^x", "y|b")}},
        )

    def expression(self, depth: int) -> Any:
        if depth == 0:
            return self.one("$a", "$b", "$n", "$s", "$a.x", "$o.x", "$missing", lambda: {"$literal": self.value(1)})

        def inner() -> Any:
            return self.expression(depth - 1)

        return self.one(
            inner, lambda: self.numeric(depth), lambda: self.numeric(depth), lambda: self.textual(depth),
            lambda: self.array(depth), lambda: self.truth(depth - 1),
            lambda: {"$cond": [self.truth(depth - 1), inner(), inner()]},
            lambda: {"$ifNull": [inner(), inner()]},
            lambda: {"$switch": {"branches": [{"case": self.truth(depth - 1), "then": inner()}], "default": inner()}},
        )

    def projection(self) -> dict[str, Any]:
        flag = self.one(1, 1, 0)
        paths = self.sample(["a", "b.x", "n", "l", "o.x", "o.y", "t"], self.randint(1, 3))
        return {**dict.fromkeys(paths, flag), **self.one({}, {}, {"_id": 0})}

    def order(self) -> dict[str, int]:
        paths = self.sample(["n", "n", "s", "a", "l", "o.x", "b.x"], self.one(1, 1, 2))
        return {**{path: self.one(1, -1) for path in paths}, "_id": self.one(1, -1)}

    def lookup(self) -> dict[str, Any]:
        local, foreign = self.one("n", "a", "l", "o.x", "s"), self.one("n", "a", "l", "o.x", "s")
        project = {"$project": {"_id": 1}}
        match = {"$match": {"$expr": {self.one("$eq", "$eq", "$lt"): [f"${foreign}", "$$v"]}}}
        fields = {"localField": local, "foreignField": foreign}
        correlated = {"let": {"v": f"${local}"}, "pipeline": [match, project]}
        join = self.one(fields, {**fields, "pipeline": [project]}, correlated)
        return {"$lookup": {"from": "d", **join, "as": "r"}}

    def stage(self) -> dict[str, Any]:
        unwind = {"path": self.one("$l", "$a", "$o"), "preserveNullAndEmptyArrays": self.one(True, False)}
        return dict(self.one(
            lambda: {"$match": self.filter(1)},
            lambda: {"$set": {self.one("r", "r", "b", "a.z", "o.z"): self.expression(2)}},
            lambda: {"$set": {"r": self.expression(2)}},
            lambda: {"$project": {"n": 1, "l": 1, "r": self.expression(2)}},
            lambda: {"$project": self.projection()},
            {"$unset": self.one("a", "o.x", ["n", "b.x"])},
            {"$unwind": self.one(unwind["path"], unwind, {**unwind, "includeArrayIndex": "i"})},
            {"$skip": self.randint(0, 3)}, {"$limit": self.randint(1, 6)}, self.lookup,
        ))

    def summary(self) -> dict[str, Any]:
        name = self.one("$sum", "$avg", "$min", "$max", "$first", "$last", "$push", "$stdDevPop", "$stdDevSamp")
        output = {"r": {name: self.one("$n", "$n", "$a", "$l", lambda: self.numeric(1))}, "count": {"$sum": 1}}
        day = {"$dateTrunc": {"date": "$t", "unit": self.one("day", "week", "month")}}
        return dict(self.one(
            {"$group": {"_id": self.one(None, "$n", "$s", "$a", {"k": "$s", "m": "$b"}, day), **output}},
            {"$group": {"_id": self.expression(1), **output}},
            {"$bucket": {"groupBy": "$n", "boundaries": [0, 1, 2.5], "default": "other", "output": output}},
            {"$sortByCount": self.one("$n", "$a")}, {"$count": "count"},
            {"$facet": {"p": [self.stage()], "q": [{"$count": "count"}]}},
            {"$replaceWith": {"v": self.expression(1)}},
        ))

    def change(self) -> dict[str, Any]:
        path = self.one("a", "b", "z", "n", "a.x", "l.1", "l.5", "o.0.x", "z.x")
        number, array = self.one("n", "n", "z", "l.0", "z.x", path), self.one("l", "l", "l", "z", "o", path)
        each = {"$each": self.some(self.number, 0, 3)}
        modifier = self.one({}, {"$slice": self.randint(-2, 2)}, {"$position": self.randint(-2, 2)}, {"$sort": -1})
        return dict(self.one(
            {self.one("$set", "$set", "$setOnInsert", "$min", "$max"): {path: self.value()}},
            {self.one("$set", "$min", "$max"): {"t": self.date()}},
            {"$unset": {path: ""}},
            {self.one("$inc", "$mul"): {number: self.number()}},
            {"$rename": {self.one("a", "n", "a.x", "q"): self.one("z", "b", "z.x")}},
            {"$push": {array: self.one(self.value, {**each, **modifier})}},
            {"$addToSet": {array: self.one(self.value, each)}},
            {"$pull": {array: self.one(self.value, lambda: self.condition(0))}},
            {"$pop": {array: self.one(1, -1)}},
        ))

    def statement(self) -> Statement:
        kind = self.choices(["find", "count", "distinct", "aggregate", "update", "other"], [30, 6, 4, 38, 17, 5])[0]
        where = self.filter()
        if kind == "find":
            window = self.one({}, {}, {"skip": self.randint(0, 3), "limit": self.randint(0, 4)})
            cursor = self.one({}, {}, {"sort": self.order(), **window})
            return Statement("find", [where, *self.one([], [], [self.projection()])], cursor)
        if kind == "count":
            return Statement("countDocuments", [where], {})
        if kind == "distinct":
            return Statement("distinct", [self.choice(PATHS), self.one({}, where)], {})
        if kind == "aggregate":
            start = self.one([], [], [{"$match": where}], [{"$sort": self.order()}])
            return Statement("aggregate", [start + self.some(self.stage, 1, 2) + self.one([], [self.summary()])], {})
        upsert = self.one([], [], [{"upsert": True}])
        if kind == "update":
            update = {**self.change(), **self.one({}, {}, self.change)}
            return Statement(self.one("updateOne", "updateMany"), [self.one({}, where, where), update, *upsert], {})
        method = self.one("deleteOne", "deleteMany", "replaceOne", "insertOne")
        arguments = {"replaceOne": [where, self.object(), *upsert], "insertOne": [self.document(self.one("new", "0"))]}
        return Statement(method, arguments.get(method, [where]), {})
