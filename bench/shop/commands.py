"""Builds commands, each with the properties that its answer is compared by."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from .data import Document

SELECTING_STAGES = {"$skip", "$limit", "$sample"}
GROUPING_STAGES = {"$group", "$count", "$facet", "$bucket", "$sortByCount"}


@dataclass(frozen=True)
class Command:
    body: Document
    # The top-level fields that the rows are sorted by.
    order: tuple[str, ...] = ()
    # Whether the server may choose among documents, as with ties at a limit or with `$sample`.
    has_choice: bool = False
    # Whether rows are compared by the hashes of their bytes. Their order, if any, must have no ties.
    is_large: bool = False
    # For a write, a query that shows its effect.
    effect: Command | None = None
    is_retryable: bool = False


COMMIT = Command({"commitTransaction": 1})


def keys(fields: str) -> Document:
    """A sort order, an index or a projection in mongoose's notation, such as `user -createdAt`."""
    return {field.lstrip("-"): -1 if field.startswith("-") else 1 for field in fields.split()}


def find(query: Document, sort: str = "", limit: int = 0, on: str = "orders", **options: Any) -> Command:
    options |= {name: value for name, value in {"sort": keys(sort), "limit": limit}.items() if value}
    return Command({"find": on, "filter": query, **options}, tuple(keys(sort)), has_choice=limit > 0)


def find_one(query: Document, sort: str = "", on: str = "orders", **options: Any) -> Command:
    return find(query, sort, 1, on, singleBatch=True, **options)


def aggregate(*pipeline: Document, on: str = "orders", **options: Any) -> Command:
    order: tuple[str, ...] = ()
    for stage in pipeline:
        order = () if stage.keys() & GROUPING_STAGES else tuple(stage.get("$sort", order))
    names = {name for stage in pipeline for name in stage}
    has_choice = bool(names & SELECTING_STAGES) and not names & GROUPING_STAGES
    return Command({"aggregate": on, "pipeline": pipeline, "cursor": {}, **options}, order, has_choice)


def match(**query: Any) -> Document:
    return {"$match": query}


def expr(*conditions: Document) -> Document:
    return {"$match": {"$expr": {"$and": conditions} if len(conditions) > 1 else conditions[0]}}


def group(key: Any, **accumulators: Document) -> Document:
    return {"$group": {"_id": key, **accumulators}}


def top(sort: str, limit: int) -> list[Document]:
    return [{"$sort": keys(sort)}, {"$limit": limit}]


def lookup(collection: str, local: str, foreign: str, name: str, **options: Any) -> Document:
    return {"$lookup": {"from": collection, "localField": local, "foreignField": foreign, "as": name, **options}}


def count(query: Document, **options: Any) -> Command:
    """The drivers' `countDocuments`."""
    return aggregate({"$match": query}, group(1, n={"$sum": 1}), **options)


def distinct(key: str, **query: Any) -> Command:
    return Command({"distinct": "orders", "key": key, "query": query})


def large(command: Command) -> Command:
    return replace(command, is_large=True)


def insert(*documents: Document) -> Command:
    effect = find({"_id": {"$in": [document["_id"] for document in documents]}})
    return Command({"insert": "orders", "documents": documents}, effect=effect, is_retryable=True)


def update(query: Document, change: Any, on: str = "orders", **options: Any) -> Command:
    """The changed documents must still match the query."""
    body = {"update": on, "updates": [{"q": query, "u": change, **options}]}
    return Command(body, effect=find(query, on=on), is_retryable=not options.get("multi"))


def delete(query: Document, limit: int = 0) -> Command:
    body = {"delete": "orders", "deletes": [{"q": query, "limit": limit}]}
    return Command(body, effect=find(query), is_retryable=limit == 1)


def find_and_update(query: Document, change: Document, sort: str = "") -> Command:
    body = {"findAndModify": "orders", "query": query, "update": change, "new": True}
    return Command(body | ({"sort": keys(sort)} if sort else {}), effect=find_one(query, sort), is_retryable=True)
