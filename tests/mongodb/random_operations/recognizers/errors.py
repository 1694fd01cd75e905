"""Differences in whether a command fails, and with which code."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable, Iterator
from typing import Any

from bson import DatetimeMS

from ..pair import BAD_VALUE, Case, Outcome
from ..trees import members, operands, parts, rewritten, without
from ..values import Document
from .evaluation import Call, calls

NOT_A_STRING = 16007
# The years 0 to 9999.
SUPPORTED_DATES = range(-62_167_219_200_000, 253_402_300_800_000)
# Each operator accepts one of these in place of an operand.
SAMPLE_OPERANDS = [1, "a", DatetimeMS(0), [], {}]
# A pattern of JettraDB's message, its code, and MongoDB's codes for the same error.
OTHER_CODES = [
    (r"\$(add|subtract) would give a date outside", BAD_VALUE, {15}),
    (r"\$add takes at most one date", BAD_VALUE, {16612}),
    (r"\$arrayToObject takes pairs", 40386, {40398}),
    # MongoDB first rejects a tiny decimal operand, which it reads as zero.
    (r"\$log takes a positive base", 28759, {28758}),
    (r"\$mergeObjects: expected an object", BAD_VALUE, {40400}),
    (r"\$range takes .* a step other than 0", BAD_VALUE, {34449}),
    (r"\$replace(One|All) takes strings", 51746, {51744}),
    (r"\$setDifference takes arrays", 17048, {17049}),
    (r"\$setIsSubset takes arrays", 17310, {17042, 17046}),
    (r"\$split takes strings", 40085, {40086}),
    (r'cannot convert \{"\$date"', 241, {18537}),
    (r'takes strings, not \{"\$date"', NOT_A_STRING, {18537}),
]


def failed_operator(case: Case) -> str:
    """The operator that JettraDB's message names."""
    found = re.search(r"\$\w+(?![\w.])", case.ours.message)
    return found[0] if found else ""


def is_same_error(case: Case, other: Outcome) -> bool:
    """Whether JettraDB has changed nothing, and reports the error of one of MongoDB's outcomes."""
    if len(case.ours.codes) != 1 or len(other.codes) != 1:
        return False
    [code] = case.ours.codes
    rows = [codes for pattern, own, codes in OTHER_CODES if own == code and re.search(pattern, case.ours.message)]
    return other.codes[0] in {code}.union(*rows) and case.fails_with(code)


def reports_an_error_of(case: Case, candidates: Iterable[Call]) -> bool:
    outcomes = (outcome for call in candidates for outcome in call.outcomes(case))
    return bool(case.ours.codes) and any(is_same_error(case, outcome) for outcome in outcomes)


def has_another_code(case: Case) -> bool:
    return case.ours.codes != case.theirs.codes and is_same_error(case, case.theirs)


def fails_whatever_replaces(case: Case, call: Call, replaced: list[Any]) -> bool:
    """Whether the other arguments cause JettraDB's error: MongoDB fails with any value in place of these."""
    arguments = call.arguments()
    if not 0 < len(replaced) < len(arguments):
        return False

    # MongoDB checks constants earlier and with other codes.
    samples = [{"$ifNull": ["$absent", sample]} for sample in SAMPLE_OPERANDS]
    variants = [call.with_arguments([sample if one in replaced else one for one in arguments]) for sample in samples]
    return all(variant.fails(case) for variant in variants) and reports_an_error_of(case, variants)


def partial_commands(case: Case) -> Iterator[Document]:
    """The command without its sort, projection or update stages, and an update with each of its paths alone."""
    yield from (without(case.command, name) for name in ("sort", "projection", "fields") if name in case.command)

    statement = case.statement()
    key = "u" if "u" in statement else "update"
    if isinstance(statement.get(key), list):
        empty = {**statement, key: []}
        yield {**case.command, "updates": [empty]} if key == "u" else empty

    operators = statement[key] if isinstance(statement.get(key), dict) else {}
    for name in [name for name in operators if name.startswith("$")]:
        for path, operand in operators[name].items():
            single = {**statement, key: {name: {path: operand}}}
            single = single if re.search(r"\$\[\w", path) else without(single, "arrayFilters")
            yield {**case.command, "updates": [single]} if key == "u" else single


def reports_another_error(case: Case) -> bool:
    """Both servers fail, and MongoDB reports JettraDB's error for a part of the command or of the data."""
    if not case.ours.codes or case.theirs.codes in ((), case.ours.codes):
        return False

    for call in calls(case, failed_operator(case)):
        failing = [one for one in call.arguments() if any(outcome.codes for outcome in call.evaluate(case, one))]
        if fails_whatever_replaces(case, call, failing):
            return True

    outcomes = itertools.chain((case.ask(c=[one]) for one in case.data.c), map(case.ask, partial_commands(case)))
    return reports_an_error_of(case, calls(case)) or any(is_same_error(case, outcome) for outcome in outcomes)


def fails_in_a_skipped_operand(case: Case) -> bool:
    """MongoDB's `$zip` stops at the first null input."""
    stopped = [call for call in calls(case, "$zip") if None in call.values(case, {"$zip": call.operand})]
    return reports_an_error_of(case, (inner for call in stopped for inner in call.inside()))


