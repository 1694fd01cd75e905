"""Servers under the memory limit, and the report."""

from __future__ import annotations

import contextlib
import json
import re
import time
import urllib.request
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import clusters
import processes
from limited import Node, memory_limit, standalone
from shop import servers
from wire import Failed

MEMORY_BYTES = 2 << 30
# The defaults of a node in a container of that size.
MEMORY_SETTINGS = {"CacheBytes": 64 << 20, "QueryMemoryBytes": 512 << 20, "WriteBufferBytes": 64 << 20}


@dataclass
class Options:
    server: str
    mongod: str | None
    data: Path
    gigabytes: float
    seconds: float
    quick_peer: bool


def report(name: str, result: str) -> None:
    print(f"| {name} | {result} |", flush=True)


@contextlib.contextmanager
def jettra(options: Options, folder: Path, is_first: bool = True) -> Iterator[Node]:
    """Starts or restarts a node. One that is not the first has to `join`."""
    settings = {**MEMORY_SETTINGS, "distributed": True, "Bootstrap": is_first, "NodeID": folder.name}
    with contextlib.suppress(FileNotFoundError):
        settings["Port"] = json.loads((folder / "config.json").read_text())["Port"]

    with memory_limit(MEMORY_BYTES, True) as limit, standalone(options.server, folder, settings, limit) as node:
        if is_first:
            call(node, "PUT", "/api/cluster/settings", {"scrubIntervalMs": 0})
        yield node


@contextlib.contextmanager
def mongodb(options: Options, is_limited: bool = True) -> Iterator[Node]:
    assert options.mongod
    # The smaller cache is its default under the limit.
    cache = ["--wiredTigerCacheSizeGB", "0.5" if is_limited else "2"]
    with (
        memory_limit(MEMORY_BYTES, True) as limit,
        servers.mongodb(options.mongod, options.data / "mongodb", limit if is_limited else None, cache) as server,
    ):
        yield Node(server.pid, 0, server.client.socket.getpeername()[1])


def url(node: Node) -> str:
    return f"http://127.0.0.1:{node.port}"


def call(node: Node, method: str, path: str, body: object = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    with urllib.request.urlopen(urllib.request.Request(url(node) + path, data, method=method), timeout=7_200) as reply:
        return json.load(reply)


def metric(node: Node, name: str) -> float:
    with urllib.request.urlopen(f"{url(node)}/metrics", timeout=60) as reply:
        return sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", reply.read().decode(), re.MULTILINE)))


def wait(what: str, condition: Callable[[], object]) -> None:
    """Polls rarely, so that waiting takes little CPU time."""
    end = time.monotonic() + 3_600
    while not condition():
        if time.monotonic() > end:
            raise Failed(f"{what} took more than an hour")
        time.sleep(0.5)


def join(leader: Node, member: Node, is_voter: bool = True) -> None:
    call(leader, "POST", "/api/cluster/register", {"url": url(member), "voter": is_voter})
    catch_up(leader, member)


def catch_up(leader: Node, member: Node) -> None:
    index = metric(leader, "jettra_raft_applied_index")
    wait("the start", lambda: clusters.answers(f"{url(member)}/readyz"))
    wait("catching up", lambda: metric(member, "jettra_raft_applied_index") >= index)


def settle(node: Node) -> None:
    """Waits for the compactions that follow writes."""
    time.sleep(3)
    processes.wait_until_idle([node.pid], limit=300)


def disk_bytes(folder: Path) -> int:
    total = 0
    for file in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total
