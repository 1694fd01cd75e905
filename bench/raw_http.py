"""A minimal HTTP client for prebuilt requests, which takes little CPU time."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Iterable

from launcher import HOST, Failed


def request(method: str, path: str, body: bytes = b"", headers: str = "") -> bytes:
    return f"{method} {path} HTTP/1.1\r\nhost: {HOST}\r\n{headers}content-length: {len(body)}\r\n\r\n".encode() + body


class Client:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection((HOST, port), timeout=120)
        self.input = self.socket.makefile("rb")

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def receive(self) -> bytes:
        """Returns the body of a successful response."""
        status = self.input.readline()
        length = 0
        is_chunked = False
        while header := self.input.readline().strip():
            if header.lower().startswith(b"content-length:"):
                length = int(header.partition(b":")[2])
            is_chunked |= header.endswith(b": chunked")

        body = self.read_chunks() if is_chunked else self.input.read(length)
        if not status.startswith(b"HTTP/1.1 2"):
            raise Failed(f"{status!r} {body[:300]!r}")
        return body

    def read_chunks(self) -> bytes:
        chunks = []
        while length := int(self.input.readline(), 16):
            chunks.append(self.input.read(length))
            self.input.readline()
        self.input.readline()
        return b"".join(chunks)

    def exchange(self, data: bytes) -> bytes:
        self.socket.sendall(data)
        return self.receive()


def send_all(clients: list[Client], requests: Iterable[bytes]) -> int:
    """Keeps one request in flight per client. Returns the number of requests when all have succeeded."""
    sent = 0
    for data in requests:
        client = clients[sent % len(clients)]
        if sent >= len(clients):
            client.receive()
        client.socket.sendall(data)
        sent += 1

    for client in clients[:sent]:
        client.receive()
    return sent


def connect(port: int) -> contextlib.closing[Client]:
    return contextlib.closing(Client(port))
