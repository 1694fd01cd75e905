"""Random filters, sort orders and projections."""
from __future__ import annotations

from typing import Any

from bson import Regex
from bson_values import REGEXES

from .expressions import COMPARISONS, Expressions
from .values import FIELDS, PATHS, Document

RANGES = ["$gt", "$gte", "$lt", "$lte"]
BIT_TESTS = ["$bitsAllSet", "$bitsAnySet", "$bitsAllClear", "$bitsAnyClear"]
TYPES = ["string", "object", "array", "bool", "null", "number"]
BSON_TYPES = ["double", "binData", "objectId", "date", "regex", "javascript", "javascriptWithScope", "int", "timestamp",
              "long", "decimal", "minKey", "maxKey", 1, 2, 16, 18]


class Filters(Expressions):
    def operand(self, path: str) -> Any:
        if path == "l" and self.chance(0.7):
            return self.value("number")
        if self.chance(0.1) and path not in ("t", "_id"):
            return self.value()
        return None if self.chance(0.05) and (self.is_bson or path != "_id") else self.value_at(path)

    def comparison(self, path: str) -> Document:
        return self.one(
            lambda: {self.choice(["$eq", "$ne"]): self.operand(path)},
            *[lambda: {self.choice(RANGES): self.operand(path)}] * 2,
            lambda: {self.choice(RANGES[:2]): self.operand(path), self.choice(RANGES[2:]): self.operand(path)},
            lambda: {self.choice(["$in", "$in", "$nin"]): self.several(lambda: self.operand(path), 0, 5)},
        )

    def condition(self, path: str, depth: int = 2) -> Document:
        """Operators that test the value at a path."""
        if self.chance(0.55) or (path in ("t", "_id") and not self.is_bson):
            return self.comparison(path)
        if depth > 0 and self.chance(0.25):
            negation = {"$not": self.one(lambda: self.condition(path, depth - 1), self.choice(REGEXES))}
            return negation if self.chance(0.7) else {"$elemMatch": self.element_filter(self.choice("lr"), depth - 1)}
        types, regex = [*TYPES, *self.bson(*BSON_TYPES)], self.choice(REGEXES)
        return self.one(
            *[{"$exists": self.choice([True, False, 1, 0])}] * 3,
            *[{"$type": self.one(self.choice(types), self.sample(types, 4 if self.is_bson else 2))}] * 3,
            {"$regex": self.choice(["^a", "B", "^.$", "a|b", "^$", r"\d"]), "$options": self.choice(["", "i", "s"])},
            self.one({"$regex": regex}, {self.one("$in", "$nin", "$all"): [regex, self.one(*REGEXES, self.value)]}),
            {"$mod": [self.choice([2, 3, -2]), self.choice([0, 1, -1])]},
            {"$size": self.randint(0, 3)},
            {"$all": self.several(lambda: self.operand(path))},
            *self.bson(
                {"$regex": self.choice(["^a", ""]) + self.pattern(1), "$options": self.options().replace("x", "")},
                {self.choice(BIT_TESTS): self.choice([0, 1, 6, [], [0, 1], [9, 70], b"\x03", b"\x01\x02"])},
            ),
        )

    def element_filter(self, array: str, depth: int = 1) -> Document:
        if array != "r":
            return self.condition("n", depth)
        name = self.choice("xxy")
        return {name: self.condition(f"r.{name}", depth) if self.chance(0.8) else self.operand(f"r.{name}")}

    def positional_filter(self, array: str) -> Document:
        """A filter with one condition on the elements of `l` or `r`, which selects an element for `$`."""
        number = self.value("number")
        test = self.one(number, {self.one("$gt", "$gte", "$lte", "$eq"): number}, {"$in": [1, 2]})
        element = {"x": self.comparison("r.x")} if array == "r" else self.comparison("n")
        where = self.one({"r.x" if array == "r" else "l": test}, {array: {"$elemMatch": element}})
        return {**where, **self.one({}, {}, {"n": {"$gte": 0}})}

    def filter(self, depth: int = 2) -> Document:
        result: Document = {}
        for _ in range(self.choice([0, 1, 1, 1, 1, 2])):
            path, draw = self.choice([*PATHS, "t", "_id", "_id"]), self.random()
            if draw < 0.14 and depth > 0:
                result[self.choice(["$and", "$or", "$or", "$nor"])] = self.several(lambda: self.filter(depth - 1), 1)
            elif draw < 0.2:
                array = self.choice("lra")
                result[array] = {"$elemMatch": self.element_filter(array)}
            elif draw < 0.25:
                both = {name: self.one(self.comparison(f"r.{name}"), self.operand(f"r.{name}")) for name in "xy"}
                result |= self.one({"r": {"$elemMatch": both}}, {f"r.{name}": test for name, test in both.items()})
            elif draw < 0.35:
                result[path] = self.operand(path)
            elif draw < 0.39:
                # This expression cannot fail, so the order in which a server tests the conditions has no effect.
                result["$expr"] = {self.choice(COMPARISONS.split()): self.arguments(["any", "any"], 0)}
            else:
                result[path] = self.condition(path)
        return result

    def query(self) -> Document:
        """A filter for a read, which may also use any expression."""
        return {"$expr": self.call("bool")} if self.chance(0.06) else self.filter()

    def literal(self, path: str) -> Any:
        """An operand that a filter tests for equality, whereas it would match strings against a regular expression."""
        value = self.operand(path)
        return {"$eq": value} if isinstance(value, Regex) else value

    def sort(self) -> Document:
        """A total order: `_id` breaks the ties."""
        paths = self.sample(self.ordered([*FIELDS, "o.x", "r.x", "a.x"]), self.choice([0, 1, 1, 1, 1, 2]))
        return {path: self.choice([1, -1]) for path in [*paths, "_id"]}

    def selection(self) -> Document:
        """A projection that only includes or only excludes."""
        paths = self.sample(["a.x", "b", "n", "s", "t", "l", "r.x", "r.y", "o.y", "missing"], self.randint(1, 3))
        return {**dict.fromkeys(paths, self.choice([0, 1, 1])), **self.some(_id=0)}

    def projection(self) -> Document:
        array, others = self.choice("lr"), self.one({}, {}, {"n": 1}, {"n": 1}, {"n": 0}, {"_id": 0}, {"_id": 1})
        part = self.one(self.randint(-2, 2), [self.randint(-3, 2), self.one(1, 2, 5)])
        return self.one(
            self.selection,
            self.selection,
            {self.one(array, array, "a", "r.x"): {"$slice": part}, **others},
            {array: {"$elemMatch": self.element_filter(array)}, **others},
        )
