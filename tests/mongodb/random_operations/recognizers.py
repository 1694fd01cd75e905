"""Tests of whether a disagreement is one of the documented differences from MongoDB."""
from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterator
from dataclasses import replace
from decimal import Decimal
from typing import Any

from bson import Code, Decimal128, Regex
from bson_values import show

from .pair import Case, Outcome

IMMUTABLE_FIELD = 66
# The operators that return some of their input values.
SELECTING = r"\$(min|max)N?: (\[|\{input)|\$set[UID]"


def is_atomic_failure(case: Case) -> bool:
    """Both servers reject an update of several documents, and JettraDB has changed none of them."""
    is_multi = any(update.get("multi") for update in case.command.get("updates", []))
    is_unchanged = set(map(show, case.ours.documents)) <= set(map(show, case.data.c))
    return is_multi and bool(case.ours.codes) and case.ours.codes == case.theirs.codes and is_unchanged


def has_a_passing_duplicate(case: Case) -> bool:
    """MongoDB meets a duplicate key during an update of several documents, and accepts JettraDB's final documents."""
    is_multi = any(update.get("multi") for update in case.command.get("updates", []))
    return is_multi and case.is_valid_in_mongodb


def scalars(value: Any) -> Iterator[Any]:
    if isinstance(value, (dict, list)):
        for child in value.values() if isinstance(value, dict) else value:
            yield from scalars(child)
    else:
        yield value


# Arithmetic with a decimal converts a double.
COMPARED_ARITHMETIC = r"\$(eq|ne|gte?|lte?|cmp): .*\$(add|subtract|multiply|divide): "


def has_lookalike_numbers(case: Case) -> bool:
    """A reduced case has a double and a decimal that are equal only by the double's shortest decimal form."""
    values = list(scalars([case.command, case.data.c, case.data.d]))
    decimals = {value.to_decimal() for value in values if isinstance(value, Decimal128)}
    inexact = {Decimal(repr(value)) for value in values if isinstance(value, float) and Decimal(repr(value)) != value}
    if "$toDouble" in show(case.command):
        inexact |= {value for value in decimals if value.is_finite() and value != float(value)}
    if "$toDecimal" in show(case.command) or (decimals and re.search(COMPARED_ARITHMETIC, show(case.command))):
        decimals |= inexact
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
    is_caught = "onError" in show(case.command) and "range of 0-9999" in case.theirs.message
    phrases = ("years 0 to 9999", 'not {"$date":{"$numberLong"')
    return is_caught or any(phrase in case.ours.message for phrase in phrases)


def by_value(outcome: Outcome) -> str:
    """The text of an outcome without the types of its numbers."""
    text = re.sub(r"(?:Int64|Decimal128)\('?([^')]*)'?\)", r"\1", str(outcome))
    return re.sub(r"(?<![\w'])-?\d+(\.\d+)?([eE][-+]?\d+)?\b", lambda number: repr(float(number[0]) + 0.0), text)


def picks_another_equal_number(case: Case) -> bool:
    """An operator that selects among values has returned the same numbers in other types."""
    return bool(re.search(SELECTING, show(case.command))) and by_value(case.ours) == by_value(case.theirs)


def picks_another_equal_string(case: Case) -> bool:
    """Under a collation, such an operator has returned strings that differ only in case, accents or zero bytes."""
    decomposed = (unicodedata.normalize("NFD", str(one)).casefold() for one in (case.ours, case.theirs))
    ours, theirs = (re.sub(r"[\u0300-\u036f]|\\x00|\\u0000", "", one) for one in decomposed)
    return "collation" in case.command and bool(re.search(SELECTING, show(case.command))) and ours == theirs


def follows_a_pattern(case: Case) -> bool:
    has_pattern = any(isinstance(value, Regex) for value in scalars([case.data.c, case.data.d]))
    return "$graphLookup" in show(case.command) and has_pattern and not case.ours.codes and not case.theirs.codes


