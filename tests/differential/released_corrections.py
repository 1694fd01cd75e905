"""The results of each release that a later one has corrected."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any

from bson import DatetimeMS, json_util
from bson.codec_options import DatetimeConversion
from bson_values import show
from random_operations.trees import (
    agree,
    as_list,
    members,
    operands,
    removed_fields,
    rewritten,
    with_fields_last,
)
from released_rounds import Outcome


@dataclass
class Case:
    """A statement, and its outcomes on a release and on this build."""

    kind: str
    # SQL text, a driver's command, or the members of a mongosh statement.
    statement: Any
    old: Outcome
    new: Outcome
    # The outcome on the release after the compared one, if there is one.
    successor: Outcome | None = None
    # The outcome on the latest release, unless that is the compared one.
    latest: Outcome | None = None

    def is_newly_accepted(self, message: str) -> bool:
        return not self.new.code and bool(re.search(message, self.old.message))

    def passes_limit(self, message: str) -> bool:
        """Whether only the release reports this limit. A document that passes it may still be a duplicate."""
        is_lifted = bool(re.search(message, self.old.message)) and not re.search(message, self.new.message)
        return is_lifted and set(self.new.code.split("; ")) <= {"", "11000", *self.old.code.split("; ")}

    def had_false_duplicate(self) -> bool:
        """Whether the release's sparse index on `r.y, r.x` had a key for an empty element, which MongoDB omits."""
        if not self.kind.endswith("bson") or not self.passes_limit(r"dup key: \W+r\.y"):
            return False

        arrays = (as_list(document.get("r")) for document in json.loads(self.new.stored))
        return any({} in array and any(array) for array in arrays)

    def differs_only_in(self, may_differ: Callable[[Any, Any], bool]) -> bool:
        """Whether both succeed, and agree except for such pairs of an old and a new value."""
        old, new = (json.loads(f"[{one.result},{one.stored}]") for one in (self.old, self.new))
        return not self.old.code and not self.new.code and agree(old, new, may_differ)

    def agrees_after(self, change: Callable[[Any], Any]) -> bool:
        return self.differs_only_in(lambda old, new: show(change(old)) == show(change(new)))


Recognizer = Callable[[Case], bool]

# Beyond these limits, the releases before 0.4.0 have no result to compare.
LIFTED_LIMIT = r"\$(add|subtract) would give a date outside|r\.[xy] and r\.[xy] are both arrays"


def has_code(code: int, phrase: str, old_code: int = 2) -> Recognizer:
    """An error with this phrase has MongoDB's code instead of the old one, which by default is BadValue."""

    def recognizes(case: Case) -> bool:
        is_same_error = case.old.message == case.new.message and phrase in case.old.message
        return case.old.code == str(old_code) and is_same_error and case.new == replace(case.old, code=str(code))

    return recognizes


def as_released(recognizes: Recognizer) -> Recognizer:
    """A correction that the next release has made. This build must give exactly that release's outcome."""
    return lambda case: case.new == case.successor and recognizes(case)


def decoded(value: Any) -> Any:
    options = json_util.JSONOptions(datetime_conversion=DatetimeConversion.DATETIME_MS)
    is_typed = isinstance(value, dict) and value.keys() & {"$date", "$numberInt"}
    return json_util.loads(json.dumps(value), json_options=options) if is_typed else value


def joins_more_gaps(case: Case) -> bool:
    """A join on `r.x` differs only in foreign documents that have an element of `r` without `x`."""

    def has_gap(joined: Any) -> bool:
        return any(isinstance(one, dict) and "x" not in one for one in as_list(joined.get("r")))

    def without_gaps(value: Any) -> Any:
        return rewritten(value, "joined", lambda joined: {"joined": [one for one in joined if not has_gap(one)]})

    return (
        case.kind.endswith("bson")
        and "r.x" in operands(case.statement, "foreignField")
        and case.agrees_after(without_gaps)
    )


def chooses_another_match(case: Case) -> bool:
    """An unsorted write of one document changes another one, because the next release chose another plan."""
    is_single = set(operands(case.statement, "method")) & {"updateOne", "replaceOne", "deleteOne"}
    if not is_single:
        return False
    old, new = (set(map(show, json.loads(one.stored))) for one in (case.old, case.new))
    return case.kind.endswith("bson") and len(old) == len(new) and len(old - new) <= 2


