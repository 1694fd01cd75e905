"""Random gets on one node with a small block cache: with all files in the page cache, and with 2 % of misses."""

from __future__ import annotations

import contextlib
import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

import processes
from launcher import Failed, Node
from system import address

from .page_cache import DiskReads, Files
from .plan import Plan
from .table import Row

SETTINGS = {"CacheBytes": 8 << 20}
CLIENTS = 64
SECONDS = 2
MISSES = 0.02
# The measurement fails if its share of misses differs from MISSES by more than this.
TOLERANCE = 0.005
ATTEMPTS = 4


@dataclass
class Cost:
    """Per get."""

    cpu_us: float
    sleeps: float
    disk_reads: float


class Store:
    """A loaded node."""

    def __init__(self, name: str, node: Node, generator: str) -> None:
        self.name = name
        self.node = node
        self.generator = generator
        self.target = ["http", "scattered-get", address(node.port)]
        # The share of the files that `cold_gets` evicts.
        self.evicted = MISSES

        if subprocess.run([generator, "prepare", *self.target], timeout=600, check=False).returncode:
            raise Failed(f"{name}: cannot load the documents")

    def gets(self, seconds: int = SECONDS) -> Cost:
        pid = self.node.pid
        command = [self.generator, "measure", *self.target, "--clients", str(CLIENTS)]
        command += ["--seconds", str(seconds), "--warm-up", "0"]

        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as generator:
            assert generator.stderr and generator.stdout
            # The clients have connected when this line appears.
            if not (line := generator.stderr.readline()).startswith("measuring "):
                raise Failed(f"{self.name}: {line.strip()}")

            cpu_before = processes.precise_seconds(pid)
            disk_reads = DiskReads(pid, self.node.folder)
            sleeps_before = processes.switches([pid], "voluntary")
            result = json.loads(generator.stdout.readline())
            cpu = processes.precise_seconds(pid) - cpu_before

        if result["errors"]:
            raise Failed(f"{self.name}: {result['errors']} errors, such as: {result['firstError']}")

        sleeps = sum(count - sleeps_before.get(tid, 0) for tid, count in processes.switches([pid], "voluntary").items())
        gets = result["opsPerSecond"] * seconds
        return Cost(1e6 * cpu / gets, sleeps / gets, disk_reads.so_far() / gets)

    def cold_gets(self, files: Files) -> Cost:
        """Corrects the evicted share until the gets have the intended misses."""
        for _ in range(ATTEMPTS):
            with files.evicting(self.evicted):
                cost = self.gets()
            if not cost.disk_reads:
                break

            self.evicted = min(1, self.evicted * MISSES / cost.disk_reads)
            if abs(cost.disk_reads - MISSES) <= TOLERANCE:
                return cost
        raise Failed(f"{self.name}: {cost.disk_reads:.1%} of the gets read the disk, instead of {MISSES:.0%}")


class Rows:
    def __init__(self, title: str) -> None:
        self.disk_reads = Row(f"{title}: disk reads, %")
        self.sleeps = Row(f"{title}: thread sleeps")
        self.cpu = Row(f"{title}: CPU, µs")

    def add(self, system: str, cost: Cost) -> None:
        self.disk_reads.add(system, 100 * cost.disk_reads)
        self.sleeps.add(system, cost.sleeps)
        self.cpu.add(system, cost.cpu_us)


def measure(plan: Plan, folder: Path) -> list[Row]:
    warm = Rows("A warm get")
    cold = Rows("A get with misses")

    with contextlib.ExitStack() as stack:
        stores = []
        for name, program in plan.builds.items():
            node = stack.enter_context(Node(program, folder / name, SETTINGS))
            stores.append(Store(name, node, plan.generator))
        processes.wait_for_compactions([store.node.pid for store in stores])

        files = {}
        for store in stores:
            files[store.name] = Files(store.node.folder, stack)
            store.gets(seconds=1)

        for store in plan.turns(stores):
            warm.add(store.name, store.gets())
            cold.add(store.name, store.cold_gets(files[store.name]))

    ratio = cold.cpu.over(warm.cpu, "A get with misses: CPU over a warm one", 1.25)
    return [warm.disk_reads, warm.sleeps, warm.cpu, cold.disk_reads, cold.sleeps, cold.cpu, ratio]
