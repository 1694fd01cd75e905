"""Random values and documents of either value model."""
from __future__ import annotations

import random
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any

from bson_values import DATES, EXTREME_NUMBERS, IDS, SCALARS, SMALL_NUMBERS, STRINGS

Document = dict[str, Any]
# `a` and `b` have any type. The other fields mostly have one, so that operators succeed often enough to be compared.
FIELDS = {"a": "any", "b": "any", "n": "number", "m": "number", "s": "string", "t": "date", "l": "array",
          "r": "records", "o": "object"}
PATHS = [*FIELDS, "a", "n", "l", "o.x", "o.y", "r.x", "r.y", "a.x", "a.0", "l.0", "l.1", "r.0.x", "b.x.y", "missing"]
# Exact in binary and in decimal.
JSON_NUMBERS = [0, 1, 1, 2, 2, 3, -1, 7, 2.5, -0.5, 1.0]
JSON_DATES = [
    *(datetime(2024, 5, 1) + timedelta(milliseconds=ms) for ms in (-1, 0, 250, 1000, 36_000_000, 86_400_000, 10**10)),
    # The end of a month, and the days around changes of daylight saving time in Europe and the United States.
    *(datetime(2024, *parts) for parts in ((1, 31, 23), (3, 30, 1, 30), (10, 27, 0, 30), (11, 3, 6, 30))),
]
# By value model and kind. The pools are small, so that conditions match.
POOLS: dict[str, dict[str, list[Any]]] = {
    "bson": {"number": SMALL_NUMBERS, "string": STRINGS, "date": DATES, "scalar": SCALARS, "id": IDS},
    "json": {"number": JSON_NUMBERS, "string": ["", "a", "b", "ab", "A", "a b", " a ", "10"], "date": JSON_DATES,
             "scalar": [*JSON_NUMBERS, *[True, False, None] * 3], "id": list("abcdefghijkl")},
}


class Values(random.Random):
    """With the model `json`, the generator avoids the differences under "`json` databases" in docs/differences.md."""

    def __init__(self, seed: int, model: str) -> None:
        super().__init__(seed)
        self.is_bson, self.pools = model == "bson", POOLS[model]

    def bson(self, *options: Any) -> tuple[Any, ...]:
        """The options if the model is `bson`, and otherwise none."""
        return options if self.is_bson else ()

    def one(self, *options: Any) -> Any:
        """Picks an option, and calls it if it is a function."""
        option = self.choice(options)
        return option() if callable(option) else option

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def several(self, make: Callable[[], Any], least: int = 0, most: int = 3) -> list[Any]:
        return [make() for _ in range(self.randint(least, most))]

    def some(self, **members: Any) -> Document:
        """A random subset of the members."""
        return {name: value for name, value in members.items() if self.chance(0.4)}

    def ordered(self, paths: list[str]) -> list[str]:
        """The paths whose values both servers order and group alike. A `json` database stores the date `t` as text."""
        return [path for path in paths if self.is_bson or path != "t"]

    def value(self, kind: str = "any", depth: int = 2) -> Any:
        # In `json`, only a value of any type nests: the operators that sort an array would meet the order of objects.
        mixed = "any" if kind == "any" or self.is_bson else "scalar"
        if kind == "any":
            kinds = ["scalar", "scalar", "scalar", "number", "string", "null"]
            kind = self.choice(kinds + ["array", "object"] if depth > 0 else kinds)
        if kind == "number" and self.is_bson and self.chance(0.1):
            return self.choice(EXTREME_NUMBERS)
        if kind == "array":
            element = self.choice([mixed, "number", "number", "string"])
            return self.several(lambda: self.value(element, depth - 1), 0, 4)
        if kind == "records":
            return self.several(lambda: self.value("object", depth - 1))
        if kind == "object":
            names = self.sample("xy", self.choice([0, 1, 2, 2]))
            kinds = {"x": self.one("number", "number", "number", "any"), "y": "any"}
            return {name: self.value(kinds[name], depth - 1) for name in (names if self.is_bson else sorted(names))}
        return None if kind == "null" else self.choice(self.pools[kind])

    def value_at(self, path: str) -> Any:
        """A value that resembles those stored at a path."""
        if path == "_id":
            return self.value("id") if self.chance(0.7) or not self.is_bson else self.choice(SMALL_NUMBERS)
        usual = "number" if path.endswith(".x") and self.chance(0.8) else FIELDS.get(path, "any")
        return self.value("any" if self.is_bson and self.chance(0.02) else usual)

    def fields(self) -> Document:
        return {name: self.value_at(name) for name in self.sample(list(FIELDS), len(FIELDS)) if self.chance(0.9)}