def moves_only(case: Case, names: set[str]) -> bool:
    return case.kind.endswith("bson") and case.agrees_after(lambda value: with_fields_last(value, names))


def moves_a_removed_field(case: Case) -> bool:
    return moves_only(case, removed_fields(case.statement))


def may_be_missing(expression: Any) -> bool:
    """Whether an expression is a path, or an operator that selects a value. Other operators give at least null."""
    if isinstance(expression, str):
        return expression.startswith("$")

    selectors = {"$arrayElemAt", "$cond", "$first", "$getField", "$ifNull", "$last", "$let", "$reduce", "$switch"}
    return isinstance(expression, dict) and not selectors.isdisjoint(expression)


def moves_a_missing_field(case: Case) -> bool:
    """Only top-level fields move that one stage may compute as missing and a later one sets."""
    computed: set[str] = set()
    set_again: set[str] = set()
    for name, fields in members(case.statement):
        if name in ("$set", "$addFields"):
            set_again |= computed & {path.partition(".")[0] for path in fields}
        if name in ("$set", "$addFields", "$project", "$replaceWith") and isinstance(fields, dict):
            computed |= {path for path, value in fields.items() if may_be_missing(value)}

    return bool(set_again) and moves_only(case, set_again)


def moves_a_matched_array(case: Case) -> bool:
    return moves_only(case, {name for name, one in members(case.statement) if operands(one, "$elemMatch")})


def gets_a_field_of_null(case: Case) -> bool:
    def adds_null(old: Any, new: Any) -> bool:
        if not isinstance(old, dict) or not isinstance(new, dict):
            return False
        return show(old) == show({name: one for name, one in new.items() if name in old or one is not None})

    return (
        case.kind.endswith("json") and bool(operands(case.statement, "$getField")) and case.differs_only_in(adds_null)
    )


def finds_text_across_the_end(case: Case) -> bool:
    has_end = any(len(arguments) == 4 for arguments in operands(case.statement, "$indexOfCP"))
    return has_end and case.differs_only_in(lambda old, new: decoded(old) == -1 and type(decoded(new)) is int)


def rounds_half_a_millisecond(case: Case) -> bool:
    def are_adjacent(*values: Any) -> bool:
        old, new = map(decoded, values)
        return isinstance(old, DatetimeMS) and isinstance(new, DatetimeMS) and abs(int(old) - int(new)) == 1

    return bool(operands(case.statement, "$add", "$subtract")) and case.differs_only_in(are_adjacent)


def sorts_by_whole_values(case: Case) -> bool:
    def is_permutation(old: Any, new: Any) -> bool:
        are_arrays = isinstance(old, list) and isinstance(new, list)
        return are_arrays and not operands(old, "_id") and sorted(map(show, old)) == sorted(map(show, new))

    has_path = any(isinstance(one["sortBy"], dict) for one in operands(case.statement, "$sortArray"))
    return has_path and case.differs_only_in(is_permutation)


def filters_before_it_fails(case: Case) -> bool:
    """The release rejects an operand in a stage that a later `$match` now precedes."""
    is_filtered = re.search(r"\$(addFields|set)\b.*\$match", show(case.statement))
    return bool(is_filtered) and case.is_newly_accepted(r"^\$\w+ (takes|cannot convert) ")


def fails_on_another_document(case: Case) -> bool:
    """A sorted query meets another invalid operand first, because the next release chose another plan."""
    both_fail = all(re.match(r"\$\w+ takes ", one.message) for one in (case.old, case.new))
    return both_fail and bool(operands(case.statement, "sort"))


def skips_operands_beside_false(case: Case) -> bool:
    """The filter is an `$and` with a false constant, so nothing matches. MongoDB evaluates no other operand."""
    conjunctions = [one.get("$and", []) for one in operands(case.statement, "$expr") if isinstance(one, dict)]
    is_false = any(one in (0, None, {"$literal": 0}, {"$literal": None}) for ones in conjunctions for one in ones)
    return is_false and case.is_newly_accepted(r"^\$\w+ ") and case.new == Outcome("[]")


def matches_before_a_final_newline(case: Case) -> bool:
    has_anchor = re.search(r"Regex\('[^']*\$'", show(case.statement))
    return case.kind.endswith("bson") and bool(has_anchor) and not case.new.code


