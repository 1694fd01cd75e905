"""Runs one shape on both servers: compares the answers, and measures CPU time and the keys and documents examined."""

from __future__ import annotations

import contextlib
import statistics
import time
import zlib
from collections.abc import Iterator
from typing import Any

from launcher import Failed

from . import answers
from .commands import COMMIT, Command
from .data import Dataset, Parameters
from .report import Cost, Result
from .servers import Server
from .shapes import SHAPES, is_write

COMPARED_CALLS = 10
ROUNDS = 3
# A server that is this many times faster runs more reads than the other.
UNEQUAL_SPEED = 10


def totals(plan: Any) -> Iterator[tuple[int, int]]:
    """MongoDB reports the input of a pipeline and each `$lookup` separately."""
    if isinstance(plan, dict):
        stats = plan.get("executionStats", plan)
        if "totalKeysExamined" in stats:
            yield stats["totalKeysExamined"], stats["totalDocsExamined"]
        else:
            for stage in plan.get("stages", []):
                yield from totals(stage.get("$cursor", stage))


def explain(server: Server, call: list[Command], cost: Cost) -> None:
    """Leaves the counts unset if a command cannot be explained."""
    counts = []
    for command in call:
        if command is not COMMIT and "insert" not in command.body:
            request = {"explain": command.body, "verbosity": "executionStats"}
            try:
                plan = server.client.command(request | server.client.max_time)
            except Failed:
                return
            if not (found := list(totals(plan))):
                return
            counts += found
    if counts:
        cost.keys, cost.documents = map(sum, zip(*counts, strict=True))


@contextlib.contextmanager
def timed(server: Server, samples: list[tuple[float, float]]) -> Iterator[None]:
    """Appends the CPU seconds and the elapsed seconds of a block."""
    cpu, began = server.cpu_seconds(), time.monotonic()
    try:
        yield
    except Failed as error:
        raise Failed(f"{server.name}: {error}") from error
    elapsed = time.monotonic() - began
    samples.append((server.cpu_seconds() - cpu, elapsed))


class Measurement:
    """In `servers` and every other pair, JettraDB is first, and MongoDB or the baseline second."""

    def __init__(self, name: str, data: Dataset, servers: list[Server], seconds: float) -> None:
        self.name, self.data, self.servers, self.seconds = name, data, servers, seconds
        self.result = Result(name, Cost(), Cost())
        self.costs = [self.result.jettra, self.result.mongodb]
        self.warm_up: list[list[tuple[float, float]]] = [[], []]

    def call(self, number: int) -> list[Command]:
        built = SHAPES[self.name](Parameters(self.data, zlib.crc32(self.name.encode()), number))
        return built if isinstance(built, list) else [built]

    def run(self) -> Result:
        try:
            self.compare_calls()
            if self.seconds:
                self.measure()
                # Explaining a query runs it again, and one with a large result is known to read everything.
                if not (call := self.call(-1))[0].is_large:
                    for server, cost in zip(self.servers, self.costs, strict=True):
                        explain(server, call, cost)
        except Failed as error:
            self.result.failure = str(error)
        return self.result

    def compare(self, call: list[Command], samples: list[list[tuple[float, float]]]) -> int:
        """Returns the number of rows."""
        found = []
        for server, own in zip(self.servers, samples, strict=True):
            with timed(server, own):
                found.append(answers.read(server.client, call))
        for command, ours, theirs in zip(call, found[0], found[1], strict=True):
            answers.compare(command, ours, theirs, self.servers[1].client)
        return sum(map(len, found[1]))

    def compare_calls(self) -> None:
        """These calls are also the warm-up."""
        began = time.monotonic()
        for number in range(COMPARED_CALLS):
            call = self.call(number)
            self.result.rows = max(self.result.rows, self.compare(call, self.warm_up))
            if effects := [command.effect for command in call if command.effect]:
                self.compare(effects, [[], []])
            # A first call that is far slower than the other server's may have built a cache.
            first, other = sorted((samples[0][1] for samples in self.warm_up), reverse=True)
            if 0 < self.seconds < time.monotonic() - began and (number > 0 or first < UNEQUAL_SPEED * other):
                break

    def calls_per_round(self) -> list[int]:
        """Zero for a call so long that the warm-up serves as its measurement."""
        paces = [min(elapsed for _, elapsed in samples) for samples in self.warm_up]
        counts = [max(1, int(self.seconds / ROUNDS / pace)) for pace in paces]
        if is_write(self.name):
            # Equal calls keep the data equal, and the limit leaves enough documents to claim or delete.
            return [min(*counts, self.data.orders // 1000)] * 2
        if max(paces) < UNEQUAL_SPEED * min(paces):
            return [0 if min(paces) > 2 * self.seconds else min(counts)] * 2
        return [0 if pace > 2 * self.seconds else count for pace, count in zip(paces, counts, strict=True)]

    def measure(self) -> None:
        counts = self.calls_per_round()
        rounds: list[list[tuple[float, float]]] = [[], []]
        for round_ in range(ROUNDS):
            calls = [self.call(COMPARED_CALLS + round_ * max(counts) + n) for n in range(max(counts))]
            turns = list(zip(self.servers, counts, rounds, strict=True))
            for server, count, samples in reversed(turns) if round_ % 2 else turns:
                requests = [request for call in calls[:count] for request in server.client.prepare(call)]
                with timed(server, samples):
                    for request in requests:
                        for _ in server.client.replies(request):
                            pass
        # Background work is noise for a read, but part of the cost of a write.
        average = statistics.mean if is_write(self.name) else statistics.median
        for cost, count, samples, warm_up in zip(self.costs, counts, rounds, self.warm_up, strict=True):
            cost.samples_ms = [1000 * cpu / max(count, 1) for cpu, _ in (samples if count else warm_up)]
            cost.cpu_ms, cost.calls = average(cost.samples_ms), count * ROUNDS or len(warm_up)
