"""JettraDB as a `System`."""

from __future__ import annotations

import contextlib
import http.client
import statistics
import subprocess
import time
from pathlib import Path

import harness
import wire
from launcher import DETACHED, Cluster, wait_until
from system import System, relay


class Jettra(System):
    """Three nodes with default settings. With `delay_ms`, they reach each other through relays; clients never do."""

    def __init__(self, name: str, server: str, generator: str = "", delay_ms: int = 0) -> None:
        self.name = name
        self.server = server
        self.generator = generator
        self.delay_ms = delay_ms
        self.version = harness.version(server)
        self.launch = DETACHED

        has_mongo = b"--mongo-port" in subprocess.check_output([server, "--help"])
        self.protocols = ("http", "mongo") if has_mongo else ("http",)
        self.settings: dict[str, object] = {} if has_mongo else {"MongoPort": None}

    def start(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self.cluster = Cluster(self.server, folder, self.settings, self.launch, has_relays=self.delay_ms > 0)
        self.nodes = self.cluster.nodes
        for node, port in zip(self.nodes, self.cluster.relay_ports):
            cleanup.enter_context(relay(self.generator, port, node.port, self.delay_ms))

        cleanup.enter_context(self.cluster)
        if self.delay_ms:
            self.round_trip_ms = probe_ms(self.cluster.relay_ports[0]) - probe_ms(self.nodes[0].port)

    def resume(self) -> None:
        super().resume()

        # Just after a suspension, a node can know its leader and still refuse drivers. The generator does not retry.
        if "mongo" in self.protocols:
            ports = [node.mongo_port for node in self.cluster.nodes]
            wait_until("the nodes accept drivers", lambda: all(map(wire.accepts_handshake, ports)))

    def leader(self) -> int:
        return self.nodes.index(self.cluster.leader())

    def port(self, node: int, protocol: str) -> int:
        return self.cluster.nodes[node].mongo_port if protocol == "mongo" else self.nodes[node].port


def probe_ms(port: int) -> float:
    """Returns the median time of a liveness probe."""
    times = []
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=5)) as connection:
        for _ in range(11):
            start = time.monotonic()
            connection.request("GET", "/livez")
            connection.getresponse().read()
            times.append((time.monotonic() - start) * 1000)
    return statistics.median(times)
