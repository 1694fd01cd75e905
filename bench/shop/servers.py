"""Starts JettraDB and MongoDB, and reads their CPU time."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import processes
from launcher import DEFAULT, Launch, Mongod, Node, free_ports, wait_until
from peers import MongoDB

from .client import Client
from .data import Document

# By default, a debug build of MongoDB spills even a small `$group` to disk, at over ten times the cost.
FORCED_SPILLING = "internalQuerySlotBasedExecutionHashAggIncreasedSpilling"


@dataclass
class Server:
    name: str
    process: Node | Mongod
    client: Client
    # CPU seconds per second without requests.
    idle_rate: float = 0

    def cpu_seconds(self) -> float:
        """A clock that advances with the server's CPU time beyond its idle use."""
        # The kernel accounts for a running thread only at a tick or when the thread blocks.
        time.sleep(0.002)
        return processes.precise_seconds(self.process.pid) - self.idle_rate * time.monotonic()

    def measure_idle_rate(self) -> None:
        """Takes the quieter of two whole seconds, because most periodic tasks run once per second."""
        rates = []
        for _ in range(2):
            cpu, began = processes.precise_seconds(self.process.pid), time.monotonic()
            time.sleep(1)
            rates.append((processes.precise_seconds(self.process.pid) - cpu) / (time.monotonic() - began))
        self.idle_rate = min(rates)

    def settle(self) -> None:
        """Waits for deferred work. JettraDB starts its last compactions after two quiet seconds."""
        if self.name == MongoDB.name:
            self.client.command({"fsync": 1, "$db": "admin"})
        else:
            time.sleep(2.5)
        processes.wait_until_idle([self.process.pid], limit=600)


@contextlib.contextmanager
def jettra(program: str, folder: Path, settings: Document, name: str = "JettraDB") -> Iterator[Server]:
    with Node(program, folder, settings) as node, contextlib.closing(Client(node.mongo_port)) as client:
        # A node closes a connection whose first request is late, and preparing a large data set takes long.
        client.command({"ping": 1})
        yield Server(name, node, client)


@contextlib.contextmanager
def mongodb(program: str, folder: Path, launch: Launch = DEFAULT, options: Sequence[str] = ()) -> Iterator[Server]:
    """A replica set of one member. Its stored configuration contains the port, so a directory keeps its port."""
    port_file = folder / "port"
    is_new = not port_file.exists()
    port = free_ports(1) if is_new else int(port_file.read_text())
    flags = ["--replSet", "bench", "--oplogSize", "990", *MongoDB.OPTIONS, *options]

    with Mongod(program, flags, folder, port, launch) as process, contextlib.closing(Client(port)) as client:
        if is_new:
            port_file.write_text(str(port))
            config = {"_id": "bench", "members": [{"_id": 0, "host": f"127.0.0.1:{port}"}]}
            client.command({"replSetInitiate": config, "$db": "admin"})
        wait_until("MongoDB has a primary", lambda: client.command({"hello": 1})["isWritablePrimary"])
        client.command({"setParameter": 1, "shutdownTimeoutMillisForSignaledShutdown": 0, "$db": "admin"})
        if client.command({"getParameter": "*", "$db": "admin"}).get(FORCED_SPILLING) == "inDebug":
            client.command({"setParameter": 1, FORCED_SPILLING: "never", "$db": "admin"})
        yield Server(MongoDB.name, process, client)
