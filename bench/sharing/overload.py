"""Finds a cluster's peak rate for one shape of write, and then overloads it in three ways."""

from __future__ import annotations

import contextlib
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import bson
import processes
import wire
from launcher import HOST, Failed
from shop.client import DURABLE

from .database import COLLECTION, DOCUMENTS, HEAVY, Database
from .load import NUMBER, SESSION, Load, Patience, Request

FACTOR = 3
DEADLINE_SECONDS = 1
PEAK_SECONDS = 2
STORED_DOCUMENTS = 20_000
# The requests of a shape use this many different ranges of ids, at most.
MAX_VARIANTS = 200
MEMORY_INTERVAL_SECONDS = 0.02

IMPATIENT = Patience(seconds=2, attempts=3)
BURST_SECONDS = 5
OBSERVED_SECONDS = 24
NORMAL_LOAD = 0.5
HEALTHY_SHARE = 0.9
# An observation ends early after this many healthy seconds in a row.
STABLE_SECONDS = 3

LOADERS = 8
LOADED_DOCUMENTS = 15_000


@dataclass(frozen=True)
class Shape:
    # insert, update or delete
    kind: str
    operations: int

    def __str__(self) -> str:
        return f"{self.kind}-{self.operations}"

    def statement(self, number: int) -> dict[str, object]:
        if self.kind == "insert":
            return DOCUMENTS[number % len(DOCUMENTS)]
        if self.kind == "update":
            return {"q": {"_id": number}, "u": {"$inc": {"n": 1}}}
        return {"q": {"_id": STORED_DOCUMENTS + number}, "limit": 1}

    def messages(self, **options: object) -> list[bytes]:
        field = "documents" if self.kind == "insert" else f"{self.kind}s"
        messages = []
        for variant in range(min(MAX_VARIANTS, STORED_DOCUMENTS // self.operations)):
            statements = [self.statement(variant * self.operations + n) for n in range(self.operations)]
            command = {self.kind: COLLECTION, **options, **DURABLE, "$db": HEAVY, field: statements}
            messages.append(wire.frame(bson.encode(command)))
        return messages


SHAPES = {
    str(shape): shape
    for shape in (Shape(kind, count) for kind in ("insert", "update", "delete") for count in (1, 30, 100, 4000))
}


@dataclass
class Rates:
    """Requests per second."""

    peak: float
    sent: float
    completed: float


@dataclass
class Recovery:
    peak: float
    # The rate of new requests during the burst.
    sent: float
    # None if the cluster has not recovered within OBSERVED_SECONDS.
    seconds: int | None


def fill(db: Database) -> None:
    """Stores the documents that updates change."""
    for first in range(0, STORED_DOCUMENTS, len(DOCUMENTS)):
        db.insert([{"_id": first + n, **document} for n, document in enumerate(DOCUMENTS)])


class Target:
    """A node's port, and the processes whose memory is watched."""

    def __init__(self, port: int, pids: list[int]) -> None:
        self.port = port
        self.pids = pids
        self.peak_mib = 0.0
        self.sampled = 0.0

    def sample_memory(self) -> None:
        if time.monotonic() > self.sampled + MEMORY_INTERVAL_SECONDS:
            self.sampled = time.monotonic()
            self.peak_mib = max(self.peak_mib, *(processes.memory_mib(pid, "RssAnon") for pid in self.pids))

    @contextlib.contextmanager
    def load(self, messages: list[bytes], patience: Patience) -> Iterator[Load]:
        with contextlib.closing(Load(self.port, messages, patience, self.sample_memory)) as load:
            yield load
            load.drain()

    def peak_rate(self, shape: Shape, messages: list[bytes]) -> float:
        clients = min(256, max(4, 6400 // shape.operations))
        start = time.monotonic()
        with self.load(messages, Patience()) as load:
            load.closed_loop(clients, PEAK_SECONDS)

        ends = [request.end for request in load.requests if request.end]
        if not ends:
            raise Failed(f"no request of the shape {shape} succeeded")
        return len(ends) / (max(ends) - start)

    def overload(self, shape: Shape, is_retryable: bool, seconds: float) -> Rates:
        """The peak is the mean of those before and after the overload."""
        session = {"lsid": {"id": bson.Binary(SESSION, 4)}, "txnNumber": bson.Int64(int.from_bytes(NUMBER, "little"))}
        options = session if is_retryable else {}
        untimed = shape.messages(**options)
        before = self.peak_rate(shape, untimed)

        with self.load(shape.messages(**options, maxTimeMS=DEADLINE_SECONDS * 1000), Patience()) as load:
            # Queues have their final length only after the first deadlines have passed.
            start = time.monotonic() + 1.5 * DEADLINE_SECONDS
            load.open_loop(FACTOR * before, 1.5 * DEADLINE_SECONDS + seconds)

        sent = sum(request.start >= start for request in load.requests)
        ends = (one.end for one in load.requests if one.end and one.end - one.start <= DEADLINE_SECONDS)
        completed = sum(start <= end < start + seconds for end in ends)
        return Rates((before + self.peak_rate(shape, untimed)) / 2, sent / seconds, completed / seconds)

    def burst(self, shape: Shape) -> Recovery:
        """The server learns of a client's timeout only when the connection closes."""
        messages = shape.messages()
        peak = self.peak_rate(shape, messages)

        with self.load(messages, IMPATIENT) as load:
            load.open_loop(FACTOR * peak, BURST_SECONDS)
            sent = len(load.requests) / BURST_SECONDS

            # The requests of each second since the burst.
            seconds: list[list[Request]] = []
            # Those of the latest one may still be in flight.
            while len(seconds) < OBSERVED_SECONDS and len(seconds) - recovery_time(seconds[:-1]) <= STABLE_SECONDS:
                first = len(load.requests)
                load.open_loop(NORMAL_LOAD * peak, 1)
                seconds.append(load.requests[first:])

        recovery = recovery_time(seconds)
        return Recovery(peak, sent, recovery if recovery < OBSERVED_SECONDS else None)

    def failures_beside_disconnects(self, seconds: float) -> tuple[int, int]:
        """Returns the failed requests of patient loaders, and all of them. Each second, another loader disconnects."""
        messages = Shape("insert", LOADED_DOCUMENTS).messages()

        def disconnect() -> None:
            end = time.monotonic() + seconds - 1
            while time.monotonic() < end:
                time.sleep(1)
                with socket.create_connection((HOST, self.port)) as client, client.makefile("rb") as replies:
                    # Without a password, the node can identify only a client that is still connected.
                    client.sendall(wire.message(HEAVY, {"count": "other"}))
                    wire.receive(replies)
                    client.sendall(messages[0])

        with ThreadPoolExecutor(1) as pool, self.load(messages, Patience()) as load:
            disconnects = pool.submit(disconnect)
            load.closed_loop(LOADERS, seconds)
        disconnects.result()
        return sum(request.end is None for request in load.requests), len(load.requests)


def recovery_time(seconds: list[list[Request]]) -> int:
    """The number of seconds up to the last one in which too few requests have succeeded at their first attempt."""

    def is_healthy(requests: list[Request]) -> bool:
        return sum(bool(one.end) and not one.failed_attempts for one in requests) >= HEALTHY_SHARE * len(requests)

    return max((number + 1 for number, requests in enumerate(seconds) if not is_healthy(requests)), default=0)
