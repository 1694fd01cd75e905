"""Measures small and large writes on three voters while all run, and while one is dead or frozen, and prints Markdown.

The collection has a text index, and the cluster has a continuous backup. The writes go to the leader, and start once it
reports the failed follower as inactive. The exit status is 1 if a write fails.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import random
import statistics
import sys
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import harness
import raw_http
from launcher import Cluster, Failed, Node
from report import MISSING, figure, print_header, print_row, verdict

HEALTHY = "healthy"
FAILURES: dict[str, Callable[[Node], None]] = {"dead": Node.kill, "frozen": Node.freeze}
STATES = [HEALTHY, *FAILURES]
MAX_RATIO = 1.2
WORDS_PER_DOCUMENT = 150
VOCABULARY = [f"w{number:06}" for number in range(100_000)]


@dataclass(frozen=True)
class Write:
    documents: int
    # The turns of each cluster, and the writes in a turn.
    turns: int
    per_turn: int


def insert_request(documents: int, generator: random.Random) -> bytes:
    texts = (" ".join(generator.sample(VOCABULARY, WORDS_PER_DOCUMENT)) for _ in range(documents))
    body = json.dumps([{"t": text} for text in texts]).encode()
    return raw_http.request("POST", "/api/docs?db=bench&col=texts&timeout=60s", body)


def prepare(cluster: Cluster, state: str) -> Node:
    """Brings a new cluster into `state`, and returns its leader."""
    leader = cluster.leader()
    leader.http.call("POST", "/api/dbs", {"name": "bench"})
    leader.http.call("POST", "/api/command?db=bench", {"command": "db.texts.createIndex({t: 'text'})"})
    leader.start_continuous_backup()

    if state != HEALTHY:
        follower = next(node for node in cluster.nodes if node is not leader)
        FAILURES[state](follower)
        leader.wait_until_inactive(follower)
    return leader


def times_ms(leader: Node, requests: list[bytes]) -> list[float]:
    """Uses a new connection, because the node closes one that is idle during the other clusters' turns."""
    with raw_http.connect(leader.port) as client:
        return [1000 * harness.timed(partial(client.exchange, request)) for request in requests]


def medians_ms(server: str, write: Write, parent: str) -> dict[str, float]:
    """Returns the median time in each state in which every write succeeded."""
    generator = random.Random(1)
    turns = [[insert_request(write.documents, generator) for _ in range(write.per_turn)] for _ in range(write.turns)]

    with contextlib.ExitStack() as stack:
        leaders = {}
        for state in STATES:
            folder = stack.enter_context(harness.scratch(parent))
            cluster = stack.enter_context(Cluster(server, folder, {"BackupDir": str(folder.absolute() / "backups")}))
            leaders[state] = prepare(cluster, state)

        # Each request goes to every cluster, so that a change of the machine's speed affects them alike. The order
        # changes, because a write competes with the background work of the one before it.
        times: dict[str, list[float]] = {state: [] for state in STATES}
        for requests, order in zip(turns, itertools.cycle(itertools.permutations(STATES))):
            for state in (state for state in order if state in times):
                try:
                    times[state] += times_ms(leaders[state], requests)
                except Failed as error:
                    print(f"{write.documents} documents, {state}: {error}", file=sys.stderr)
                    del times[state]

    return {state: statistics.median(samples) for state, samples in times.items()}


def main() -> int:
    parser = harness.parser(__doc__)
    add = parser.add_argument
    add("--large", type=harness.counts, default=[1500, 5000], help="documents per large write (default: 1500,5000)")
    add("--rounds", type=harness.positive, default=6, help="large writes per row, or 200 small ones (default: 6)")
    options = parser.parse_args()

    server, _ = harness.server_and_shell(options.programs)
    writes = [Write(documents=1, turns=10 * options.rounds, per_turn=20)]
    writes += [Write(documents, turns=options.rounds, per_turn=1) for documents in options.large]

    has_failed = False
    print_header(["Documents per write", "Third voter"], ["Median, ms", "Ratio to healthy", "Target", "Met"])
    for write in writes:
        medians = medians_ms(server, write, options.dir)
        for state in STATES:
            median = medians.get(state)
            has_failed |= median is None

            comparison = [MISSING] * 3
            if state != HEALTHY and median and HEALTHY in medians:
                comparison = verdict(median / medians[HEALTHY], MAX_RATIO, is_maximum=True)
            print_row([f"{write.documents:,}", state, figure(median) if median else "failed", *comparison])
    return int(has_failed)
