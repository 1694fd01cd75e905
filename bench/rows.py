"""The rows of `compare`: what is measured, what it is compared with, and the target."""

from __future__ import annotations

from dataclasses import dataclass, replace

ROUND_TRIP_MS = 80
# The suffix of a JettraDB cluster whose nodes are ROUND_TRIP_MS apart.
WAN = "-wan"


@dataclass(frozen=True)
class Load:
    """One measurement. Rows that name equal loads share the result."""

    system: str
    protocol: str
    workload: str
    clients: int = 64
    # Distribute the clients among the nodes instead of connecting them to the leader.
    all_nodes: bool = False


@dataclass(frozen=True)
class Row:
    """`target` is the minimum ratio of the rates. Without a reference, it is the maximum p50 in round trips."""

    name: str
    title: str
    ours: Load
    reference: Load | None
    target: float | None = None


def http(workload: str, clients: int = 64) -> Load:
    return Load("jettra", "http", workload, clients)


def wire(workload: str) -> Load:
    return Load("jettra", "mongo", workload)


def mongodb(workload: str) -> Load:
    return Load("mongodb", "mongo", workload)


def etcd(workload: str, clients: int = 64) -> Load:
    return Load("etcd", "etcd", workload, clients)


def postgres(workload: str, clients: int = 64) -> Load:
    return Load("postgres", "postgres", workload, clients)


def wan(clients: int) -> Load:
    return Load("jettra" + WAN, "http", "put", clients)


def wire_row(title: str, workload: str, target: float) -> Row:
    return Row(f"wire-{workload}", title, wire(workload), mongodb(workload), target)


GROUPS = {
    "http": [
        Row("put", "Puts", http("put"), etcd("put"), 2),
        Row("put-retryable", "Retryable puts", http("retryable-put"), etcd("put")),
        Row("put-all-nodes", "Puts at all three nodes", replace(http("put"), all_nodes=True), http("put"), 0.85),
        Row("inc-spread", "`$inc` by `_id`, spread", http("inc-spread"), http("put"), 0.85),
        Row("put-256", "Puts", http("put", 256), etcd("put", 256), 2),
        Row("put-1", "Puts", http("put", 1), postgres("put", 1), 1),
        Row("get", "Linearizable gets", http("get"), etcd("get"), 3.5),
        Row("inc-hot", "`$inc` of one document", http("inc-hot"), mongodb("inc-hot"), 8),
        Row("queue", "Job queue", http("queue"), mongodb("queue")),
        Row("range", "Range of 100 by index", http("range"), mongodb("range"), 2),
    ],
    "wire": [
        wire_row("Inserts", "insert", 4),
        wire_row("Puts", "put", 4),
        Row("wire-put-http", "Puts", wire("put"), http("put"), 0.9),
        Row("wire-put-retryable", "Retryable puts", wire("retryable-put"), etcd("put")),
        wire_row("`$inc` of one document", "inc-hot", 4),
        wire_row("`$inc` by `_id`, spread", "inc-spread", 4),
        wire_row("Job queue", "queue", 1),
        wire_row("Find by `_id`", "get", 2),
        wire_row("Find by index", "find", 2),
        wire_row("Range of 100 by index", "range", 1),
    ],
    "wan": [
        Row("wan-1", "Puts at the leader", wan(1), None, 1.25),
        Row("wan-64", "Puts at the leader", wan(64), None, 1.25),
    ],
    "extra": [
        Row("local-get", "Local gets", http("local-get"), etcd("local-get")),
        Row("put-postgres", "Puts", http("put"), postgres("put")),
        Row("get-postgres", "Linearizable gets", http("get"), postgres("get")),
        Row("find", "Find by index", http("find"), mongodb("find")),
        Row("wire-insert-http", "Inserts", wire("insert"), http("insert")),
    ],
}
DEFAULT = ["http", "wire", "wan"]
DEFAULT_WITH_BASELINE = ["put", "put-1", "get"]


def select(names: list[str]) -> list[Row]:
    """Returns the named rows and the rows of the named groups. Raises KeyError for an unknown name."""
    known = {**{row.name: [row] for rows in GROUPS.values() for row in rows}, **GROUPS}
    return list(dict.fromkeys(row for name in names for row in known[name]))


def with_clients(row: Row, clients: int) -> Row:
    """A target applies only to the row's own number of clients."""
    reference = row.reference and replace(row.reference, clients=clients)
    target = row.target if clients == row.ours.clients else None
    return replace(row, ours=replace(row.ours, clients=clients), reference=reference, target=target)


def against_baseline(rows: list[Row]) -> list[Row]:
    """Compares each of our loads with the same load on the baseline binary."""
    compared = {}
    for row in rows:
        baseline = replace(row.ours, system=row.ours.system.replace("jettra", "baseline"))
        compared[row.ours] = replace(row, reference=baseline, target=None)
    return list(compared.values())


def loads(rows: list[Row]) -> list[Load]:
    """Returns the distinct loads, with the two sides of a row next to each other where possible."""
    ordered: list[Load] = []
    for row in rows:
        sides = [row.reference, row.ours]
        # Continue with the running system, because resuming another can take an election.
        if ordered and ordered[-1].system == row.ours.system:
            sides.reverse()
        ordered += [load for load in sides if load and load not in ordered]
    return ordered
