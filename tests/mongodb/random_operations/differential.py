"""Runs the differential test and counts its outcomes."""
from __future__ import annotations

import collections
from dataclasses import replace

import deployments

from .commands import Data
from .differences import DIFFERENCES, recognized
from .pair import Case, Oracle, Pair, Reference, Server
from .reduction import features, reduced
from .windows import CommandsWithWindows

OPERATIONS_PER_DATA_SET = 50


class Tally:
    """Counts the outcomes, and prints one minimal example of each kind of unlisted disagreement."""

    def __init__(self, pair: Pair) -> None:
        self.pair = pair
        self.permitted: collections.Counter[str] = collections.Counter()
        self.unlisted: collections.Counter[tuple[str, frozenset[str]]] = collections.Counter()

    def add(self, case: Case) -> None:
        symptom = case.symptom()
        if symptom is None:
            self.permitted["same error" if case.theirs.codes else "same result"] += 1
            return
        # Reduction is slow, so a case that has all the features of a known kind counts as that kind.
        if not self.count_as_known(symptom, case, is_reduced=False):
            case = reduced(self.pair, case)
            if not self.count_as_known(symptom, case, is_reduced=True):
                self.unlisted[symptom, features(case)] += 1
                print(f"{symptom}: {' '.join(sorted(features(case)))}\n{case}\n", flush=True)

    def count_as_known(self, symptom: str, case: Case, is_reduced: bool) -> bool:
        if listed := recognized(case, is_reduced):
            self.permitted[f"documented: {listed}"] += 1
            return True
        present = features(case)
        kinds = [kind for kind in self.unlisted if kind[0] == symptom and kind[1] <= present]
        self.unlisted.update(kinds[-1:])
        return bool(kinds)

    def finish(self) -> bool:
        """Prints the counts, and returns whether the run passed."""
        for (symptom, names), count in self.unlisted.most_common():
            print(f"{count:6} {symptom}: {' '.join(sorted(names))}")
        for name, count in self.permitted.most_common():
            print(f"{count:6} {name}")
        print(f"{self.unlisted.total():6} unlisted disagreements of {len(self.unlisted)} kinds")
        if 2 * self.permitted["same result"] < self.permitted.total():
            print("fewer than half of the operations gave a result to compare")
            return False
        return not self.unlisted


def examples_differ(pair: Pair) -> bool:
    cases = {name: pair.run(one.command, Data(one.documents, [], one.indexes)) for name, one in DIFFERENCES.items()}
    passed = True
    for name, case in cases.items():
        recognizes = DIFFERENCES[name].recognizes
        if case.symptom() is None or (recognizes and not recognizes(case)):
            print(f"a documented difference does not occur: {name}\n{case}\n")
            passed = False
    return passed


def compare(pair: Pair, seed: int, operations: int) -> bool:
    print(f"MongoDB {pair.theirs.db.client.server_info()['version']}, seed {seed}", flush=True)
    generator, tally = CommandsWithWindows(seed, "bson"), Tally(pair)
    for number in range(operations):
        if number % OPERATIONS_PER_DATA_SET == 0:
            data = generator.data()
        case = pair.run(generator.command(data), data)
        if case.theirs.stored:
            # Both servers continue from MongoDB's documents, also after a disagreement.
            data = replace(data, c=case.theirs.documents)
        tally.add(case)
    return tally.finish()


def run(program: str | None, seed: int, operations: int) -> bool:
    """Compares a JettraDB node with MongoDB. Without a program, compares MongoDB with itself, which shows whether the
    generator produces only commands with a determined result."""
    with deployments.mongod("--setParameter", "enableTestCommands=1") as mongod:
        reference = mongod.uri()
        oracle = Oracle(Reference(reference, "oracle"))
        if program is None:
            pair = Pair(Reference(reference, "first"), Reference(reference, "second"), oracle)
            return compare(pair, seed, operations)
        with deployments.jettra(program, size=1) as node:
            pair = Pair(Server(node.uri(), "differential"), Reference(reference, "differential"), oracle)
            return all([examples_differ(pair), compare(pair, seed, operations)])
