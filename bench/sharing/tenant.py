"""The light tenant: reads and writes by id at a fixed rate, each timed from when it was due."""

from __future__ import annotations

import contextlib
import math
import multiprocessing
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from multiprocessing.connection import Connection

from launcher import Failed

from .database import Database

# Half of them are reads.
REQUESTS_PER_SECOND = 200
PERIOD_MS = 80


@dataclass
class Latencies:
    reads_ms: list[float] = field(default_factory=list)
    writes_ms: list[float] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)


class Tenant:
    """Runs in its own process, so that it never waits for the heavy client's interpreter lock."""

    def __init__(self, read_port: int, write_port: int, database: str, round_trip_ms: int) -> None:
        # Distant nodes need more connections for the same rate.
        self.pairs = math.ceil((PERIOD_MS + 2 * round_trip_ms) * REQUESTS_PER_SECOND / 2000)
        self.connections = [Database(port, database) for port in [read_port, write_port] * self.pairs]
        self.connections[1].insert([{"_id": f"tenant{pair}", "n": 0} for pair in range(self.pairs)])
        self.latencies = Latencies()
        self.end = math.inf

    def close(self) -> None:
        for connection in self.connections:
            connection.close()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """After the block, `latencies` has every request that became due during it."""
        ours, theirs = multiprocessing.Pipe()
        process = multiprocessing.get_context("fork").Process(target=self.serve, args=[theirs])
        process.start()
        theirs.close()

        try:
            ours.recv()
            yield
            ours.send(time.monotonic())
            self.latencies = ours.recv()
        except EOFError as error:
            raise Failed("the tenant's process has exited") from error
        finally:
            process.kill()
            process.join()

    def serve(self, parent: Connection) -> None:
        start = time.monotonic() + 0.05
        with ThreadPoolExecutor(len(self.connections)) as pool:
            threads = [pool.submit(self.send_requests, number, start) for number in range(len(self.connections))]
            sleep_until(start)
            parent.send("started")
            self.end = parent.recv()

        for thread in threads:
            thread.result()
        parent.send(self.latencies)

    def send_requests(self, number: int, start: float) -> None:
        db = self.connections[number]
        pair, is_writer = divmod(number, 2)
        key = f"tenant{pair}"
        times = self.latencies.writes_ms if is_writer else self.latencies.reads_ms

        due = start + number / REQUESTS_PER_SECOND
        sleep_until(due)
        while due < self.end:
            try:
                if not (db.update({"_id": key}, {"$inc": {"n": 1}}) if is_writer else db.find(key)):
                    raise Failed(f"{key} is missing")
            except Failed as error:
                self.latencies.errors.append(str(error))
            times.append((time.monotonic() - due) * 1000)

            due += len(self.connections) / REQUESTS_PER_SECOND
            sleep_until(due)


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))
