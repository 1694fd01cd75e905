"""Draws an SVG plot with one row per measurement and one mark per system, on a logarithmic axis."""

from __future__ import annotations

import math
from html import escape

from report import figure

# The values by row and system.
Panel = dict[str, dict[str, float]]

WIDTH = 760
MARGIN = 16
TOP = 62
ROW_HEIGHT = 22
CHARACTER_WIDTH = 7
# The marks differ in shape as well as in colour.
MARKS = {
    "JettraDB": ("#0072b2", "m-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0"),
    "MongoDB": ("#c25400", "m0-6l6 6-6 6-6-6z"),
    "etcd": ("#007a5a", "m-4.5-4.5h9v9h-9z"),
    "PostgreSQL": ("#a04a86", "m0-6l6 11h-12z"),
}


class Axis:
    def __init__(self, values: list[float], left: int) -> None:
        # The padding leaves space for the figures beside the outermost marks.
        padding = max(0.2, math.log10(max(values) / min(values)) / 6)
        self.low = math.log10(min(values)) - padding
        self.high = math.log10(max(values)) + padding
        self.left = left

    def x(self, value: float) -> float:
        return self.left + (WIDTH - MARGIN - self.left) * (math.log10(value) - self.low) / (self.high - self.low)

    def ticks(self) -> list[float]:
        powers = range(math.floor(self.low), math.ceil(self.high))
        candidates = [digit * 10**power for power in powers for digit in (1, 3)]
        return [tick for tick in candidates if self.left <= self.x(tick) <= WIDTH - 2 * MARGIN]


def text(x: float, y: float, content: str, anchor: str = "start", colour: str = "#222", weight: int = 400) -> str:
    style = f'text-anchor="{anchor}" fill="{colour}" font-weight="{weight}"'
    return f'<text x="{x:.0f}" y="{y + 4:.0f}" {style}>{escape(content)}</text>'


def mark(x: float, y: float, system: str) -> str:
    colour, outline = MARKS[system]
    return f'<path d="M{x:.1f} {y}{outline}" fill="{colour}"/>'


def row(axis: Axis, y: int, label: str, values: dict[str, float]) -> list[str]:
    ordered = sorted(values, key=lambda system: values[system])
    first = axis.x(values[ordered[0]])
    last = axis.x(values[ordered[-1]])

    parts = [text(MARGIN, y, label), f'<path d="M{first:.1f} {y}H{last:.1f}" stroke="#aaa"/>']
    parts += [mark(axis.x(values[system]), y, system) for system in ordered]
    parts.append(text(last + 10, y, figure(values[ordered[-1]]), "start", MARKS[ordered[-1]][0]))
    if len(ordered) > 1:
        parts.append(text(first - 10, y, figure(values[ordered[0]]), "end", MARKS[ordered[0]][0]))
    return parts


def draw(title: str, unit: str, panels: dict[str, Panel]) -> str:
    """The plot has its own background, so that it is readable on a dark page."""
    rows = [item for panel in panels.values() for item in panel.items()]
    if not rows:
        raise ValueError("it has none of the plotted measurements")

    left = 2 * MARGIN + CHARACTER_WIDTH * max(len(label) for label, _ in rows)
    axis = Axis([value for _, values in rows for value in values.values()], left)
    bottom = TOP + ROW_HEIGHT * (len(rows) + len(panels))
    parts = [f"<title>{escape(title)}</title>", '<rect width="100%" height="100%" fill="#fff"/>']
    parts.append(text(MARGIN, 20, title, weight=700))

    systems = [system for system in MARKS if any(system in values for _, values in rows)]
    for number, system in enumerate(systems):
        parts += [mark(MARGIN + 6 + 110 * number, 44, system), text(MARGIN + 18 + 110 * number, 44, system)]

    for tick in axis.ticks():
        parts.append(f'<path d="M{axis.x(tick):.0f} {TOP}V{bottom}" stroke="#e8e8e8"/>')
        parts.append(text(axis.x(tick), bottom + 12, f"{tick:,.10g}", "middle"))
    parts.append(text((left + WIDTH) / 2, bottom + 34, f"{unit} (logarithmic)", "middle"))

    positions = iter(range(TOP + ROW_HEIGHT // 2, bottom, ROW_HEIGHT))
    for heading, panel in panels.items():
        parts.append(text(MARGIN, next(positions), heading, weight=700))
        for label, values in panel.items():
            parts += row(axis, next(positions), label, values)

    size = f'width="{WIDTH}" viewBox="0 0 {WIDTH} {bottom + 52}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" role="img" {size} font-family="sans-serif" font-size="13">'
    return "\n".join([head, *parts, "</svg>\n"])
