"""MongoDB, etcd and PostgreSQL for `run`."""

from __future__ import annotations

import json
import os
import re
import subprocess
from typing import Any

import clusters
import processes
from system import NODES, System, address, start_relay


class MongoDB(System):
    """A replica set whose first member is always the primary. `delay_ms` applies between the members only."""

    name = "MongoDB"
    protocols = ("mongo",)
    # Diagnostics and the log of slow operations would take CPU time from the load.
    OPTIONS = "--quiet --slowms 60000 --setParameter diagnosticDataCollectionEnabled=false --nounixsocket".split()
    # The election timeout must exceed the time for which the members are suspended.
    SETTINGS = {"electionTimeoutMillis": 3_600_000, "heartbeatTimeoutSecs": 3600, "chainingAllowed": False}

    def __init__(self, program: str, generator: str, delay_ms: int = 0) -> None:
        self.program, self.generator = program, generator
        self.delay_ms = delay_ms
        self.relays: list[subprocess.Popen[bytes]] = []
        self.version = clusters.version(program).replace("db version v", "MongoDB ")
        self.nodes: list[subprocess.Popen[bytes]] = []

    def start(self, folder: str) -> None:
        self.first_port: int = clusters.free_ports(2 * len(NODES))
        ports = [self.port(node) + (len(NODES) if self.delay_ms else 0) for node in NODES]
        for node in NODES:
            if self.delay_ms:
                self.relays.append(start_relay(self.generator, ports[node], self.port(node), self.delay_ms))
            os.makedirs(f"{folder}/{node}")
            command = [self.program, "--replSet", "bench", "--bind_ip", "127.0.0.1", "--port", str(self.port(node))]
            command += ["--dbpath", f"{folder}/{node}", "--logpath", f"{folder}/{node}.log", *self.OPTIONS]
            self.nodes.append(subprocess.Popen(command, stdout=subprocess.DEVNULL, start_new_session=True))
        for node in NODES:
            clusters.wait_for("a member of MongoDB", lambda node=node: self.admin({"ping": 1}, node))
        members = [{"_id": node, "host": address(ports[node]), "priority": int(node == 0)} for node in NODES]
        config = {"_id": "bench", "members": members, "settings": self.SETTINGS}
        clusters.wait_for("the replica set of MongoDB", lambda: self.admin({"replSetInitiate": config}))
        # With the long timeout, the first election does not start by itself.
        clusters.wait_for("the primary of MongoDB", lambda: self.admin({"replSetStepUp": 1}))
        self.leader()

    def admin(self, command: dict[str, Any], node: int = 0) -> dict[str, Any]:
        """Returns the reply to a command, or an empty dictionary if it failed."""
        arguments = [self.generator, "admin", address(self.port(node)), json.dumps(command)]
        return json.loads(subprocess.run(arguments, capture_output=True, timeout=60, check=False).stdout or "{}")

    def leader(self) -> int:
        # A write that every member acknowledges shows that both secondaries are replicating again.
        note = {"appendOplogNote": 1, "data": {"bench": 1}, "writeConcern": {"w": len(NODES), "wtimeout": 5000}}
        clusters.wait_for("the secondaries of MongoDB", lambda: self.admin(note))
        return 0

    def port(self, node: int, protocol: str = "mongo") -> int:
        return self.first_port + node

    def pids(self) -> list[int]:
        return [node.pid for node in self.nodes]

    def stop(self) -> None:
        for process in self.nodes + self.relays:
            process.kill()
            process.wait()


class Etcd(System):
    name = "etcd"
    protocols = ("etcd",)

    def __init__(self, program: str) -> None:
        self.cluster = clusters.Etcd(program)
        self.version = self.cluster.version.replace(" Version:", "")

    def start(self, folder: str) -> None:
        self.cluster.start(folder)

    def leader(self) -> int:
        return self.cluster.urls.index(clusters.wait_for("a leader of etcd", self.cluster.leader))

    def port(self, node: int, protocol: str) -> int:
        return self.cluster.port + node

    def pids(self) -> list[int]:
        return self.cluster.nodes

    def stop(self) -> None:
        self.cluster.stop()


class Postgres(System):
    name = "PostgreSQL"
    protocols = ("postgres",)

    def __init__(self) -> None:
        self.cluster = clusters.Postgres()
        self.version = f"PostgreSQL {self.cluster.version.split()[2]}"

    def start(self, folder: str) -> None:
        self.cluster.start(folder)

    def leader(self) -> int:
        self.cluster.wait_until_ready()
        return 0

    def port(self, node: int, protocol: str) -> int:
        return self.cluster.port + node

    def pids(self) -> list[int]:
        return self.cluster.nodes

    def memory_mb(self) -> list[float]:
        """Adds up proportional set sizes, because the processes of a node share most of their memory."""
        return [sum(map(proportional_mb, processes.family(main))) for main in self.cluster.mains()]

    def stop(self) -> None:
        self.cluster.stop()


def proportional_mb(pid: int) -> float:
    found = re.search(r"^Pss:\s+(\d+)", processes.read(f"/proc/{pid}/smaps_rollup"), re.MULTILINE)
    return int(found[1]) / 1024 if found else 0
