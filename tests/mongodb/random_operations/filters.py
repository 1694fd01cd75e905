"""Random filters, sort orders and projections."""
from __future__ import annotations

from typing import Any

from bson import Regex
from bson_values import REGEXES

from .expressions import Expressions
from .values import FIELDS, PATHS, Document

RANGES = ["$gt", "$gte", "$lt", "$lte"]
BIT_TESTS = ["$bitsAllSet", "$bitsAnySet", "$bitsAllClear", "$bitsAnyClear"]
TYPES = ["double", "string", "object", "array", "binData", "objectId", "bool", "date", "null", "regex", "javascript",
         "javascriptWithScope", "int", "timestamp", "long", "decimal", "minKey", "maxKey", "number", 1, 2, 16, 18]


class Filters(Expressions):
    def operand(self, path: str) -> Any:
        if path == "l" and self.chance(0.7):
            return self.value("number")
        return None if self.chance(0.05) else self.value_at(path)

    def condition(self, path: str, may_negate: bool = True) -> Document:
        """Operators that test the value at a path."""
        if may_negate and self.chance(0.08):
            return {"$not": self.choice([self.condition(path, False), self.choice(REGEXES)])}
        return self.choice([
            lambda: {self.choice(["$eq", "$ne"]): self.operand(path)},
            lambda: {self.choice(RANGES): self.operand(path)},
            lambda: {self.choice(RANGES): self.operand(path)},
            lambda: {self.choice(RANGES[:2]): self.operand(path), self.choice(RANGES[2:]): self.operand(path)},
            lambda: {self.choice(["$in", "$in", "$nin"]): self.several(lambda: self.operand(path), 0, 5)},
            lambda: {"$exists": self.choice([True, False, 1, 0])},
            lambda: {"$type": self.choice([self.choice(TYPES), self.sample(TYPES, 4)])},
            lambda: self.choice([
                {"$regex": self.choice(["^a", "B", "^.$"]), "$options": self.choice(["", "i", "s"])},
                {"$regex": self.choice(["^a", ""]) + self.pattern(1), "$options": self.options().replace("x", "")},
                {self.choice(BIT_TESTS): self.choice([0, 1, 6, [], [0, 1], [9, 70], b"\x03", b"\x01\x02"])},
                {"$mod": [self.choice([2, 3, -2]), self.choice([0, 1])]},
                {"$size": self.randint(0, 3)},
                {"$all": self.several(lambda: self.operand(path), 0, 2)},
            ]),
        ])()

    def element_filter(self, array: str) -> Document:
        return {"x": self.condition("r.x")} if array == "r" else self.condition("n", may_negate=False)

    def filter(self, depth: int = 1) -> Document:
        result: Document = {}
        for _ in range(self.choice([0, 1, 1, 1, 1, 2])):
            path, draw = self.choice([*PATHS, "_id", "_id"]), self.random()
            if draw < 0.12 and depth > 0:
                result[self.choice(["$and", "$or", "$or", "$nor"])] = self.several(lambda: self.filter(depth - 1), 1)
            elif draw < 0.2:
                array = self.choice("lra")
                result[array] = {"$elemMatch": self.element_filter(array)}
            elif draw < 0.35:
                result[path] = self.operand(path)
            else:
                result[path] = self.condition(path)
        return result

    def query(self) -> Document:
        """A filter for a read, which may also use an expression."""
        return {"$expr": self.call("bool")} if self.chance(0.06) else self.filter()

    def literal(self, path: str) -> Any:
        """An operand that a filter tests for equality, whereas it would match strings against a regular expression."""
        value = self.operand(path)
        return {"$eq": value} if isinstance(value, Regex) else value

    def sort(self) -> Document:
        """A total order: `_id` breaks the ties."""
        paths = self.sample([*FIELDS, "o.x", "r.x", "a.x"], self.choice([0, 1, 1, 1, 1, 2]))
        return {path: self.choice([1, -1]) for path in [*paths, "_id"]}

    def selection(self) -> Document:
        """A projection that only includes or only excludes."""
        paths = self.sample(["a.x", "b", "n", "s", "t", "l", "r.x", "o.y", "missing"], self.randint(1, 3))
        return {**dict.fromkeys(paths, self.choice([0, 1, 1])), **self.some(_id=0)}

    def projection(self) -> Document:
        array = self.choice("lr")
        return self.choice([
            self.selection(),
            self.selection(),
            {array: {"$slice": self.choice([0, 1, -2, [1, 1], [-2, 5]])}, **self.some(n=1)},
            {array: {"$elemMatch": self.element_filter(array)}, **self.some(n=1)},
        ])
