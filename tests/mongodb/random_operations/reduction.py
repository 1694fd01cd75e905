"""Reduces a disagreement to the smallest command and data that show the same symptom."""
from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from bson_values import show

from .commands import Data
from .pair import Case, Pair
from .values import Document

MAX_ATTEMPTS = 200
# Without these members a command is malformed, or its result is no longer determined.
REQUIRED = {"_id", "cursor", "q", "u", "key", "updates", "deletes", "documents", "pipeline", "update", "remove",
            "multi", "limit"}
# The operands of these members are not reduced.
OPAQUE = {"$lookup", "$bucket", "$unwind", "$facet", "$top", "$bottom", "$topN", "$bottomN", "$literal", "limit",
          "$graphLookup", "$redact", "collation"}
CLAUSES = {"filter", "query", "sort", "projection", "fields", "skip", "upsert", "arrayFilters", "collation"}


def is_operator(value: Any) -> bool:
    return isinstance(value, dict) and any(name.startswith("$") for name in value)


def smaller(value: Any, parent: str = "") -> Iterator[Any]:
    """Variants of a value with one part removed, at any depth. No operator loses its last operand."""
    if isinstance(value, list):
        if len(value) > 1:
            yield from (value[:n] + value[n + 1 :] for n in range(len(value)))
        for n, element in enumerate(value):
            yield from ([*value[:n], variant, *value[n + 1 :]] for variant in smaller(element, parent))
    elif isinstance(value, dict):
        for name in [name for name in value if name not in REQUIRED]:
            if len(value) > 1 or parent in ("q", "filter", "query"):
                yield {other: member for other, member in value.items() if other != name}
        for name in [name for name in value if name not in OPAQUE]:
            if name in ("$and", "$or", "$nor") and parent in ("q", "filter", "query", "$match"):
                yield from value[name]
            yield from ({**value, name: variant} for variant in smaller(value[name], name))
            if name == "v" and is_operator(value[name]) and parent != "$group":
                [operands] = value[name].values()
                inner = operands.values() if isinstance(operands, dict) else operands
                yield from ({**value, name: operand} for operand in inner if is_operator(operand))


def smaller_commands(command: Document) -> Iterator[Document]:
    name = next(iter(command))
    if "limit" in command:
        yield {other: member for other, member in command.items() if other != "limit"}
    yield from (variant for variant in smaller(command) if name in variant)


def fewer_documents(data: Data) -> Iterator[Data]:
    if data.indexes:
        yield replace(data, indexes=[])
    if data.d:
        yield replace(data, d=[])
    for name, part in vars(data).items():
        if len(part) > 2:
            yield from (replace(data, **{name: [one]}) for one in part)
        if len(part) > 1:
            yield from (replace(data, **{name: part[:n] + part[n + 1 :]}) for n in range(len(part)))


def smaller_documents(data: Data, command: Document) -> Iterator[Data]:
    text = show(command) + show(data.indexes)
    for name, documents in (("c", data.c), ("d", data.d)):
        mentioned = [
            {field: value for field, value in one.items() if field == "_id" or mentions(text, field)}
            for one in documents
        ]
        if show(mentioned) != show(documents):
            yield replace(data, **{name: mentioned})
        yield from (replace(data, **{name: variant}) for variant in smaller(documents))


def mentions(text: str, field: str) -> bool:
    return any(f"{before}{field}{after}" in text for before in '{ "$' for after in ':."')


def untried(variants: Iterator[tuple[Document, Data]], tried: set[str]) -> Iterator[tuple[Document, Data]]:
    for command, data in variants:
        text = show([command, vars(data)])
        if text not in tried and len(tried) < MAX_ATTEMPTS:
            tried.add(text)
            yield command, data


def reduced(pair: Pair, case: Case) -> Case:
    steps = [
        lambda: ((case.command, data) for data in fewer_documents(case.data)),
        lambda: ((command, case.data) for command in smaller_commands(case.command)),
        lambda: ((case.command, data) for data in fewer_documents(case.data)),
        lambda: ((case.command, data) for data in smaller_documents(case.data, case.command)),
    ]
    tried: set[str] = set()
    for variants in steps:
        while True:
            attempts = (pair.run(command, data) for command, data in untried(variants(), tried))
            alike = next((attempt for attempt in attempts if attempt.symptom() == case.symptom()), None)
            if alike is None:
                break
            case = alike
    return case


def features(case: Case) -> frozenset[str]:
    """The command, operators and clauses of a case. Together with the symptom, they name a kind of disagreement."""

    def names(value: Any) -> Iterator[str]:
        if isinstance(value, dict):
            yield from (name for name, member in value.items() if name[:1] == "$" or (name in CLAUSES and member))
        for child in value.values() if isinstance(value, dict) else value if isinstance(value, list) else []:
            yield from names(child)

    found = set(names(case.command)) - {"$literal"}
    return frozenset({next(iter(case.command)), *found, *(["index"] if case.data.indexes else [])})
