"""The interface between a benchmark and a three-node cluster on loopback."""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
from abc import ABC, abstractmethod

import clusters
import processes

NODES = range(3)


def address(port: int) -> str:
    return f"127.0.0.1:{port}"


def program(text: str) -> str:
    """Parses an option that names an executable."""
    if path := shutil.which(text):
        return os.path.abspath(path)
    raise argparse.ArgumentTypeError(f"{text} is not an executable file")


def build_generator() -> str:
    location = ["--manifest-path", "bench/Cargo.toml", "--target-dir", "target/bench"]
    return clusters.build("--profile", "dist", *location)["bench-load"]


def start_relay(generator: str, port: int, destination: int, delay_ms: int) -> subprocess.Popen[bytes]:
    command = [generator, "relay", address(port), address(destination), str(delay_ms)]
    return subprocess.Popen(command, start_new_session=True)


class System(ABC):
    name: str
    version: str
    protocols: tuple[str, ...]
    # The measured round trip between nodes, if their traffic is delayed.
    round_trip_ms: float | None = None

    @abstractmethod
    def start(self, folder: str) -> None:
        """Creates `folder` and starts the nodes in it."""

    @abstractmethod
    def stop(self) -> None:
        """Ends every process, also if `start` failed or the cluster is suspended."""

    @abstractmethod
    def pids(self) -> list[int]:
        """Returns every process of every node."""

    @abstractmethod
    def leader(self) -> int:
        """Waits until the cluster accepts writes, and returns the index of its leader."""

    @abstractmethod
    def port(self, node: int, protocol: str) -> int:
        """Returns the port on which a node serves clients."""

    def memory_mb(self) -> list[float]:
        """Returns the resident memory of each node."""
        return list(processes.rss(self.pids()).values())

    def suspend(self) -> None:
        processes.hold(self.pids())

    def resume(self) -> None:
        processes.let_go(self.pids())
