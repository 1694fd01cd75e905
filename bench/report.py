"""Markdown tables, and the report of `compare`, in which every figure is a median over the rounds."""

from __future__ import annotations

from dataclasses import dataclass
from statistics import median

from rounds import Sample
from rows import WAN, Load, Row, loads
from system import NODES, System

MISSING = "–"
PROTOCOLS = {"http": "HTTP", "mongo": "MongoDB protocol"}


def figure(number: float) -> str:
    """Formats a number with at least three significant digits."""
    return f"{number:,.{0 if number >= 100 else 1 if number >= 10 else 2}f}"


def table_row(cells: list[str]) -> str:
    return f"| {' | '.join(cells)} |"


def table_header(labels: list[str], figures: list[str]) -> str:
    """`labels` are the left-aligned headings and `figures` the right-aligned ones."""
    return f"{table_row(labels + figures)}\n|{'---|' * len(labels)}{'--:|' * len(figures)}"


def table(title: str, labels: list[str], figures: list[str], lines: list[list[str]]) -> str:
    """A table without lines is omitted."""
    return "\n".join([f"### {title}", "", table_header(labels, figures), *map(table_row, lines)]) if lines else ""


def print_header(labels: list[str], figures: list[str]) -> None:
    print(f"\n{table_header(labels, figures)}")


def print_row(cells: list[str]) -> None:
    print(table_row(cells), flush=True)


def print_columns(heading: str, columns: dict[str, dict[str, float]]) -> None:
    """Each column has its figures by the name of their row."""
    print_header([heading], list(columns))
    for name in dict.fromkeys(name for column in columns.values() for name in column):
        print_row([name, *(figure(column[name]) if name in column else MISSING for column in columns.values())])


def verdict(ratio: float | None, target: float | None, *, is_maximum: bool = False) -> list[str]:
    """Returns the cells for the ratio, the target and whether it is met."""
    shown = MISSING if ratio is None else f"{ratio:.2f}"
    if target is None:
        return [shown, MISSING, MISSING]
    is_met = ratio is not None and (ratio <= target if is_maximum else ratio >= target)
    return [shown, f"{'≤' if is_maximum else '≥'} {target:g}", MISSING if ratio is None else "yes" if is_met else "no"]


@dataclass
class Report:
    rows: list[Row]
    samples: list[Sample]
    systems: dict[str, System]
    idle_mb: dict[str, list[float]]

    def markdown(self) -> str:
        comparisons = [self.comparison(protocol) for protocol in PROTOCOLS]
        sections = [*comparisons, self.latency(), self.costs(), self.memory(), self.errors()]
        return "\n\n".join(filter(None, sections))

    def valid(self, load: Load) -> list[Sample]:
        """Returns the samples of a load, or none of them if one failed."""
        samples = [sample for sample in self.samples if sample.load == load]
        return [] if any(sample.error for sample in samples) else samples

    def middle(self, load: Load, attribute: str) -> float | None:
        samples = self.valid(load)
        return median(getattr(sample, attribute) for sample in samples) if samples else None

    def cell(self, load: Load, *attributes: str) -> str:
        values = [self.middle(load, attribute) for attribute in attributes]
        return " / ".join(figure(value) for value in values if value is not None) or MISSING

    def rate(self, load: Load) -> str:
        if rates := [sample.rate for sample in self.valid(load)]:
            return f"{figure(median(rates))} ({figure(min(rates))}–{figure(max(rates))})"
        return "failed" if any(sample.load == load for sample in self.samples) else MISSING

    def label(self, load: Load) -> str:
        name = self.systems[load.system].name if load.system in self.systems else load.system
        is_jettra = load.system.removesuffix(WAN) in ("jettra", "baseline")
        return f"{name}, {PROTOCOLS[load.protocol]}" if is_jettra else name

    def comparison(self, protocol: str) -> str:
        lines = []
        for row in self.rows:
            ours, other = row.ours, row.reference
            if other is None or ours.protocol != protocol:
                continue
            our_rate, other_rate = self.middle(ours, "rate"), self.middle(other, "rate")
            reference = self.label(other) + (f" {other.workload}s at the leader" if other.system == ours.system else "")
            line = [row.title, reference, str(ours.clients), self.rate(other), self.rate(ours)]
            line += verdict(our_rate / other_rate if our_rate and other_rate else None, row.target)
            lines.append(line + [self.cell(load, "p50_ms", "p99_ms") for load in (other, ours)])
        figures = ["Clients", "Reference, /s", "JettraDB, /s", "Ratio", "Target", "Met"]
        figures += ["Reference p50 / p99, ms", "JettraDB p50 / p99, ms"]
        return table(PROTOCOLS[protocol], ["Workload", "Reference"], figures, lines)

    def latency(self) -> str:
        lines = []
        for row in self.rows:
            system = self.systems.get(row.ours.system)
            if row.reference is None and system and system.round_trip_ms:
                p50 = self.middle(row.ours, "p50_ms")
                line = [row.title, str(row.ours.clients), self.rate(row.ours), figure(system.round_trip_ms)]
                line.append(self.cell(row.ours, "p50_ms", "p99_ms"))
                lines.append(line + verdict(p50 and p50 / system.round_trip_ms, row.target, is_maximum=True))
        figures = ["Clients", "Rate, /s", "Round trip, ms", "p50 / p99, ms", "p50 in round trips", "Target", "Met"]
        return table("Distant nodes", ["Workload"], figures, lines)

    def costs(self) -> str:
        lines = []
        for load in filter(self.valid, loads(self.rows)):
            line = [load.workload + (", all nodes" if load.all_nodes else ""), self.label(load), str(load.clients)]
            line += [self.cell(load, attribute) for attribute in ("nodes_cpu_us", "generator_cpu_us", "switches")]
            lines.append([*line, figure(median(max(sample.memory_mb) for sample in self.valid(load)))])
        figures = ["Clients", "Nodes' CPU, µs", "Generator's CPU, µs", "Context switches", "Largest node, MB"]
        return table("Cost per operation", ["Workload", "System"], figures, sorted(lines, key=lambda line: line[0]))

    def memory(self) -> str:
        lines = []
        for key, idle in self.idle_mb.items():
            loaded = [sample.memory_mb for sample in self.samples if sample.load.system == key and sample.memory_mb]
            maxima = [max(sizes[node] for sizes in [idle, *loaded]) for node in NODES]
            lines.append([self.systems[key].name, *(" / ".join(map(figure, sizes)) for sizes in (idle, maxima))])
        return table("Memory per node", ["System"], ["Empty, MB", "Maximum under load, MB"], lines)

    def errors(self) -> str:
        errors = {sample.load: sample.error for sample in self.samples if sample.error}
        lines = [f"- {load.workload} × {load.clients}, {self.label(load)}: {error}" for load, error in errors.items()]
        return "\n".join(["### Errors", "", *lines]) if lines else ""
