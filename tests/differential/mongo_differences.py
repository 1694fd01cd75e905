"""The allow-list for MongoDB: each difference of docs/differences.md, with an example and a test that recognizes it.

The tests see a reduced case, which has only the documents and fields that are needed to show the difference.
"""
from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from comparison import Failure
from mongo_statements import Statement

Data = dict[str, list[dict[str, Any]]]
MISSING = object()
RANGES = ("$gt", "$gte", "$lt", "$lte")


def members(value: Any) -> Iterator[tuple[str, Any]]:
    """The members of all objects in a value, at any depth."""
    if isinstance(value, dict):
        yield from value.items()
    for child in value.values() if isinstance(value, dict) else value if isinstance(value, list) else []:
        yield from members(child)


def contains(value: Any, wanted: Callable[[Any], bool]) -> bool:
    children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else []
    return wanted(value) or any(contains(child, wanted) for child in children)


def follow(value: Any, names: list[str]) -> Iterator[Any]:
    """The values at a path, and MISSING for each branch that ends early."""
    if not names:
        yield value
    elif isinstance(value, dict):
        yield from follow(value.get(names[0], MISSING), names[1:])
    elif isinstance(value, list) and value:
        for position, element in enumerate(value):
            yield from follow(element, names[1:] if names[0] == str(position) else names)
    else:
        yield MISSING


@dataclass
class Case:
    """A statement, the documents that it ran on, and both outcomes."""

    statement: Statement
    data: Data
    ours: Any
    theirs: Any

    def members(self) -> Iterator[tuple[str, Any]]:
        return members([self.statement.arguments, self.statement.cursor])

    def operands(self, *names: str) -> list[Any]:
        return [value for name, value in self.members() if name in names]

    def values(self, path: str) -> list[Any]:
        documents = [document for documents in self.data.values() for document in documents]
        return [value for document in documents for value in follow(document, path.split("."))]

    def sorted_values(self) -> list[Any]:
        orders = [order for order in self.operands("sort", "$sort") if isinstance(order, dict)]
        return [value for order in orders for path in order for value in self.values(path)]

    def crosses_array(self, path: str) -> bool:
        names = path.split(".")
        parents = (".".join(names[:end]) for end in range(1, len(names)))
        return any(isinstance(value, list) for parent in parents for value in self.values(parent))

    def only_mongodb_rejects(self, message: str) -> bool:
        return isinstance(self.theirs, Failure) and message in self.theirs.message

    def both_succeed(self) -> bool:
        return not isinstance(self.ours, Failure) and not isinstance(self.theirs, Failure)


@dataclass
class Difference:
    explains: Callable[[Case], bool]
    statement: Statement
    documents: list[dict[str, Any]]


def null_in_array(case: Case) -> bool:
    paths = [path for path, operand in case.members() if contains(operand, lambda value: value is None)]
    return any(map(case.crosses_array, paths + case.operands("foreignField")))


def nested_array_position(case: Case) -> bool:
    paths = [path for path, _ in case.members() if path.rpartition(".")[2].isdigit()]
    return case.both_succeed() and any(isinstance(value, list) for path in paths for value in case.values(path))


def sort_missing(case: Case) -> bool:
    return case.both_succeed() and len(case.data["c"]) > 1 and MISSING in case.sorted_values()


def elem_match_nested_array(case: Case) -> bool:
    def has_nested_array(value: Any) -> bool:
        return isinstance(value, list) and any(isinstance(element, list) for element in value)

    names = [name for test in case.operands("$elemMatch") if isinstance(test, dict) for name in test]
    tests_fields = any(not name.startswith("$") or name in ("$and", "$or", "$nor") for name in names)
    return tests_fields and case.both_succeed() and contains(case.data, has_nested_array)


def sort_empty_array(case: Case) -> bool:
    return case.both_succeed() and len(case.data["c"]) > 1 and [] in case.sorted_values()


