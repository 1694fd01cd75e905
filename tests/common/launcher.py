"""Starts servers on loopback for the Python tests and the benchmarks, which import this file through symbolic links.

For shell scripts, `launcher.py SERVER` runs a cluster of one node in the current directory, prints its URL, and stops
it on SIGTERM.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import os
import secrets
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar

HOST = "127.0.0.1"
# Below the ports that Linux assigns to outgoing connections, so that a stopped server's port stays free.
PORTS = range(20_000, 32_000)
WAIT_SECONDS = 120
STOP_SECONDS = 30
# Without the variables that configure the user's own servers.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("JETTRA_", "ETCD_", "PG"))}

Settings = Mapping[str, Any]
Result = TypeVar("Result")
AnyServer = TypeVar("AnyServer", bound="Server")


class Failed(Exception):
    """A server that exited, a timeout, an error reply or a wrong result."""


def free_ports(count: int) -> int:
    """Returns the first of `count` consecutive unused ports."""
    for _ in range(1000):
        first = secrets.choice(PORTS[:-count])
        with contextlib.suppress(OSError):
            for port in range(first, first + count):
                socket.create_server((HOST, port)).close()
            return first
    raise Failed(f"{HOST} has no {count} consecutive free ports")


def is_listening(port: int) -> bool:
    with contextlib.suppress(OSError), socket.create_connection((HOST, port), timeout=1):
        return True
    return False


def wait_until(
    description: str, condition: Callable[[], Result | None], seconds: float = WAIT_SECONDS, pause: float = 0.02
) -> Result:
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failed(f"timed out after {seconds} s of waiting until {description}")
        time.sleep(pause)
    return result


@dataclass
class Endpoint:
    """An HTTP port. Each request has its own connection."""

    port: int
    # The file of the certificate authority, if the port requires TLS.
    ca: str | None = None
    admin_password: str | None = None

    @property
    def url(self) -> str:
        return f"{'https' if self.ca else 'http'}://{HOST}:{self.port}"

    def request(self, method: str, path: str, body: object = None, seconds: float = 30) -> tuple[int, str]:
        """Returns the status and the body of the response. A body other than bytes is sent as JSON."""
        connection = http.client.HTTPConnection(HOST, self.port, timeout=seconds)
        if self.ca:
            context = ssl.create_default_context(cafile=self.ca)
            connection = http.client.HTTPSConnection(HOST, self.port, timeout=seconds, context=context)

        headers = {}
        if self.admin_password:
            headers["Authorization"] = "Basic " + base64.b64encode(f"admin:{self.admin_password}".encode()).decode()

        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        with contextlib.closing(connection):
            connection.request(method, path, data, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def text(self, method: str, path: str, body: object = None, seconds: float = 30) -> str:
        status, text = self.request(method, path, body, seconds)
        if status >= 300:
            raise Failed(f"{method} {path}: {status} {text[:300]}")
        return text

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Returns the JSON of a successful response, which may take as long as a large backup."""
        return json.loads(self.text(method, path, body, seconds=7200))

    def probe(self, path: str, method: str = "GET", body: object = None) -> str | None:
        """Returns the body of a successful response, and None after any failure."""
        with contextlib.suppress(OSError, http.client.HTTPException, Failed):
            return self.text(method, path, body, seconds=5)
        return None

    def answers(self, path: str) -> bool:
        return self.probe(path) is not None

    def metric(self, name: str) -> float:
        """The sum of a metric's series, or one series if `name` includes its labels."""
        lines = self.text("GET", "/metrics").splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((name + " ", name + "{")))


@dataclass(frozen=True)
class Launch:
    """How a process is started."""

    # A program that runs the server, such as valgrind, with its arguments.
    prefix: Sequence[str] = ()
    environment: Mapping[str, str] = field(default_factory=ENVIRONMENT.copy)
    # Runs in the new process before the program starts.
    prepare: Callable[[], object] | None = None
    # In a session of its own, a process does not receive the terminal's Ctrl-C.
    has_own_session: bool = False


DEFAULT = Launch()
DETACHED = Launch(has_own_session=True)
# Lets variables such as JETTRA_STORAGE_ENGINE change a run.
INHERITING = Launch(environment=os.environ)


