"""Measures one heavy client on one system, in a new collection with one index."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import processes
from jettra import Jettra
from system import NODES, System

from . import overload
from .database import HEAVY, Database
from .heavy import Call, Heavy
from .tenant import Latencies, Tenant

LIGHT = "light"


@dataclass
class Sample:
    heavy_rate: float
    tenant: Latencies
    elections: int


class Run:
    def __init__(self, system: System, round_trip_ms: int, seconds: float, follower_reads: bool) -> None:
        self.round_trip_ms = round_trip_ms
        self.seconds = seconds
        self.pids = system.pids()

        processes.wait_until_idle(system.pids(), limit=2, interval=0.3)
        leader = system.leader()
        self.http = system.cluster.nodes[leader].http if isinstance(system, Jettra) else None
        self.port = system.port(leader, "mongo")
        # MongoDB's secondaries accept no writes, so its primary takes their place.
        self.follower_port = system.port((leader + 1) % len(NODES), "mongo") if self.http else self.port
        self.read_port = self.follower_port if follower_reads else self.port
        self.first_term = self.term()

    def term(self) -> int:
        """MongoDB's replica set is configured to hold no elections."""
        return int(self.http.metric("jettra_raft_term")) if self.http else 0

    @contextlib.contextmanager
    def collection(self) -> Iterator[Database]:
        with contextlib.closing(Database(self.port)) as db:
            db.index("k")
            yield db

    def measure(self, heavy: Heavy, placement: str) -> Sample:
        tenant_database = HEAVY if placement == "same" else LIGHT
        with (
            self.collection() as db,
            contextlib.closing(Tenant(self.read_port, self.port, tenant_database, self.round_trip_ms)) as tenant,
        ):
            call = heavy.prepare(db, self.http)
            with contextlib.nullcontext() if placement == "alone" else tenant.running():
                rate = self.repeat(call, heavy)
        return Sample(rate, tenant.latencies, self.term() - self.first_term)

    def repeat(self, call: Call, heavy: Heavy) -> float:
        """Returns the units of work per second. Calls that have started run to their end."""
        start = time.monotonic()

        def client(_number: int) -> int:
            units = 0
            with contextlib.closing(Database(self.port)) as db:
                while time.monotonic() < start + self.seconds and (done := call(db)) is not None:
                    units += done
            return units

        with ThreadPoolExecutor(heavy.connections) as pool:
            return sum(pool.map(client, range(heavy.connections))) / (time.monotonic() - start)

    @contextlib.contextmanager
    def warmed(self) -> Iterator[None]:
        """Fills the collection, and writes to it until checkpoints and compaction have begun."""
        with self.collection() as db:
            overload.fill(db)
            for shape in (overload.SHAPES["insert-100"], overload.SHAPES["update-100"]):
                self.target().peak_rate(shape, shape.messages())
            yield

    def target(self, through_follower: bool = False) -> overload.Target:
        """Waits until the work of earlier measurements has ended."""
        processes.wait_until_idle(self.pids, limit=3, interval=0.2)
        return overload.Target(self.follower_port if through_follower else self.port, self.pids)
