"""Measures the server's CPU time per SQL statement with the checks and with `strict=false`, and prints Markdown.

Needs Linux. The exit status is 1 if a statement is rejected or has a wrong result; a missed target does not change it.
bench/README.md describes the cases.
"""

from __future__ import annotations

import argparse
import itertools
import json
import random
import re
import statistics
import time
from typing import Any, NamedTuple

import harness
import processes
import raw_http
from launcher import INHERITING, Failed, Node
from report import figure, print_header, print_row, verdict

CHECKED = ""
UNCHECKED = "&strict=false"
MIN_ROUNDS = 4
BATCH = 1000
# The clock of another process omits the current time slice of a thread, so the node's threads must be asleep.
SETTLE_SECONDS = 0.0003


class Access(NamedTuple):
    # Selects one document by its number.
    condition: str
    max_ratio: float


class Case(NamedTuple):
    # Is true for every document.
    condition: str
    has_writer: bool = False


VERBS = {"SELECT": "SELECT status, visits FROM c", "UPDATE": "UPDATE c SET visits = visits + 1"}
ACCESSES = {
    "id": Access("_id = '{:08}'", 1.1),
    "index": Access("serial = {}", 1.1),
    "scan": Access("amount = {}", 1.2),
}
CASES = {
    "plain": Case("status <> 'closed'"),
    "absent field": Case("(tries IS NULL OR tries < 3)"),
    "late field": Case("(priority IS NULL OR priority < 3)"),
    "late similar field": Case("(serials IS NULL OR serials < 3)"),
    "written meanwhile": Case("status <> 'closed' AND (tries IS NULL OR tries < 3)", has_writer=True),
}


def document(number: int) -> dict[str, Any]:
    fields = {"serial": number, "amount": number, "status": "open", "visits": 0, "note": "x" * 100}
    return {"_id": f"{number:08}", **fields}


class Collection:
    """The collection `c` on a node of its own."""

    def __init__(self, pid: int, client: raw_http.Client, size: int) -> None:
        self.pid = pid
        self.client = client
        self.size = size
        self.random = random.Random(1)
        self.unused_numbers = itertools.count(size)

    def post(self, path: str, body: object) -> Any:
        return json.loads(self.client.exchange(raw_http.request("POST", path, json.dumps(body).encode())))

    def load(self) -> None:
        self.post("/api/command?db=t", {"command": "CREATE INDEX ON c (serial)"})
        documents = [document(number) for number in range(self.size)]
        documents[self.size * 3 // 4] |= {"priority": 1, "serials": 1}

        for start in range(0, self.size, BATCH):
            self.post("/api/docs?db=t&col=c", documents[start : start + BATCH])
        processes.wait_for_compactions([self.pid])

    def cpu_seconds(self) -> float:
        time.sleep(SETTLE_SECONDS)
        return processes.precise_seconds(self.pid)

    def run(self, template: str, case: Case, setting: str) -> float:
        """Runs the statement for a random document, and returns its CPU time in microseconds."""
        if case.has_writer:
            self.post("/api/docs?db=t&col=c", [document(next(self.unused_numbers))])
        statement = template.format(self.random.randrange(self.size))

        began = self.cpu_seconds()
        result = self.post(f"/api/command?db=t{setting}", {"command": statement})
        seconds = self.cpu_seconds() - began

        count = len(result) if isinstance(result, list) else result["count"]
        if count != 1:
            raise Failed(f"{statement} matched {count} documents instead of 1")
        return seconds * 1e6

    def measure(self, template: str, case: Case, seconds: float) -> tuple[list[float], list[float]]:
        """The samples with the checks, and without them."""
        self.run(template, case, UNCHECKED)

        samples: dict[str, list[float]] = {CHECKED: [], UNCHECKED: []}
        order = [CHECKED, UNCHECKED]
        end = time.monotonic() + seconds
        while len(samples[CHECKED]) < MIN_ROUNDS or time.monotonic() < end:
            for setting in order:
                samples[setting].append(self.run(template, case, setting))
            order.reverse()
        return samples[CHECKED], samples[UNCHECKED]


def print_rows(collection: Collection, only: re.Pattern[str], seconds: float) -> None:
    for case_name, verb, access_name in itertools.product(CASES, VERBS, ACCESSES):
        title = f"{verb} by {access_name}, {case_name}"
        if not only.search(title):
            continue

        case = CASES[case_name]
        access = ACCESSES[access_name]
        template = f"{VERBS[verb]} WHERE {access.condition} AND {case.condition}"
        checked, unchecked = collection.measure(template, case, seconds)

        means = [statistics.mean(checked), statistics.mean(unchecked)]
        median_ratio = statistics.median(checked) / statistics.median(unchecked)
        figures = [f"{collection.size:,}", f"{len(checked):,}", *map(figure, means), f"{median_ratio:.2f}"]
        print_row([title, *figures, *verdict(means[0] / means[1], access.max_ratio, is_maximum=True)])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--server", type=harness.program, help="the jettra-server to measure (default: build the dist profile)")
    add("--sizes", type=harness.counts, default=[2000, 100_000], help="numbers of documents (default: 2000,100000)")
    add("--seconds", type=float, default=0.75, help="the duration of each row (default: 0.75)")
    add("--only", type=re.compile, default="", help="a regular expression for the titles of the rows")
    options = parser.parse_args()
    program = options.server or harness.build_server()

    means = ["Checked, µs", "`strict=false`, µs"]
    print_header(["Statement"], ["Documents", "Runs", *means, "Ratio of medians", "Ratio of means", "Target", "Met"])
    for size in options.sizes:
        with Node(program, None, {"MongoPort": None}, INHERITING) as node, raw_http.connect(node.port) as client:
            collection = Collection(node.pid, client, size)
            collection.load()
            print_rows(collection, options.only, options.seconds)
