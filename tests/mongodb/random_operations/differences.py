"""The documented differences from MongoDB. Each has an example, which must continue to show the difference.

A difference needs a `recognizes` test only if the generator can produce it.
"""
from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from decimal import Decimal
from typing import Any

from bson import DatetimeMS, Decimal128
from bson_values import show

from .pair import Case, Outcome
from .values import Document


@dataclass
class Difference:
    command: Document
    documents: list[Document] = field(default_factory=list)
    recognizes: Callable[[Case], bool] = lambda case: False
    # Set if `recognizes` looks at the input rather than the outcomes. Only after reduction is that input the cause.
    needs_reduction: bool = False


def insert(document: Document) -> Document:
    return {"insert": "c", "documents": [document]}


def is_atomic_failure(case: Case) -> bool:
    """Both servers reject an update of several documents, and JettraDB has changed none of them."""
    is_multi = any(update.get("multi") for update in case.command.get("updates", []))
    is_unchanged = set(map(show, case.ours.documents)) <= set(map(show, case.data.c))
    return is_multi and bool(case.ours.codes) and case.ours.codes == case.theirs.codes and is_unchanged


def scalars(value: Any) -> Iterator[Any]:
    if isinstance(value, (dict, list)):
        for child in value.values() if isinstance(value, dict) else value:
            yield from scalars(child)
    else:
        yield value


def has_lookalike_numbers(case: Case) -> bool:
    """A reduced case has a double and a decimal that are equal only by the double's shortest decimal form."""
    values = list(scalars([case.command, case.data.c, case.data.d]))
    decimals = {value.to_decimal() for value in values if isinstance(value, Decimal128)}
    inexact = {Decimal(repr(value)) for value in values if isinstance(value, float) and Decimal(repr(value)) != value}
    if "$toDouble" in show(case.command):
        inexact |= {value for value in decimals if value.is_finite() and value != float(value)}
    return len(case.data.c) <= 2 and bool(decimals & inexact)


def is_accepted_despite(*phrases: str) -> Callable[[Case], bool]:
    """MongoDB rejects the command with one of these phrases, and JettraDB does not."""
    return lambda case: any(phrase in case.theirs.message for phrase in phrases)


def has_another_code(case: Case) -> bool:
    """Both servers reject a command with an expression, or an update of several fields, and store the same."""
    text = show(case.command)
    has_several_causes = any(word in text for word in ("aggregate", "$expr", "update"))
    both_fail = bool(case.ours.codes) and bool(case.theirs.codes)
    return has_several_causes and both_fail and case.ours.stored == case.theirs.stored


def counts_an_unchanged_document(case: Case) -> bool:
    """The results differ only in that MongoDB reports more modified documents."""
    ours, theirs = (re.split(r"nModified: (\d+)", one.result) for one in (case.ours, case.theirs))
    is_same_otherwise = ours[::2] == theirs[::2] and replace(case.ours, result=case.theirs.result) == case.theirs
    return len(ours) == 3 and is_same_otherwise and int(ours[1]) < int(theirs[1])


def lacks_only_the_zone_letter(case: Case) -> bool:
    ours, theirs = (str(one).replace('Z"', '"') for one in (case.ours, case.theirs))
    return "$dateToString" in show(case.command) and ours == theirs


def has_a_late_year(case: Case) -> bool:
    return any(phrase in case.ours.message for phrase in ("years 0 to 9999", 'not {"$date":{"$numberLong"'))


def by_value(outcome: Outcome) -> str:
    """The text of an outcome without the types of its numbers."""
    text = re.sub(r"(?:Int64|Decimal128)\('?([^')]*)'?\)", r"\1", str(outcome))
    return re.sub(r"(?<![\w'])-?\d+(\.\d+)?([eE][-+]?\d+)?\b", lambda number: repr(float(number[0]) + 0.0), text)


def picks_another_equal_number(case: Case) -> bool:
    """An operator that selects among values has returned the same numbers in other types."""
    selects = re.search(r"\$(min|max)N?: (\[|\{input)|\$set[UID]", show(case.command))
    return bool(selects) and by_value(case.ours) == by_value(case.theirs)


def fails_in_a_skipped_operand(case: Case) -> bool:
    """MongoDB's `$zip` stops at the first null input."""
    return "$zip" in show(case.command) and bool(case.ours.codes) and "null" in case.theirs.result + case.theirs.stored


def has_a_remainder_of_another_type(case: Case) -> bool:
    return "$mod: [" in show(case.command) and by_value(case.ours) == by_value(case.theirs)


def rounds_a_huge_decimal(case: Case) -> bool:
    decimals = [value.to_decimal() for value in scalars([case.command, case.data.c]) if isinstance(value, Decimal128)]
    is_huge = any(value.is_infinite() or (value.is_finite() and value.adjusted() >= 34) for value in decimals)
    return is_huge and bool(re.search(r"\$ceil|\$floor", show(case.command))) and "NaN" in str(case.theirs)


def spells_a_subnormal_double(case: Case) -> bool:
    ours, theirs = (re.sub(r"(?i)4\.94066(e-324)", r"5\1", str(one)) for one in (case.ours, case.theirs))
    return ours == theirs


def reorders_an_unwound_field(case: Case) -> bool:
    """The outcomes consist of the same words and values."""
    ours, theirs = (sorted(re.findall(r"[^\s{},]+", str(one))) for one in (case.ours, case.theirs))
    return "preserveNullAndEmptyArrays: true" in show(case.command) and ours == theirs


