"""Makes results wrong on purpose."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator
from typing import Any

from bson import DatetimeMS, Decimal128, Int64
from bson_values import show
from comparison import Unordered

# Internal error, bad value, type mismatch, conflicting operators, invalid options, duplicate key and two of operators.
CODES = [1, 2, 14, 40, 72, 11000, 16702, 28765]


def variants(value: Any) -> Iterator[Any]:
    if isinstance(value, Unordered):
        yield from map(Unordered, variants(value.items))
    elif isinstance(value, list):
        yield from ([], value[1:], value[:-1], value[::-1], [*value, *value[:1]], [*value, {"_id": "extra"}])
        for n, element in enumerate(value):
            yield from ([*value[:n], wrong, *value[n + 1 :]] for wrong in variants(element))
    elif isinstance(value, dict):
        yield from ({**value, "extra": 1}, dict(reversed(value.items())))
        yield from ({**value, a: value[b], b: value[a]} for a, b in itertools.combinations(value, 2))
        for name, member in value.items():
            yield {other: kept for other, kept in value.items() if other != name}
            yield from ({**value, name: wrong} for wrong in variants(member))
    else:
        yield from (None, "wrong", *nearby(value))


def nearby(value: Any) -> list[Any]:
    """Other values of a scalar's type, and the same number in other types."""
    if isinstance(value, bool):
        return [not value]
    if isinstance(value, int):
        return [type(value)(value + 1), type(value)(value - 1), int(value), Int64(value), float(value)]
    if isinstance(value, float):
        return [value + 1, value * (1 + 1e-12), -value, math.nan, Decimal128(repr(value))]
    if isinstance(value, Decimal128):
        number = value.to_decimal()
        return [Decimal128(number + number / 10**12), Decimal128(-number), float(number)]
    if isinstance(value, DatetimeMS):
        return [DatetimeMS(int(value) + 2), DatetimeMS(int(value) - 1)]
    return [value.swapcase(), value[:-1]] if isinstance(value, str) else []


def wrong_values(value: Any) -> list[Any]:
    """Variants of a value with one fault each: something is lost, added, swapped, reordered or changed."""
    return [wrong for wrong in variants(value) if show(wrong) != show(value)]