class Server:
    """A process that listens on `port`, and has its data and `server.log` in `folder`. It can be restarted.

    A `with` block starts it, waits until it is ready, and fails if it exits by itself. The end of the block stops it
    gracefully, or, without a `folder`, kills it and removes its temporary one.
    """

    def __init__(self, command: Sequence[str], port: int, folder: Path | None = None, launch: Launch = DEFAULT) -> None:
        self.command = [os.path.abspath(command[0]) if os.sep in command[0] else command[0], *command[1:]]
        self.port = port
        self.launch = launch
        self.process: subprocess.Popen[bytes] | None = None

        self.temporary = None
        if folder is None:
            self.temporary = tempfile.TemporaryDirectory()
            folder = Path(self.temporary.name)
        self.folder = folder.absolute()
        self.folder.mkdir(parents=True, exist_ok=True)
        self.log = self.folder / "server.log"

    @property
    def pid(self) -> int:
        assert self.process, "the server was not started"
        return self.process.pid

    def start(self) -> None:
        assert self.process is None or self.process.poll() is not None, "the server is running"
        if is_listening(self.port):
            raise Failed(f"port {self.port} is in use")

        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [*self.launch.prefix, *self.command],
                cwd=self.folder,
                stdout=log,
                stderr=log,
                env=self.launch.environment,
                preexec_fn=self.launch.prepare,
                start_new_session=self.launch.has_own_session,
            )

    def is_ready(self) -> bool:
        return is_listening(self.port)

    def wait_until_ready(self, seconds: float = WAIT_SECONDS) -> None:
        def check() -> bool:
            self.check_running()
            return self.is_ready()

        wait_until(f"{self.command[0]} is ready", check, seconds)

    def check_running(self) -> None:
        if self.process and self.process.poll() is not None:
            raise Failed(f"{self.command[0]} exited with {self.process.returncode}:\n{self.log_tail()}")

    def log_tail(self) -> str:
        return self.log.read_text(errors="replace")[-2000:] if self.process else ""

    def terminate(self, seconds: float = WAIT_SECONDS) -> None:
        """Stops the server gracefully, or raises `TimeoutExpired`."""
        if self.process:
            self.process.terminate()
            self.process.wait(seconds)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def freeze(self) -> None:
        """Suspends the process. Its connections stay open, as on a machine that hangs."""
        os.kill(self.pid, signal.SIGSTOP)

    def __enter__(self: AnyServer) -> AnyServer:
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self.__exit__)
            self.start()
            self.wait_until_ready()
            on_failure.pop_all()
        return self

    def __exit__(self, error: object, *_: object) -> None:
        try:
            if error is None:
                self.check_running()
            if not self.temporary:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    self.terminate(STOP_SECONDS)
        finally:
            self.kill()
            if self.temporary:
                self.temporary.cleanup()


class Node(Server):
    """A JettraDB node. By default it is standalone and serves both protocols. A setting of None is left out."""

    def __init__(
        self, program: str, folder: Path | None = None, settings: Settings | None = None, launch: Launch = DEFAULT
    ) -> None:
        settings = settings or {}
        port = settings.get("Port") or free_ports(2)
        super().__init__([os.path.abspath(program)], port, folder, launch)

        config = {"distributed": False, "MongoPort": port + 1, **settings, "Host": HOST, "Port": port}
        self.config: Settings = {key: value for key, value in config.items() if value is not None}
        file = self.folder / "config.json"
        file.touch(0o600)
        file.write_text(json.dumps(self.config))

        ca = str(Path(self.config["TlsCert"]).parents[1] / "ca.pem") if "TlsCert" in self.config else None
        self.http = Endpoint(port, ca, self.config.get("AdminPassword"))

    @property
    def mongo_port(self) -> int:
        return self.config["MongoPort"]

    def is_ready(self) -> bool:
        """Whether the node serves the administrator. One that waits to be registered only has to be alive."""
        if self.config["distributed"] and not self.config.get("Bootstrap") and not self.config.get("Peers"):
            return self.http.answers("/livez")
        return self.http.answers("/readyz") and self.http.answers("/api/dbs")

    def start_continuous_backup(self, **destination: str) -> None:
        """Waits for the first full backup and the archive. Without `to`, the members must share a `BackupDir`."""
        def has_begun() -> bool:
            status = self.http.call("GET", "/api/backup/schedule")
            return bool(status.get("last") and status.get("archivedRev"))

        self.http.call("PUT", "/api/backup/schedule", {"every": "1h", "continuous": True, **destination})
        wait_until("the archive has begun", has_begun)

    def wait_until_inactive(self, *members: Node) -> None:
        """Waits until this node reports the failure of the members."""
        def are_inactive() -> bool:
            statuses = {node["id"]: node["status"] for node in self.http.call("GET", "/api/cluster")["nodes"]}
            return all(statuses[member.config["NodeID"]] == "INACTIVE" for member in members)

        wait_until("the failures are detected", are_inactive)