def matches_only_ascii_words(case: Case) -> bool:
    has_word_class = any(r"\w" in str(pattern) for pattern in operands(case.statement, "regex"))
    return case.kind.endswith("bson") and has_word_class and not case.new.code


def pads_power(case: Case) -> bool:
    def is_equal_decimal(old: Any, new: Any) -> bool:
        texts = [str(one.get("$numberDecimal")) if isinstance(one, dict) else "" for one in (old, new)]
        if not all(re.fullmatch(r"-?\d+(\.\d+)?(E[+-]\d+)?", text) for text in texts):
            return False

        short, padded = map(Decimal, texts)
        is_padded = len(padded.as_tuple().digits) == 34 or padded.as_tuple().exponent == -6176
        return short == padded and is_padded and old.keys() == new.keys()

    return "$pow" in show(case.statement) and case.differs_only_in(is_equal_decimal)


def has_no_real_power(case: Case) -> bool:
    """The release read a tiny decimal exponent as zero, so a negative base or NaN gave 1."""
    change = ({"$numberDecimal": "1"}, {"$numberDecimal": "NaN"})
    return bool(operands(case.statement, "$pow")) and case.differs_only_in(lambda *pair: pair == change)


def rejects_a_clamped_date(case: Case) -> bool:
    """A query of the release returned the least date for a sum below it."""
    is_clamped = json.dumps({"$date": {"$numberLong": str(-(2**63))}}) in case.old.result
    is_overflow = re.match(r"\$(add|subtract) would give a date outside", case.new.message)
    return is_clamped and bool(is_overflow) and case.new == Outcome(code="2")


# These apply to every release.
SINCE_0_7: dict[str, Recognizer] = {}
# These apply to 0.6.0 and every earlier release.
SINCE_0_6: dict[str, Recognizer] = {}
# These apply to 0.5.0 and every earlier release.
SINCE_0_5: dict[str, Recognizer] = {}
# These apply to 0.4.0 and every earlier release.
SINCE_0_4: dict[str, Recognizer] = {
    "a $rename into an array has MongoDB's code": has_code(2, "$rename at ", old_code=28),
    "a tiny decimal exponent is not zero": has_no_real_power,
    "a date sum does not clamp": rejects_a_clamped_date,
    "a missing field keeps its position": moves_a_missing_field,
}
ERRORS: dict[str, Recognizer] = {
    "two changes of one element have MongoDB's code": has_code(40, "changes the same array element"),
    "a stage that an update cannot have has MongoDB's code": has_code(72, "an update pipeline supports only"),
    "a false constant decides $and": skips_operands_beside_false,
}
SINCE_0_3: dict[str, Recognizer] = {
    **ERRORS,
    "a decimal power has 34 digits": pads_power,
}
SINCE_0_2: dict[str, Recognizer] = {
    **ERRORS,
    "an inclusion among exclusions has MongoDB's code": as_released(has_code(31253, "")),
    "an exclusion among inclusions has MongoDB's code": as_released(has_code(31254, "")),
    "$lookup matches null as find does": as_released(joins_more_gaps),
    "an index finds another match first": as_released(chooses_another_match),
    "an index finds another error first": as_released(fails_on_another_document),
    "a removed field keeps its position": as_released(moves_a_removed_field),
    "$elemMatch among exclusions keeps its position": as_released(moves_a_matched_array),
    "$ matches before a final newline": as_released(matches_before_a_final_newline),
    "a word character is ASCII": as_released(matches_only_ascii_words),
    "$getField of null is null": as_released(gets_a_field_of_null),
    "a match of $indexOfCP may cross the end": as_released(finds_text_across_the_end),
    "decimal milliseconds round to even": as_released(rounds_half_a_millisecond),
    "$sortArray compares whole values": as_released(sorts_by_whole_values),
    "a filter runs before a stage that would fail": as_released(filters_before_it_fails),
}


def recognized(corrections: dict[str, Recognizer], case: Case) -> str | None:
    return next((name for name, recognizes in corrections.items() if recognizes(case)), None)


def follows_latest_beyond_a_limit(case: Case) -> bool:
    """The release fails at a limit that was lifted. This build must then agree with the latest release instead."""
    if case.latest is None or not (case.passes_limit(LIFTED_LIMIT) or case.had_false_duplicate()):
        return False
    return case.new == case.latest or recognized(SINCE_0_7, replace(case, old=case.latest)) is not None
