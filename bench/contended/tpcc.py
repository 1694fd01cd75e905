"""Runs an unmodified checkout of https://github.com/mongodb-labs/py-tpcc."""

from __future__ import annotations

import ast
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import processes
from system import System

from .running import uri

COLUMNS = ["New orders, /s", "CPU per new order, ms", "Retries per transaction", "New order p99, ms"]
SCALE = ["--warehouses", "2", "--scalefactor", "10"]
CLIENTS = 16
SECONDS = 20
TIMEOUT_SECONDS = 900


@dataclass
class Tpcc:
    checkout: Path
    # An interpreter with pymongo 3, which py-tpcc needs.
    python: str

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
        output = self.run(system, "--no-load", "--clients", str(CLIENTS), "--duration", str(SECONDS))
        cpu_seconds = cost.so_far()["processorSeconds"]

        result = ast.literal_eval(next(line for line in output.splitlines() if "'tpmc'" in line))
        for name, part in result.items():
            if isinstance(part, dict) and "retries" in part:
                print(f"{system.name}: {name} by number of retries: {part['retries']['retries_ops']}", file=sys.stderr)

        orders = result["NEW_ORDER"]
        return [
            f"{orders['total'] / result['duration']:.1f}",
            f"{1000 * cpu_seconds / orders['total']:.1f}",
            f"{result['total_retries'] / result['total']:.3f}",
            f"{orders['latency']['p99']:,.0f}",
        ]
