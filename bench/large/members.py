"""Replication at scale: a new member, a load into three nodes, and a member that was away."""

from __future__ import annotations

import contextlib
import itertools
import tempfile
from collections.abc import Iterator
from pathlib import Path

from launcher import Failed, Node

from . import growth, nodes, orders, traffic
from .nodes import Options, report

# Ten minutes at 2,000 writes a second.
MISSED_WRITES = 1_200_000


@contextlib.contextmanager
def scratch(options: Options) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(dir=options.data) as folder:
        yield Path(folder)


def join_seconds(options: Options, leader: Node, has_traffic: bool) -> float:
    with scratch(options) as folder, nodes.jettra(options, folder, is_first=False) as member:

        def join() -> None:
            nodes.join(leader, member, is_voter=False)

        try:
            if has_traffic:
                return traffic.beside(leader.mongo_port, growth.hot_set(options), join)[0]
            return traffic.timed(join)
        finally:
            leader.http.call("POST", "/api/cluster/deregister", {"url": member.http.url})


def joining(options: Options) -> None:
    with growth.store(options) as leader:
        report("A member joins", f"{join_seconds(options, leader, False):.0f} s")
        report("A member joins beside 60 writes/s", f"{join_seconds(options, leader, True):.0f} s")


def three_nodes(options: Options) -> None:
    gigabytes = options.gigabytes * 0.6
    with scratch(options) as folder, contextlib.ExitStack() as stack:
        members = [stack.enter_context(nodes.jettra(options, folder / f"node{n}", n == 0)) for n in range(3)]
        leader = members[0]
        for member in members[1:]:
            nodes.join(leader, member)
        nodes.wait("three voters are active", lambda: leader.http.call("GET", "/api/cluster")["quorum"]["active"] == 3)
        with traffic.connect(leader.mongo_port) as client:
            orders.create_indexes(client, "orders")

        term = leader.http.metric("jettra_raft_term")
        loader = traffic.Load()
        seconds = traffic.timed(lambda: loader.run(leader.mongo_port, "orders", range(orders.batches_in(gigabytes))))
        for member in members[1:]:
            nodes.catch_up(leader, member)

        elections = max(member.http.metric("jettra_raft_term") for member in members) - term
        result = f"{loader.errors}; {elections:.0f}; {max(loader.latencies):.2f} s; {seconds:.0f} s"
        report(f"{gigabytes:g} GB into three nodes: errors; elections; slowest batch; elapsed", result)


def absence(options: Options) -> None:
    """Sends the missed writes at full speed, because the log is retained by size and not by time."""
    with scratch(options) as folder, nodes.jettra(options, folder / "leader") as leader:
        with nodes.jettra(options, folder / "member", is_first=False) as member:
            nodes.join(leader, member, is_voter=False)
            traffic.Load().run(leader.mongo_port, "orders", range(20))
            nodes.catch_up(leader, member)

        def stores() -> set[Path]:
            """A snapshot is installed into a new directory."""
            return set(filter(Path.is_dir, (folder / "member/data/state").iterdir()))

        before = stores()
        ids = itertools.islice(traffic.uniform(20 * orders.BATCH), MISSED_WRITES)
        if traffic.saturate(leader.mongo_port, orders.update, ids, 64, 3_600) < MISSED_WRITES:
            raise Failed("the writes took more than an hour")

        with nodes.jettra(options, folder / "member", is_first=False) as member:
            seconds = traffic.timed(lambda: nodes.catch_up(leader, member))
        source = "the log" if stores() == before else "a snapshot"
        report(f"A member that missed {MISSED_WRITES:,} updates catches up", f"from {source}, in {seconds:.0f} s")
