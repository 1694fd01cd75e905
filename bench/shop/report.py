"""The results, as a Markdown table and as JSON."""

from __future__ import annotations

import statistics
from dataclasses import asdict, dataclass, field

from .data import Document
from .large_values import is_large_value

HEADER = """CPU time per call. Keys and documents examined are JettraDB's / {reference}'s.

| shape | JettraDB, ms | {reference}, ms | ratio | keys | documents | result |
|---|--:|--:|--:|--:|--:|---|"""


@dataclass
class Reference:
    name: str
    # The summary lists the shapes whose ratio is higher.
    max_ratio: float


MONGODB = Reference("MongoDB", 3)
BASELINE = Reference("Baseline", 1.05)


@dataclass
class Cost:
    cpu_ms: float | None = None
    calls: int = 0
    samples_ms: list[float] = field(default_factory=list)
    keys: int | None = None
    documents: int | None = None


@dataclass
class Result:
    name: str
    jettra: Cost
    # The baseline's cost if that takes the place of MongoDB.
    mongodb: Cost
    # The size of the largest answer that was compared.
    rows: int = 0
    failure: str = ""
    note: str = "same"

    @property
    def ratio(self) -> float | None:
        ours, theirs = self.jettra.cpu_ms or 0, self.mongodb.cpu_ms or 0
        return ours / theirs if min(ours, theirs) > 0 else None


def figure(value: float | None, decimals: int = 0) -> str:
    return "–" if value is None else f"{value:,.{decimals if value < 100 else 0}f}"


def row(result: Result) -> str:
    ours, theirs = result.jettra, result.mongodb
    cells = [
        f"{result.name:28}",
        f"{figure(ours.cpu_ms, 3):>7}",
        f"{figure(theirs.cpu_ms, 3):>7}",
        f"{figure(result.ratio, 2):>6}",
        f"{figure(ours.keys)} / {figure(theirs.keys)}".rjust(17),
        f"{figure(ours.documents)} / {figure(theirs.documents)}".rjust(17),
        f"failed: {result.failure}" if result.failure else result.note,
    ]
    return f"| {' | '.join(cells)} |"


def ratios(results: list[Result]) -> list[tuple[float, str]]:
    """The worst is first."""
    return sorted(((result.ratio, result.name) for result in results if result.ratio), reverse=True)


def summary(results: list[Result], reference: Reference) -> str:
    failed = [result.name for result in results if result.failure]
    lines = [f"- Failed: {', '.join(failed) or 'none'}."]
    ordinary = [result for result in results if not is_large_value(result.name)]
    if ranked := ratios(ordinary):
        values = [ratio for ratio, _ in ranked]
        above = [f"{name} ({ratio:.2f})" for ratio, name in ranked if ratio > reference.max_ratio]
        lines += [
            f"- Geometric mean of {len(ranked)} of {len(ordinary)} shapes: {statistics.geometric_mean(values):.2f}.",
            f"- Median: {statistics.median(values):.2f}. Worst: {values[0]:.2f}, {ranked[0][1]}.",
            f"- Above {reference.max_ratio}: {', '.join(above) or 'none'}.",
        ]
    if large := [f"{name} ({ratio:.2f})" for ratio, name in ratios(results) if is_large_value(name)]:
        lines.append(f"- Large values, which are not part of the mean: {', '.join(large)}.")
    return "\n".join(lines)


def as_json(results: list[Result]) -> Document:
    values = [ratio for ratio, name in ratios(results) if not is_large_value(name)]
    return {
        "geometric_mean": statistics.geometric_mean(values) if values else None,
        "worst_ratio": max(values, default=None),
        "shapes": [asdict(result) | {"ratio": result.ratio} for result in results],
    }
