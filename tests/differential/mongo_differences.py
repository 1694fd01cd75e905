"""The allow-list for MongoDB: each difference of docs/differences.md, with an example and an equivalent input.

A difference explains an outcome of JettraDB only if MongoDB has the same outcome for the equivalent input.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import mongo_equivalents as equivalents
from comparison import Failure, same
from mongo_equivalents import Input
from mongo_statements import Statement


@dataclass
class Difference:
    equivalent: Callable[[Input], Input]
    statement: Statement
    documents: list[dict[str, Any]]


def find(where: dict[str, Any], **cursor: Any) -> Statement:
    return Statement("find", [where], cursor)


def documents(*bodies: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"_id": str(number), **body} for number, body in enumerate(bodies)]


DIFFERENCES = {
    "sort-parallel-arrays": Difference(
        equivalents.sort_parallel_arrays,
        find({}, sort={"a": 1, "b": 1}),
        documents({"a": [1, 2], "b": [3, 4]}),
    ),
    "upsert-with-expr": Difference(
        equivalents.upsert_with_expr,
        Statement("updateOne", [{"$expr": "$a"}, {"$set": {"b": 1}}, {"upsert": True}], {}),
        [],
    ),
    "upsert-with-two-values": Difference(
        equivalents.upsert_with_two_values,
        Statement("updateOne", [{"a": {"$all": [1, 2]}}, {"$set": {"b": 1}}, {"upsert": True}], {}),
        [],
    ),
    "upsert-never-matching": Difference(
        equivalents.upsert_never_matching,
        Statement("updateOne", [{"s": "x", "a": {"$all": []}}, {"$set": {"b": 1}}, {"upsert": True}], {}),
        [],
    ),
    "literal-date": Difference(
        equivalents.literal_date,
        find({"$expr": {"$eq": [{"$literal": datetime(2024, 5, 1)}, "$t"]}}),
        documents({"t": datetime(2024, 5, 1)}),
    ),
    "path-through-scalar": Difference(
        equivalents.path_through_scalar,
        Statement("updateOne", [{}, {"$rename": {"a.x": "b"}}], {}),
        documents({"a": 2}),
    ),
    "pull-with-not": Difference(
        equivalents.pull_with_not,
        Statement("updateOne", [{}, {"$pull": {"a": {"$not": {"$gt": 1}}}}], {}),
        documents({"a": [1, 2]}),
    ),
    "null-in-array": Difference(equivalents.null_in_array, find({"l.x": None}), documents({"l": [{"x": 1}, {"y": 2}]})),
    "nested-array-position": Difference(
        equivalents.nested_array_position, find({"a.0": 3}), documents({"a": [[3, 4]]})
    ),
    "elem-match-nested-array": Difference(
        equivalents.elem_match_nested_array, find({"a": {"$elemMatch": {"x": {"$ne": 1}}}}), documents({"a": [[1]]})
    ),
    "sort-empty-array": Difference(
        equivalents.sort_empty_array, find({}, sort={"a": 1}), documents({"a": []}, {"a": 1})
    ),
    "sort-missing": Difference(equivalents.sort_missing, find({}, sort={"a": 1, "_id": 1}), documents({"a": None}, {})),
    "mod-fraction": Difference(equivalents.mod_fraction, find({"a": {"$mod": [2, 0]}}), documents({"a": 2.5})),
    "object-order": Difference(
        equivalents.object_order, find({"a": {"$gt": {"y": 1}}}), documents({"a": {"x": "text"}})
    ),
}


def explains(names: tuple[str, ...], given: Input, ours: Any) -> bool:
    """Whether these differences together lead to JettraDB's outcome."""
    for name in names:
        given = DIFFERENCES[name].equivalent(given)

    # Any two failures count as the same, so the cause must be in the documents and not in a faulty rewrite.
    if isinstance(ours, Failure) and isinstance(given.reference(given.statement, {"c": [], "d": []}), Failure):
        return False
    return same(ours, given.outcome())


def recognized(given: Input, ours: Any) -> str | None:
    """The one or two differences that explain JettraDB's outcome."""
    relevant = [name for name, known in DIFFERENCES.items() if known.equivalent(given) != given]
    candidates = (names for count in (1, 2) for names in itertools.permutations(relevant, count))
    return next((" and ".join(names) for names in candidates if explains(names, given, ours)), None)