def object_order(case: Case) -> bool:
    """An ordering meets objects whose first names differ. The generator's objects have the names `x` and `y`."""
    operands = case.operands(*RANGES, "$min", "$max", "$cmp", "$sort", "sort")
    fields = [list(document.values()) for document in case.data["c"] + case.data["d"]]
    pool = [operands, fields]
    has_y_first = contains(pool, lambda value: isinstance(value, dict) and next(iter(value), None) == "y")
    return bool(operands) and has_y_first and contains(pool, lambda value: isinstance(value, dict) and "x" in value)


def mod_fraction(case: Case) -> bool:
    paths = [path for path, operand in case.members() if any(name == "$mod" for name, _ in members(operand))]
    values = [case.values(path) for path in paths if not path.startswith("$")]
    return contains(values, lambda value: isinstance(value, float) and not value.is_integer())


def upsert_never_matching(case: Case) -> bool:
    is_false = [] in case.operands("$all") or any({} in branches for branches in case.operands("$nor"))
    return is_false and bool(case.operands("upsert")) and case.both_succeed()


def literal_date(case: Case) -> bool:
    return contains(case.operands("$literal"), lambda value: isinstance(value, datetime))


def find(where: dict[str, Any], **cursor: Any) -> Statement:
    return Statement("find", [where], cursor)


def documents(*bodies: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"_id": str(number), **body} for number, body in enumerate(bodies)]


DIFFERENCES = {
    "sort-parallel-arrays": Difference(
        lambda case: case.only_mongodb_rejects("parallel arrays"),
        find({}, sort={"a": 1, "b": 1}), documents({"a": [1, 2], "b": [3, 4]}),
    ),
    "upsert-with-expr": Difference(
        lambda case: case.only_mongodb_rejects("$expr is not allowed in the query predicate for an upsert"),
        Statement("updateOne", [{"$expr": "$a"}, {"$set": {"b": 1}}, {"upsert": True}], {}), [],
    ),
    "upsert-with-two-values": Difference(
        lambda case: case.only_mongodb_rejects("is matched twice"),
        Statement("updateOne", [{"a": {"$all": [1, 2]}}, {"$set": {"b": 1}}, {"upsert": True}], {}), [],
    ),
    "upsert-never-matching": Difference(
        upsert_never_matching,
        Statement("updateOne", [{"s": "x", "a": {"$all": []}}, {"$set": {"b": 1}}, {"upsert": True}], {}), [],
    ),
    "literal-date": Difference(
        literal_date,
        find({"$expr": {"$eq": [{"$literal": datetime(2024, 5, 1)}, "$t"]}}), documents({"t": datetime(2024, 5, 1)}),
    ),
    "path-through-scalar": Difference(
        lambda case: bool(case.operands("$rename", "$pop", "$pull", "$pullAll"))
        and case.only_mongodb_rejects("to traverse the element"),
        Statement("updateOne", [{}, {"$rename": {"a.x": "b"}}], {}), documents({"a": 2}),
    ),
    "pull-with-not": Difference(
        lambda case: bool(case.operands("$pull")) and case.only_mongodb_rejects("unknown top level operator: $not"),
        Statement("updateOne", [{}, {"$pull": {"a": {"$not": {"$gt": 1}}}}], {}), documents({"a": [1, 2]}),
    ),
    "null-in-array": Difference(null_in_array, find({"l.x": None}), documents({"l": [{"x": 1}, {"y": 2}]})),
    "nested-array-position": Difference(nested_array_position, find({"a.0": 3}), documents({"a": [[3, 4]]})),
    "elem-match-nested-array": Difference(
        elem_match_nested_array, find({"a": {"$elemMatch": {"x": {"$ne": 1}}}}), documents({"a": [[1]]})
    ),
    "sort-empty-array": Difference(sort_empty_array, find({}, sort={"a": 1}), documents({"a": []}, {"a": 1})),
    "sort-missing": Difference(sort_missing, find({}, sort={"a": 1, "_id": 1}), documents({"a": None}, {})),
    "mod-fraction": Difference(mod_fraction, find({"a": {"$mod": [2, 0]}}), documents({"a": 2.5})),
    "object-order": Difference(object_order, find({"a": {"$gt": {"y": 1}}}), documents({"a": {"x": "text"}})),
}
