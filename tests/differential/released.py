#!/usr/bin/env python3
"""Runs random statements on this build and on earlier releases, and fails on any difference that is not a correction.

Each round has new documents and indexes, one entry point and one value model. Rows are compared in order and with their
types, errors by their code, and after each write the collection. This build returns its rows in small batches, and the
release in one. Needs pymongo. A release is built from git history, unless JETTRA_SERVER_<COMMIT> names its binary.
"""

from __future__ import annotations

import argparse
import collections
import contextlib
import itertools
import json
import os
import random
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "mongodb"))

import servers
from bson_values import show
from mongo_statements import Statement
from random_operations.commands import Commands
from released_changes import STRICT, VERSIONS, has_listed_results
from released_corrections import (
    SINCE_0_2,
    SINCE_0_3,
    SINCE_0_4,
    SINCE_0_5,
    SINCE_0_6,
    SINCE_0_7,
    Case,
    Recognizer,
    follows_latest_beyond_a_limit,
    recognized,
)
from released_rounds import (
    GENERATED_ID,
    Client,
    CommandsOf02,
    CommandsOf03,
    CommandsOf04,
    Driver,
    Http,
    Mongosh,
    Outcome,
    Round,
    Sql,
    StrictSql,
)

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
STATEMENTS_PER_ROUND = 40
MODELS = ("json", "bson")
ROUNDS = {"sql": Sql, "strict": StrictSql, "mongosh": Mongosh, "http": Http, "driver": Driver}


@dataclass
class Release:
    commit: str
    corrections: dict[str, Recognizer]
    commands: type[Commands] = Commands
    # The settings with which this build gives the release's results.
    settings: dict[str, Any] = field(default_factory=dict)
    # The release rejects valid statements with such text, so they are left out.
    omitted: tuple[str, ...] = ()
    has_strict_mode: bool = False


# The oldest comes first.
RELEASES = {
    "0.2.0": Release("d274d63", SINCE_0_2, CommandsOf02, {"SqlExactArithmetic": True}, omitted=("(- 0)",)),
    "0.3.0": Release("2094c82a", SINCE_0_3, CommandsOf03, {STRICT: True}),
    "0.4.0": Release("ae1c8a1e", SINCE_0_4, CommandsOf04),
    "0.5.0": Release("b257d43f", SINCE_0_5, CommandsOf04),
    "0.6.0": Release("c5d2bbce", SINCE_0_6, CommandsOf04, has_strict_mode=True),
    "0.7.0": Release("8e58ecf0", SINCE_0_7, CommandsOf04, has_strict_mode=True),
}


def corrections_since(release: Release) -> dict[str, Recognizer]:
    """From 0.4.0 on, the corrections of a release's results also apply to every earlier release."""
    versions = list(RELEASES)
    first = max(list(RELEASES.values()).index(release), versions.index("0.4.0"))

    corrections = dict(release.corrections)
    for version in versions[first:]:
        corrections |= RELEASES[version].corrections
    return corrections


def released_server(commit: str) -> str:
    return subprocess.check_output([ROOT / "tests/released/build", commit], text=True).strip()


@contextlib.contextmanager
def nodes(release: Release, server: str, settings: dict[str, Any]) -> Iterator[dict[str, list[Client]]]:
    """Yields the clients of each value model: for the release, for this build, and for each later release."""
    clients: dict[str, list[Client]] = {model: [] for model in MODELS}
    with contextlib.ExitStack() as running:

        def start(program: str, config: dict[str, Any], uses_batches: bool) -> None:
            node = running.enter_context(servers.jettra(program, config))
            for model in MODELS:
                clients[model].append(Client(node, node.mongo_port, model, uses_batches))
                running.callback(clients[model][-1].db.client.close)

        # A node would close its idle connections during a build.
        commits = [one.commit for one in RELEASES.values()]
        successors = [released_server(commit) for commit in commits[commits.index(release.commit) + 1 :]]
        start(released_server(release.commit), {}, uses_batches=False)
        start(server, release.settings | settings, uses_batches=True)
        for successor in successors:
            start(successor, {}, uses_batches=False)
        yield clients


