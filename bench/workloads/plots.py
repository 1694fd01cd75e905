"""Draws the plots of docs/performance.md as SVG, from the files that other workloads write with `--json`."""

from __future__ import annotations

import argparse
import json
from collections import defaultdict
from pathlib import Path
from statistics import median
from typing import Any

import harness
import rows
from dot_plot import Panel, draw
from launcher import Failed
from report import PROTOCOLS

SYSTEMS = {"jettra": "JettraDB", "mongodb": "MongoDB", "etcd": "etcd", "postgres": "PostgreSQL"}
Samples = list[dict[str, Any]]


def latency(samples: Samples) -> str:
    """Shows a tenant in another database on loopback."""
    runs: defaultdict[str, defaultdict[str, Samples]] = defaultdict(lambda: defaultdict(list))
    for sample in samples:
        if sample["placement"] == "other" and sample["round_trip_ms"] == 0 and sample["system"] in SYSTEMS.values():
            runs[sample["heavy"]][sample["system"]].append(sample)

    def panel(field: str) -> Panel:
        return {
            heavy: {system: median(run[field] for run in rounds) for system, rounds in systems.items()}
            for heavy, systems in runs.items()
        }

    panels = {"Reads": panel("read_p99_ms"), "Writes": panel("write_p99_ms")}
    return draw("A light tenant beside each heavy client", "p99 latency, ms; lower is better", panels)


def peers(samples: Samples) -> str:
    """Shows the rows that compare with another system, unless one of their requests failed."""
    failed = {rows.Load(**sample["load"]) for sample in samples if sample["error"]}
    rates = defaultdict(list)
    for sample in samples:
        if (load := rows.Load(**sample["load"])) not in failed:
            rates[load].append(sample["rate"])

    panels: defaultdict[str, Panel] = defaultdict(dict)
    for row in rows.select(list(rows.GROUPS)):
        if row.reference and row.reference.system != "jettra" and {row.ours, row.reference} <= rates.keys():
            label = f"{row.title.replace('`', '')}, {row.ours.clients} client{'s' * (row.ours.clients > 1)}"
            values = panels[PROTOCOLS[row.ours.protocol]].setdefault(label, {})
            values |= {SYSTEMS[load.system]: median(rates[load]) for load in (row.ours, row.reference)}
    return draw("Three nodes of each system on one machine", "Operations per second; higher is better", panels)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fairness", metavar="FILE", type=Path, help="draw performance-latency.svg from this run")
    parser.add_argument("--compare", metavar="FILE", type=Path, help="draw performance-peers.svg from this run")
    parser.add_argument("--out", metavar="DIR", type=Path, default=harness.ROOT / "docs", help="default: docs/")
    options = parser.parse_args()
    if not options.fairness and not options.compare:
        parser.error("name a file with --fairness or --compare")

    for source, plot in [(options.fairness, latency), (options.compare, peers)]:
        if source is None:
            continue
        target = options.out / f"performance-{plot.__name__}.svg"
        try:
            target.write_text(plot(json.loads(source.read_text())["samples"]), encoding="utf-8")
        except KeyError as error:
            raise Failed(f"{source} is not from that workload: it lacks the field {error}") from error
        except (OSError, TypeError, ValueError) as error:
            raise Failed(f"cannot plot {source}: {error}") from error
        print(target)
