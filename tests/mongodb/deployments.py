"""Throwaway deployments on loopback: a JettraDB cluster and MongoDB."""
from __future__ import annotations

import contextlib
import json
import os
import signal
import tempfile
import urllib.parse
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

import degraded
import pymongo
import servers
from launcher import HOST, INHERITING, Cluster, Endpoint, issue_certificate, wait_until

# Needs percent-encoding in a URI.
PASSWORD = "correct:horse@9"
VARIABLE = "MONGODB_DEPLOYMENT"


@dataclass
class Deployment:
    """The addresses and credentials of a running deployment."""

    ports: list[int]
    http_ports: list[int] = field(default_factory=list)
    # The file of the certificate authority. If set, the deployment requires TLS and a password.
    ca: str | None = None
    # The process id of each JettraDB node, by node id.
    pids: dict[str, int] = field(default_factory=dict)

    def uri(self, node: int | None = None, user: str | None = "admin", password: str = PASSWORD) -> str:
        """A connection string for all nodes, or for one. Node numbers wrap around."""
        ports = self.ports if node is None else [self.ports[node % len(self.ports)]]
        hosts = ",".join(f"{HOST}:{port}" for port in ports)
        if self.ca is None:
            return f"mongodb://{hosts}/"
        login = f"{user}:{urllib.parse.quote(password)}@" if user else ""
        return f"mongodb://{login}{hosts}/?authSource=admin&tls=true&tlsCAFile={urllib.parse.quote(self.ca, safe='')}"

    def http(self, method: str, path: str, body: Any = None, node: int = 0) -> tuple[int, str]:
        """Calls JettraDB's HTTP API as the administrator. Returns the status and the body of the response."""
        return Endpoint(self.http_ports[node], self.ca, self.ca and PASSWORD).request(method, path, body)

    def kill_leader(self) -> None:
        """Sends SIGKILL to the leader. All nodes must be running."""
        def leader() -> str | None:
            return json.loads(self.http("GET", "/api/cluster")[1]).get("leaderId")

        wait_until("there is a leader", lambda: leader() in self.pids)
        os.kill(self.pids[leader()], signal.SIGKILL)

    def environment(self) -> dict[str, str]:
        """The environment in which a test process finds this deployment."""
        nodes = " ".join(self.uri(node) for node in range(3))
        return {**os.environ, VARIABLE: json.dumps(asdict(self)), "MONGODB_URI": self.uri(), "MONGODB_NODE_URIS": nodes}

    @staticmethod
    def from_environment() -> Deployment:
        return Deployment(**json.loads(os.environ[VARIABLE]))


@contextlib.contextmanager
def jettra(program: str, size: int = 3, secure: bool = False, **settings: Any) -> Iterator[Deployment]:
    """Runs a cluster until the block ends. If the block raises, prints the end of each node's log."""
    with restartable_jettra(program, size, secure, **settings) as (deployment, _):
        yield deployment


@contextlib.contextmanager
def restartable_jettra(
    program: str, size: int = 3, secure: bool = False, **settings: Any
) -> Iterator[tuple[Deployment, Callable[[int], None]]]:
    """Like `jettra`, and also yields a function that restarts one node as the manual's rolling restart does."""

    def restart(number: int) -> None:
        node = cluster.nodes[number]
        wait_until("it is safe to stop", lambda: node.http.answers(f"/api/cluster/safe-to-stop?node=node{number}"))
        node.terminate()
        node.start()
        deployment.pids[f"node{number}"] = node.pid
        wait_until("the node is ready", lambda: node.http.answers("/readyz"))

    with tempfile.TemporaryDirectory() as root:
        if secure:
            settings |= {"TlsCert": str(issue_certificate(program, Path(root))), "AdminPassword": PASSWORD}

        if degraded.is_requested():
            running = degraded.cluster(program, Path(root), settings, size)
        else:
            running = Cluster(program, Path(root), {"distributed": size > 1, **settings}, INHERITING, size)

        with running as cluster:
            deployment = Deployment(
                ports=[node.mongo_port for node in cluster.nodes[:size]],
                http_ports=[node.port for node in cluster.nodes[:size]],
                ca=cluster.nodes[0].http.ca,
                pids={node.config["NodeID"]: node.pid for node in cluster.nodes},
            )
            yield deployment, restart


@contextlib.contextmanager
def mongod(*options: str) -> Iterator[Deployment]:
    with servers.mongod("mongod", *options) as port:
        yield Deployment([port])


@contextlib.contextmanager
def replica_set(*options: str) -> Iterator[Deployment]:
    """Runs `mongod` as a replica set of one member, which transactions and change streams need."""
    with mongod("--replSet", "reference", *options) as deployment:
        with pymongo.MongoClient(deployment.uri(), directConnection=True) as client:
            members = [{"_id": 0, "host": f"{HOST}:{deployment.ports[0]}"}]
            client.admin.command("replSetInitiate", {"_id": "reference", "members": members})
            wait_until("mongod is primary", lambda: client.admin.command("hello")["isWritablePrimary"])
        yield deployment
