"""Random `$setWindowFields` stages. They have their own data sets, since ranges need a sort key of one type."""
from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any

from bson import Decimal128, Int64

from .commands import CASELESS, Commands, Data
from .pipelines import SET_FIELD
from .values import Document

SERIES_INDEXES = [{"key": key} for key in ({"k": 1}, {"n": 1}, {"t": -1}, {"p": 1, "k": 1}, {"p": 1, "n": -1})]
# The offset that is comparable to the gaps between the dates.
UNITS = {"second": 400_000, "minute": 9_000, "hour": 90, "day": 5, "week": 1, "month": 1, "quarter": 1, "year": 1}
# MongoDB's results keep the rounding errors of documents that have left the frame. The addend avoids ties.
ROUNDING = {"$set": {"inexact": {"$round": [{"$add": ["$inexact", 0.123456789]}, 4]}}}


class CommandsWithWindows(Commands):
    """Also generates windows, which the releases lack."""

    series_share = 0.15
    has_series = False

    def data(self) -> Data:
        self.has_series = self.chance(self.series_share)
        if not self.has_series:
            return super().data()

        keys = zip("abcdefghijklmnop", self.sample(range(-9, 20), 16), self.sample(range(400), 16), strict=True)
        return Data([self.reading(*key) for key in keys], [], self.sample(SERIES_INDEXES, self.choice([0, 3, 5])))

    def exact_number(self) -> Any:
        whole = self.randint(-4, 9)
        return self.one(whole, whole, whole / 4, *self.bson(Int64(whole)))

    def reading(self, name: str, key: int, time: int) -> Document:
        """`k` and `t` are unique, `n` has ties, `y` is always a number, and `g` is a number with gaps."""
        optional = {
            "p": self.one(1, 1, 1.0, "a", "a", "A", None),
            "x": self.one(*[self.exact_number] * 5, None, "a", [1]),
            "g": self.one(self.exact_number, None),
            "a": self.value("any" if self.is_bson else "scalar"),
            "s": self.value("string"),
        }
        price = f"{self.randint(1, 40) / 4:.2f}"
        return {
            "_id": name,
            "k": self.one(key, key + 0.5, *self.bson(Int64(key))),
            "t": datetime(2024, 1, 20) + timedelta(hours=6 * time),
            "n": self.exact_number(),
            "y": self.exact_number(),
            "m": Decimal128(price) if self.is_bson else float(price),
            **{field: value for field, value in optional.items() if self.chance(0.85)},
        }

    def bounds(self, scale: float) -> list[Any]:
        offsets = sorted(self.randint(-4, 4) for _ in range(2))
        return [self.one("unbounded", n * scale, n * scale, n * scale or "current") for n in offsets]

    def frame(self, key: str, direction: int) -> Document:
        # A `json` database sorts dates as instants only if there is a unit.
        if direction < 0 or (self.chance(0.5) and (key != "t" or self.is_bson)):
            return {"documents": self.bounds(1)}
        if key == "t":
            unit = self.choice(list(UNITS))
            return {"range": self.bounds(UNITS[unit]), "unit": unit}
        return {"range": self.bounds(self.one(1, 3, 0.75))}

    def framed_function(self, key: str) -> tuple[str, Document]:
        """The name of an output field, and its function."""
        value = self.one("$x", "$a", "$s")
        count = self.randint(1, 3)
        ranking = {"output": value, "sortBy": {"y": self.choice([1, -1]), "_id": 1}}
        unit = {"unit": self.one("hour", "day", "week")} if key == "t" else {}
        quantile = {"input": "$x", "method": "approximate"}
        return self.choice([
            *[("v", {self.one("$sum", "$avg"): self.one("$x", "$x", "$m", 1)})] * 2,
            *[(self.one("v", "x", "o.z"), {self.one("$min", "$max", "$first", "$last", "$push"): value})] * 2,
            ("v", {self.one("$firstN", "$lastN", "$minN", "$maxN"): {"input": value, "n": count}}),
            ("w", {self.one("$top", "$bottom"): ranking}),
            ("w", {self.one("$topN", "$bottomN"): {**ranking, "n": count}}),
            ("w", self.one({"$count": {}}, {"$median": quantile}, {"$percentile": {**quantile, "p": [0.9, 0, 0.3]}})),
            ("w", {self.one("$derivative", "$integral"): {"input": "$y", **unit}}),
            (SET_FIELD, {"$addToSet": value}),
            ("inexact", {self.one("$stdDevPop", "$stdDevSamp"): self.one("$x", "$m")}),
            ("inexact", {self.one("$covariancePop", "$covarianceSamp"): ["$x", "$y"]}),
        ])

    def ordered_function(self, key: str) -> Document:
        return self.one(
            {self.one("$rank", "$denseRank", "$documentNumber"): {}},
            {"$shift": {"output": "$x", "by": self.randint(-3, 3), **self.some(default="none")}},
            {"$expMovingAvg": {"input": self.one("$x", "$m"), **self.one({"N": self.randint(1, 5)}, {"alpha": 0.3})}},
            {"$locf" if key == "n" else self.one("$locf", "$linearFill"): "$g"},
        )

    def window_stages(self) -> list[Document]:
        key = self.choice("kknt")
        direction = self.one(1, 1, -1) if key != "t" or self.is_bson else 1
        functions = self.several(lambda: self.framed_function(key), 1, 2)
        output = {name: {**function, "window": self.frame(key, direction)} for name, function in functions}
        output.update(self.some(u=self.ordered_function(key)))

        partition = self.some(partitionBy=self.one("$p", "$p", {"$gt": ["$y", 1]}))
        stage = {"$setWindowFields": {**partition, "sortBy": {key: direction}, "output": output}}
        return [stage, ROUNDING] if "inexact" in output else [stage]

    def command(self, data: Data) -> Document:
        if not self.has_series:
            return super().command(data)

        before = self.one([], [], [{"$match": {"k": {"$gt": 0}}}], [{"$skip": 2}])
        after = self.one([], [], [{"$match": {"p": self.one(1, "a", None)}}], [{"$limit": 3}], [{"$project": {"v": 1}}])
        options = self.some(collation=CASELESS) if self.is_bson else {}
        return {"aggregate": "c", "pipeline": [*before, *self.window_stages(), *after], "cursor": {}, **options}
