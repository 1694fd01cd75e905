"""Measures how soon a cluster recovers from a burst of inserts, whose clients time out and try again."""

from __future__ import annotations

import asyncio
import collections
import time
from dataclasses import dataclass

import bson
import wire

from .overload import COMMAND, FACTOR, Connection, open_loop, peak_rate

# The server learns of the timeout only when the connection closes.
REQUEST = wire.frame(bson.encode(COMMAND))
TIMEOUT_SECONDS = 2
ATTEMPTS = 3
BURST_SECONDS = 5
OBSERVED_SECONDS = 20
NORMAL_LOAD = 0.5
HEALTHY_SHARE = 0.9


@dataclass
class Recovery:
    peak: float
    # None if the cluster has not recovered within OBSERVED_SECONDS.
    seconds: int | None
    # Of the requests that started after the burst, the share that succeeded in any attempt.
    succeeded: float


class Clients:
    def __init__(self, port: int) -> None:
        self.port = port
        self.idle: list[Connection] = []
        # The start of each request, and the attempt that succeeded.
        self.outcomes: list[tuple[float, int | None]] = []

    async def attempt(self) -> bool:
        connection = self.idle.pop() if self.idle else await Connection.open(self.port)
        try:
            has_succeeded = await connection.succeeds(REQUEST)
        except BaseException:
            connection.writer.close()
            raise

        self.idle.append(connection)
        return has_succeeded

    async def request(self) -> None:
        start = time.monotonic()
        for attempt in range(ATTEMPTS):
            try:
                if await asyncio.wait_for(self.attempt(), TIMEOUT_SECONDS):
                    self.outcomes.append((start, attempt))
                    return
            except (OSError, asyncio.IncompleteReadError, asyncio.TimeoutError):
                continue
        self.outcomes.append((start, None))


async def measure(port: int, seconds: float) -> Recovery:
    peak = await peak_rate(port, False, seconds)
    clients = Clients(port)
    pending: set[asyncio.Task[None]] = set()

    await open_loop(clients.request, NORMAL_LOAD * peak, time.monotonic() + 2, pending)
    await open_loop(clients.request, FACTOR * peak, time.monotonic() + BURST_SECONDS, pending)
    burst_end = time.monotonic()
    await open_loop(clients.request, NORMAL_LOAD * peak, burst_end + OBSERVED_SECONDS, pending)
    await asyncio.gather(*pending)
    for connection in clients.idle:
        connection.writer.close()

    by_second: dict[int, list[int | None]] = collections.defaultdict(list)
    for start, attempt in clients.outcomes:
        if 0 <= start - burst_end < OBSERVED_SECONDS:
            by_second[int(start - burst_end)].append(attempt)

    unhealthy = [second for second, attempts in by_second.items() if attempts.count(0) < HEALTHY_SHARE * len(attempts)]
    recovery = max(unhealthy, default=-1) + 1
    later = [attempt for attempts in by_second.values() for attempt in attempts]
    return Recovery(peak, recovery if recovery < OBSERVED_SECONDS else None, 1 - later.count(None) / len(later))
