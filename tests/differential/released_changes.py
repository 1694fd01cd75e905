"""Fixed cases for the operators that a release has changed, with the exact result of each release.

Random statements rarely have these operands. Each expression runs in a query, in an update that `apply` evaluates, and
in one that the proposing node evaluates.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Any

from bson import DatetimeMS, Decimal128, Int64
from bson_values import show
from pymongo.errors import OperationFailure
from released_rounds import Client

Document = dict[str, Any]

# The releases that have all of these operators, and this build.
VERSIONS = ("0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "current")
STRICT = "StrictStringConversions"


@dataclass(frozen=True)
class Change:
    """`source` is an expression, a list of stages or an update, which computes the field `v` from the field `a`."""

    source: Any
    a: Any
    # The value of `v`, or the error, for each of VERSIONS. The last result also holds for the later versions.
    results: tuple[Any, ...]
    kind: str = "expression"
    models: tuple[str, ...] = ("bson",)
    # With this setting, this build gives the first result.
    setting: str | None = None


def error(code: int | None) -> str:
    return f"error {code}"


def convert(target: str) -> Document:
    return {"$convert": {"input": "$a", "to": target, "onError": "invalid"}}


BOTH = ("json", "bson")
LOCAL_DATE = {"$dateFromString": {"dateString": "$a", "format": "%d/%m/%Y", "onError": None}}
ANY_DATE = {"$dateFromString": {"dateString": "$a", "onError": LOCAL_DATE}}
JOIN = {"$lookup": {"from": "none", "localField": "_id", "foreignField": "_id", "as": "a.item"}}
ONE = Decimal128("1")
ABOVE_ONE = Decimal128("1.000000000000000000000000000000001")
MIN_INT64 = -(2**63)

CHANGES = [
    Change({"$month": ANY_DATE}, "03/04/2024", (4, 3, 3), models=BOTH, setting=STRICT),
    Change({"$year": LOCAL_DATE}, "03/04/24", (None, 24, 24), models=BOTH, setting=STRICT),
    Change(convert("int"), "007", ("invalid", 7, 7), models=("json",), setting=STRICT),
    Change(convert("double"), "1e400", (math.inf, "invalid", "invalid"), setting=STRICT),
    Change("$a.0", [7, 8], (7, [], [])),
    Change("$a.0", [7, 8], (7, 7, 7), models=("json",)),
    Change({"$trim": {"input": "$a"}}, "\u3000x", ("x", "\u3000x", "\u3000x")),
    Change({"$indexOfCP": ["$a", "", 2]}, "ab", (2, -1, -1)),
    Change({"$sum": "$a"}, [2**31 - 1, 7, -8], (Int64(2**31 - 2), 2**31 - 2, 2**31 - 2)),
    Change({"$type": {"$dateToParts": {"date": "$a", "iso8601": None}}}, DatetimeMS(0), ("object", "null", "null")),
    Change({"$pow": [-1, "$a"]}, Decimal128("1E-6176"), (ONE, ONE, Decimal128("NaN"))),
    Change({"$isNumber": {"$asin": "$a"}}, ABOVE_ONE, (True, True, error(50989))),
    Change({"$isNumber": {"$sin": "$a"}}, Decimal128("1E+400"), (error(50989), error(50989), True)),
    Change({"$add": ["$a", Int64(MIN_INT64)]}, DatetimeMS(-1000), (error(2), DatetimeMS(MIN_INT64), error(2))),
    Change([JOIN, {"$set": {"v": {"$isArray": "$a"}}}], [{"qty": 1}], (True, False, False), "stages", BOTH),
    Change({"$set": {"v.10": 1, "v.9": 1}}, 0, ({"10": 1, "9": 1}, {"9": 1, "10": 1}, {"9": 1, "10": 1}), "update"),
    Change({"$rename": {"a.n": "a.l.x"}}, {"n": 1, "l": [1]}, (error(28), error(28), error(2)), "update"),
]
METHODS = {
    "expression": ("aggregate", "update_one", "update_many"),
    "stages": ("aggregate",),
    "update": ("update_one", "update_many"),
}


def result(client: Client, change: Change, method: str) -> Any:
    collection = client.db.changes
    collection.replace_one({"_id": "one"}, {"a": change.a}, upsert=True)
    operand = [{"$set": {"v": change.source}}] if change.kind == "expression" else change.source

    try:
        if method == "aggregate":
            return next(collection.aggregate(operand))["v"]
        getattr(collection, method)({}, operand)
    except OperationFailure as failure:
        return error(failure.code)
    return collection.find_one()["v"]


def has_listed_results(client: Client, version: str, settings: dict[str, Any]) -> bool:
    """Runs the cases of the client's value model on a node of this version, and prints each unexpected result."""
    passed = True
    for change in (change for change in CHANGES if client.model in change.models):
        is_restored = change.setting is not None and settings.get(change.setting)
        position = min(VERSIONS.index(version), len(change.results) - 1)
        expected = show(change.results[0 if is_restored else position])

        for method in METHODS[change.kind]:
            if (found := show(result(client, change, method))) != expected:
                print(f"{version}, {client.model}, {method}: {show(change.source)} on {show(change.a)}")
                print(f"  expected: {expected}\n  found:    {found}\n")
                passed = False
    return passed