def follows_null_through_an_array(case: Case) -> bool:
    """MongoDB's cache of `$graphLookup` lacks the documents that matched null only by an element without the field."""
    is_nested = re.search(r'connectToField: "\w+\.', show(case.command))
    has_null = any(value is None for value in scalars([case.data.c, case.data.d]))
    return bool(is_nested) and has_null and len(case.ours.result) > len(case.theirs.result) > 0


def fails_in_a_skipped_operand(case: Case) -> bool:
    """MongoDB's `$zip` stops at the first null input."""
    command = show(case.command)
    has_null = "null" in case.theirs.result + case.theirs.stored or "$ifNull: [{$zip" in command
    return "$zip" in command and bool(case.ours.codes) and has_null


def overflows_a_negative_power(case: Case) -> bool:
    """An odd power of a negative decimal is negative, but MongoDB's overflows to positive infinity."""
    ours, theirs = str(case.ours), str(case.theirs)
    return "$pow" in show(case.command) and ours != theirs and ours.replace("-inf", "inf") == theirs


def has_a_position_outside_an_array(case: Case) -> bool:
    """MongoDB takes the position in an inner array for the name of a new field."""
    return "a positional operator requires an array" in case.ours.message and not case.theirs.codes


def has_a_remainder_of_another_type(case: Case) -> bool:
    return "$mod: [" in show(case.command) and by_value(case.ours) == by_value(case.theirs)


def rounds_a_huge_decimal(case: Case) -> bool:
    decimals = [value.to_decimal() for value in scalars([case.command, case.data.c]) if isinstance(value, Decimal128)]
    is_huge = any(value.is_infinite() or (value.is_finite() and value.adjusted() >= 34) for value in decimals)
    return is_huge and bool(re.search(r"\$ceil|\$floor", show(case.command))) and "NaN" in str(case.theirs)


def rounds_below_an_int32(case: Case) -> bool:
    """The outcomes are equal once JettraDB's int64 just below the range of an int32 wraps around."""
    ours = re.sub(r"Int64\((-21\d{7}0)\)", lambda number: str(int(number[1]) + (1 << 32)), str(case.ours))
    return "$round" in show(case.command) and ours == str(case.theirs)


def spells_a_subnormal_double(case: Case) -> bool:
    ours, theirs = (re.sub(r"(?i)4\.94066(e-324)", r"5\1", str(one)) for one in (case.ours, case.theirs))
    return ours == theirs


def reorders_a_removed_field(case: Case) -> bool:
    """The outcomes consist of the same words and values."""
    ours, theirs = (sorted(re.findall(r"[^\s{},]+", str(one))) for one in (case.ours, case.theirs))
    command = show(case.command)
    removes = re.search(r"preserveNullAndEmptyArrays: true|\$unset: ", command)
    # The enclosing object is read or unwound before the field is set again.
    exposes = re.search(r"\$\$(ROOT|CURRENT)|\$un(wind|set).*\$unwind|\$\w+\.\w|\$unset: [^}]*\w\.\w", command)
    return ours == theirs and bool((removes and exposes) or re.search(r"\$setField.*\$unsetField", command))


def sorts_twice_by_one_array(case: Case) -> bool:
    """Two sort keys begin with the same field, which is an array of several elements in some document."""
    sorts = [case.command.get("sort"), *(stage.get("$sort") for stage in case.command.get("pipeline", []))]
    roots = [[path.split(".")[0] for path in sort] for sort in sorts if sort]
    repeated = {root for names in roots for root in names if names.count(root) > 1}
    values = [document.get(root) for document in case.data.c for root in repeated]
    both_succeed = not case.ours.codes and not case.theirs.codes
    return both_succeed and any(isinstance(value, list) and len(value) > 1 for value in values)


def fails_on_an_unneeded_document(case: Case) -> bool:
    """One server fails in a filter's expression, and only if other documents fill the result first."""
    has_limit = bool(re.search(r"limit: [1-9]|findAndModify|multi: false", show(case.command)))
    one_fails = bool(case.ours.codes) != bool(case.theirs.codes)
    return "$expr" in show(case.command) and has_limit and one_fails and len(case.data.c) > 1


