"""Throwaway deployments on loopback: a JettraDB cluster and MongoDB."""
from __future__ import annotations

import base64
import contextlib
import http.client
import itertools
import json
import os
import secrets
import signal
import ssl
import subprocess
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

import pymongo
import servers

HOST = "127.0.0.1"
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
        port, headers = self.http_ports[node], {}
        if self.ca is None:
            connection = http.client.HTTPConnection(HOST, port, timeout=30)
        else:
            context = ssl.create_default_context(cafile=self.ca)
            connection = http.client.HTTPSConnection(HOST, port, timeout=30, context=context)
            headers["Authorization"] = "Basic " + base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
        with contextlib.closing(connection):
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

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


def wait_until(description: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + servers.START_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"timed out waiting until {description}")
        time.sleep(0.1)


def free_ports(count: int) -> list[int]:
    ports: set[int] = set()
    while len(ports) < count:
        ports.add(servers.free_port())
    return list(ports)


def is_formed(deployment: Deployment) -> bool:
    """Whether every node is ready and accepts the administrator."""
    requests = itertools.product(range(len(deployment.ports)), ("/readyz", "/api/dbs"))
    return all(deployment.http("GET", path, node=node)[0] == 200 for node, path in requests)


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

    def start(node: int) -> None:
        server = servers.serve([program], f"{root}/node{node}", deployment.http_ports[node])
        deployment.pids[f"node{node}"] = nodes.enter_context(server)

    def restart(node: int) -> None:
        def succeeds(path: str) -> bool:
            return deployment.http("GET", path, node=node)[0] == 200

        wait_until("the node is safe to stop", lambda: succeeds(f"/api/cluster/safe-to-stop?node=node{node}"))
        pid = deployment.pids[f"node{node}"]
        os.kill(pid, signal.SIGTERM)
        # `servers.serve` reaps the process.
        flags = os.WEXITED | os.WNOHANG | os.WNOWAIT
        wait_until("the node has exited", lambda: os.waitid(os.P_PID, pid, flags) is not None)
        start(node)
        wait_until("the node is ready", lambda: succeeds("/readyz"))

    with tempfile.TemporaryDirectory() as root, contextlib.ExitStack() as nodes:
        ports = free_ports(2 * size)
        deployment = Deployment(ports[:size], ports[size:])
        shared: dict[str, Any] = {"Host": HOST, "distributed": size > 1, "ClusterSecret": secrets.token_hex(16)}
        shared |= settings
        if secure:
            subprocess.run([program, "certs", HOST], cwd=root, check=True, stdout=subprocess.DEVNULL)
            deployment.ca = f"{root}/certs/ca.pem"
            shared |= {"TlsCert": f"{root}/certs/{HOST}/cert.pem", "AdminPassword": PASSWORD}
        first = f"{'https' if secure else 'http'}://{HOST}:{deployment.http_ports[0]}"
        try:
            for number, port in enumerate(deployment.ports):
                config = {**shared, "NodeID": f"node{number}", "Port": deployment.http_ports[number], "MongoPort": port}
                if size > 1:
                    config |= {"Peers": [first]} if number else {"Bootstrap": True}
                directory = Path(root, f"node{number}")
                directory.mkdir()
                (directory / "config.json").write_text(json.dumps(config))
                (directory / "config.json").chmod(0o600)
                start(number)
            wait_until("the cluster has formed", lambda: is_formed(deployment))
            yield deployment, restart
        except Exception:
            for log in sorted(Path(root).glob("*/server.log")):
                print(f"-- {log.parent.name}", *log.read_text().splitlines()[-10:], sep="\n")
            raise


@contextlib.contextmanager
def mongod(*options: str) -> Iterator[Deployment]:
    port = servers.free_port()
    with tempfile.TemporaryDirectory() as directory:
        common = ["--bind_ip", HOST, "--port", str(port), "--nounixsocket", "--wiredTigerCacheSizeGB", "0.25"]
        with servers.serve(["mongod", "--dbpath", directory, *common, *options], directory, port):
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
