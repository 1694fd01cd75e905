#!/usr/bin/env python3
"""Compares $fill, $densify, $median and $percentile with those of a real mongod. No difference is allowed."""
from __future__ import annotations

import random
import sys
from datetime import datetime, timedelta
from typing import Any

import command_runs
from command_runs import Document

NUMBERS = [0, 1, 1, 2, 3, 7, -4, 2.5, -0.25, 10]
VALUES = [*NUMBERS, None, None, "a", True, [1, 2], {"x": 1}]
START = datetime.fromisoformat("2024-01-30")
HOURS = {"hour": 1, "day": 24, "week": 168, "month": 720, "quarter": 2160, "year": 8760}


def rounded(value: str) -> Document:
    return {"$cond": [{"$isNumber": value}, {"$round": [value, 10]}, value]}


class Generator(random.Random):
    """Pipelines on documents in which `t` is unique, and `p` and `o.q` form partitions."""

    def data_set(self) -> list[Document]:
        times = self.sample(range(40), self.choice([1, 5, 12, 25]))
        documents = [{"_id": f"{n:02}", "t": time, **self.fields()} for n, time in enumerate(times)]
        index = {"name": "i", "key": self.choice([{"t": 1}, {"n": 1}, {"p": 1, "n": 1}, {"other": 1}])}
        return [{"insert": "c", "documents": documents}, {"createIndexes": "c", "indexes": [index]}]

    def fields(self) -> Document:
        optional = {
            "n": self.choice([*NUMBERS, None]),
            "v": self.choice(VALUES),
            "l": self.choices(VALUES, k=self.randint(0, 8)),
            "k": self.choice(["a", None]),
        }
        present = {name: value for name, value in optional.items() if self.random() < 0.7}
        return {"p": self.choice("aab"), "o": {"q": self.randrange(2), "n": self.choice([1, 4, None])}, **present}

    def percentile(self, *inputs: Any) -> Document:
        arguments = {"input": self.choice(inputs), "method": "approximate"}
        # For 1, the accumulator of MongoDB 7 never returns a negative number.
        top = 1 if arguments["input"] in ("$t", "$l") else 0.999
        fractions = self.choices([0, top, 0.5, 0.1, 0.25, 0.7, self.randrange(1000) / 1000], k=self.randint(1, 6))
        return self.choice([{"$median": arguments}, {"$percentile": arguments | {"p": fractions}}])

    def percentiles(self) -> list[Document]:
        accumulator = self.percentile("$n", "$v", "$t", "$l", 3)
        window = {"window": {"documents": self.choice([[-2, 1], ["unbounded", 0], ["unbounded", "unbounded"]])}}
        stages: list[Document] = [
            {"$group": {"_id": self.choice([None, "$p", "$o.q"]), "r": accumulator}},
            {"$bucketAuto": {"groupBy": "$t", "buckets": 3, "output": {"r": accumulator}}},
            {"$setWindowFields": {"sortBy": {"t": 1}, "output": {"r": accumulator | window}}},
            {"$project": {"r": self.percentile("$l", "$l", "$v", ["$n", "$t", "$v"])}},
        ]
        return [self.choice(stages), {"$sort": {"_id": 1}}]

    def fill(self) -> list[Document]:
        constant = {"value": self.choice([0, None, "$t", "$n", "$absent", {"$add": ["$t", 1]}, {"a": "$p"}])}
        numeric = [constant, {"method": "locf"}, {"method": "linear"}]
        rules = {"n": self.choice(numeric), "o.n": self.choice(numeric), "v": self.choice(numeric[:2]), "z.y": constant}
        partitions: list[Document] = [
            {},
            {"partitionBy": self.choice(["$p", "$k", {"p": "$p", "k": "$k"}, {"$mod": ["$t", 2]}])},
            {"partitionByFields": self.sample(["p", "o.q", "k"], self.randint(1, 2))},
        ]
        output = dict(self.sample(list(rules.items()), self.randint(1, 3)))
        stage = {**self.choice(partitions), "sortBy": {"t": self.choice([1, -1])}, "output": output}

        # A `json` database returns a quotient with many digits as a decimal.
        rounding = [{"$set": {path: rounded(f"${path}")}} for path in output]
        return [{"$fill": stage}, *rounding, *self.choice([[], [{"$match": {"n": {"$gt": 1}}}]]), {"$sort": {"_id": 1}}]

    def densify(self, field: str, series: Document, explicit: list[Any]) -> list[Document]:
        partitions = self.sample(["p", "o.q"], self.choice([0, 0, 1, 2]))
        bounds = self.choice(["full", explicit, *(["partition"] if partitions else [])])
        stage = {"field": field, "partitionByFields": partitions, "range": series | {"bounds": bounds}}

        # MongoDB 7 skips or shifts the series of some partitions that have a value below the lower bound.
        usable = [{"$match": {field: {"$not": {"$lt": explicit[0]}}}}] if partitions and bounds == explicit else []
        # It may start the months of a later partition before the least value, if some month lacks that value's day.
        if partitions and bounds == "full" and HOURS.get(series.get("unit", ""), 0) >= HOURS["month"]:
            usable = [{"$match": {"$expr": {"$lte": [{"$dayOfMonth": f"${field}"}, 28]}}}]

        # MongoDB completes its partitions in any order, and otherwise leaves only the order of ties open.
        # It wrongly drops a $sort that directly follows the stage.
        order = [{"$sort": dict.fromkeys([*partitions, field], 1)}] if partitions and bounds != "partition" else []
        present = [{"$match": {field: {"$ne": None}}}] if field == "n" else []
        shown = {"_id": 0, "stored": {"$type": "$_id"}, **dict.fromkeys([*partitions, field], 1)}
        return [*usable, {"$densify": stage}, *present, {"$project": shown}, *order]

    def numbers(self) -> list[Document]:
        step = self.choice([1, 2, 3, 0.5, 2.5])
        lower = self.randint(-6, 12)
        explicit = [type(step)(bound) for bound in (lower, lower + self.randint(0, 20))]
        return self.densify(self.choice(["t", "n", "o.n"]), {"step": step}, explicit)

    def dates(self) -> list[Document]:
        unit, hours = self.choice(list(HOURS.items()))
        amount = {"$multiply": ["$t", self.choice([hours, hours // 3 + 1])]}
        explicit = [START + timedelta(hours=hours * n) for n in sorted(self.sample(range(-3, 30), 2))]
        # MongoDB 7 may start before a lower bound whose day some month lacks.
        if hours >= HOURS["month"]:
            explicit[0] = explicit[0].replace(day=min(explicit[0].day, 28))

        return [
            {"$set": {"d": {"$dateAdd": {"startDate": START, "unit": "hour", "amount": amount}}}},
            *self.densify("d", {"step": self.randint(1, 3), "unit": unit}, explicit),
            {"$set": {"d": {"$dateToString": {"date": "$d"}}}},
        ]

    def command(self) -> Document:
        stages = self.choice([self.percentiles, self.fill, self.numbers, self.dates])()
        selection = [{"$match": {"t": {"$gt": self.randrange(40)}}}] if self.random() < 0.2 else []
        return {"aggregate": "c", "pipeline": [*selection, *stages], "cursor": {"batchSize": 10_000}}


if __name__ == "__main__":
    sys.exit(command_runs.main(__doc__, Generator))
