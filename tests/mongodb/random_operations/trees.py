"""Searches, rewrites and compares nested values: commands, documents and results."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from typing import Any

from bson_values import show

from .values import Document


def parts(value: Any) -> Iterator[Any]:
    """A value and everything inside it."""
    yield value
    if isinstance(value, (dict, list)):
        for child in value.values() if isinstance(value, dict) else value:
            yield from parts(child)


def members(value: Any) -> Iterator[tuple[str, Any]]:
    """The members of all objects in a value."""
    return (member for part in parts(value) if isinstance(part, dict) for member in part.items())


def operands(value: Any, *names: str) -> list[Any]:
    return [operand for name, operand in members(value) if name in names]


def as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def mapped(value: Any, change: Callable[[Any], Any]) -> Any:
    """Applies a function to every part of a value, the innermost first."""
    if isinstance(value, dict):
        value = {name: mapped(member, change) for name, member in value.items()}
    elif isinstance(value, list):
        value = [mapped(element, change) for element in value]
    return change(value)


def rewritten(value: Any, name: str, rewrite: Callable[[Any], Document]) -> Any:
    """Replaces each member of this name by the members that `rewrite` returns for its value."""

    def change(part: Any) -> Any:
        if not isinstance(part, dict):
            return part
        result: Document = {}
        for key, member in part.items():
            result |= rewrite(member) if key == name else {key: member}
        return result

    return mapped(value, change)


def without(value: Any, name: str) -> Any:
    return rewritten(value, name, lambda _: {})


def agree(a: Any, b: Any, may_differ: Callable[[Any, Any], bool]) -> bool:
    """Equality of types, content and field order, except for the pairs of parts that `may_differ` accepts."""
    if show(a) == show(b) or may_differ(a, b):
        return True
    if isinstance(a, dict) and isinstance(b, dict):
        return list(a) == list(b) and all(agree(a[name], b[name], may_differ) for name in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(agree(x, y, may_differ) for x, y in zip(a, b))
    return False


def with_fields_last(value: Any, names: Collection[str]) -> Any:
    """Moves the fields with these names to the end of their objects."""

    def change(part: Any) -> Any:
        if not isinstance(part, dict):
            return part
        return dict(sorted(part.items(), key=lambda member: member[0] if member[0] in names else ""))

    return mapped(value, change)


def removed_fields(command: Any) -> set[str]:
    """The last names of the paths that a pipeline may remove."""
    paths = [path for operand in operands(command, "$unset") for path in as_list(operand) if isinstance(path, str)]
    paths += [operand["field"] for operand in operands(command, "$unsetField")]
    paths += [one["path"][1:] for one in operands(command, "$unwind") if "preserveNullAndEmptyArrays" in one]
    return {path.rpartition(".")[2] for path in paths}