def fails_beside_a_null_operand(case: Case) -> bool:
    """JettraDB rejects an operand that is present and not null, and MongoDB's result is null."""
    is_rejected = bool(re.search(r"takes .*, not (?!null|a missing value)", case.ours.message))
    return is_rejected and not case.theirs.codes and "null" in str(case.theirs)


def fails_before_a_constant(case: Case) -> bool:
    """MongoDB drops the operands of `$and` and `$or` if a constant decides the result."""
    has_constant = re.search(r"\$(and|or): \[.+, \{\$literal", show(case.command))
    return bool(has_constant) and bool(case.ours.codes) and not case.theirs.codes


def skips_an_invalid_constant(case: Case) -> bool:
    """MongoDB rejects a constant operand before it reads a document, and in JettraDB no document reaches it."""
    is_early = bool(case.theirs.codes) and "xecutor error" not in case.theirs.message
    return is_early and case.ours.result == "[]" and bool(re.search(r"\$match.*\$literal", show(case.command)))


def drops_a_document_before_it_fails(case: Case) -> bool:
    """MongoDB, whose optimizer is off here, fails on a document that a later stage drops. Reduction would have removed
    that stage if JettraDB succeeded without it."""
    drops = any(stage.keys() & {"$match", "$limit", "$skip"} for stage in case.command.get("pipeline", [])[1:])
    return drops and "xecutor error" in case.theirs.message and not case.ours.codes


def rounds_milliseconds_once(case: Case) -> bool:
    ours, theirs = (re.split(r"DatetimeMS\((-?\d+)\)", str(one)) for one in (case.ours, case.theirs))
    is_close = ours[::2] == theirs[::2] and all(abs(int(a) - int(b)) <= 1 for a, b in zip(ours[1::2], theirs[1::2]))
    return is_close and bool(re.search(r"\$add: \[[^]]*,[^]]*,", show(case.command)))


def sets_an_equal_id(case: Case) -> bool:
    """MongoDB rejects a change of `_id`, and in JettraDB all ids keep their value."""
    ids = [by_value(Outcome(show([one["_id"] for one in side.documents]))) for side in (case.ours, case.theirs)]
    sets_id = bool(re.search(r"\$set: \{_id: ", show(case.command)))
    return sets_id and case.theirs.codes == (IMMUTABLE_FIELD,) and not case.ours.codes and ids[0] == ids[1]


def rounded(outcome: Outcome) -> str:
    """The text of an outcome with 15 digits of each number, and without its type."""
    return re.sub(r"\b\d+(\.\d+)?(e[-+]\d+)?\b", lambda number: f"{float(number[0]):.14e}", by_value(outcome))


def rounds_a_sum_differently(case: Case) -> bool:
    """A sum with a double or a nearly overflowing integer differs in its digits, and not only in its type."""
    values = list(scalars([case.command, case.data.c]))
    is_inexact = any(isinstance(one, float) or (isinstance(one, int) and abs(one) >= 1 << 62) for one in values)
    overflows = "9.223372036854776e+18" in str(case.ours)
    has_many_digits = all(re.search(r"Decimal128\('-?[\d.]{20}", str(one)) for one in (case.ours, case.theirs))
    has_other_digits = overflows or has_many_digits or by_value(case.ours) != by_value(case.theirs)
    is_sum = bool(re.search(r"\$sum|\$avg", show(case.command)))
    return is_inexact and is_sum and has_other_digits and rounded(case.ours) == rounded(case.theirs)


def has_a_zero_of_another_sign(case: Case) -> bool:
    ours, theirs = (re.sub(r"-(0\.0\b)", r"\1", str(one)) for one in (case.ours, case.theirs))
    return "$multiply" in show(case.command) and ours == theirs


def compares_both_kinds_of_code(case: Case) -> bool:
    scopes = {value.scope is None for value in scalars([case.command, case.data.c]) if isinstance(value, Code)}
    return len(scopes) == 2


def converts_no_code_or_timestamp(case: Case) -> bool:
    return bool(re.search(r'takes strings, not \{"\$(code|timestamp)"', case.ours.message)) and not case.theirs.codes
