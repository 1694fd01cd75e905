"""Small updates of a document of 2 MB on one node: the growth of the log, and the CPU time of a `$push`."""

from __future__ import annotations

import random
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from statistics import median

import bson
from launcher import Failed, Node
from peers import MongoDB
from shop.client import DURABLE
from shop.data import Document
from shop.servers import Server

from .plan import Plan, settle
from .table import BASELINE, Row

DOCUMENT_BYTES = 2_000_000
SMALL = 90
LARGE = 4000
# The log may exceed the operand by this many bytes.
MAX_OVERHEAD = 1024
LOGGED_CALLS = 5
TIMED_CALLS = 30


def comment(label: str, size: int) -> Document:
    """An array element of `size` bytes of BSON. Equal labels give equal elements."""
    empty = {"at": datetime(2024, 1, 1), "by": "Ada", "text": ""}
    length = size - len(bson.encode(empty))
    return empty | {"text": random.Random(label).randbytes(length).hex()[:length]}


@dataclass
class Update:
    operator: str
    field: str
    operand_bytes: int
    # Distinguishes the operands of the updates. `$pull` removes the element that `$addToSet` added.
    label: str

    @property
    def title(self) -> str:
        return f"`{self.operator}` of {self.operand_bytes:,} bytes"

    def send(self, server: Server, number: int) -> None:
        change = {self.operator: {self.field: comment(f"{self.label} {number}", self.operand_bytes)}}
        command = {"update": "posts", "updates": [{"q": {"_id": 1}, "u": change}]}
        if server.client.command(command | server.client.write_options(True))["nModified"] != 1:
            raise Failed(f"{server.name}: {self.title} changed nothing")


PUSH = Update("$push", "comments", SMALL, "small")
UPDATES = [
    PUSH,
    Update("$push", "comments", LARGE, "large"),
    Update("$set", "pinned", LARGE, "pinned"),
    Update("$addToSet", "comments", LARGE, "member"),
    Update("$pull", "comments", LARGE, "member"),
]


def log_bytes(server: Server) -> float:
    if isinstance(server.process, Node):
        return server.process.http.metric("jettra_log_disk_bytes")
    return server.client.command({"serverStatus": 1})["wiredTiger"]["log"]["log bytes written"]


def log_entries(server: Server) -> float:
    """0 for MongoDB."""
    return server.process.http.metric("jettra_raft_applied_index") if isinstance(server.process, Node) else 0


def measure_log(running: list[Server], update: Update) -> list[Row]:
    size = Row(f"{update.title}: log bytes", update.operand_bytes + MAX_OVERHEAD)
    entries = Row(f"{update.title}: log entries", 1)

    for server in running:
        growth = []
        counts = []
        for number in range(LOGGED_CALLS):
            bytes_before = log_bytes(server)
            entries_before = log_entries(server)
            update.send(server, number)
            growth.append(log_bytes(server) - bytes_before)
            counts.append(log_entries(server) - entries_before)

        # The median ignores a call during which the node purges its log or writes an entry of its own.
        size.add(server.name, median(growth))
        if any(counts):
            entries.add(server.name, median(counts))
    return [size, entries]


def measure_cpu(plan: Plan, running: list[Server], title: str) -> list[Row]:
    settle(running)
    cpu = Row(f"{title}: CPU, ms")
    for server in plan.turns(running):
        began = server.cpu_seconds()
        for number in range(TIMED_CALLS):
            PUSH.send(server, number)
        cpu.add(server.name, 1000 * (server.cpu_seconds() - began) / TIMED_CALLS)
    return [cpu, *cpu.over_system(MongoDB.name, f"{title}: CPU over MongoDB's", 1)]


def measure(plan: Plan, folder: Path) -> list[Row]:
    # An element also has a type and an index of up to five digits.
    comments = [comment(str(number), SMALL) for number in range(DOCUMENT_BYTES // (SMALL + 7))]

    with plan.single_nodes(folder) as running:
        for server in running:
            server.client.command({"insert": "posts", "documents": [{"_id": 1, "comments": comments}], **DURABLE})

        rows = [row for update in UPDATES for row in measure_log(running, update)]
        rows += measure_cpu(plan, running, PUSH.title)

        # The baseline may lack the setting.
        others = [server for server in running if server.name != BASELINE]
        for server in others:
            if isinstance(server.process, Node):
                server.process.http.call("PUT", "/api/cluster/settings", {"describeAppends": 1})
        return rows + measure_cpu(plan, others, f"{PUSH.title}, with `describeAppends`")
