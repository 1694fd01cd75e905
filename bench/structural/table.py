"""The rows of `costs`. A cell is the median of a system's samples."""

from __future__ import annotations

from dataclasses import dataclass, field
from statistics import median

from report import MISSING, figure

OURS = "JettraDB"
BASELINE = "Baseline"


@dataclass
class Row:
    title: str
    # The maximum for the measured build.
    target: float | None = None
    samples: dict[str, list[float]] = field(default_factory=dict)

    def add(self, system: str, value: float) -> None:
        self.samples.setdefault(system, []).append(value)

    def cell(self, system: str) -> str:
        if not (values := self.samples.get(system)):
            return MISSING

        lowest, middle, highest = (figure(pick(values)) for pick in (min, median, max))
        return middle if lowest == highest else f"{middle} ({lowest}–{highest})"

    def cells(self, systems: list[str]) -> list[str]:
        cells = [self.title, *map(self.cell, systems)]
        if self.target is None:
            return [*cells, MISSING, MISSING]
        return [*cells, f"≤ {self.target:,g}", "yes" if median(self.samples[OURS]) <= self.target else "no"]

    def over(self, other: Row, title: str, target: float) -> Row:
        """Divides each sample by the same system's sample of the same round in `other`."""
        return Row(title, target, {name: ratios(values, other.samples[name]) for name, values in self.samples.items()})

    def over_system(self, system: str, title: str, target: float | None) -> list[Row]:
        """Divides each sample by that of `system` in the same round. There is no row if that system did not run."""
        if not (theirs := self.samples.get(system)):
            return []
        others = {name: ratios(values, theirs) for name, values in self.samples.items() if name != system}
        return [Row(title, target, others)]


def ratios(dividends: list[float], divisors: list[float]) -> list[float]:
    return [dividend / divisor for dividend, divisor in zip(dividends, divisors, strict=True)]
