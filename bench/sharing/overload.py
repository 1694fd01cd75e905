"""Finds a cluster's peak rate of small bulk inserts, and then sends a multiple of it without waiting for replies."""

from __future__ import annotations

import asyncio
import collections
import time
import uuid
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field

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
COMMAND = {"insert": COLLECTION, "documents": DOCUMENTS[:100], **DURABLE, "$db": HEAVY}
TIMED_COMMAND = {**COMMAND, "maxTimeMS": DEADLINE_SECONDS * 1000}
REQUEST = wire.frame(bson.encode(TIMED_COMMAND))

# Each retryable request replaces these two values in the encoded message.
SESSION = b"<the session id>"
NUMBER = b"<number>"
RETRYABLE_FIELDS = {"lsid": {"id": bson.Binary(SESSION, 4)}, "txnNumber": bson.Int64(int.from_bytes(NUMBER, "little"))}
RETRYABLE_REQUEST = wire.frame(bson.encode({**TIMED_COMMAND, **RETRYABLE_FIELDS}))


@dataclass
class Rates:
    """Requests per second."""

    peak: float
    sent: float
    completed: float
    # Successful, but after the deadline by the client's clock.
    late: float
    failed: float


@dataclass
class Connection:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    session: bytes = field(default_factory=lambda: uuid.uuid4().bytes)
    number: int = 0

    @classmethod
    async def open(cls, port: int) -> Connection:
        return cls(*await asyncio.open_connection(HOST, port))

    def next_retryable(self) -> bytes:
        self.number += 1
        return RETRYABLE_REQUEST.replace(SESSION, self.session).replace(NUMBER, self.number.to_bytes(8, "little"))

    async def succeeds(self, request: bytes) -> bool:
        self.writer.write(request)
        header = await self.reader.readexactly(21)
        reply = wire.fields(await self.reader.readexactly(wire.integer(header[:4]) - len(header)))
        return not reply.keys() & {b"errmsg", b"writeErrors", b"writeConcernError"}


class Pool:
    """Opens a connection whenever none is idle, and counts the events of `seconds` after a warm-up."""

    def __init__(self, port: int, is_retryable: bool, warm_up: float, seconds: float) -> None:
        self.port = port
        self.is_retryable = is_retryable
        self.start = time.monotonic() + warm_up
        self.end = self.start + seconds
        self.idle: list[Connection] = []
        self.events: collections.Counter[str] = collections.Counter()

    def count(self, event: str) -> None:
        self.events[event] += self.start <= time.monotonic() < self.end

    def rate(self, event: str) -> float:
        return self.events[event] / (self.end - self.start)

    async def request(self) -> None:
        deadline = time.monotonic() + DEADLINE_SECONDS
        try:
            connection = self.idle.pop() if self.idle else await Connection.open(self.port)
            self.count("sent")
            has_succeeded = await connection.succeeds(connection.next_retryable() if self.is_retryable else REQUEST)
        except (OSError, asyncio.IncompleteReadError):
            self.count("failed")
            return

        self.idle.append(connection)
        if has_succeeded:
            self.count("completed" if time.monotonic() <= deadline else "late")
        else:
            self.count("failed")

    async def finish(self, tasks: set[asyncio.Task[None]]) -> None:
        try:
            await asyncio.wait_for(asyncio.gather(*tasks), self.end - time.monotonic() + 120)
        except asyncio.TimeoutError as error:
            raise Failed("requests have no reply two minutes after the load has ended") from error

        for connection in self.idle:
            connection.writer.close()


async def closed_loop(pool: Pool, clients: int) -> float:
    async def client() -> None:
        while time.monotonic() < pool.end:
            await pool.request()

    await pool.finish({asyncio.create_task(client()) for _ in range(clients)})
    return pool.rate("completed")


async def open_loop(
    request: Callable[[], Coroutine[None, None, None]], rate: float, end: float, pending: set[asyncio.Task[None]]
) -> None:
    """Starts requests at a fixed rate. Those without a reply remain in `pending`."""
    due = time.monotonic()
    while due < end:
        if due > time.monotonic():
            await asyncio.sleep(0.005)
            continue

        due += 1 / rate
        if len(pending) < MAX_CONNECTIONS:
            task = asyncio.create_task(request())
            task.add_done_callback(pending.discard)
            pending.add(task)


async def peak_rate(port: int, is_retryable: bool, seconds: float) -> float:
    rates = [await closed_loop(Pool(port, is_retryable, 0.5, seconds / 2), clients) for clients in CLOSED_LOOP_CLIENTS]
    if not any(rates):
        raise Failed("no insert succeeded")
    return max(rates)


async def measure(port: int, is_retryable: bool, seconds: float) -> Rates:
    peak = await peak_rate(port, is_retryable, seconds)

    # Queues have their final length only after the first deadlines have passed.
    pool = Pool(port, is_retryable, 2 * DEADLINE_SECONDS, seconds)
    pending: set[asyncio.Task[None]] = set()
    await open_loop(pool.request, FACTOR * peak, pool.end, pending)

    await pool.finish(pending)
    return Rates(peak, pool.rate("sent"), pool.rate("completed"), pool.rate("late"), pool.rate("failed"))