def case_of(kind: str, statement: Any, outcomes: list[Outcome]) -> Case:
    """`outcomes` are in the order of the clients of `nodes`."""
    old, new, *later = outcomes
    case = Case(kind, vars(statement) if isinstance(statement, Statement) else statement, old, new)
    if later:
        case.successor = later[0]
        case.latest = later[-1]
    return case


def run_round(
    release: Release, kind: str, round_: Round, clients: list[Client], count: int
) -> collections.Counter[str]:
    """Runs a round and counts its verdicts. Writes accumulate while all nodes have the same documents."""
    verdicts: collections.Counter[str] = collections.Counter()
    stored = None
    for _ in range(count):
        if stored is None:
            stored, other, *_ = (round_.reset(client) for client in clients)
            if stored != other:
                print(f"{kind}: the loaded documents differ\n  released: {stored}\n  this build: {other}\n")
                return verdicts + collections.Counter(["UNLISTED"])
        statement = round_.statement()
        if any(text in round_.text(statement) for text in release.omitted):
            continue

        outcomes = [round_.run(client, statement) for client in clients]
        case = case_of(kind, statement, outcomes)
        if case.old == case.new:
            verdict = "same error" if case.old.code else "same result"
        elif follows_latest_beyond_a_limit(case):
            verdict = "beyond a limit, as the latest release"
        else:
            verdict = recognized(corrections_since(release), case) or "UNLISTED"
        verdicts[verdict] += 1
        if verdict == "UNLISTED":
            print(f"{kind}: {round_.text(statement)}\n  released:   {case.old}\n  this build: {case.new}")
            print(f"  batch size: {round_.batch_size}, indexes: {show(round_.indexes)}\n  documents: {stored}")
            print(f"  joined documents: {clients[0].stored(round_.collections[1])}\n", flush=True)
        if round_.writes(statement):
            is_shared = all(outcome.stored == case.old.stored for outcome in outcomes)
            is_usable = is_shared and case.old.stored != "[]" and GENERATED_ID not in case.old.stored
            stored = case.old.stored if is_usable else None
    return verdicts


def compare(version: str, options: argparse.Namespace) -> bool:
    print(f"release {version}, seed {options.seed}", flush=True)
    release = RELEASES[version]
    seeds = random.Random(options.seed)
    names = [name for name in options.only or ROUNDS if name != "strict" or release.has_strict_mode]
    kinds = itertools.cycle(itertools.product(names, MODELS))
    tally: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)

    with nodes(release, options.server, options.settings) as clients:
        fixed = []
        for old, new, *_ in clients.values():
            fixed.append(version not in VERSIONS or has_listed_results(old, version, {}))
            fixed.append(has_listed_results(new, "current", release.settings | options.settings))

        for left, (name, model) in zip(range(options.statements, 0, -STATEMENTS_PER_ROUND), kinds):
            kind = f"{name} {model}"
            round_ = ROUNDS[name](seeds.getrandbits(64), model, release.commands)
            tally[kind] += run_round(release, kind, round_, clients[model], min(left, STATEMENTS_PER_ROUND))

    for kind, verdicts in tally.items():
        print(f"{kind:13}", ", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common()))
    total = sum(tally.values(), collections.Counter())
    if 2 * total["same result"] < total.total():
        print("fewer than half of the statements gave the same result")
        return False
    return all(fixed) and not total["UNLISTED"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default=str(TARGET / "debug" / "jettra-server"))
    parser.add_argument("--release", choices=list(RELEASES), action="append", help="by default, each of them")
    parser.add_argument("--settings", type=json.loads, default={}, help="more settings for this build, as JSON")
    parser.add_argument("--statements", type=int, default=8000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", choices=list(ROUNDS), action="append", help="use this entry point; may be repeated")
    options = parser.parse_args()
    passed = [compare(version, options) for version in options.release or RELEASES]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