def fails_beside_a_null_operand(case: Case) -> bool:
    """MongoDB reports the same error once the null operands have a value."""
    if not case.ours.codes or re.search(r", not (null|a missing value)", case.ours.message):
        return False

    return any(
        fails_whatever_replaces(case, call, [one for one in call.arguments() if None in call.values(case, one)])
        for call in calls(case, failed_operator(case))
    )


def fails_on_an_unneeded_document(case: Case) -> bool:
    """A filter's expression fails on a document that the limited result would not include even if it matched."""
    is_limited = any(operands(case.command, "limit", "$limit"))
    if not is_limited or not operands(case.command, "$expr") or bool(case.ours.codes) == bool(case.theirs.codes):
        return False

    failures = [(one["_id"], outcome) for one in case.data.c if (outcome := case.ask(c=[one])).codes]
    if case.ours.codes:
        return any(is_same_error(case, outcome) for _, outcome in failures)

    def assuming(matches: bool) -> Document:
        fails = {"$in": ["$_id", {"$literal": [key for key, _ in failures]}]}
        return rewritten(case.command, "$expr", lambda test: {"$expr": {"$cond": [fails, matches, test]}})

    return case.behaves_like(assuming(True)) and case.behaves_like(assuming(False))


def skips_an_invalid_constant(case: Case) -> bool:
    """MongoDB rejects a stage before it reads a document, and no document reaches that stage."""
    if case.ours.codes or not case.theirs.codes or not case.ask(c=[]).codes:
        return False
    stages = case.command.get("pipeline", [])
    return any(
        case.ask({**case.command, "pipeline": stages[:n]}).value == []
        and case.behaves_like({**case.command, "pipeline": stages[:n] + stages[n + 1 :]})
        for n in range(1, len(stages))
    )


def may_precede(later: Document, earlier: Document) -> bool:
    """Whether a stage that drops documents selects the same ones before the earlier stage."""
    [(name, fields)] = earlier.items()
    if name == "$match":
        return "$match" in later
    if later.keys() & {"$limit", "$skip"}:
        return name in ("$set", "$addFields", "$project", "$replaceWith", "$replaceRoot")
    if "$match" not in later or name not in ("$set", "$addFields", "$project"):
        return False

    paths = [path for path, _ in members(later) if not path.startswith("$")]
    paths += [one[1:] for one in parts(later) if isinstance(one, str) and one.startswith("$")]
    roots = {path.split(".")[0] for path in paths}
    if name == "$project":
        return all({"_id": 1, **fields}.get(root) == 1 for root in roots)
    return not roots & {path.split(".")[0] for path in fields}


def drops_a_document_before_it_fails(case: Case) -> bool:
    """MongoDB, whose optimizer is off here, agrees once the stage that drops the document comes first."""
    stages = case.command.get("pipeline", [])
    return bool(case.theirs.codes) and any(
        case.behaves_like({**case.command, "pipeline": [*stages[:n], later, earlier, *stages[n + 2 :]]})
        for n, (earlier, later) in enumerate(zip(stages, stages[1:]))
        if may_precede(later, earlier)
    )


def has_a_late_year(case: Case) -> bool:
    """An operator fails whose argument or result is a date outside the supported years."""
    if not re.search(r'years 0 to 9999|not \{"\$date":\{"\$numberLong"', case.ours.message):
        return False

    for call in calls(case, failed_operator(case)):
        values = [call.values(case, one) for one in [{call.name: call.operand}, *call.arguments()]]
        late = [one for one in parts(values) if isinstance(one, DatetimeMS) and int(one) not in SUPPORTED_DATES]
        if late and "years 0 to 9999" in case.ours.message:
            return case.fails_with(BAD_VALUE)
        if late:
            # Such an argument is rejected like a value that is not a date.
            pairs = zip(call.arguments(), values[1:])
            arguments = [True if any(one in late for one in found) else argument for argument, found in pairs]
            return reports_an_error_of(case, [call.with_arguments(arguments)])
    return False


def catches_a_late_year(case: Case) -> bool:
    """`onError` also covers the conversion of such a date to a string."""

    def guarded(operand: Document) -> Document:
        date = operand["input"]
        bounds = [
            {"$lt": [date, DatetimeMS(SUPPORTED_DATES.start)]},
            {"$gte": [date, DatetimeMS(SUPPORTED_DATES.stop)]},
        ]
        is_late = {"$and": [operand["to"] == "string", {"$eq": [{"$type": date}, "date"]}, {"$or": bounds}]}
        return {"$convert": {**operand, "input": {"$cond": [is_late, [], date]}}}

    return "range of 0-9999" in case.theirs.message and case.behaves_like(rewritten(case.command, "$convert", guarded))


def counts_with_now(case: Case) -> bool:
    if "count" not in case.command or "'$$NOW' is not available" not in case.theirs.message:
        return False
    options = {name: case.command[name] for name in ("skip", "limit", "collation") if name in case.command}
    found = case.ask({"find": "c", "filter": case.command["query"], **options})
    return is_same_error(case, found) if found.codes else case.ours == Outcome({"n": len(found.value)})