class Mongod(Server):
    def __init__(
        self, program: str, flags: Sequence[str], folder: Path | None = None, port: int = 0, launch: Launch = DEFAULT
    ) -> None:
        self.mongo_port = port or free_ports(1)
        common = ["--dbpath", "data", "--bind_ip", HOST, "--port", str(self.mongo_port), "--nounixsocket"]
        super().__init__([program, *common, *flags], self.mongo_port, folder, launch)
        (self.folder / "data").mkdir(exist_ok=True)


class Cluster:
    """The voters `node0`, `node1`, ... in subfolders of `folder`, which run during a `with` block.

    With `has_relays`, the nodes reach each other at `relay_ports`, where the caller must forward connections.
    """

    def __init__(
        self,
        program: str,
        folder: Path,
        settings: Settings | None = None,
        launch: Launch = DETACHED,
        size: int = 3,
        has_relays: bool = False,
    ) -> None:
        first = free_ports(3 * size)
        self.relay_ports = [first + 2 * size + number for number in range(size) if has_relays]
        self.shared = {"distributed": True, "ClusterSecret": secrets.token_hex(16), **(settings or {})}

        self.nodes: list[Node] = []
        for number in range(size):
            own: dict[str, Any] = {"NodeID": f"node{number}", "Port": first + 2 * number}
            if has_relays:
                own["AdvertiseUrl"] = Endpoint(self.relay_ports[number]).url
            if number:
                own["Peers"] = [self.nodes[0].config.get("AdvertiseUrl", self.nodes[0].http.url)]
            elif self.shared["distributed"]:
                own["Bootstrap"] = True
            self.nodes.append(Node(program, folder / own["NodeID"], self.shared | own, launch))

    def pids(self) -> list[int]:
        return [node.pid for node in self.nodes]

    def leader(self) -> Node:
        """Waits until every node reports the same leader, and all voters as active."""

        def reported_by(node: Node) -> str | None:
            node.check_running()
            view = json.loads(node.http.probe("/api/cluster") or "{}")
            return view["leaderId"] if view.get("leaderId") and view["quorum"]["active"] == len(self.nodes) else None

        def agreed() -> Node | None:
            names = set(map(reported_by, self.nodes))
            return next((node for node in self.nodes if names == {node.config["NodeID"]}), None)

        return wait_until("the nodes agree on a leader", agreed)

    def __enter__(self) -> Cluster:
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self.__exit__)
            for node in self.nodes:
                node.start()
                node.wait_until_ready()
            if len(self.nodes) > 1:
                self.leader()
            on_failure.pop_all()
        return self

    def __exit__(self, _type: object, error: object, _traceback: object) -> None:
        for node in self.nodes:
            node.kill()
        if isinstance(error, Exception):
            for node in self.nodes:
                print(f"-- {node.folder.name}\n{node.log_tail()}", file=sys.stderr)


def issue_certificate(program: str, folder: Path) -> Path:
    """Returns a new certificate for HOST. `key.pem` is beside it, and `ca.pem` one level up."""
    subprocess.run([os.path.abspath(program), "certs", HOST], cwd=folder, check=True, stdout=subprocess.DEVNULL)
    return folder / "certs" / HOST / "cert.pem"


def main(program: str) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    settings = {"distributed": True, "Bootstrap": True, "NodeID": "node1", "MongoPort": None}
    with Node(program, Path.cwd(), settings, INHERITING) as node:
        print(node.http.url, flush=True)
        signal.pause()


if __name__ == "__main__":
    main(sys.argv[1])
