"""The programs that the cases measure, and the order of their turns."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from shop import servers
from shop.servers import Server

Item = TypeVar("Item")


@dataclass
class Plan:
    # The jettra-server programs, by the name of their column.
    builds: dict[str, str]
    mongod: str | None
    generator: str
    rounds: int
    orders: int

    def turns(self, items: Sequence[Item]) -> Iterator[Item]:
        """Yields each item once per round."""
        for number in range(self.rounds):
            yield from in_round(number, items)

    @contextlib.contextmanager
    def single_nodes(self, folder: Path) -> Iterator[list[Server]]:
        """Runs a standalone node of each build, and a replica set of one member."""
        with contextlib.ExitStack() as stack:
            starts = [servers.jettra(program, folder / name, {}, name) for name, program in self.builds.items()]
            if self.mongod:
                starts.append(servers.mongodb(self.mongod, folder / "mongodb"))
            yield [stack.enter_context(start) for start in starts]


def in_round(number: int, items: Sequence[Item]) -> Sequence[Item]:
    """Reversing every other round cancels a steady drift of the machine's speed."""
    return items[::-1] if number % 2 else items


def settle(running: list[Server]) -> None:
    """Waits for the deferred work of all servers at once, and then measures their idle use."""
    with ThreadPoolExecutor() as pool:
        list(pool.map(Server.settle, running))
        list(pool.map(Server.measure_idle_rate, running))
