"""The interface between a benchmark and a three-node cluster on loopback."""

from __future__ import annotations

import contextlib
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from pathlib import Path

import processes
from launcher import DETACHED, HOST, Server

NODES = range(3)


def address(port: int) -> str:
    return f"{HOST}:{port}"


def relay(generator: str, port: int, destination: int, delay_ms: int) -> Server:
    return Server([generator, "relay", address(port), address(destination), str(delay_ms)], port, launch=DETACHED)


class System(ABC):
    name: str
    version: str
    protocols: tuple[str, ...]
    nodes: Sequence[Server]
    # The measured round trip between nodes, if their traffic is delayed.
    round_trip_ms: float | None = None

    @contextlib.contextmanager
    def running(self, folder: Path) -> Iterator[None]:
        """Ends every process after the block, also if the cluster is suspended."""
        with contextlib.ExitStack() as cleanup:
            self.start(folder.absolute(), cleanup)
            self.leader()
            yield

    @abstractmethod
    def start(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        """Creates `folder` and starts the nodes in it."""

    @abstractmethod
    def leader(self) -> int:
        """Waits until the cluster accepts writes, and returns the index of its leader."""

    def start_nodes(self, nodes: Sequence[Server], cleanup: contextlib.ExitStack) -> None:
        self.nodes = nodes
        for node in reversed(nodes):
            cleanup.callback(node.kill)
            node.start()
        for node in nodes:
            node.wait_until_ready()

    def pids(self) -> list[int]:
        """Returns every process of every node."""
        return [node.pid for node in self.nodes]

    def port(self, node: int, protocol: str) -> int:
        """Returns the port on which a node serves clients."""
        return self.nodes[node].port

    def memory_mb(self) -> list[float]:
        """Returns the resident memory of each node."""
        return list(processes.rss(self.pids()).values())

    def suspend(self) -> None:
        processes.hold(self.pids())

    def resume(self) -> None:
        processes.let_go(self.pids())
