"""The instructions of plain and retryable puts on one node, under callgrind."""

from __future__ import annotations

import contextlib
import itertools
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from counters import Callgrind
from launcher import Failed, Launch, Node
from puts import Session, put
from raw_http import connect

from .plan import Plan
from .table import Row

CLIENTS = 64
PUTS = 256
# Callgrind slows a node so much that checkpoints and other periodic work would weigh far more than they do. The result
# is therefore the lowest of many short counts.
COUNTS_PER_ROUND = 3


def measure(plan: Plan, folder: Path) -> list[Row]:
    if not shutil.which("valgrind"):
        raise Failed("valgrind is not installed")

    callgrind = Callgrind()
    plain = Row("A put: fewest instructions")
    retryable = Row("A retryable put: fewest instructions")

    def count(name: str) -> None:
        files = str(folder / name)
        launch = Launch(prefix=callgrind.launcher(files))

        with contextlib.ExitStack() as stack:
            node = stack.enter_context(Node(plan.builds[name], folder / name, launch=launch))
            clients = [stack.enter_context(connect(node.port)) for _ in range(CLIENTS)]
            sessions = [Session() for _ in clients]
            put(clients, 2 * CLIENTS, sessions)
            # Every put has a new key. Old versions would make the periodic history sweep longer with each count.
            first_keys = itertools.count(PUTS, PUTS)

            def instructions(row: Row) -> float:
                with callgrind.counting([node.pid], files) as totals:
                    put(clients, PUTS, sessions if row is retryable else (), next(first_keys))
                return totals[0] / PUTS

            for row in plan.turns([plain, retryable] * COUNTS_PER_ROUND):
                row.add(name, instructions(row))

    # Under callgrind a node uses one core, so the builds run at the same time.
    with ThreadPoolExecutor() as pool:
        list(pool.map(count, plan.builds))

    for row in (plain, retryable):
        row.samples = {name: [min(counts)] for name, counts in row.samples.items()}
    return [plain, retryable, retryable.over(plain, "A retryable put: instructions over a plain one", 1.35)]
