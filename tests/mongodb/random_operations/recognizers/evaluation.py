"""Finds the expressions of a command, and has MongoDB evaluate each of them alone."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from ..pair import Case, Outcome
from ..trees import as_list, members, operands
from ..values import Document

COMPUTING_STAGES = ("$project", "$set", "$addFields", "$replaceWith", "$replaceRoot", "$redact", "$group", "$bucket")
# Outside its context, an accumulator is an unknown operator and a variable is undefined.
OUT_OF_CONTEXT = [(168,), (17276,)]


def aggregate(stages: list[Document]) -> Document:
    return {"aggregate": "c", "pipeline": stages, "cursor": {}}


@dataclass
class Call:
    """An operator, its operand, and the stages that produce its input."""

    name: str
    operand: Any
    stages: list[Document]

    def arguments(self) -> list[Any]:
        has_names = isinstance(self.operand, dict) and not any(name.startswith("$") for name in self.operand)
        return list(self.operand.values()) if has_names else as_list(self.operand)

    def evaluate(self, case: Case, expression: Any) -> Iterator[Outcome]:
        """Evaluates an expression in place of this call, on each input document. A row has the field `v`."""
        for document in case.ask(aggregate(self.stages)).value or [{}]:
            stages = [{"$replaceWith": {"$literal": document}}, {"$replaceWith": {"v": expression}}]
            outcome = case.ask(aggregate(stages), c=[{"_id": 0}], d=[], indexes=[])
            if outcome.codes not in OUT_OF_CONTEXT:
                yield outcome

    def values(self, case: Case, expression: Any) -> list[Any]:
        return [outcome.value[0].get("v") for outcome in self.evaluate(case, expression) if not outcome.codes]

    def outcomes(self, case: Case) -> Iterator[Outcome]:
        return self.evaluate(case, {self.name: self.operand})

    def fails(self, case: Case) -> bool:
        return any(outcome.codes for outcome in self.outcomes(case))

    def inside(self) -> Iterator[Call]:
        return calls_in(self.operand, self.stages)

    def with_arguments(self, arguments: list[Any]) -> Call:
        operand = dict(zip(self.operand, arguments)) if isinstance(self.operand, dict) else arguments
        return replace(self, operand=operand)


def calls_in(expression: Any, stages: list[Document]) -> Iterator[Call]:
    for name, operand in members(expression):
        if name.startswith("$") and name != "$literal":
            yield Call(name, operand, stages)


def calls_in_pipeline(pipeline: list[Document], source: list[Document]) -> Iterator[Call]:
    for position, stage in enumerate(pipeline):
        [(name, operand)] = stage.items()
        stages = [*source, *pipeline[:position]]
        if name == "$facet":
            for branch in operand.values():
                yield from calls_in_pipeline(branch, stages)
        elif name == "$unionWith" and "pipeline" in operand:
            other = [{"$match": {"$expr": False}}, {"$unionWith": operand.get("coll")}]
            yield from calls_in_pipeline(operand["pipeline"], other)
        else:
            yield from calls_in(operand if name in COMPUTING_STAGES else operands(operand, "$expr"), stages)


def upsert_source(case: Case) -> list[Document]:
    """Stages that produce the document from which an upsert starts. Empty unless a pipeline inserts one."""
    statement = case.statement()
    if not statement.get("upsert") or not isinstance(statement.get("u", statement.get("update")), list):
        return []

    query = statement.get("q", statement.get("query", {}))
    options = {name: statement[name] for name in ("collation",) if name in statement}
    command = {"findAndModify": "c", "query": query, "update": [], "upsert": True, "new": True, **options}
    outcome = case.ask(command, c=case.initial_documents(), indexes=[])
    if outcome.codes or outcome.value["lastErrorObject"]["updatedExisting"]:
        return []

    # `$facet` returns one document, even for an empty collection.
    return [{"$facet": {"one": [{"$limit": 1}]}}, {"$replaceWith": {"$literal": outcome.value["value"]}}]


def calls(case: Case, *names: str) -> list[Call]:
    """The calls of these operators, or of all."""
    statement = case.statement()
    pipeline = [{"$match": statement[name]} for name in ("filter", "query", "q") if name in statement]
    pipeline += upsert_source(case)
    for name in ("pipeline", "u", "update"):
        if isinstance(statement.get(name), list):
            pipeline += statement[name]
    return [call for call in calls_in_pipeline(pipeline, []) if not names or call.name in names]
