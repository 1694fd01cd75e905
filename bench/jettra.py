"""JettraDB for `run`. It starts the nodes itself, because `jettra-server demo` cannot put relays between them."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import secrets
import statistics
import subprocess
import time

import clusters
from system import NODES, System, address, start_relay

# A node's ports, as offsets from the cluster's first port.
OFFSETS = {"http": 0, "mongo": 3, "relay": 6}


class Jettra(System):
    """Three nodes with default settings. With `delay_ms`, they reach each other through relays; clients never do."""

    def __init__(self, name: str, server: str, generator: str, delay_ms: int = 0) -> None:
        self.name, self.server, self.generator, self.delay_ms = name, server, generator, delay_ms
        self.version = clusters.version(server)
        usage = subprocess.run([server, "--help"], capture_output=True, text=True, check=True).stdout
        self.protocols = ("http", "mongo") if "--mongo-port" in usage else ("http",)
        # Nodes do not exchange a generated secret through a relay.
        self.environment = {**clusters.ENVIRONMENT, "JETTRA_CLUSTER_SECRET": secrets.token_hex(16)}
        # The prefix of each node's command line.
        self.launcher: list[str] = []
        self.nodes: list[subprocess.Popen[bytes]] = []
        self.relays: list[subprocess.Popen[bytes]] = []

    def start(self, folder: str) -> None:
        self.first_port: int = clusters.free_ports(len(NODES) * len(OFFSETS))
        for node in NODES:
            self.start_node(node, f"{folder}/{node}")
            clusters.wait_for(f"a node of {self.name}", lambda node=node: self.view(node))
        for node in NODES[1:]:
            clusters.wait_for(f"a member of {self.name}", lambda node=node: self.register(node))
        self.leader()
        if self.delay_ms:
            self.round_trip_ms = probe_ms(self.port(0, "relay")) - probe_ms(self.port(0, "http"))

    def start_node(self, node: int, folder: str) -> None:
        config = {
            "Host": "127.0.0.1",
            "Port": self.port(node, "http"),
            "AdvertiseUrl": self.advertised_url(node),
            "NodeID": f"node{node}",
            "distributed": True,
            "Bootstrap": node == 0,
        }
        if "mongo" in self.protocols:
            config["MongoPort"] = self.port(node, "mongo")
        os.makedirs(folder)
        with open(f"{folder}/config.json", "w", encoding="utf-8") as file:
            json.dump(config, file)
        if self.delay_ms:
            relay = start_relay(self.generator, self.port(node, "relay"), self.port(node, "http"), self.delay_ms)
            self.relays.append(relay)
        command = [*self.launcher, self.server]
        with open(f"{folder}.log", "wb") as log:
            self.nodes.append(
                subprocess.Popen(
                    command, cwd=folder, stdout=log, stderr=log, env=self.environment, start_new_session=True
                )
            )

    def url(self, node: int) -> str:
        return f"http://{address(self.port(node, 'http'))}"

    def advertised_url(self, node: int) -> str:
        return f"http://{address(self.port(node, 'relay'))}" if self.delay_ms else self.url(node)

    def view(self, node: int) -> dict[str, object]:
        return clusters.ask(f"{self.url(node)}/api/cluster")

    def register(self, node: int) -> bool:
        body = json.dumps({"url": self.advertised_url(node)}).encode()
        return bool(clusters.ask(f"{self.url(0)}/api/cluster/register", body))

    def leader(self) -> int:
        return int(clusters.wait_for(f"a leader of {self.name}", self.agreed_leader).removeprefix("node"))

    def agreed_leader(self) -> object:
        """Returns the leader's ID if every node reports it and three active voters."""
        leaders = set()
        for view in map(self.view, NODES):
            quorum = view.get("quorum")
            is_complete = isinstance(quorum, dict) and quorum["active"] == len(NODES)
            leaders.add(view.get("leaderId") if is_complete else None)
        return leaders.pop() if len(leaders) == 1 else None

    def port(self, node: int, protocol: str) -> int:
        return self.first_port + OFFSETS[protocol] + node

    def pids(self) -> list[int]:
        return [node.pid for node in self.nodes]

    def stop(self) -> None:
        for process in self.nodes + self.relays:
            process.kill()
            process.wait()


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
