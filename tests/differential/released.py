#!/usr/bin/env python3
"""Runs random statements on this build and on the last release, and fails on a difference without an upgrade step.

Each round has new documents and indexes, one entry point and one value model. Rows are compared in order and with their
types, errors by their code, and after each write the collection. This build returns its rows in small batches, and the
release in one. Needs pymongo. The release is built from git history, unless JETTRA_SERVER_<COMMIT> names its binary.

One step in CHANGELOG.md applies: this build rejects SQL that the data contradicts. With `strict=false`, such a
statement must have the release's outcome. A write that the release rejected for an absent field may run, if it changes
nothing.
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
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "mongodb"))

import servers
from bson_values import show
from released_rounds import GENERATED_ID, Client, Driver, Http, Mongosh, Round, Sql

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
VERSION = "0.7.0"
COMMIT = "8e58ecf0"
STATEMENTS_PER_ROUND = 40
MODELS = ("json", "bson")
ROUNDS = {"sql": Sql, "mongosh": Mongosh, "http": Http, "driver": Driver}


@contextlib.contextmanager
def nodes(server: str, settings: dict[str, Any]) -> Iterator[dict[str, list[Client]]]:
    """Yields the clients of each value model: for the release, and for this build."""
    clients: dict[str, list[Client]] = {model: [] for model in MODELS}
    with contextlib.ExitStack() as running:

        def start(program: str, config: dict[str, Any], uses_batches: bool) -> None:
            node = running.enter_context(servers.jettra(program, config))
            for model in MODELS:
                clients[model].append(Client(node, node.mongo_port, model, uses_batches))
                running.callback(clients[model][-1].db.client.close)

        released = subprocess.check_output([ROOT / "tests/released/build", COMMIT], text=True).strip()
        start(released, {}, uses_batches=False)
        start(server, settings, uses_batches=True)
        yield clients


def run_round(kind: str, round_: Round, clients: list[Client], count: int) -> collections.Counter[str]:
    """Runs a round and counts its verdicts. Writes accumulate while both nodes have the same documents."""
    verdicts: collections.Counter[str] = collections.Counter()
    stored = None
    for _ in range(count):
        if stored is None:
            stored, other = (round_.reset(client) for client in clients)
            if stored != other:
                print(f"{kind}: the loaded documents differ\n  released: {stored}\n  this build: {other}\n")
                return verdicts + collections.Counter(["DIFFERENT"])
        statement = round_.statement()

        old, new = (round_.run(client, statement) for client in clients)
        selects_nothing = new.result.startswith('{"count": 0')
        if old == new and new.has_findings:
            verdicts["same with strict=false"] += 1
        elif old.message.startswith("no document in") and selects_nothing and old.stored == new.stored:
            verdicts["runs without an effect"] += 1
        elif old == new:
            verdicts["same error" if old.code else "same result"] += 1
        else:
            verdicts["DIFFERENT"] += 1
            print(f"{kind}: {round_.text(statement)}\n  released:   {old}\n  this build: {new}")
            print(f"  batch size: {round_.batch_size}, indexes: {show(round_.indexes)}\n  documents: {stored}")
            print(f"  joined documents: {clients[0].stored(round_.collections[1])}\n", flush=True)
        if round_.writes(statement):
            is_usable = new.stored == old.stored and old.stored != "[]" and GENERATED_ID not in old.stored
            stored = old.stored if is_usable else None
    return verdicts


def compare(options: argparse.Namespace) -> bool:
    print(f"release {VERSION}, seed {options.seed}", flush=True)
    seeds = random.Random(options.seed)
    kinds = itertools.cycle(itertools.product(options.only or ROUNDS, MODELS))
    tally: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)

    with nodes(options.server, options.settings) as clients:
        for left, (name, model) in zip(range(options.statements, 0, -STATEMENTS_PER_ROUND), kinds):
            kind = f"{name} {model}"
            round_ = ROUNDS[name](seeds.getrandbits(64), model)
            tally[kind] += run_round(kind, round_, clients[model], min(left, STATEMENTS_PER_ROUND))

    for kind, verdicts in tally.items():
        print(f"{kind:13}", ", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common()))
    total = sum(tally.values(), collections.Counter())
    if 2 * total["same result"] < total.total():
        print("fewer than half of the statements gave the same result")
        return False
    return not total["DIFFERENT"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default=str(TARGET / "debug" / "jettra-server"))
    parser.add_argument("--settings", type=json.loads, default={}, help="more settings for this build, as JSON")
    parser.add_argument("--statements", type=int, default=8000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", choices=list(ROUNDS), action="append", help="use this entry point; may be repeated")
    return 0 if compare(parser.parse_args()) else 1


if __name__ == "__main__":
    sys.exit(main())
