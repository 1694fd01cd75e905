#!/usr/bin/env python3
"""Runs random statements on this build and on the last release, and fails on any difference that is not a correction.

Each round has new documents and indexes, one entry point and one value model. Rows are compared in order and with their
types, errors by their code, and after each write the collection. This build returns its rows in small batches, and the
release in one. Needs pymongo.
"""
from __future__ import annotations

import argparse
import collections
import itertools
import json
import os
import random
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "mongodb"))

import servers
from bson_values import show
from comparison import same
from released_rounds import GENERATED_ID, Client, Driver, Http, Mongosh, Outcome, Round, Sql

COMMIT = "d274d63"
ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
STATEMENTS_PER_ROUND = 40
ROUNDS = {"sql": Sql, "mongosh": Mongosh, "http": Http, "driver": Driver}


@dataclass
class Case:
    kind: str
    text: str
    old: Outcome
    new: Outcome

    def is_newly_accepted(self, message: str) -> bool:
        return not self.new.code and bool(re.search(message, self.old.message))

    def has_equal_values(self) -> bool:
        """Whether only the types of numbers and the rounding of doubles differ."""
        old, new = (json.loads(f"[{one.result},{one.stored}]", object_hook=untyped) for one in (self.old, self.new))
        return self.old.code == self.new.code and same(old, new)

    def differs_in_zero_fractions(self) -> bool:
        """Whether the results are equal once `2.0` is read as `2`, also inside strings."""
        old, new = (re.sub(r"(?<=\d)\.0(?!\d)", "", one.result + one.stored) for one in (self.old, self.new))
        return self.old.code == self.new.code and old == new

    def may_choose_another_match(self) -> bool:
        """Whether an unsorted write of one document has a negation, for which the release could not use an index."""
        is_unsorted = re.search(r"(update|replace|delete)One\(.*\$(nor|not|ne|nin)\b", self.text)
        if not is_unsorted or self.old.code != self.new.code:
            return False
        # An update may change one match and leave another as it is.
        old, new = (re.sub(r'"modified": ?[01]', "", one.result) for one in (self.old, self.new))
        return old == new

    def has_a_corrected_operator(self) -> bool:
        """Whether both succeed with an input for which an operator was corrected, or differ only in field order."""
        if self.old.code or self.new.code:
            return False
        removes = self.kind.endswith("bson") and re.search(r"\$unset|preserveNullAndEmptyArrays", self.text)
        # A driver's results are not JSON.
        old, new = (sorted(re.findall(r"[^\s{},]+", one.result)) for one in (self.old, self.new))
        is_reordered = (bool(removes) or "$elemMatch" in self.text) and old == new
        patterns = {
            "json": r"\$getField",
            "bson": r"\$(add|subtract)\b.*(Decimal|numberDecimal)",
            "": r"\$indexOfCP[^]]*,[^]]*,[^]]*,|\$sortArray.*sortBy\W*\{",
        }
        is_corrected = any(self.kind.endswith(model) and re.search(text, self.text) for model, text in patterns.items())
        return is_corrected or (is_reordered and self.old.stored == self.new.stored)

    def has_a_specific_code(self) -> bool:
        """Whether the same error has MongoDB's own code instead of BadValue."""
        is_same_error = (self.old.message, self.old.stored) == (self.new.message, self.new.stored)
        return self.old.code == "2" and self.new.code in ("31253", "31254") and is_same_error

    def filters_before_it_fails(self) -> bool:
        """Whether the release rejects an operand in a stage that a later `$match` now precedes."""
        return self.is_newly_accepted(r"^\$\w+ takes ") and bool(re.search(r"\$(addFields|set)\b.*\$match", self.text))

    def joins_more_gaps(self) -> bool:
        """Whether a join on `r.x` differs only in foreign documents that have an element of `r` without `x`."""
        old, new = (json.loads(one.result, object_hook=without_gaps) for one in (self.old, self.new))
        return bool(re.search(r'foreignField"?: ?"r\.x"', self.text)) and self.old.code == self.new.code and old == new


def without_gaps(fields: dict[str, Any]) -> dict[str, Any]:
    def has_gap(joined: Any) -> bool:
        elements = joined.get("r") if isinstance(joined, dict) else None
        return isinstance(elements, list) and any(isinstance(one, dict) and "x" not in one for one in elements)

    joined = fields.get("joined")
    return {**fields, "joined": [one for one in joined if not has_gap(one)]} if isinstance(joined, list) else fields


def untyped(fields: dict[str, Any]) -> Any:
    if fields.keys() & {"$numberLong", "$numberDouble", "$numberDecimal"}:
        return float(*fields.values())
    # Storing an equal number of another type counts as a modification.
    return {name: value for name, value in fields.items() if name != "modified"}


