"""Sends prebuilt writes over raw sockets from one thread, so that the nodes keep most of the cores."""

from __future__ import annotations

import collections
import itertools
import select
import socket
import time
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from launcher import HOST, Failed

MAX_CONNECTIONS = 4000
TICK_SECONDS = 0.002
MAX_DRAIN_SECONDS = 120

# A retryable request has these two values, which each connection replaces.
SESSION = b"<the session id>"
NUMBER = b"<number>"


@dataclass
class Request:
    start: float
    failed_attempts: int = 0
    # When it succeeded.
    end: float | None = None


@dataclass(eq=False)
class Connection:
    socket: socket.socket
    session: bytes = field(default_factory=lambda: uuid.uuid4().bytes)
    # The attempts that it has carried.
    number: int = 0
    request: Request | None = None
    unsent: memoryview | None = None
    reply: bytes = b""


@dataclass(frozen=True)
class Patience:
    """A client closes its connection after `seconds` without a reply. It repeats a failed attempt at once."""

    seconds: float = MAX_DRAIN_SECONDS
    attempts: int = 1


class Load:
    """Opens a connection whenever none is idle. A request fails if it would need more than `MAX_CONNECTIONS`."""

    def __init__(self, port: int, messages: Sequence[bytes], patience: Patience, on_tick: Callable[[], None]) -> None:
        self.port = port
        self.messages = itertools.cycle(messages)
        self.is_retryable = SESSION in messages[0]
        self.patience = patience
        self.on_tick = on_tick
        self.requests: list[Request] = []

        self.poller = select.epoll()
        self.connections: dict[int, Connection] = {}
        self.idle: list[Connection] = []
        # When each attempt is given up, with its connection and its number there.
        self.timeouts: collections.deque[tuple[float, Connection, int]] = collections.deque()

    def close(self) -> None:
        for connection in self.connections.values():
            connection.socket.close()
        self.poller.close()

    def in_flight(self) -> int:
        return len(self.connections) - len(self.idle)

    def open_loop(self, rate: float, seconds: float) -> None:
        """Starts requests at a fixed rate. If this process cannot keep up, it starts fewer."""
        due = time.monotonic()
        end = due + seconds
        while (now := time.monotonic()) < end:
            due = max(due, now - 0.1)
            while due <= now:
                due += 1 / rate
                self.start()
            self.poll()

    def closed_loop(self, clients: int, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for _ in range(clients - self.in_flight()):
                self.start()
            self.poll()

    def drain(self) -> None:
        end = time.monotonic() + MAX_DRAIN_SECONDS
        while self.in_flight():
            if time.monotonic() > end:
                raise Failed("requests have no reply two minutes after the load has ended")
            self.poll()

    def start(self) -> None:
        self.requests.append(Request(time.monotonic()))
        if self.in_flight() < MAX_CONNECTIONS:
            self.attempt(self.requests[-1])

    def attempt(self, request: Request) -> None:
        connection = self.idle.pop() if self.idle else self.connect()
        connection.request = request
        connection.number += 1
        self.timeouts.append((time.monotonic() + self.patience.seconds, connection, connection.number))

        message = next(self.messages)
        if self.is_retryable:
            number = connection.number.to_bytes(8, "little")
            message = message.replace(SESSION, connection.session, 1).replace(NUMBER, number, 1)
        self.send(connection, memoryview(message))

    def connect(self) -> Connection:
        connection = Connection(socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK))
        connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.socket.connect_ex((HOST, self.port))
        self.connections[connection.socket.fileno()] = connection
        self.poller.register(connection.socket, select.EPOLLIN)
        return connection

    def send(self, connection: Connection, data: memoryview) -> None:
        try:
            data = data[connection.socket.send(data) :]
        except BlockingIOError:
            pass
        except OSError:
            self.disconnect(connection)
            return

        if bool(data) != bool(connection.unsent):
            self.poller.modify(connection.socket, select.EPOLLOUT if data else select.EPOLLIN)
        connection.unsent = data

    def receive(self, connection: Connection) -> None:
        try:
            data = connection.socket.recv(1 << 16)
        except OSError:
            data = b""
        request = connection.request
        if not data or request is None:
            self.disconnect(connection)
            return

        reply = connection.reply + data
        if len(reply) < max(4, int.from_bytes(reply[:4], "little")):
            connection.reply = reply
            return

        connection.reply = b""
        connection.request = None
        self.idle.append(connection)
        if b"errmsg" in reply:
            self.retry(request)
        else:
            request.end = time.monotonic()

    def disconnect(self, connection: Connection) -> None:
        del self.connections[connection.socket.fileno()]
        connection.socket.close()

        request = connection.request
        connection.request = None
        if request is None:
            self.idle.remove(connection)
        else:
            self.retry(request)

    def retry(self, request: Request) -> None:
        request.failed_attempts += 1
        if request.failed_attempts < self.patience.attempts:
            self.attempt(request)

    def poll(self) -> None:
        # A retry may reuse the descriptor of a connection that has just been closed.
        ready = [self.connections[descriptor] for descriptor, _ in self.poller.poll(TICK_SECONDS)]
        for connection in ready:
            if connection.socket.fileno() < 0:
                continue
            if connection.unsent:
                self.send(connection, connection.unsent)
            else:
                self.receive(connection)

        now = time.monotonic()
        while self.timeouts:
            end, connection, number = self.timeouts[0]
            is_pending = connection.number == number and connection.request is not None
            if is_pending and end > now:
                break
            self.timeouts.popleft()
            if is_pending:
                self.disconnect(connection)
        self.on_tick()
