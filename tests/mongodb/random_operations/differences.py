"""The documented differences from MongoDB. Each has an example, which must continue to show the difference.

A difference needs a `recognizes` test only if the generator can produce it.
"""
from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any

from bson import Decimal128
from bson_values import show

from .pair import Case
from .values import Document


@dataclass
class Difference:
    command: Document
    documents: list[Document] = field(default_factory=list)
    recognizes: Callable[[Case], bool] = lambda case: False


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
    return len(case.data.c) <= 2 and bool(decimals & inexact)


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
}