def sorts_twice_by_one_array(case: Case) -> bool:
    """Two sort keys begin with the same field, which is an array of several elements in some document."""
    sorts = [case.command.get("sort"), *(stage.get("$sort") for stage in case.command.get("pipeline", []))]
    roots = [[path.split(".")[0] for path in sort] for sort in sorts if sort]
    repeated = {root for names in roots for root in names if names.count(root) > 1}
    values = [document.get(root) for document in case.data.c for root in repeated]
    both_succeed = not case.ours.codes and not case.theirs.codes
    return both_succeed and any(isinstance(value, list) and len(value) > 1 for value in values)


def evaluate(expression: Document) -> Document:
    return {"aggregate": "c", "pipeline": [{"$project": {"v": expression}}], "cursor": {}}


def update(change: Document) -> Document:
    return {"update": "c", "updates": [{"q": {}, "u": change}]}


DIFFERENCES = {
    "an update of several documents is atomic": Difference(
        {"update": "c", "updates": [{"q": {}, "u": {"$inc": {"n": 1}}, "multi": True}]},
        [{"_id": 1, "n": 1}, {"_id": 2, "n": "a"}],
        is_atomic_failure,
    ),
    "a field name may not be an Extended JSON key": Difference(insert({"_id": 1, "a": {"$oid": "0" * 24}})),
    "a string _id has at most 511 bytes": Difference(insert({"_id": "x" * 512})),
    "a double is compared with a decimal by its shortest decimal form": Difference(
        {"find": "c", "filter": {"n": Decimal128("0.1")}}, [{"_id": 1, "n": 0.1}], has_lookalike_numbers
    ),
    "parallel arrays may be accepted": Difference(
        {"find": "c", "sort": {"a": 1, "b": 1}},
        [{"_id": 1, "a": [1], "b": [1]}],
        is_accepted_despite("parallel arrays"),
    ),
    "$rename through an array has no effect": Difference(
        update({"$rename": {"a.b": "c"}}), [{"_id": 1, "a": [0]}], is_accepted_despite("to traverse the element")
    ),
    "dates in expressions end with the year 9999": Difference(
        evaluate({"$year": "$a"}), [{"_id": 1, "a": DatetimeMS(1 << 48)}], has_a_late_year
    ),
    "an error may have another code": Difference(evaluate({"$split": ["a", 1]}), [{"_id": 1}], has_another_code),
    "only changed documents count as modified": Difference(
        update({"$push": {"a": {"$each": [1], "$slice": 0}}}), [{"_id": 1, "a": []}], counts_an_unchanged_document
    ),
    "a local time is not marked as UTC": Difference(
        evaluate({"$dateToString": {"date": "$a", "timezone": "+01:00"}}),
        [{"_id": 1, "a": DatetimeMS(0)}],
        lacks_only_the_zone_letter,
    ),
    "another of several equal numbers may be selected": Difference(
        evaluate({"$maxN": {"input": "$a", "n": 2}}),
        [{"_id": 1, "a": [2.5, Decimal128("2.50")]}],
        picks_another_equal_number,
    ),
    "an array filter may have an empty $all": Difference(
        {"update": "c", "updates": [{"q": {}, "u": {"$set": {"a.$[e]": 1}}, "arrayFilters": [{"e": {"$all": []}}]}]},
        [{"_id": 1, "a": [0]}],
        is_accepted_despite("without a top-level field name in arrayFilters"),
    ),
    "the remainder of an integer and a double is a double": Difference(
        evaluate({"$mod": ["$a", 1.0]}), [{"_id": 1, "a": 3}], has_a_remainder_of_another_type
    ),
    "the absolute value of the least int64 is a double": Difference(
        evaluate({"$abs": "$a"}), [{"_id": 1, "a": -(1 << 63)}], is_accepted_despite("$abs of long long min")
    ),
    "an int64 that is rounded out of range is a double": Difference(
        evaluate({"$round": ["$a", -1]}),
        [{"_id": 1, "a": -(1 << 63)}],
        is_accepted_despite("invalid conversion from Decimal128 result in $round"),
    ),
    "sort keys may come from different elements of one array": Difference(
        {"find": "c", "sort": {"a.x": -1, "a": 1, "_id": 1}},
        [{"_id": 1, "a": [{"x": 1}]}, {"_id": 2, "a": [{}, {"x": 1}]}],
        sorts_twice_by_one_array,
        needs_reduction=True,
    ),
    "a subnormal double has its shortest text": Difference(
        evaluate({"$toLower": "$a"}), [{"_id": 1, "a": 5e-324}], spells_a_subnormal_double
    ),
    "a huge decimal can be rounded": Difference(
        evaluate({"$ceil": "$a"}), [{"_id": 1, "a": Decimal128("1E+400")}], rounds_a_huge_decimal, needs_reduction=True
    ),
    "a field that $unwind removed comes last when it is set again": Difference(
        {
            "aggregate": "c",
            "pipeline": [{"$unwind": {"path": "$a", "preserveNullAndEmptyArrays": True}}, {"$set": {"a.z": 1}}],
            "cursor": {},
        },
        [{"_id": 1, "a": [], "b": 1}],
        reorders_an_unwound_field,
    ),
    "$zip evaluates all inputs": Difference(
        evaluate({"$zip": {"inputs": ["$a", {"$size": "$a"}]}}), [{"_id": 1}], fails_in_a_skipped_operand
    ),
}
