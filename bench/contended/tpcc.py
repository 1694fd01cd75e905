"""Runs an unmodified checkout of https://github.com/mongodb-labs/py-tpcc."""

from __future__ import annotations

import ast
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

import processes
from system import System

from .running import uri

COLUMNS = ["New orders, /s", "CPU per new order, ms", "Retries per transaction", "New order p99, ms"]
SCALE = ["--warehouses", "2", "--scalefactor", "10"]
CLIENTS = 16
TIMEOUT_SECONDS = 900


@dataclass
class Tpcc:
    checkout: Path
    # An interpreter with pymongo 3, which py-tpcc needs.
    python: str
    seconds: int
    # The CPU time per new order of each run, by system.
    cpu_ms: dict[str, list[float]] = field(default_factory=dict)

    def run(self, system: System, *arguments: str) -> str:
        with tempfile.TemporaryDirectory() as folder:
            config = Path(folder, "config")
            config.write_text(f"[mongodb]\nuri = {uri(system)}\nwrite_concern = majority\nsecondary_reads = False\n")
            # It looks for its drivers in the working directory, and writes a file there.
            Path(folder, "drivers").symlink_to(self.checkout / "pytpcc/drivers")

            command = [self.python, str(self.checkout / "pytpcc/tpcc.py"), "mongodb", "--config", str(config), *SCALE]
            done = subprocess.run(
                [*command, "--stop-on-error", *arguments],
                cwd=folder,
                capture_output=True,
                text=True,
                timeout=TIMEOUT_SECONDS,
            )

        if done.returncode:
            raise SystemExit(f"py-tpcc failed on {system.name}:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
        return done.stdout

    def load(self, system: System) -> None:
        self.run(system, "--no-execute")
        processes.wait_until_idle(system.pids())

    def measure(self, system: System) -> list[str]:
        """Returns the cells for COLUMNS."""
        cost = processes.Cost(system.pids())
        output = self.run(system, "--no-load", "--clients", str(CLIENTS), "--duration", str(self.seconds))
        cpu_seconds = cost.so_far()["processorSeconds"]

        result = ast.literal_eval(next(line for line in output.splitlines() if "'tpmc'" in line))
        for name, part in result.items():
            if isinstance(part, dict) and "retries" in part:
                print(f"{system.name}: {name} by number of retries: {part['retries']['retries_ops']}", file=sys.stderr)

        orders = result["NEW_ORDER"]
        cpu_ms = 1000 * cpu_seconds / orders["total"]
        self.cpu_ms.setdefault(system.name, []).append(cpu_ms)
        return [
            f"{orders['total'] / result['duration']:.1f}",
            f"{cpu_ms:.1f}",
            f"{result['total_retries'] / result['total']:.3f}",
            f"{orders['latency']['p99']:,.0f}",
        ]

    def print_ratios(self) -> None:
        """Compares the first system's geometric mean of the CPU time with that of each other system."""
        (first, ours), *others = ((name, statistics.geometric_mean(runs)) for name, runs in self.cpu_ms.items())
        for name, theirs in others:
            print(f"\nCPU per new order, {first} over {name}: {ours / theirs:.2f}.")
