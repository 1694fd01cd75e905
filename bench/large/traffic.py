"""The clients: a bulk load, requests at full speed, and light traffic that records its latency."""

from __future__ import annotations

import contextlib
import itertools
import random
import re
import selectors
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import bson
import processes
import wire
from launcher import Failed
from shop.client import Client

from . import orders

LOADERS = 3
LIGHT_RATE = 60
ONE_MODIFIED = b"\x10nModified\0\x01\0\0\0"


def connect(port: int) -> contextlib.closing[Client]:
    client = Client(port)
    client.socket.settimeout(7_200)
    return contextlib.closing(client)


def written_bytes(pid: int) -> int:
    return int(re.findall(r"^write_bytes: (\d+)", processes.read(f"/proc/{pid}/io"), re.MULTILINE)[0])


@dataclass
class Load:
    errors: int = 0
    latencies: list[float] = field(default_factory=list)

    def run(self, port: int, collection: str, batches: range) -> None:
        """Inserts the batches from several connections, slightly out of order. Nothing is retried."""
        remaining = iter(batches)
        orders.bodies()

        def send(_: int) -> None:
            with connect(port) as client:
                for batch in remaining:
                    request = client.encode(orders.insert(collection, batch) | client.write_options(True))
                    began = time.monotonic()
                    try:
                        next(client.replies(request))
                    except Failed as error:
                        self.errors += 1
                        print(f"batch {batch}: {error}", file=sys.stderr)
                    self.latencies.append(time.monotonic() - began)

        with ThreadPoolExecutor(LOADERS) as pool:
            list(pool.map(send, range(LOADERS)))


def receive_one_order(client: Client) -> None:
    """Reads a reply, which must return or modify one order."""
    reply = wire.receive(client.input)
    if len(reply) // orders.ORDER_BYTES != 1 and (ONE_MODIFIED not in reply or b"errmsg" in reply):
        raise Failed(str(bson.decode(reply))[:300])


def saturate(port: int, request: orders.Request, ids: Iterator[int], clients: int, seconds: float) -> int:
    """Keeps one request in flight per client until the time or the ids run out. Returns the number of replies."""
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        ready = [stack.enter_context(connect(port)) for _ in range(clients)]
        for client in ready:
            selector.register(client.socket, selectors.EVENT_READ, client)

        end = time.monotonic() + seconds
        sent = received = 0
        while True:
            for client, n in zip(ready if time.monotonic() < end else [], ids):
                client.socket.sendall(client.encode(request(n)))
                sent += 1
            if received == sent:
                return received

            ready = [key.data for key, _ in selector.select(60)]
            if not ready:
                raise Failed("no reply within a minute")
            for client in ready:
                receive_one_order(client)
            received += len(ready)


def uniform(count: int) -> Iterator[int]:
    return (random.randrange(count) for _ in itertools.count())


def p99(latencies: list[float]) -> float:
    return sorted(latencies)[len(latencies) * 99 // 100]


def beside(port: int, hot: list[int], work: Callable[[], object]) -> tuple[float, list[list[float]]]:
    """Runs `work` beside light traffic. Returns its duration, and the latencies of the queries and of the updates."""
    done = threading.Event()

    def send(request: orders.Request) -> list[float]:
        latencies: list[float] = []
        with connect(port) as client:
            while not latencies or not done.wait(random.uniform(0, 2 / LIGHT_RATE) - latencies[-1]):
                message = client.encode(request(random.choice(hot)))
                began = time.monotonic()
                client.socket.sendall(message)
                receive_one_order(client)
                latencies.append(time.monotonic() - began)
        return latencies

    with ThreadPoolExecutor() as pool:
        results = pool.map(send, [orders.query, orders.update])
        try:
            seconds = timed(work)
        finally:
            done.set()
        return seconds, list(results)


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began
