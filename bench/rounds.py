"""Measures loads in rounds, with one system running and the others suspended."""

from __future__ import annotations

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

import processes
from rows import Load
from system import NODES, System, address

WARM_UP_SECONDS = 1
# The maximum wait for the background work that a previous load left behind.
SETTLE_SECONDS = 5
# Workloads that use the documents of another workload.
SHARED_DATA = {"retryable-put": "put", "inc-hot": "inc-spread", "local-get": "get", "find": "get", "range": "get"}


@dataclass
class Sample:
    """One measurement of a load. `error` is set if any request failed; the figures are then meaningless."""

    load: Load
    error: str | None = None
    rate: float = 0
    p50_ms: float = 0
    p99_ms: float = 0
    # Per operation: CPU time in microseconds and context switches.
    nodes_cpu_us: float = 0
    generator_cpu_us: float = 0
    switches: float = 0
    memory_mb: list[float] = field(default_factory=list)


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


class Runner:
    """Expects started and suspended systems. `jobs` is the length of the queue before each measurement of it."""

    def __init__(self, systems: dict[str, System], generator: str, seconds: int, jobs: int) -> None:
        self.systems, self.generator, self.seconds, self.jobs = systems, generator, seconds, jobs
        self.running: System | None = None
        self.prepared: set[tuple[str, str, str]] = set()

    def samples(self, loads: list[Load], rounds: int) -> Iterator[Sample]:
        for number in range(1, rounds + 1):
            # Reversing the order cancels a steady drift of the machine's speed.
            for load in loads if number % 2 else reversed(loads):
                sample = self.sample(load)
                where = f"{load.system}, {load.protocol}{', all nodes' if load.all_nodes else ''}"
                outcome = sample.error or f"{sample.rate:.0f}/s, p50 {sample.p50_ms:.1f} ms"
                say(f"round {number} of {rounds}: {load.workload} × {load.clients} ({where}): {outcome}")
                yield sample

    def sample(self, load: Load) -> Sample:
        system = self.systems[load.system]
        if self.running is not system:
            if self.running:
                self.running.suspend()
            system.resume()
            self.running = system
        # A suspension can cause an election, which must not count against the system.
        for _ in range(3):
            leader = settle(system)
            sample = self.prepare(system, load, leader) or self.measure(system, load, leader)
            if system.leader() == leader:
                return sample
            say(f"{system.name} changed its leader; measuring again")
        return Sample(load, "the leader changed during three measurements in a row")

    def prepare(self, system: System, load: Load, leader: int) -> Sample | None:
        """Loads missing data. Returns a failed sample if that is impossible."""
        data = (load.system, load.protocol, SHARED_DATA.get(load.workload, load.workload))
        if data in self.prepared and load.workload != "queue":
            return None
        command = [self.generator, "prepare", "--jobs", str(self.jobs), *target(system, load, leader)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
        if done.returncode:
            return Sample(load, f"cannot load the data: {done.stderr.strip()}")
        self.prepared.add(data)
        settle(system)
        return None

    def measure(self, system: System, load: Load, leader: int) -> Sample:
        command = [self.generator, "measure", *target(system, load, leader), "--clients", str(load.clients)]
        command += ["--seconds", str(self.seconds), "--warm-up", str(WARM_UP_SECONDS)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as generator:
            assert generator.stderr and generator.stdout
            try:
                if not (line := generator.stderr.readline()).startswith("measuring "):
                    return Sample(load, line.strip() or "the generator ended without a message")
                nodes_cpu, generator_cpu, switches = self.costs_per_second(system, generator.pid)
                memory_mb = system.memory_mb()
                result = json.load(generator.stdout)
            finally:
                generator.kill()
        if result["errors"]:
            return Sample(load, f"{result['errors']} errors, such as: {result['firstError']}")
        if not (rate := result["opsPerSecond"]):
            return Sample(load, "no request started within the measured time")
        costs = (nodes_cpu / rate * 1e6, generator_cpu / rate * 1e6, switches / rate)
        return Sample(load, None, rate, result["p50Ms"], result["p99Ms"], *costs, memory_mb)

    def costs_per_second(self, system: System, generator: int) -> tuple[float, float, float]:
        """Returns the CPU seconds of the nodes and of the generator, and the context switches of the nodes."""
        # Stop early: when the clients disconnect, the threads and processes that served them end.
        end = time.monotonic() + self.seconds - 0.2
        pids = system.pids()
        start = time.monotonic()
        generator_cost, nodes_cost = processes.Cost([generator]), processes.Cost(pids)
        time.sleep(max(0, end - time.monotonic()))
        elapsed = time.monotonic() - start
        own, nodes = generator_cost.so_far(), nodes_cost.so_far()
        totals = nodes["processorSeconds"], own["processorSeconds"], nodes["contextSwitches"]
        return totals[0] / elapsed, totals[1] / elapsed, totals[2] / elapsed


def settle(system: System) -> int:
    """Waits until a system is idle and has a leader, and returns the leader."""
    processes.wait_until_idle(system.pids(), limit=SETTLE_SECONDS)
    return system.leader()


def target(system: System, load: Load, leader: int) -> list[str]:
    """Returns the generator's positional arguments."""
    nodes = NODES if load.all_nodes else [leader]
    return [load.protocol, load.workload, *(address(system.port(node, load.protocol)) for node in nodes)]
