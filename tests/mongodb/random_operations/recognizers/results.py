"""Differences in the order, the selection and the text of results."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from typing import Any

from bson import Binary, Code, Regex
from bson_values import show

from ..pair import Case, Outcome
from ..pipelines import SET_FIELD
from ..trees import mapped, operands, parts, removed_fields, rewritten, with_fields_last, without
from ..values import Document
from .evaluation import calls
from .numbers import is_same_number

# The operators that return some of their input values.
SELECTING = ("$min", "$max", "$minN", "$maxN", "$setUnion", "$setIntersection", "$setDifference")


def picks_another_value(case: Case, are_equal: Callable[[Any, Any], bool]) -> bool:
    """The outcomes differ only in values that are equal, and that are both among the inputs of such an operator."""
    selecting = calls(case, *SELECTING)
    if not selecting:
        return False
    # The operands of a call in `$reduce` are variables.
    values = [call.values(case, one) for call in selecting + calls(case, "$reduce") for one in call.arguments()]
    candidates = Counter(map(show, parts(values)))

    def is_another_choice(ours: Any, theirs: Any) -> bool:
        return show(ours) in candidates and show(theirs) in candidates and are_equal(ours, theirs)

    # No input is selected twice.
    found, expected = (Counter(map(show, parts([one.value, one.documents]))) for one in (case.ours, case.theirs))
    is_repeated = any(
        count > candidates[text] > 0 and found[text] > expected[text]
        for array in parts([case.ours.value, case.ours.documents])
        if isinstance(array, list)
        for text, count in Counter(map(show, array)).items()
    )
    return not is_repeated and case.differs_only_in(is_another_choice)


def picks_another_equal_number(case: Case) -> bool:
    return case.differs_only_in(is_same_number) and picks_another_value(case, is_same_number)


def collation(case: Case) -> Document:
    return {name: value for name, value in case.statement().items() if name == "collation"}


def picks_another_equal_string(case: Case) -> bool:
    def collate_as_equal(a: Any, b: Any) -> bool:
        count = {"count": "c", "query": {"s": a}, **collation(case)}
        return type(a) is type(b) is str and case.ask(count, c=[{"_id": 0, "s": b}], indexes=[]).value == {"n": 1}

    return bool(collation(case)) and picks_another_value(case, collate_as_equal)


def ranks(case: Case, path: str, direction: int) -> dict[str, int]:
    """MongoDB's order by one key, by the text of `_id`. Equal keys have the same rank."""

    def ids(ties: int) -> list[str]:
        sort = {path: direction} if path == "_id" else {path: direction, "_id": ties}
        return [show(row["_id"]) for row in case.ask({"find": "c", "sort": sort, **collation(case)}).value]

    # Reversing the ties mirrors each run of equal keys, so the sum of both positions is constant within a run.
    mirrored = ids(-1)
    return {key: position + mirrored.index(key) for position, key in enumerate(ids(1))}


def sorts_by_each_key_alone(case: Case, order: Document) -> bool:
    tables = [ranks(case, path, direction) for path, direction in order.items()]
    documents = sorted(case.initial_documents(), key=lambda one: [table[show(one["_id"])] for table in tables])

    command = mapped(case.command, lambda part: {"rank": 1} if show(part) == show(order) else part)
    expected = case.ask(command, c=[{**document, "rank": rank} for rank, document in enumerate(documents)])
    return case.ours == expected.changed(lambda value: without(value, "rank"))


def sort_order(case: Case) -> Document:
    orders = [case.command.get("sort"), *(stage.get("$sort") for stage in case.command.get("pipeline", []))]
    return next(filter(None, orders), {})


def sorts_parallel_arrays(case: Case) -> bool:
    return "keys that are parallel arrays" in case.theirs.message and sorts_by_each_key_alone(case, sort_order(case))


def sorts_twice_by_one_array(case: Case) -> bool:
    order = sort_order(case)
    return len({path.split(".")[0] for path in order}) < len(order) and sorts_by_each_key_alone(case, order)


def agrees_after(case: Case, substitute: Callable[[Any], Any]) -> bool:
    """Whether the servers agree once some values are replaced, in the input and in JettraDB's outcome."""

    def in_order(found: Any) -> Document:
        return {SET_FIELD: sorted(found, key=show) if isinstance(found, list) else found}

    def substituted(value: Any) -> Any:
        return rewritten(mapped(value, substitute), SET_FIELD, in_order)

    command, c, d = mapped([case.command, case.data.c, case.data.d], substitute)
    return case.ours.changed(substituted) == case.ask(command, c=c, d=d)


def follows_a_pattern(case: Case) -> bool:
    def opaque(value: Any) -> Any:
        return Binary(show(value).encode(), 129) if isinstance(value, Regex) else value

    has_pattern = any(isinstance(one, Regex) for one in parts([case.data.c, case.data.d]))
    return has_pattern and bool(operands(case.command, "$graphLookup")) and agrees_after(case, opaque)


def compares_both_kinds_of_code(case: Case) -> bool:
    def scoped(value: Any) -> Any:
        return Code(str(value), {"no scope": True}) if isinstance(value, Code) and value.scope is None else value

    kinds = {one.scope is None for one in case.inputs() if isinstance(one, Code)}
    return len(kinds) == 2 and agrees_after(case, scoped)


def follows_without_a_cache(case: Case) -> bool:
    """MongoDB agrees if each document is the only input, so that its cache of `$graphLookup` is empty."""
    if not operands(case.command, "$graphLookup") or case.theirs.codes:
        return False
    pipelines = ([{"$skip": n}, {"$limit": 1}, *case.command["pipeline"]] for n in range(len(case.data.c)))
    return case.ours == Outcome([row for one in pipelines for row in case.ask({**case.command, "pipeline": one}).value])


def lacks_only_the_zone_letter(case: Case) -> bool:
    def formatted(operand: Document) -> Document:
        default = {"format": "%Y-%m-%dT%H:%M:%S.%L"} if operand.get("timezone", "UTC") != "UTC" else {}
        return {"$dateToString": {**default, **operand}}

    return bool(calls(case, "$dateToString")) and case.behaves_like(rewritten(case.command, "$dateToString", formatted))


def spells_a_subnormal_double(case: Case) -> bool:
    spellings = [("5e-324", "4.94066e-324"), ("5E-324", "4.94066E-324")]
    return 5e-324 in case.inputs() and case.differs_only_in(lambda ours, theirs: (ours, theirs) in spellings)


def reorders_a_removed_field(case: Case) -> bool:
    """The outcomes differ only in that a field which the pipeline removes comes later in its object."""
    removed = removed_fields(case.command)

    def comes_later(ours: Any, theirs: Any) -> bool:
        is_reordered = show(with_fields_last(ours, removed)) == show(with_fields_last(theirs, removed))
        if not is_reordered or not isinstance(ours, dict):
            return False
        return any(list(ours).index(name) > list(theirs).index(name) for name in removed & ours.keys())

    # The enclosing object is read or unwound before the field is set again.
    exposes = r"\$\$(ROOT|CURRENT)|\$un(wind|set).*\$unwind|\$\w+\.\w|\$unset: [^}]*\w\.\w|\$setField.*\$unsetField"
    return bool(re.search(exposes, show(case.command))) and case.differs_only_in(comes_later)
