"""For each corner case of `json` databases, the input on which MongoDB gives the outcome that JettraDB documents."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from typing import Any

from bson import Regex
from comparison import Failure, same
from mongo_statements import Statement
from random_operations.recognizers.writes import with_inner_not, without_one_path
from random_operations.trees import as_list, mapped, operands, parts, rewritten
from random_operations.values import Document

Data = dict[str, list[Document]]
# A rewrite may add fields with this prefix. They are removed from MongoDB's result.
AUXILIARY = "aux_"
LOGICAL = ("$and", "$or", "$nor")
NEVER = {"absent": {"$exists": True}}


@dataclass(frozen=True)
class Input:
    """A statement, its documents, and the function that runs both on MongoDB."""

    statement: Statement
    data: Data
    reference: Callable[[Statement, Data], Any]

    def outcome(self) -> Any:
        return self.reference(self.statement, self.data)

    def is_rejected(self, phrase: str) -> bool:
        outcome = self.outcome()
        return isinstance(outcome, Failure) and phrase in outcome.message

    def operands(self, *names: str) -> list[Any]:
        return operands([self.statement.arguments, self.statement.cursor], *names)

    def with_arguments(self, arguments: list[Any]) -> Input:
        return replace(self, statement=replace(self.statement, arguments=arguments))

    def rewritten(self, name: str, rewrite: Callable[[Any], Document]) -> Input:
        return self.with_arguments(rewritten(self.statement.arguments, name, rewrite))

    def with_field(self, collection: str, name: str, compute: Callable[[Document], Any]) -> Input:
        documents = [{**document, name: compute(document)} for document in self.data[collection]]
        return replace(self, data={**self.data, collection: documents})


def follow(value: Any, names: list[str]) -> list[Any]:
    """The values at a path without positions."""
    if not names:
        return [value]
    objects = [one for one in as_list(value) if isinstance(one, dict) and names[0] in one]
    return [found for one in objects for found in follow(one[names[0]], names[1:])]


def upserting(given: Input, where: Document, equalities: Document) -> Input:
    """An upsert that searches by one filter, and takes the fields of a new document from another."""
    _, change, options = given.statement.arguments
    if given.reference(Statement("countDocuments", [where], {}), given.data):
        return given.with_arguments([where, change, {**options, "upsert": False}])
    return given.with_arguments([{**equalities, **NEVER}, change, options])


def with_tests(given: Input, applies: Callable[[str], bool], test: Callable[[str, str, Any], Document]) -> Input:
    """Splits the conditions on some paths into positive tests, and replaces each by `test(path, operator, operand)`."""

    def condition(path: str, wanted: Any) -> Document:
        if isinstance(wanted, Regex):
            return test(path, "$in", [wanted])
        if not isinstance(wanted, dict) or not any(name.startswith("$") for name in wanted):
            return test(path, "$eq", wanted)
        if "$options" in wanted:
            return condition(path, Regex(wanted["$regex"], wanted["$options"]))
        return {"$and": [operator(path, name, operand) for name, operand in wanted.items()]}

    def operator(path: str, name: str, operand: Any) -> Document:
        if name in ("$ne", "$not", "$nin"):
            return {"$nor": [condition(path, {"$in": operand} if name == "$nin" else operand)]}
        if name in ("$in", "$all") and operand:
            return {"$or" if name == "$in" else "$and": [condition(path, one) for one in operand]}
        return test(path, name, operand)

    def split(where: Document) -> Document:
        result = {name: list(map(split, one)) if name in LOGICAL else one for name, one in where.items()}
        tests = [condition(path, result.pop(path)) for path in where if applies(path)]
        return {"$and": [result, *tests]} if tests else result

    arguments = given.statement.arguments
    if given.operands("upsert"):
        return upserting(given, split(arguments[0]), arguments[0])
    if given.statement.method == "aggregate":
        given = given.rewritten("restrictSearchWithMatch", lambda where: {"restrictSearchWithMatch": split(where)})
        return given.rewritten("$match", lambda where: {"$match": split(where)})
    position = 1 if given.statement.method == "distinct" else 0
    return given.with_arguments([split(one) if n == position else one for n, one in enumerate(arguments)])


def null_in_array(given: Input) -> Input:
    def test(path: str, name: str, operand: Any) -> Document:
        if operand is None and name in ("$eq", "$gte", "$lte"):
            return {"$or": [{path: {"$type": "null"}}, {path: {"$exists": False}}]}
        return {path: {name: operand}}

    def keys(document: Document) -> Any:
        values = follow(document, ["r", "x"])
        return values + [one for value in values if isinstance(value, list) for one in value] or None

    # `r.x` is the only nested path by which the generator joins.
    if "r.x" in given.operands("foreignField"):
        field = AUXILIARY + "keys"
        given = given.with_field("d", field, keys)
        given = given.rewritten("foreignField", lambda path: {"foreignField": field if path == "r.x" else path})
    return with_tests(given, lambda path: "." in path, test)


def nested_array_position(given: Input) -> Input:
    def test(path: str, name: str, operand: Any) -> Document:
        whole = {path: {name: operand}}
        if name in ("$exists", "$size", "$elemMatch"):
            return whole
        return {"$or": [whole, {path: {"$elemMatch": {name: operand}}}]}

    return with_tests(given, lambda path: path.rpartition(".")[2].isdigit(), test)


def elem_match_nested_array(given: Input) -> Input:
    """MongoDB treats a nested array as an object, so each real object gets a mark that the condition requires."""
    mark = AUXILIARY + "first"

    def rewrite(test: Document) -> Document:
        return {"$elemMatch": {**test, mark: {"$exists": True}} if test.keys() & {"x", "y"} else test}

    return with_marked_objects(given, lambda _: "").rewritten("$elemMatch", rewrite)


def with_marked_objects(given: Input, mark: Callable[[Document], str]) -> Input:
    """Adds a first member to each object value. The generator's objects have the names `x` and `y`."""

    def marked(part: Any) -> Any:
        is_object = isinstance(part, dict) and part.keys() <= {"x", "y"}
        return {AUXILIARY + "first": mark(part), **part} if is_object else part

    def in_statement(part: Any, is_value: bool) -> Any:
        if isinstance(part, list):
            return [in_statement(one, is_value) for one in part]
        if not isinstance(part, dict):
            return part
        clauses = (*LOGICAL, "$match", "$elemMatch", "$count", "restrictSearchWithMatch")
        result = {name: in_statement(one, name not in clauses) for name, one in part.items()}
        if "$pull" in part:
            result["$pull"] = {path: in_statement(test, False) for path, test in part["$pull"].items()}
        return marked(result) if is_value else result

    arguments = in_statement(given.statement.arguments, False)
    return replace(given.with_arguments(arguments), data=mapped(given.data, marked))


