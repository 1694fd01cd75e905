"""Throwaway servers on loopback: a JettraDB node and a mongod."""
from __future__ import annotations

import contextlib
import http.client
import json
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

START_SECONDS = 120


class Rejected(Exception):
    """A server rejected a statement as invalid."""


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


@contextlib.contextmanager
def serve(command: Sequence[str], directory: str, port: int) -> Iterator[int]:
    """Runs a server until the block ends. Yields its process id once the port accepts connections."""
    log = Path(directory, "server.log")
    with log.open("wb") as output:
        process = subprocess.Popen(command, cwd=directory, stdout=output, stderr=output)
    try:
        deadline = time.monotonic() + START_SECONDS
        while True:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), timeout=1):
                break
            if process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"{command[0]} did not start:\n{log.read_text()[-2000:]}")
            time.sleep(0.1)
        yield process.pid
    finally:
        process.kill()
        process.wait()


class Node:
    """A client of one JettraDB node. Commands use the database `t`."""

    def __init__(self, port: int, pid: int) -> None:
        self.pid = pid
        self.port = port
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=660)

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """Returns the status and the decoded response. A body of bytes is sent as it is."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        self.connection.request(method, path, data)
        response = self.connection.getresponse()
        return response.status, json.loads(response.read())

    def post(self, path: str, body: Any = None) -> Any:
        status, result = self.request("POST", path, body)
        if status in (400, 409):
            raise Rejected(result["error"]["message"])
        if status != 200:
            raise RuntimeError(f"{path}: {status} {result}")
        return result

    def command(self, text: str, options: str = "") -> Any:
        return self.post(f"/api/command?db=t&timeout=600{options}", {"command": text})

    def replace(self, collection: str, documents: Sequence[Any]) -> None:
        """Replaces the documents of a collection and keeps its indexes."""
        self.command(f"db.{collection}.deleteMany({{}})")
        for start in range(0, len(documents), 1000):
            self.post(f"/api/docs?db=t&col={collection}", documents[start : start + 1000])


@contextlib.contextmanager
def jettra(program: str, settings: dict[str, Any] | None = None) -> Iterator[Node]:
    port = free_port()
    config = {**(settings or {}), "Host": "127.0.0.1", "Port": port, "distributed": False}
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "config.json").write_text(json.dumps(config))
        with serve([str(Path(program).resolve())], directory, port) as pid:
            node = Node(port, pid)
            deadline = time.monotonic() + START_SECONDS
            while node.request("GET", "/api/dbs")[0] != 200:
                if time.monotonic() > deadline:
                    raise RuntimeError("the node did not become ready")
                time.sleep(0.1)
            with contextlib.closing(node.connection):
                yield node


@contextlib.contextmanager
def mongod(program: str, *flags: str) -> Iterator[int]:
    """Yields the port of a new mongod."""
    port = free_port()
    with tempfile.TemporaryDirectory() as directory:
        options = ["--bind_ip", "127.0.0.1", "--port", str(port), "--nounixsocket", "--wiredTigerCacheSizeGB", "0.25"]
        with serve([program, "--dbpath", directory, *options, *flags], directory, port):
            yield port
