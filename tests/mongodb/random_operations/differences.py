"""The documented differences from MongoDB. Each has an example, which must continue to show the difference.

A difference needs a `recognizes` test only if the generator can produce it.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from bson import Code, DatetimeMS, Decimal128, Regex

from .pair import Case
from .recognizers import errors, numbers, results, writes
from .values import Document


@dataclass
class Difference:
    command: Document
    documents: list[Document] = field(default_factory=list)
    recognizes: Callable[[Case], bool] | None = None
    # Set if `recognizes` is exact only for a minimal case, or sends MongoDB many commands for a larger one.
    needs_reduction: bool = False
    indexes: list[Document] = field(default_factory=list)


def insert(document: Document) -> Document:
    return {"insert": "c", "documents": [document]}


def evaluate(expression: Document) -> Document:
    return {"aggregate": "c", "pipeline": [{"$project": {"v": expression}}], "cursor": {}}


def update(change: Document) -> Document:
    return {"update": "c", "updates": [{"q": {}, "u": change}]}


EDGES = {"connectFromField": "b", "connectToField": "a"}
DAYS = {"$dateDiff": {"startDate": "$a", "endDate": "$b", "unit": "day"}}
DIFFERENCES = {
    "an update of several documents is atomic": Difference(
        {"update": "c", "updates": [{"q": {}, "u": {"$inc": {"n": 1}}, "multi": True}]},
        [{"_id": 1, "n": 1}, {"_id": 2, "n": "a"}],
        writes.is_atomic_failure,
    ),
    "unique keys are checked after an update of several documents": Difference(
        {"update": "c", "updates": [{"q": {}, "u": {"$inc": {"n": 1}}, "multi": True}]},
        [{"_id": 1, "n": 1}, {"_id": 2, "n": 2}],
        writes.has_a_passing_duplicate,
        indexes=[{"key": {"n": 1}, "unique": True}],
    ),
    "a field name may not be an Extended JSON key": Difference(insert({"_id": 1, "a": {"$oid": "0" * 24}})),
    "a string _id has at most 2,048 bytes": Difference(insert({"_id": "x" * 2049})),
    "a double is compared with a decimal by its shortest decimal form": Difference(
        {"find": "c", "filter": {"n": Decimal128("0.1")}},
        [{"_id": 1, "n": 0.1}],
        numbers.has_lookalike_numbers,
        needs_reduction=True,
    ),
    "the same holds for a decimal that was converted from that double": Difference(
        evaluate({"$lte": ["$n", {"$toDecimal": ["$n"]}]}),
        [{"_id": 1, "n": 5e-324}],
        numbers.has_lookalike_numbers,
        needs_reduction=True,
    ),
    "a sort accepts parallel arrays": Difference(
        {"find": "c", "sort": {"a": 1, "b": 1}},
        [{"_id": 1, "a": [1, 2], "b": [4, 5]}, {"_id": 2, "a": [3, 1], "b": [6, 3]}],
        results.sorts_parallel_arrays,
    ),
    "an index accepts parallel arrays if one has a single element": Difference(
        insert({"_id": 1, "a": [1], "b": [2, 3]}),
        [],
        writes.indexes_parallel_arrays,
        indexes=[{"key": {"a": 1, "b": 1}}],
    ),
    "as in 0.3.0, an array beside objects has no key in a unique index on their fields": Difference(
        insert({"_id": 2, "r": [{"x": 1, "y": 1}, []]}),
        [{"_id": 1}],
        writes.has_no_key_for_an_inner_array,
        needs_reduction=True,
        indexes=[{"key": {"r.x": 1, "r.y": 1}, "unique": True}],
    ),
    "$rename through an array has no effect": Difference(
        update({"$rename": {"a.b": "c"}}), [{"_id": 1, "a": [0]}], writes.skips_a_blocked_path, needs_reduction=True
    ),
    "dates in expressions end with the year 9999": Difference(
        evaluate({"$dateTrunc": {"date": "$a", "unit": "day"}}),
        [{"_id": 1, "a": DatetimeMS(1 << 48)}],
        errors.has_a_late_year,
    ),
    "onError covers a date after the year 9999": Difference(
        evaluate({"$convert": {"input": "$a", "to": "string", "onError": "late"}}),
        [{"_id": 1, "a": DatetimeMS(1 << 48)}],
        errors.catches_a_late_year,
    ),
    "an error may have another code": Difference(evaluate({"$split": ["a", 1]}), [{"_id": 1}], errors.has_another_code),
    "another of two errors may be reported": Difference(
        evaluate({"$concat": [{"$toLower": "$a"}, {"$size": {"$literal": 1}}]}),
        [{"_id": 1, "a": []}],
        errors.reports_another_error,
        needs_reduction=True,
    ),
    "only changed documents count as modified": Difference(
        update({"$push": {"a": {"$each": [1], "$slice": 0}}}),
        [{"_id": 1, "a": []}],
        writes.counts_an_unchanged_document,
    ),
    "a local time is not marked as UTC": Difference(
        evaluate({"$dateToString": {"date": "$a", "timezone": "+01:00"}}),
        [{"_id": 1, "a": DatetimeMS(0)}],
        results.lacks_only_the_zone_letter,
    ),
    "another of several equal numbers may be selected": Difference(
        evaluate({"$maxN": {"input": "$a", "n": 2}}),
        [{"_id": 1, "a": [2.5, Decimal128("2.50")]}],
        results.picks_another_equal_number,
    ),
    "another of several strings that collate as equal may be selected": Difference(
        {**evaluate({"$setIntersection": [["a", "B"], "$a"]}), "collation": {"locale": "fr", "strength": 1}},
        [{"_id": 1, "a": ["A"]}],
        results.picks_another_equal_string,
    ),
    "count accepts $$NOW": Difference(
        {"count": "c", "query": {"$expr": {"$lt": ["$t", "$$NOW"]}}},
        [{"_id": 1}],
        errors.counts_with_now,
    ),
    "$pull accepts $not": Difference(
        update({"$pull": {"a": {"$not": {"$gt": 1}}}}),
        [{"_id": 1, "a": [1, 2]}],
        writes.pulls_with_not,
    ),
    "$push sorts by the least element of an array at a path": Difference(
        update({"$push": {"a": {"$each": [], "$sort": {"x": 1}}}}), [{"_id": 1, "a": [{"x": [1]}, {"x": 2}]}]
    ),
    "$graphLookup compares a regular expression as a value": Difference(
        {
            "aggregate": "c",
            "pipeline": [{"$graphLookup": {"from": "c", "startWith": "$a", **EDGES, "as": "set"}}],
            "cursor": {},
        },
        [{"_id": 1, "a": [Regex("^a")]}, {"_id": 2, "a": ["ab"]}],
        results.follows_a_pattern,
        needs_reduction=True,
    ),
    "$graphLookup finds the same documents whatever the earlier inputs were": Difference(
        {
            "aggregate": "c",
            "pipeline": [
                {"$graphLookup": {"from": "c", "startWith": "$b", **EDGES, "connectToField": "a.x", "as": "set"}}
            ],
            "cursor": {},
        },
        [{"_id": 1, "a": [{"x": 7}, {}]}, {"_id": 2, "a": [{"x": None}], "b": [None]}, {"_id": 3, "b": [None]}],
        results.follows_without_a_cache,
        needs_reduction=True,
    ),
    "an operand is not evaluated for a document that a later stage drops": Difference(
        {"aggregate": "c", "pipeline": [{"$set": {"v": {"$size": "$a"}}}, {"$match": {"b": 1}}], "cursor": {}},
        [{"_id": 1}],
        errors.drops_a_document_before_it_fails,
        needs_reduction=True,
    ),
    "an array filter may have an empty $all": Difference(
        {"update": "c", "updates": [{"q": {}, "u": {"$set": {"a.$[e]": 1}}, "arrayFilters": [{"e": {"$all": []}}]}]},
        [{"_id": 1, "a": [0]}],
        writes.filters_by_an_empty_all,
    ),
    "the remainder of an integer and a double is a double": Difference(
        evaluate({"$mod": ["$a", 1.0]}), [{"_id": 1, "a": 3}], numbers.has_a_remainder_of_another_type
    ),
    "the absolute value of the least int64 is a double": Difference(
        evaluate({"$abs": "$a"}), [{"_id": 1, "a": -(1 << 63)}], numbers.negates_the_least_int64
    ),
    "an int64 that is rounded out of range is a double": Difference(
        evaluate({"$round": ["$a", -1]}),
        [{"_id": 1, "a": -(1 << 63)}],
        numbers.rounds_beyond_an_int64,
    ),
    "an int32 that is rounded out of range is an int64": Difference(
        evaluate({"$round": ["$a", -1]}), [{"_id": 1, "a": -(1 << 31)}], numbers.rounds_below_an_int32
    ),
    "sort keys may come from different elements of one array": Difference(
        {"find": "c", "sort": {"a.x": -1, "a": 1, "_id": 1}},
        [{"_id": 1, "a": [{"x": 1}]}, {"_id": 2, "a": [{}, {"x": 1}]}],
        results.sorts_twice_by_one_array,
        needs_reduction=True,
    ),
    "a subnormal double has its shortest text": Difference(
        evaluate({"$toLower": "$a"}), [{"_id": 1, "a": 5e-324}], results.spells_a_subnormal_double
    ),
    "a huge decimal can be rounded": Difference(
        evaluate({"$ceil": "$a"}),
        [{"_id": 1, "a": Decimal128("1E+400")}],
        numbers.rounds_a_huge_decimal,
        needs_reduction=True,
    ),
    "a removed field comes last when it is set again": Difference(
        {
            "aggregate": "c",
            "pipeline": [{"$set": {"b": 2}}, {"$unset": "a"}, {"$set": {"a": {"$type": "$$ROOT"}}}],
            "cursor": {},
        },
        [{"_id": 1, "a": [], "b": 1}],
        results.reorders_a_removed_field,
    ),
    "a nested field that was missing comes last when it is set": Difference(
        {"aggregate": "c", "pipeline": [{"$set": {"o": {"v": "$a", "w": 1}}}, {"$set": {"o.v": 2}}], "cursor": {}},
        [{"_id": 1}],
    ),
    "other documents may be examined before a limit is reached": Difference(
        {"find": "c", "filter": {"$expr": {"$size": "$a"}}, "sort": {"n": 1}, "limit": 1},
        [{"_id": 1, "a": [0], "n": 1}, {"_id": 2, "n": 2}],
        errors.fails_on_an_unneeded_document,
        needs_reduction=True,
        indexes=[{"key": {"n": 1}}],
    ),
    "an operator may check an operand although another is null": Difference(
        evaluate(DAYS),
        [{"_id": 1, "a": 1}],
        errors.fails_beside_a_null_operand,
        needs_reduction=True,
    ),
    "the same holds for an operand from the filter of an upsert": Difference(
        {"update": "c", "updates": [{"q": {"_id": 2, "a": "x"}, "u": [{"$set": {"v": DAYS}}], "upsert": True}]},
        [{"_id": 1}],
        errors.fails_beside_a_null_operand,
        needs_reduction=True,
        indexes=[{"key": {"n": 1}, "unique": True}],
    ),
    "an inexact sum may differ after 15 digits": Difference(
        evaluate({"$sum": [1e21, "$a", 3]}), [{"_id": 1, "a": Decimal128("2.50")}], numbers.rounds_a_sum_differently
    ),
    "a product may be a zero of the other sign": Difference(
        evaluate({"$multiply": ["$a", 0, 0.1]}), [{"_id": 1, "a": -1}], numbers.has_a_zero_of_another_sign
    ),
    "code with and without a scope is one type": Difference(
        {"find": "c", "filter": {"a": {"$lte": Code("g()", {"x": 1})}}},
        [{"_id": 1, "a": Code("f()")}],
        results.compares_both_kinds_of_code,
        needs_reduction=True,
    ),
    "an invalid constant fails only when it is evaluated": Difference(
        {
            "aggregate": "c",
            "pipeline": [{"$match": {"a": 1}}, {"$project": {"v": {"$indexOfArray": [{"$literal": 1}, "$a"]}}}],
            "cursor": {},
        },
        [{"_id": 1}],
        errors.skips_an_invalid_constant,
        needs_reduction=True,
    ),
    "milliseconds are summed before they are rounded": Difference(
        evaluate({"$add": ["$a", "$b", "$b"]}),
        [{"_id": 1, "a": DatetimeMS(0), "b": Decimal128("1.5")}],
        numbers.rounds_milliseconds_once,
        needs_reduction=True,
    ),
    "_id may be set to an equal number of another type": Difference(
        update({"$set": {"_id": 1.0}}), [{"_id": 1}], writes.sets_an_equal_id, needs_reduction=True
    ),
    "the same holds for the _id of an upsert": Difference(
        {"update": "c", "updates": [{"q": {"_id": 1}, "u": {"$set": {"_id": 1.0}}, "upsert": True}]},
        [{"_id": 2}],
        writes.sets_an_equal_id,
        needs_reduction=True,
    ),
    "an overflowing power keeps its sign": Difference(
        evaluate({"$pow": ["$a", 2**31 - 1]}), [{"_id": 1, "a": Decimal128("-1.5")}], numbers.overflows_a_negative_power
    ),
    "the positional $ needs an array": Difference(
        {"update": "c", "updates": [{"q": {"a.x": 1}, "u": {"$set": {"a.$.y": 2}}}]},
        [{"_id": 1, "a": {"x": [1]}}],
        writes.has_a_position_outside_an_array,
        needs_reduction=True,
    ),
    "$zip evaluates all inputs": Difference(
        evaluate({"$zip": {"inputs": ["$a", {"$size": "$a"}]}}),
        [{"_id": 1}],
        errors.fails_in_a_skipped_operand,
        needs_reduction=True,
    ),
}


def recognized(case: Case, is_reduced: bool = True) -> str | None:
    """The name of the difference that explains a disagreement."""
    for name, known in DIFFERENCES.items():
        if known.recognizes and (is_reduced or not known.needs_reduction) and known.recognizes(case):
            return name
    return None