def object_order(given: Input) -> Input:
    """A first member that holds the first name makes MongoDB compare that name before any type."""
    return with_marked_objects(given, lambda members: next(iter(members), ""))


def mod_fraction(given: Input) -> Input:
    fractions = [one for one in parts(given.data) if isinstance(one, float) and not one.is_integer()]

    def rewrite(operand: list[Any]) -> Document:
        # An expression has a field or another expression among its operands.
        if not fractions or not all(isinstance(one, int) for one in operand):
            return {"$mod": operand}
        numbers = {one for one in parts(given.data) if type(one) in (int, float)}
        return {"$in": sorted(one for one in numbers if math.fmod(one, operand[0]) == operand[1])}

    return given.rewritten("$mod", rewrite)


def sort_key(value: Any) -> tuple[int, Any]:
    if isinstance(value, dict):
        return 4, [(name, sort_key(member)) for name, member in value.items()]
    if isinstance(value, list):
        return 5, list(map(sort_key, value))
    return {type(None): 1, int: 2, float: 2, str: 3, bool: 6}[type(value)], 0 if value is None else value


def ranked(given: Input, applies: Callable[[Document, str], bool]) -> Input:
    """Replaces the sort by JettraDB's order, if `applies` holds for a document and one of the sorted paths."""
    order = next((one for one in given.operands("sort", "$sort") if isinstance(one, dict)), {})
    documents = list(given.data["c"])
    if not any(applies(document, path) for document in documents for path in order):
        return given

    def key(path: str, document: Document) -> tuple[int, Any]:
        keys = [sort_key(one) for value in follow(document, path.split(".")) for one in as_list(value) or [[]]]
        return (min if order[path] > 0 else max)(keys, default=(0, 0))

    for path in reversed(order):
        documents.sort(key=partial(key, path), reverse=order[path] < 0)

    field = AUXILIARY + "rank"
    given = given.with_field("c", field, documents.index).rewritten("$sort", lambda _: {"$sort": {field: 1}})
    cursor = rewritten(given.statement.cursor, "sort", lambda _: {"sort": {field: 1}})
    return replace(given, statement=replace(given.statement, cursor=cursor))


def sort_parallel_arrays(given: Input) -> Input:
    return ranked(given, lambda *_: True) if given.is_rejected("parallel arrays") else given


def sort_empty_array(given: Input) -> Input:
    return ranked(given, lambda document, path: [] in follow(document, path.split(".")))


def sort_missing(given: Input) -> Input:
    def has_a_gap(document: Document, path: str) -> bool:
        root, *names = path.split(".")
        return not follow(document, [root, *names]) or not all(follow(one, names) for one in as_list(document[root]))

    return ranked(given, has_a_gap)


def upsert_without(given: Input, name: str, rewrite: Callable[[Any], Document]) -> Input:
    """An upsert whose new document comes from its filter with one operator replaced."""
    if not given.operands("upsert"):
        return given
    where = given.statement.arguments[0]
    return upserting(given, where, rewritten(where, name, rewrite))


def upsert_with_expr(given: Input) -> Input:
    return upsert_without(given, "$expr", lambda _: NEVER)


def upsert_with_two_values(given: Input) -> Input:
    def rewrite(values: list[Any]) -> Document:
        if not values:
            return {"$all": []}
        return {"$all": values[:1]} if all(same(one, values[0]) for one in values) else {"$exists": True}

    return upsert_without(given, "$all", rewrite)


def upsert_never_matching(given: Input) -> Input:
    given = upsert_without(given, "$all", lambda values: {"$all": values} if values else {"$exists": True})
    return upsert_without(given, "$nor", lambda _: NEVER)


def literal_date(given: Input) -> Input:
    def wrapped(value: Any) -> Any:
        return {"$date": value.isoformat() + "Z"} if isinstance(value, datetime) else value

    return given.rewritten("$literal", lambda value: {"$literal": wrapped(value)})


def path_through_scalar(given: Input) -> Input:
    blocked = "to traverse the element"
    variants = map(given.with_arguments, without_one_path(given.statement.arguments))
    return next((one for one in variants if given.is_rejected(blocked) and not one.is_rejected(blocked)), given)


def pull_with_not(given: Input) -> Input:
    return given.rewritten("$pull", lambda paths: {"$pull": with_inner_not(paths)})
