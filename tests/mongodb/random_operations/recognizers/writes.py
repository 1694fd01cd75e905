"""Differences in updates and in the checks of indexes."""

from __future__ import annotations

from typing import Any

from bson_values import show

from ..pair import BAD_VALUE, DUPLICATE_KEY, PARALLEL_ARRAYS, Case, Outcome, by_value
from ..trees import as_list, mapped, members, operands, rewritten
from .numbers import is_same_number

IMMUTABLE_FIELD = 66
# These operators have no effect on a missing field.
REMOVING = ("$rename", "$pop", "$pull", "$pullAll")


def is_atomic_failure(case: Case) -> bool:
    """Both servers reject an update of several documents, and JettraDB has changed none of them."""
    return bool(case.statement().get("multi") and case.theirs.codes) and case.fails_with(case.theirs.codes[0])


def has_a_passing_duplicate(case: Case) -> bool:
    """MongoDB meets a duplicate key during an update of several documents, but its indexes accept the final ones."""
    if not case.statement().get("multi") or case.theirs.codes != (DUPLICATE_KEY,):
        return False
    if not case.behaves_like(c=case.initial_documents(), indexes=[]):
        return False
    return not case.ask({"insert": "c", "documents": case.ours.documents}, c=[]).codes


def indexes_parallel_arrays(case: Case) -> bool:
    """The write has its normal effect, and at most one field of a compound key has several distinct elements."""
    if PARALLEL_ARRAYS not in case.theirs.codes:
        return False
    simple = [index for index in case.data.indexes if len(index["key"]) == 1]
    return case.behaves_like(c=case.initial_documents(), indexes=simple) and all(
        sum(len(set(map(show, by_value(as_list(document.get(path)))))) > 1 for path in index["key"]) <= 1
        for document in case.ours.documents
        for index in case.data.indexes
    )


def has_no_key_for_an_inner_array(case: Case) -> bool:
    """A unique index on fields of one array has no effect, and that array mixes objects with arrays."""
    documents = [*case.data.c, *(case.ours.documents or [])]

    def is_affected(index: dict[str, Any]) -> bool:
        first, *others = [path.partition(".")[0] for path in index["key"]]
        kinds = [set(map(type, as_list(document.get(first)))) for document in documents]
        return first in others and any({dict, list} <= found for found in kinds)

    relaxed = [{**index, "unique": False} if is_affected(index) else index for index in case.data.indexes]
    return any(map(is_affected, case.data.indexes)) and case.behaves_like(indexes=relaxed)


def recounted(case: Case, outcome: Outcome) -> Outcome:
    """Sets `nModified` to the number of documents whose content has changed."""
    changed = set(map(show, case.initial_documents())) - set(map(show, outcome.documents))
    return outcome.changed(lambda value: rewritten(value, "nModified", lambda _: {"nModified": len(changed)}))


def counts_an_unchanged_document(case: Case) -> bool:
    return "updates" in case.command and case.ours == recounted(case, case.theirs)


def without_one_path(command: Any) -> list[Any]:
    """Variants of an update in which one nested path of a removing operator is replaced by a missing field."""

    def variant(name: str, path: str) -> Any:
        return rewritten(command, name, lambda paths: {name: rewritten(paths, path, lambda one: {"absent": one})})

    return [
        variant(name, path) for name, paths in members(command) if name in REMOVING for path in paths if "." in path
    ]


def skips_a_blocked_path(case: Case) -> bool:
    is_blocked = "to traverse the element" in case.theirs.message
    return is_blocked and any(map(case.behaves_like, without_one_path(case.command)))


def with_inner_not(command: Any) -> Any:
    """MongoDB accepts `$not` in `$pull` after another operator. Every value passes an empty `$nin`."""
    return rewritten(command, "$not", lambda condition: {"$nin": [], "$not": condition})


def pulls_with_not(case: Case) -> bool:
    is_rejected = "unknown top level operator: $not" in case.theirs.message
    return is_rejected and case.behaves_like(with_inner_not(case.command))


def filters_by_an_empty_all(case: Case) -> bool:
    command = mapped(case.command, lambda part: {"$in": []} if part == {"$all": []} else part)
    return "without a top-level field name in arrayFilters" in case.theirs.message and case.behaves_like(command)


def has_a_position_outside_an_array(case: Case) -> bool:
    """MongoDB takes the position in an inner array for the name of a new field."""
    if "a positional operator requires an array" not in case.ours.message or case.theirs.codes:
        return False
    parents = [path.partition(".$")[0] for path, _ in members(case.command) if "$" in path.split(".")]
    is_object = any(isinstance(document.get(parent), dict) for document in case.data.c for parent in parents)
    return is_object and case.fails_with(BAD_VALUE)


def sets_an_equal_id(case: Case) -> bool:
    """The update has the effect that it has on MongoDB if the document already has the new `_id`."""
    ids = [fields["_id"] for fields in operands(case.command, "$set") if "_id" in fields]
    if not ids or case.theirs.codes != (IMMUTABLE_FIELD,) or case.ours.codes:
        return False

    for old in [document["_id"] for document in case.data.c if is_same_number(document["_id"], ids[0])]:
        expected = case.ask(c=[{**one, "_id": ids[0]} if one["_id"] is old else one for one in case.data.c])
        expected = recounted(case, expected)
        # `findAndModify` returns the old document by default.
        returned = (expected.value or {}).get("value") or {}
        if "_id" in returned and not case.command.get("new"):
            returned["_id"] = old
        return case.ours == expected

    # An upsert takes the old `_id` from its filter.
    return case.behaves_like(
        rewritten(case.command, "_id", lambda old: {"_id": ids[0] if is_same_number(old, ids[0]) else old})
    )
