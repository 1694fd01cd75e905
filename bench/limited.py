"""A standalone node with an optional memory limit, for `query-engine` and `scale`."""

from __future__ import annotations

import contextlib
import json
import os
import re
import resource
import socket
import subprocess
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import clusters
import processes
from wire import Failed


@dataclass
class Limit:
    name: str
    # Runs in the node's process before the program starts.
    enter: Callable[[], object]


@contextlib.contextmanager
def memory_limit(size: int, prefers_cgroup: bool) -> Iterator[Limit]:
    """A cgroup below this process's own if one can be created, and otherwise `RLIMIT_DATA`."""
    own = dict(line.split(":", 2)[1:] for line in processes.read("/proc/self/cgroup").splitlines())
    if "memory" in own:
        parent, memory, swap = f"/memory{own['memory']}", "memory.limit_in_bytes", "memory.swappiness"
    else:
        parent, memory, swap = own.get("", ""), "memory.max", "memory.swap.max"
    group = Path(f"/sys/fs/cgroup{parent}", f"jettra-bench-{uuid.uuid4()}")
    limit = Limit("RLIMIT_DATA", lambda: resource.setrlimit(resource.RLIMIT_DATA, (size, size)))
    with contextlib.ExitStack() as cleanup:
        if prefers_cgroup and (group.parent / "cgroup.procs").exists():
            with contextlib.suppress(OSError):
                group.mkdir()
                cleanup.callback(group.rmdir)
                (group / memory).write_text(str(size))
                if (group / swap).exists():
                    (group / swap).write_text("0")
                limit = Limit("a cgroup", lambda: (group / "cgroup.procs").write_text(str(os.getpid())))
        yield limit


def request(method: str, path: str, body: bytes = b"") -> bytes:
    return f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


@dataclass
class Node:
    pid: int
    port: int
    mongo_port: int

    def cpu_seconds(self) -> float:
        return processes.processor_seconds([self.pid])

    def anonymous_mib(self) -> float:
        found = re.search(r"RssAnon:\s+(\d+)", processes.read(f"/proc/{self.pid}/status"))
        return int(found[1]) / 1024 if found else 0

    @contextlib.contextmanager
    def http(self) -> Iterator[Callable[[bytes], bytes]]:
        """Yields a function that sends a prebuilt `request` and returns the body of a successful response."""
        address = ("127.0.0.1", self.port)
        with socket.create_connection(address, timeout=120) as connection, connection.makefile("rb") as responses:

            def send(data: bytes) -> bytes:
                connection.sendall(data)
                status, length = responses.readline(), None
                while header := responses.readline().strip():
                    if header.lower().startswith(b"content-length:"):
                        length = int(header.partition(b":")[2])
                if length is None:
                    raise Failed(f"no response with a length: {status!r}")
                body = responses.read(length)
                if b" 200 " not in status:
                    raise Failed(body[:300].decode(errors="replace"))
                return body

            yield send


@contextlib.contextmanager
def standalone(program: str, folder: Path, settings: dict[str, Any], limit: Limit | None = None) -> Iterator[Node]:
    """Runs a node on the data in `folder`, which may be new."""
    port = settings.get("Port") or clusters.free_ports(2)
    config = {"distributed": False, **settings, "Host": "127.0.0.1", "Port": port, "MongoPort": port + 1}
    folder.mkdir(exist_ok=True)
    (folder / "config.json").write_text(json.dumps(config))
    log, enter = folder / "server.log", limit.enter if limit else None
    with log.open("wb") as output:
        process = subprocess.Popen(
            [program], cwd=folder, stdout=output, stderr=output, env=clusters.ENVIRONMENT, preexec_fn=enter
        )
    try:
        # A node that has to join a cluster is not ready by itself.
        ready = f"http://127.0.0.1:{port}/{'readyz' if config.get('Bootstrap', True) else 'livez'}"
        clusters.wait_for("the node", lambda: process.poll() is not None or clusters.answers(ready))
        if process.poll() is None:
            yield Node(process.pid, port, port + 1)
        if process.poll() is not None:
            raise Failed(f"the node exited with {process.returncode}: {log.read_text()[-600:]}")
    finally:
        processes.stop(process)
