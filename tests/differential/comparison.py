"""The options of a run, the comparison of results, and their tally."""
from __future__ import annotations

import argparse
import collections
import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from servers import NO_CHECKS, Node, Rejected

REJECTED = "rejected by the checks"


def parse_options(description: str | None, unit: str, count: int, uses_mongod: bool = False) -> argparse.Namespace:
    """The option `unit` sets the length of the run, which is `count` by default."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--server", default="target/debug/jettra-server")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument(unit, type=int, default=count)
    if uses_mongod:
        parser.add_argument("--mongod", default="mongod")

    options = parser.parse_args()
    print(f"{parser.prog} --seed {options.seed}", flush=True)
    return options


def run_checked(node: Node, statement: str, counts: collections.Counter[str], options: str = "") -> Any:
    """Runs well-typed SQL. If the checks reject it, this is counted and printed, and it runs again without them.

    A few random rows can contradict such a statement, as when all values of a time are invalid. So one rejection is not
    a failure, but many are.
    """
    try:
        return node.command(statement, options)
    except Rejected as error:
        if not error.findings:
            raise
        counts[REJECTED] += 1
        print(f"{REJECTED}: {statement}\n  {error}\n", flush=True)
    return node.command(statement, options + NO_CHECKS)


def rejects_too_many(counts: collections.Counter[str]) -> bool:
    is_too_many = 100 * counts[REJECTED] > counts.total() - counts[REJECTED]
    if is_too_many:
        print("the checks rejected more than 1 % of the statements")
    return is_too_many


def exit_status(counts: collections.Counter[str]) -> int:
    """Prints the counts of a run that allows no difference. Half of its statements must give a result to compare."""
    print(dict(counts))
    return int(rejects_too_many(counts) or counts["different"] > 0 or 2 * counts["same result"] < counts.total())


@dataclass(frozen=True)
class Failure:
    """The outcome of a rejected statement."""

    message: str
    # Set if both servers speak MongoDB's protocol.
    code: int | None = None


def outcome(run: Callable[[], Any], *rejections: type[Exception]) -> Any:
    expected: tuple[type[Exception], ...] = (Rejected, *rejections)
    try:
        return run()
    except expected as error:
        return Failure(str(error))


def same(a: Any, b: Any) -> bool:
    """Equality, except for the order of fields, the rounding of binary floats and the text of errors."""
    if isinstance(a, Failure) or isinstance(b, Failure):
        return isinstance(a, Failure) and isinstance(b, Failure) and a.code == b.code
    if isinstance(a, bool) or isinstance(b, bool):
        return a is b
    if isinstance(a, (int, float)) and isinstance(b, (int, float)):
        return math.isclose(a, b, rel_tol=1e-9, abs_tol=1e-9)
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(same(a[key], b[key]) for key in a)
    if isinstance(a, Unordered) and isinstance(b, Unordered):
        left = list(b.items)
        for item in a.items:
            position = next((n for n, other in enumerate(left) if same(item, other)), None)
            if position is None:
                return False
            del left[position]
        return not left
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(same, a, b))
    return bool(a == b)


@dataclass
class Unordered:
    """Rows whose order is unspecified."""

    items: list[Any]


class Tally:
    """Counts outcomes, and fails on each difference that is not in the allow-list."""

    def __init__(self) -> None:
        self.counts: collections.Counter[str] = collections.Counter()
        self.failures = 0

    def agreed(self, result: Any) -> None:
        self.counts["both reject" if isinstance(result, Failure) else "same result"] += 1

    def differed(self, difference: str | None, report: str) -> None:
        self.counts[difference or "UNLISTED"] += 1
        if difference is None:
            self.fail(report)

    def fail(self, report: str) -> None:
        self.failures += 1
        print(report, end="\n\n", flush=True)

    def finish(self) -> int:
        """Prints the counts and returns the exit status."""
        for name, count in self.counts.most_common():
            print(f"{count:6} {name}")
        if 2 * self.counts["same result"] < sum(self.counts.values()):
            self.fail("fewer than half of the statements gave a result to compare")
        return 1 if rejects_too_many(self.counts) or self.failures else 0
