"""Random values and documents."""
from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from bson_values import DATES, EXTREME_NUMBERS, IDS, SCALARS, SMALL_NUMBERS, STRINGS

Document = dict[str, Any]
# `a` and `b` have any type. The other fields mostly have one, so that operators succeed often enough to be compared.
FIELDS = {"a": "any", "b": "any", "n": "number", "m": "number", "s": "string", "t": "date", "l": "array",
          "r": "records", "o": "object"}
PATHS = [*FIELDS, "a", "n", "l", "o.x", "o.y", "r.x", "r.y", "a.x", "a.0", "l.0", "l.1", "r.0.x", "missing"]


class Values(random.Random):
    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def several(self, make: Callable[[], Any], least: int = 0, most: int = 3) -> list[Any]:
        return [make() for _ in range(self.randint(least, most))]

    def some(self, **members: Any) -> Document:
        """A random subset of the members."""
        return {name: value for name, value in members.items() if self.chance(0.4)}

    def value(self, kind: str = "any", depth: int = 2) -> Any:
        if kind == "any":
            kinds = ["scalar", "scalar", "scalar", "number", "string", "null"]
            kind = self.choice(kinds + ["array", "object"] if depth > 0 else kinds)
        if kind == "number":
            return self.choice(EXTREME_NUMBERS if self.chance(0.1) else SMALL_NUMBERS)
        if kind == "array":
            element = self.choice(["any", "number", "number", "string"])
            return self.several(lambda: self.value(element, depth - 1), 0, 4)
        if kind == "records":
            return self.several(lambda: self.value("object", depth - 1))
        if kind == "object":
            names = self.sample("xy", self.choice([0, 1, 2, 2]))
            return {name: self.value("number" if name == "x" else "any", depth - 1) for name in names}
        return self.choice({"scalar": SCALARS, "string": STRINGS, "date": DATES, "null": [None]}[kind])

    def value_at(self, path: str) -> Any:
        """A value that resembles those stored at a path."""
        if path == "_id":
            return self.identifier()
        usual = "number" if path.endswith(".x") else FIELDS.get(path, "any")
        return self.value("any" if self.chance(0.02) else usual)

    def identifier(self) -> Any:
        return self.choice(IDS if self.chance(0.7) else SMALL_NUMBERS)

    def fields(self) -> Document:
        return {name: self.value_at(name) for name in self.sample(list(FIELDS), len(FIELDS)) if self.chance(0.9)}

    def documents(self, count: int) -> list[Document]:
        return [{"_id": key, **self.fields()} for key in self.sample(IDS, count)]
