"""Reads answers and decides whether two of them agree."""

from __future__ import annotations

import math
from typing import Any

import bson
import wire
from launcher import Failed

from .client import Client
from .commands import SELECTING_STAGES, Command

RESULT_FIELDS = ("n", "nModified", "upserted", "value", "lastErrorObject")
Rows = list[Any]


def read(client: Client, call: list[Command]) -> list[Rows]:
    """The rows of each command. A reply without a cursor is one row, except that of `distinct`."""
    answers = []
    for command, request in zip(call, client.prepare(call), strict=True):
        rows: Rows = []
        for body, batch in client.replies(request):
            if batch is None:
                reply = bson.decode(body)
                rows += reply.get("values", [{name: reply[name] for name in RESULT_FIELDS if name in reply}])
            else:
                rows += map(hash, wire.fields(batch).values()) if command.is_large else bson.decode(batch).values()
        answers.append(rows)
    return answers


def same(left: Any, right: Any) -> bool:
    """Ignores the order of fields, the width of integers, and rounding that depends on the order of a sum."""
    if isinstance(left, dict) and isinstance(right, dict):
        return left.keys() == right.keys() and all(same(value, right[name]) for name, value in left.items())
    if isinstance(left, list) and isinstance(right, list):
        return len(left) == len(right) and all(map(same, left, right))
    if isinstance(left, float) and isinstance(right, float):
        return math.isclose(left, right, rel_tol=1e-12)
    return left == right and (type(left) is type(right) or {type(left), type(right)} == {int, bson.Int64})


def sort_key(value: Any) -> str:
    """Pairs the rows of two answers whose order is open."""
    if isinstance(value, dict):
        return ",".join(sort_key(value[name]) for name in sorted(value))
    return ",".join(map(sort_key, value)) if isinstance(value, list) else str(value)


def difference(ours: Rows, theirs: Rows) -> str:
    if len(ours) != len(theirs):
        return f"{len(ours)} rows instead of {len(theirs)}"
    pairs = zip(sorted(ours, key=sort_key), sorted(theirs, key=sort_key), strict=True)
    return next((f"{left!s:.1000} instead of {right!s:.1000}" for left, right in pairs if not same(left, right)), "")


def restricted(command: Command, rows: Rows) -> Command:
    """The query without its skip, limit or sample, on only the documents of `rows`."""
    chosen = {"_id": {"$in": [row.get("_id") for row in rows]}}
    body = {name: value for name, value in command.body.items() if name not in ("skip", "limit")}
    if "find" in body:
        return Command(body | {"filter": {"$and": [body["filter"], chosen]}})
    stages = [stage for stage in body["pipeline"] if not stage.keys() & SELECTING_STAGES]
    return Command(body | {"pipeline": [{"$match": chosen}, *stages]})


def compare(command: Command, ours: Rows, theirs: Rows, reference: Client) -> None:
    """Raises `Failed` unless MongoDB, which returned `theirs`, could also have returned `ours`."""
    if len(ours) != len(theirs):
        problem = difference(ours, theirs)
    elif command.is_large:
        is_equal = ours == theirs if command.order else sorted(ours) == sorted(theirs)
        problem = "" if is_equal else "the bytes or the order of the rows"
    elif any([row.get(field) for row in ours] != [row[field] for row in theirs] for field in command.order):
        problem = f"the sequence of {', '.join(command.order)}"
    elif (problem := difference(ours, theirs)) and command.has_choice:
        # With equal sort keys, any distinct documents that satisfy the query are a correct choice.
        problem = difference(ours, read(reference, [restricted(command, ours)])[0])
    if problem:
        raise Failed(f"the answers differ: {problem}")
