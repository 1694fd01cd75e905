"""Servers under the memory limit, and the report."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import processes
from launcher import DEFAULT, Mongod, Node, wait_until
from limited import memory_limit
from shop import servers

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

    with memory_limit(MEMORY_BYTES, True) as limit, Node(options.server, folder, settings, limit.launch) as node:
        if is_first:
            node.http.call("PUT", "/api/cluster/settings", {"scrubIntervalMs": 0})
        yield node


@contextlib.contextmanager
def mongodb(options: Options, is_limited: bool = True) -> Iterator[Node | Mongod]:
    assert options.mongod
    # The smaller cache is its default under the limit.
    cache = ["--wiredTigerCacheSizeGB", "0.5" if is_limited else "2"]
    with memory_limit(MEMORY_BYTES, True) as limit:
        launch = limit.launch if is_limited else DEFAULT
        with servers.mongodb(options.mongod, options.data / "mongodb", launch, cache) as server:
            yield server.process


def wait(what: str, condition: Callable[[], object]) -> None:
    """Polls rarely, so that waiting takes little CPU time."""
    wait_until(what, condition, seconds=3_600, pause=0.5)


def join(leader: Node, member: Node, is_voter: bool = True) -> None:
    leader.http.call("POST", "/api/cluster/register", {"url": member.http.url, "voter": is_voter})
    catch_up(leader, member)


def catch_up(leader: Node, member: Node) -> None:
    index = leader.http.metric("jettra_raft_applied_index")
    wait("the member is ready", lambda: member.http.answers("/readyz"))
    wait("the member has caught up", lambda: member.http.metric("jettra_raft_applied_index") >= index)


def settle(node: Node | Mongod) -> None:
    """Waits for the compactions that follow writes."""
    time.sleep(3)
    processes.wait_until_idle([node.pid], limit=300)


def disk_bytes(folder: Path) -> int:
    total = 0
    for file in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total
