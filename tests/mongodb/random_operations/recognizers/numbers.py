"""Differences in arithmetic and in the types of numbers."""

from __future__ import annotations

import math
from decimal import Decimal
from typing import Any

from bson import Decimal128, Int64
from bson_values import show

from ..pair import Case
from ..trees import as_list, mapped, operands, parts, rewritten
from ..values import Document
from .evaluation import calls

MAX_INT64 = (1 << 63) - 1


def exact(value: Any) -> Decimal | None:
    """The value of a number of any type."""
    if isinstance(value, Decimal128):
        return value.to_decimal()
    return Decimal(value) if type(value) in (int, Int64, float) else None


def is_same_number(a: Any, b: Any) -> bool:
    x, y = map(exact, (a, b))
    return x is not None and y is not None and (x == y or (x.is_nan() and y.is_nan()))


def has_type(expression: Any, name: str) -> Document:
    return {"$eq": [{"$type": [expression]}, name]}


def with_converted_decimals(case: Case, command: Document) -> Document:
    """Replaces each `$toDecimal` by its only value for the original data, where it rounds a double to 15 digits."""
    results = {show(call.operand): call.values(case, {call.name: call.operand}) for call in calls(case, "$toDecimal")}

    def converted(operand: Any) -> Document:
        values = results.get(show(operand), [])
        return {"$literal": values[0]} if len(values) == 1 else {"$toDecimal": operand}

    return rewritten(command, "$toDecimal", converted)


def has_lookalike_numbers(case: Case) -> bool:
    """MongoDB agrees once each inexact double is replaced by the decimal with its shortest form."""

    def shortest(value: Any) -> Any:
        is_inexact = isinstance(value, float) and math.isfinite(value) and Decimal(repr(value)) != value
        return Decimal128(repr(value)) if is_inexact else value

    if not any(isinstance(one, Decimal128) for one in case.inputs()) and not operands(case.command, "$toDecimal"):
        return False

    # Only comparisons differ: a double must not come back as a decimal.
    if case.differs_only_in(lambda a, b: exact(a) is not None and exact(b) is not None and type(a) is not type(b)):
        return False
    stored = [case.data.c, case.data.d]
    converted = set(map(show, parts(mapped(stored, shortest)))) - set(map(show, parts(stored)))
    if any(show(one) in converted for one in parts([case.ours.value, case.ours.documents])):
        return False

    command = rewritten(mapped(case.command, shortest), "$toDouble", lambda one: {"$toDecimal": {"$toDouble": one}})
    data = {"c": mapped(case.data.c, shortest), "d": mapped(case.data.d, shortest)}
    ours = case.ours.changed(lambda value: mapped(value, shortest))
    return any(ours == case.ask(variant, **data) for variant in (command, with_converted_decimals(case, command)))


def has_a_remainder_of_another_type(case: Case) -> bool:
    def widened(pair: list[Any]) -> Document:
        dividend, divisor = pair
        return {"$mod": [{"$multiply": [dividend, {"$cond": [has_type(divisor, "double"), 1.0, 1]}]}, divisor]}

    return bool(calls(case, "$mod")) and case.behaves_like(rewritten(case.command, "$mod", widened))


def widens_an_int64(case: Case, name: str) -> bool:
    """The operator treats an int64 at either end of its range as a double."""

    def widened(operand: Any) -> Document:
        number, *others = as_list(operand)
        is_extreme = {"$and": [has_type(number, "long"), {"$gte": [{"$abs": {"$toDouble": number}}, MAX_INT64]}]}
        return {name: [{"$cond": [is_extreme, {"$toDouble": number}, number]}, *others]}

    return case.behaves_like(rewritten(case.command, name, widened))


def negates_the_least_int64(case: Case) -> bool:
    return "$abs of long long min" in case.theirs.message and widens_an_int64(case, "$abs")


def rounds_beyond_an_int64(case: Case) -> bool:
    return "conversion from Decimal128 result in $round" in case.theirs.message and widens_an_int64(case, "$round")


def rounds_below_an_int32(case: Case) -> bool:
    def wraps(ours: Any, theirs: Any) -> bool:
        return type(ours) is Int64 and type(theirs) is int and ours + (1 << 32) == theirs

    return bool(calls(case, "$round")) and case.differs_only_in(wraps)


def rounds_a_huge_decimal(case: Case) -> bool:
    def guarded(name: str) -> Document:
        def rewrite(operand: Any) -> Document:
            [number] = as_list(operand)
            is_huge = {"$and": [has_type(number, "decimal"), {"$gte": [{"$abs": number}, Decimal128("1E+34")]}]}
            # The addition pads the decimal to 34 digits, as rounding does.
            return {"$cond": [is_huge, {"$add": [number, 0]}, {name: number}]}

        return rewritten(case.command, name, rewrite)

    return any(case.behaves_like(guarded(call.name)) for call in calls(case, "$ceil", "$floor"))


def overflows_a_negative_power(case: Case) -> bool:
    """An odd power of a negative decimal is negative, but MongoDB's overflows to positive infinity."""

    def signed(pair: list[Any]) -> Document:
        base, exponent = pair
        is_negative = {"$and": [{"$lt": [base, 0]}, {"$eq": [{"$abs": {"$mod": [exponent, 2]}}, 1]}]}
        overflows = {"$and": [{"$eq": [{"$pow": pair}, math.inf]}, is_negative]}
        return {"$cond": [overflows, Decimal128("-Infinity"), {"$pow": pair}]}

    return bool(calls(case, "$pow")) and case.behaves_like(rewritten(case.command, "$pow", signed))


def has_a_zero_of_another_sign(case: Case) -> bool:
    def are_zeros(ours: Any, theirs: Any) -> bool:
        return type(ours) is type(theirs) is float and ours == theirs == 0

    return bool(calls(case, "$multiply")) and case.differs_only_in(are_zeros)


def rounds_milliseconds_once(case: Case) -> bool:
    """MongoDB agrees if it adds the numbers to each other first. Any of the three operands may be the date."""

    def grouped(date: int) -> Document:
        def rewrite(terms: list[Any]) -> Document:
            if len(terms) != 3:
                return {"$add": terms}
            total = {"$add": [terms[date], {"$add": terms[:date] + terms[date + 1 :]}]}
            return {"$cond": [has_type(terms[date], "date"), total, {"$add": terms}]}

        return rewritten(case.command, "$add", rewrite)

    return bool(calls(case, "$add")) and any(case.behaves_like(grouped(date)) for date in range(3))


def summands(case: Case) -> list[Any]:
    values = [call.values(case, call.operand) for call in calls(case, "$sum", "$avg")]
    # The operands of a sum in `$reduce` are variables.
    values += [
        call.values(case, call.arguments()[:2]) for call in calls(case, "$reduce") if operands(call.operand, "$sum")
    ]
    return [value for value in parts(values) if exact(value) is not None]


def is_close(a: Any, b: Any) -> bool:
    """Whether two finite numbers agree in their first 15 digits."""
    x, y = map(exact, (a, b))
    return x.is_finite() and y.is_finite() and abs(x - y) <= abs(y) * Decimal("1E-15")


def rounds_a_sum_differently(case: Case) -> bool:
    def is_rounded(ours: Any, theirs: Any) -> bool:
        return type(ours) is type(theirs) and type(ours) in (float, Decimal128) and is_close(ours, theirs)

    return case.differs_only_in(is_rounded) and any(
        isinstance(one, float) or (isinstance(one, int) and abs(one) > 1 << 53) for one in summands(case)
    )