# The wrong results of the release that this build corrects, and the results that depend on the plan.
CORRECTIONS: dict[str, Callable[[Case], bool]] = {
    "SQL keeps the types of numbers": lambda case: case.kind == "sql bson" and case.has_equal_values(),
    "SQL accepts typed numbers and dates": lambda case: (
        case.kind == "sql bson" and case.is_newly_accepted(r"invalid number|takes text.*\bdate\b")
    ),
    "SQL shows a computed double as one": lambda case: case.kind == "sql bson" and case.differs_in_zero_fractions(),
    "$lookup matches null as find does": lambda case: (
        case.kind in ("mongosh bson", "http bson") and case.joins_more_gaps()
    ),
    "an index finds another match first": Case.may_choose_another_match,
    "corner cases of operators follow MongoDB": Case.has_a_corrected_operator,
    "a mixed projection has MongoDB's code": Case.has_a_specific_code,
    "a filter runs before a stage that would fail": Case.filters_before_it_fails,
    "a limit is higher": lambda case: case.is_newly_accepted(r"the limit is|has more than \d+|are the most"),
    "projections compute and nest": lambda case: case.is_newly_accepted(r"takes 1 \(include\)|one of \$slice"),
}


def build_release() -> str:
    """Builds the release from git history, into the cache that tests/system/compatibility/released.rs uses."""
    cache = TARGET / "released" / COMMIT
    if not (cache / "jettra-server").exists():
        cache.mkdir(parents=True, exist_ok=True)
        environment = {**os.environ, "CARGO_PROFILE_DEV_DEBUG": "false"}
        environment.pop("RUSTC_WORKSPACE_WRAPPER", None)
        with tempfile.TemporaryDirectory(dir=cache) as source:
            archive = subprocess.check_output(["git", "archive", COMMIT], cwd=ROOT)
            subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
            build = ["cargo", "build", "--locked", "--bins", "--target-dir", "target"]
            subprocess.run(build, cwd=source, env=environment, check=True)
            # The server is moved last: its presence marks the cache as complete.
            for name in ("jettra-shell", "jettra-server"):
                Path(source, "target", "debug", name).rename(cache / name)
    return str(cache / "jettra-server")


def compare(kind: str, round_: Round, clients: list[Client], count: int) -> collections.Counter[str]:
    """Runs a round and counts its verdicts. Writes accumulate while both nodes have the same documents."""
    verdicts: collections.Counter[str] = collections.Counter()
    stored = None
    for _ in range(count):
        if stored is None:
            stored, other = (round_.reset(client) for client in clients)
            if stored != other:
                print(f"{kind}: the loaded documents differ\n  released: {stored}\n  this build: {other}\n")
                return verdicts + collections.Counter(["UNLISTED"])
        statement = round_.statement()
        case = Case(kind, round_.text(statement), *(round_.run(client, statement) for client in clients))
        if case.old == case.new:
            verdict = "same error" if case.old.code else "same result"
        else:
            verdict = next((name for name, recognizes in CORRECTIONS.items() if recognizes(case)), "UNLISTED")
        verdicts[verdict] += 1
        if verdict == "UNLISTED":
            print(f"{kind}: {round_.text(statement)}\n  released:   {case.old}\n  this build: {case.new}")
            print(f"  batch size: {round_.batch_size}, indexes: {show(round_.indexes)}\n  documents: {stored}")
            print(f"  joined documents: {clients[0].stored(round_.collections[1])}\n", flush=True)
        if round_.writes(statement):
            is_usable = case.old.stored == case.new.stored != "[]" and GENERATED_ID not in case.old.stored
            stored = case.old.stored if is_usable else None
    return verdicts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default=str(TARGET / "debug" / "jettra-server"))
    parser.add_argument("--released", help=f"the binary of {COMMIT}; by default it is built from git history")
    parser.add_argument("--settings", type=json.loads, default={}, help="more settings for this build, as JSON")
    parser.add_argument("--statements", type=int, default=8000)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--only", choices=list(ROUNDS), action="append", help="use this entry point; may be repeated")
    options = parser.parse_args()
    print(f"release {COMMIT}, seed {options.seed}", flush=True)
    seeds = random.Random(options.seed)
    kinds = itertools.cycle(itertools.product(options.only or ROUNDS, ("json", "bson")))
    tally: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    with (
        servers.jettra(options.released or build_release(), {"MongoPort": (old_port := servers.free_port())}) as old,
        servers.jettra(options.server, {**options.settings, "MongoPort": (new_port := servers.free_port())}) as new,
    ):
        clients = {
            model: [Client(old, old_port, model, uses_batches=False), Client(new, new_port, model, uses_batches=True)]
            for model in ("json", "bson")
        }
        for left, (name, model) in zip(range(options.statements, 0, -STATEMENTS_PER_ROUND), kinds):
            kind, round_ = f"{name} {model}", ROUNDS[name](seeds.getrandbits(64), model)
            tally[kind] += compare(kind, round_, clients[model], min(left, STATEMENTS_PER_ROUND))
    for kind, verdicts in tally.items():
        print(f"{kind:13}", ", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common()))
    total = sum(tally.values(), collections.Counter())
    if 2 * total["same result"] < total.total():
        print("fewer than half of the statements gave the same result")
        return 1
    return 1 if total["UNLISTED"] else 0


if __name__ == "__main__":
    sys.exit(main())
