"""Throwaway servers on loopback: a JettraDB node and a mongod."""
from __future__ import annotations

import contextlib
import http.client
import json
import time
from collections.abc import Iterator, Sequence
from typing import Any

import launcher

SMALL_CACHE = ["--wiredTigerCacheSizeGB", "0.25"]
# A node closes a connection that is idle for 30 seconds.
MAX_IDLE_SECONDS = 5
NO_CHECKS = "&strict=false"


class Rejected(Exception):
    """A server rejected a statement as invalid."""

    def __init__(self, message: str, findings: Sequence[str] = ()) -> None:
        super().__init__(message)
        # Empty unless the checks of SQL rejected the statement.
        self.findings = findings


class Node:
    """A client of one JettraDB node. Commands use the database `t`."""

    def __init__(self, server: launcher.Node) -> None:
        self.pid = server.pid
        self.port = server.port
        self.mongo_port = server.mongo_port
        self.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=660)
        self.last_used = time.monotonic()

    def send(self, method: str, path: str, data: bytes | None) -> http.client.HTTPResponse:
        """Sends a request once, on a new connection if the previous one has been idle."""
        if time.monotonic() - self.last_used > MAX_IDLE_SECONDS:
            self.connection.close()
        self.last_used = time.monotonic()

        self.connection.request(method, path, data)
        return self.connection.getresponse()

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """Returns the status and the decoded response. A body of bytes is sent as it is."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        response = self.send(method, path, data)
        return response.status, json.loads(response.read())

    def post(self, path: str, body: Any = None) -> Any:
        status, result = self.request("POST", path, body)
        if status in (400, 409):
            raise Rejected(result["error"]["message"], result["error"].get("warnings", ()))
        if status != 200:
            raise RuntimeError(f"{path}: {status} {result}")
        return result

    def command(self, text: str, options: str = "") -> Any:
        return self.post(f"/api/command?db=t&timeout=600{options}", {"command": text})

    def recreate(self, collection: str) -> None:
        """Leaves an empty collection without indexes. A write must not have a missing one in its subquery."""
        self.command(f"db.{collection}.drop()")
        self.post("/api/cols", {"database": "t", "collection": collection})

    def replace(self, collection: str, documents: Sequence[Any]) -> None:
        """Replaces the documents of a collection and keeps its indexes."""
        self.command(f"db.{collection}.deleteMany({{}})")
        for start in range(0, len(documents), 1000):
            self.post(f"/api/docs?db=t&col={collection}", documents[start : start + 1000])


@contextlib.contextmanager
def jettra(program: str, settings: dict[str, Any] | None = None) -> Iterator[Node]:
    with launcher.Node(program, None, settings, launcher.INHERITING) as server:
        node = Node(server)
        with contextlib.closing(node.connection):
            yield node


@contextlib.contextmanager
def mongod(program: str, *flags: str) -> Iterator[int]:
    """Yields the port of a new mongod."""
    with launcher.Mongod(program, [*SMALL_CACHE, *flags]) as server:
        yield server.port
