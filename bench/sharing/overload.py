"""Finds a cluster's peak rate of small bulk inserts, and then sends a multiple of it without waiting for replies."""

from __future__ import annotations

import asyncio
import collections
import time
from dataclasses import dataclass

import bson
import wire
from launcher import HOST, Failed
from shop.client import DURABLE

from .database import COLLECTION, DOCUMENTS, HEAVY

FACTOR = 3
DEADLINE_SECONDS = 1
MAX_CONNECTIONS = 4000
CLOSED_LOOP_CLIENTS = (16, 128)
# A request must cost the servers far more than the client, which has to outrun them on the same cores.
COMMAND = {"insert": COLLECTION, "documents": DOCUMENTS[:100], "maxTimeMS": DEADLINE_SECONDS * 1000}
REQUEST = wire.frame(bson.encode({**COMMAND, **DURABLE, "$db": HEAVY}))


@dataclass
class Rates:
    """Requests per second."""

    peak: float
    sent: float
    completed: float
    # Successful, but after the deadline by the client's clock.
    late: float
    failed: float


class Pool:
    """Opens a connection whenever none is idle, and counts the events of `seconds` after a warm-up."""

    def __init__(self, port: int, warm_up: float, seconds: float) -> None:
        self.port = port
        self.start = time.monotonic() + warm_up
        self.end = self.start + seconds
        self.idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []
        self.events: collections.Counter[str] = collections.Counter()

    def count(self, event: str) -> None:
        self.events[event] += self.start <= time.monotonic() < self.end

    def rate(self, event: str) -> float:
        return self.events[event] / (self.end - self.start)

    async def request(self) -> None:
        deadline = time.monotonic() + DEADLINE_SECONDS
        try:
            reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection(HOST, self.port)
            writer.write(REQUEST)
            self.count("sent")
            header = await reader.readexactly(21)
            reply = wire.fields(await reader.readexactly(wire.integer(header[:4]) - len(header)))
        except (OSError, asyncio.IncompleteReadError):
            self.count("failed")
            return

        self.idle.append((reader, writer))
        if reply.keys() & {b"errmsg", b"writeErrors", b"writeConcernError"}:
            self.count("failed")
        else:
            self.count("completed" if time.monotonic() <= deadline else "late")

    async def finish(self, tasks: set[asyncio.Task[None]]) -> None:
        try:
            await asyncio.wait_for(asyncio.gather(*tasks), self.end - time.monotonic() + 120)
        except asyncio.TimeoutError as error:
            raise Failed("requests have no reply two minutes after the load has ended") from error

        for _, writer in self.idle:
            writer.close()


async def closed_loop(port: int, clients: int, seconds: float) -> float:
    pool = Pool(port, 0.5, seconds)

    async def client() -> None:
        while time.monotonic() < pool.end:
            await pool.request()

    await pool.finish({asyncio.create_task(client()) for _ in range(clients)})
    return pool.rate("completed")


async def measure(port: int, seconds: float) -> Rates:
    peak = max([await closed_loop(port, clients, seconds / 2) for clients in CLOSED_LOOP_CLIENTS])
    if not peak:
        raise Failed("no insert succeeded")

    # Queues have their final length only after the first deadlines have passed.
    pool = Pool(port, 2 * DEADLINE_SECONDS, seconds)
    pending: set[asyncio.Task[None]] = set()
    due = time.monotonic()
    while due < pool.end:
        if due > time.monotonic():
            await asyncio.sleep(0.005)
            continue

        due += 1 / (FACTOR * peak)
        if len(pending) < MAX_CONNECTIONS:
            task = asyncio.create_task(pool.request())
            task.add_done_callback(pending.discard)
            pending.add(task)

    await pool.finish(pending)
    return Rates(peak, pool.rate("sent"), pool.rate("completed"), pool.rate("late"), pool.rate("failed"))
