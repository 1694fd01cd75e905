#!/usr/bin/env python3
"""Compares SQL's window functions with those of SQLite, in both value models. No difference is allowed."""
from __future__ import annotations

import sys
from collections import Counter

import sql
from comparison import Failure, same

DIRECTIONS = ["", "", " DESC", " DESC", " NULLS LAST", " DESC NULLS FIRST"]


class Generator(sql.Generator):
    """Statements with a total order."""

    # The expressions that identify a row, which are the keys of GROUP BY if the rows are groups.
    identity: list[str]
    is_grouped: bool
    # The WINDOW clause.
    definitions: list[str]

    def measure(self) -> str:
        """A number that is exact in binary, so that both databases find the same peers."""
        if not self.is_grouped:
            return str(self.one(self.column("a", "b", "x"), self.number(1)))
        return str(self.one("COUNT(*)", f"{self.one('SUM', 'MIN', 'MAX')}({self.column('a', 'x')}){self.filter()}"))

    def operand(self) -> str:
        return str(self.one(self.measure, self.choice(self.identity) if self.is_grouped else self.text(0)))

    def filter(self) -> str:
        return str(self.one("", "", "", f" FILTER (WHERE {self.truth(1)})"))

    def frame(self, units: str, has_offsets: bool) -> str:
        def bound(kind: int, side: str) -> str:
            offset = self.one(0, 1, 1, 2, 3, 50, *([0.5, 1.75] if units == "RANGE" else []))
            return [f"UNBOUNDED {side}", f"{offset} PRECEDING", "CURRENT ROW", f"{offset} FOLLOWING"][kind % 4]

        start, end = sorted(self.choices([0, 1, 1, 2, 3, 3, 4] if has_offsets else [0, 0, 2, 2, 2, 4], k=2))
        if end == 2 and self.random() < 0.5:
            return f"{units} {bound(start, 'PRECEDING')}"
        return f"{units} BETWEEN {bound(start, 'PRECEDING')} AND {bound(end, 'FOLLOWING')}"

    def named(self, definition: str) -> str:
        name = f"w{len(self.definitions)}"
        self.definitions.append(f"{name} AS ({definition})")
        return name

    def window(self, needs_total_order: bool) -> str:
        units = self.one("", "ROWS", "RANGE", "RANGE", "GROUPS")
        has_offsets = units != "RANGE" or (not needs_total_order and self.random() < 0.7)
        terms = [self.operand() for _ in range(self.randint(0, 2))]
        if needs_total_order or units == "ROWS":
            terms += self.identity
        elif units == "RANGE" and has_offsets:
            terms = [self.measure()]

        keys = [self.operand() for _ in range(self.one(0, 0, 1, 1, 2))]
        clauses = [
            f"PARTITION BY {', '.join(keys)}" if keys else "",
            f"ORDER BY {', '.join(term + self.choice(DIRECTIONS) for term in terms)}" if terms else "",
            self.frame(units, has_offsets) if units else "",
        ]
        shared = self.one(0, 0, 0, 1, 2, 3)
        base = self.named(" ".join(clauses[:shared])) if shared else ""
        return base if shared == len(clauses) else f"({base} {' '.join(clauses[shared:])})"

    def call(self) -> str:
        distance = self.randint(0, 3)
        shift = self.one("", f", {distance}", f", {distance}, {self.operand()}")
        positional = [
            "ROW_NUMBER()", f"NTILE({self.one(1, 2, 3, 7, 40)})", f"{self.one('LAG', 'LEAD')}({self.operand()}{shift})",
            f"{self.one('FIRST', 'LAST')}_VALUE({self.operand()})", f"NTH_VALUE({self.operand()}, {distance + 1})",
        ]
        aggregates = [
            f"COUNT({self.one('*', self.operand)})", f"SUM({self.measure()} > 1)",
            f"{self.one('SUM', 'AVG')}({self.measure()})",
        ]
        # SQLite 3.40 ignores the FILTER of these in a sliding frame.
        extreme = f"{self.one('MIN', 'MAX')}({self.operand()})"
        condition = self.one("", "", f" FILTER (WHERE {self.measure()} > 1)") if self.is_grouped else self.filter()

        if self.random() < 0.35:
            return f"{self.choice(positional)} OVER {self.window(needs_total_order=True)}"
        rank = self.one("RANK()", "DENSE_RANK()", "PERCENT_RANK()", "CUME_DIST()")
        function = self.one(rank, extreme, *(aggregate + condition for aggregate in aggregates))
        return f"{function} OVER {self.window(needs_total_order=False)}"

    def total(self) -> str:
        function = self.one("RANK()", "COUNT(*)", f"SUM({self.measure()})")
        return f"{function} OVER {self.window(needs_total_order=False)}"

    def statement(self) -> str:
        self.tables = [""]
        self.definitions = []
        self.has_subqueries = True
        self.is_grouped = self.random() < 0.25

        ranks = f"SELECT {self.one('RANK()', 'SUM(v.b)')} OVER (ORDER BY v.a) FROM u AS v"
        source = self.source()
        source += self.one("", "", "", f" WHERE {self.truth(1)}", f" WHERE {self.column('a')} IN ({ranks})")
        self.identity = [f"{table}_id" for table in self.tables]
        if self.is_grouped:
            self.identity = [self.column("a", "b", "g", "s") for _ in range(self.randint(1, 2))]
            source += f" GROUP BY {', '.join(self.identity)}{self.one('', '', ' HAVING COUNT(*) < 3')}"

        if self.random() < 0.1:
            columns = f"DISTINCT {self.total()} AS c0"
            order = ["c0"]
        else:
            values = [self.one(self.total, lambda: f"{self.measure()} - COALESCE({self.total()}, 0)")]
            values += [self.call() for _ in range(self.randint(1, 3))]
            columns = ", ".join(f"{value} AS c{n}" for n, value in enumerate([*values, *self.identity]))
            order = [*self.one([], [], ["c0 DESC"], ["1"], lambda: [self.total()]), *self.identity]

        definitions = f" WINDOW {', '.join(self.definitions)}" if self.definitions else ""
        limit = self.one("", "", "", " LIMIT 3", " LIMIT 4 OFFSET 2")
        return f"SELECT {columns} FROM {source}{definitions} ORDER BY {', '.join(order)}{limit}"


def compare(pair: sql.Pair, generator: Generator, counts: Counter[str]) -> None:
    """Runs the statements for one data set."""
    data = {}
    for table, size in (("t", generator.one(1, 8, 8, 14, 14, 25)), ("u", 5)):
        pair.node.command(f"db.{table}.drop()")
        for columns in generator.sample(sql.INDEXES, generator.one(0, 2)):
            pair.node.command(f"CREATE INDEX ON {table} ({columns})")
        data[table] = [generator.row(str(n)) for n in range(size)]
        pair.load(table, data[table])

    for _ in range(sql.STATEMENTS_PER_DATA_SET):
        statement = generator.statement()
        ours, theirs = pair.run(statement, counts)
        if same(ours, theirs) and not isinstance(ours, Failure):
            counts["same result" if ours else "both empty"] += 1
        else:
            counts["different"] += 1
            print(f"{statement}\n  {data}\n  JettraDB: {ours}\n  SQLite:   {theirs}\n", flush=True)


if __name__ == "__main__":
    sys.exit(sql.compare_in_both_models(__doc__, 30, Generator, compare))
