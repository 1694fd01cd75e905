#!/usr/bin/env python3
"""Runs random SQL statements on JettraDB and on SQLite, and fails on any unlisted difference.

SQLite has typed tables and no indexes. JettraDB has the same rows as documents, in which NULL is either null or a
missing field, and random indexes. The generator avoids the listed differences except in a few statements, which it
labels. Such a statement must agree with its translation for SQLite. Several of them mix types, so they run without
the checks of SQL.
"""
from __future__ import annotations

import random
import sqlite3
import sys
from collections import Counter
from collections.abc import Callable
from typing import Any, NamedTuple

import servers
from comparison import Failure, Tally, Unordered, exit_status, outcome, parse_options, run_checked, same

STATEMENTS_PER_DATA_SET = 50
COLUMNS = {"_id": "TEXT", "a": "INTEGER", "b": "INTEGER", "x": "REAL", "s": "TEXT", "g": "TEXT", "d": "TEXT"}
INTEGERS = [0, 1, 1, 2, 2, 3, 5, -1, -4, 10]
# Exact in binary and in decimal.
REALS = [0.5, 1.5, 2.5, -0.25, 2.0, -1.5, 10.75]
# None is the name of a column, which the checks of SQL take for a mistake in quoting.
STRINGS = ["", "c", "ab", "Ab", "e", "a b", " a ", "a%", "it's", "10"]
TIMES = ["2024-01-31", "2024-02-29 23:59:59", "2023-12-31T22:30:00.250Z", "2024-05-01T01:00:00+02:00", "13:45", "soon"]
MODIFIERS = ["+1 day", "-36 hours", "1.5 minutes", "+1 month", "-13 months", "+1 year", "weekday 1", "+30 seconds"]
MODIFIERS += ["start of day", "start of month", "start of year"]
INDEXES = ["a", "b DESC", "x", "s", "g, a", "a, b DESC"]
SUBQUERY_ORDER = " ORDER BY v._id LIMIT 2"
COMPARISONS = ["=", "=", "<>", "<", "<=", ">", ">="]


class Difference(NamedTuple):
    # Shows the difference on EXAMPLE_ROW.
    expression: str
    # Has JettraDB's value in SQLite. If `error` is set, JettraDB fails with that phrase unless it is always NULL.
    translation: str
    error: str = ""


# The allow-list: the differences in docs/differences.md.
DIFFERENCES = {
    "division": Difference("a / 2", "a / 2.0"),
    "division-by-zero": Difference("a / (b - b)", "a + b", "division by 0"),
    "remainder": Difference("x % 2", "x - 2 * CAST(x / 2 AS INTEGER)"),
    "cast-to-integer": Difference("CAST(x AS INTEGER)", "ROUND(x)"),
    "like-case": Difference("s LIKE 'ab%'", "s GLOB 'ab*'"),
    "like-number": Difference("a LIKE '5%'", "a <> a"),
    "like-backslash": Difference(r"s LIKE 'A\b'", "s = 'Ab'"),
    "substring-start": Difference("SUBSTR(s, -1, 1)", "SUBSTR(s, 1, 0)"),
    "unicode-case": Difference("UPPER(s || 'é')", "UPPER(s) || 'É'"),
    "number-to-text": Difference("ROUND(x) || ''", "CAST(ROUND(x) AS INTEGER) || ''"),
    "type-conversion": Difference("s + 1", "s", "convert it with CAST"),
    "mixed-comparison": Difference("a = '5'", "a <> a"),
    "number-as-condition": Difference("CASE WHEN a THEN 1 ELSE 0 END", "0"),
    "number-as-date": Difference("DATE(a + 2460000)", "a", "unixepoch"),
    "invalid-day": Difference("DATE('2023-02-30')", "NULL"),
    "unknown-modifier": Difference("DATE('2024-05-01', 'tomorrow')", "1", "tomorrow"),
}
EXAMPLE_ROW = {"_id": "0", "a": 5, "b": 2, "x": 2.5, "s": "Ab", "g": "a"}


def literal(value: Any) -> str:
    if isinstance(value, str):
        return "'" + value.replace("'", "''") + "'"
    return "NULL" if value is None else f"({value})" if value < 0 else str(value)


class Generator(random.Random):
    """Statements over the tables `t` and `u`."""

    tables = [""]
    label: str | None = None
    # A write takes a subquery only inside a transaction.
    has_subqueries = False

    def one(self, *options: Any) -> Any:
        """Picks an option, and calls it if it is a function."""
        option = self.choice(options)
        return option() if callable(option) else option

    def row(self, name: str) -> dict[str, Any]:
        pools: dict[str, list[Any]] = {"a": INTEGERS, "b": INTEGERS, "x": REALS, "s": STRINGS, "g": list("ce01")}
        pools["d"] = TIMES
        values = {column: self.choice(pool) if self.random() < 0.85 else None for column, pool in pools.items()}
        present = {key: value for key, value in values.items() if value is not None or self.random() < 0.5}
        return {"_id": name, **present}

    def column(self, *names: str) -> str:
        return self.choice(self.tables) + self.choice(names)

    def choice_of(self, make: Any, depth: int) -> str:
        """An expression that selects among values of one type."""
        return str(self.one(
            lambda: f"COALESCE({make(depth)}, {make(depth)})",
            lambda: f"NULLIF({make(depth)}, {make(depth)})",
            lambda: f"CASE WHEN {self.truth(depth)} THEN {make(depth)} {self.one('', 'ELSE ' + make(depth))} END",
            lambda: f"CASE {self.integer(0)} WHEN {self.integer(0)} THEN {make(depth)} ELSE {make(depth)} END",
        ))

    def integer(self, depth: int) -> str:
        if depth == 0:
            return str(self.one(self.column("a", "b"), self.column("a", "b"), literal(self.choice([*INTEGERS, None]))))
        inner = depth - 1
        return str(self.one(
            lambda: self.integer(0),
            lambda: f"({self.integer(inner)} {self.choice('+-*')} {self.integer(inner)} {self.choice('+-*')} 2)",
            lambda: f"({self.integer(inner)} % {self.one(2, 3, -3)})",
            lambda: f"ABS({self.integer(inner)})",
            lambda: f"(- {self.integer(inner)})",
            lambda: f"LENGTH({self.text(inner)})",
            lambda: self.choice_of(self.integer, inner),
        ))

    def number(self, depth: int) -> str:
        if depth == 0:
            return str(self.one(self.column("x"), self.integer(0), literal(self.choice(REALS))))
        inner = depth - 1
        return str(self.one(
            lambda: self.integer(depth),
            lambda: self.integer(depth),
            lambda: f"({self.number(inner)} {self.choice('+-*')} {self.number(inner)})",
            lambda: f"({self.number(inner)} / {self.one('2.0', '-4.0', '0.5')})",
            lambda: f"ROUND({self.number(inner)}{self.one('', ', 0', ', 1')})",
            lambda: f"CAST({self.number(inner)} AS REAL)",
            lambda: self.choice_of(self.number, inner),
        ))

    def text(self, depth: int) -> str:
        if depth == 0:
            return str(self.one(self.column("s", "s", "g"), self.column("s"), literal(self.choice(STRINGS))))
        inner = depth - 1
        return str(self.one(
            lambda: self.text(0),
            lambda: f"({self.text(inner)} || {self.one(self.text(inner), self.column('a'))})",
            lambda: f"{self.one('LOWER', 'UPPER', 'TRIM', 'LTRIM', 'RTRIM')}({self.text(inner)})",
            lambda: f"SUBSTR({self.text(inner)}, {self.randint(0, 3)}{self.one('', ', 0', ', 1', ', 2')})",
            lambda: f"CAST({self.column('a', 'b')} AS TEXT)",
            lambda: f"REPLACE({self.text(inner)}, {literal(self.one('a', ' ', 'ab'))}, {self.text(0)})",
            lambda: f"{self.one('LTRIM', 'RTRIM')}({self.text(inner)}, 'a ')",
            lambda: self.choice_of(self.text, inner),
        ))

    def date(self) -> str:
        start = self.one(self.column("d"), self.column("d"), f"{self.column('a')} * 40000000, 'unixepoch'")
        time = ", ".join([start, *map(literal, self.sample(MODIFIERS, self.randint(0, 2)))])
        return str(self.one(
            f"{self.one('DATE', 'TIME', 'DATETIME', 'UNIXEPOCH', 'JULIANDAY')}({time})",
            f"STRFTIME({literal(self.one('%Y/%m/%d %j', '%H%M%S %f', '%s %w %W %%'))}, {time})",
        ))

    def subquery(self) -> str:
        """A condition with an uncorrelated subquery on `u`."""
        outer, inner = self.one(("a", "a"), ("a", "b"), ("x", "a"), ("s", "s"), ("g", "_id"), ("_id", "g"))
        operand, negation = self.column(outer), self.one("", "NOT ")
        tables, self.tables = self.tables, ["v."]
        tail = self.one("", f" WHERE {self.truth(0)}", f" WHERE {self.truth(0)}", SUBQUERY_ORDER)
        self.tables = tables
        return str(self.one(
            *[f"{operand} {negation}IN (SELECT v.{inner} FROM u AS v{tail})"] * 2,
            f"{operand} {negation}IN (SELECT MAX(v.{inner}) FROM u AS v)",
            f"{negation}EXISTS (SELECT 1 FROM u AS v{tail})",
        ))

    def truth(self, depth: int) -> str:
        make, negation = self.choice([self.integer, self.number, self.text]), self.one("", "", "NOT ")
        inner = max(depth - 1, 0)
        options = [
            lambda: f"{make(inner)} {self.choice(COMPARISONS)} {make(0)}",
            lambda: f"{self.column('a', 'b', 'x')} {self.choice(COMPARISONS)} {literal(self.choice(INTEGERS))}",
            lambda: f"{make(inner)} IS {negation}NULL",
            lambda: f"{make(inner)} {negation}BETWEEN {make(0)} AND {make(0)}",
            lambda: f"{make(inner)} {negation}IN ({', '.join(make(0) for _ in range(self.randint(1, 3)))})",
            lambda: f"LOWER({self.text(inner)}) {negation}LIKE {literal(self.one('a%', '%b', '_', '%', 'a_b'))}",
            lambda: f"{self.column('g')} LIKE {literal(self.one('c%', '_', '1', '!%'))} ESCAPE '!'",
        ]
        if depth:
            options += [
                lambda: f"{self.truth(inner)} {self.one('AND', 'OR')} {negation}{self.truth(inner)}",
                lambda: f"({self.truth(inner)} OR {self.truth(inner)}) AND {self.truth(inner)}",
                lambda: f"NOT ({self.truth(inner)})",
                *([self.subquery] * 2 if self.has_subqueries else []),
                lambda: f"({self.truth(inner)}) IS {negation}{self.one('TRUE', 'FALSE')}",
            ]
        return str(self.one(*options))

    def value(self) -> str:
        # Inexact quotients appear only at the top of a column, where the comparison tolerates their rounding.
        inexact = f"{self.number(1)} / 3.0 * 1.19 + 100"
        return str(self.one(self.number(2), self.number(2), self.text(2), f"({self.truth(1)})", inexact, self.date))

    def aggregate(self) -> str:
        distinct = self.one("", "", "DISTINCT ")
        return str(self.one(
            "COUNT(*)", f"SUM({self.truth(0)})",
            f"{self.one('SUM', 'AVG', 'COUNT', 'MIN', 'MAX')}({distinct}{self.number(1)})",
            f"{self.one('COUNT', 'MIN', 'MAX')}({distinct}{self.text(1)})",
        ))

    def source(self) -> str:
        if self.random() < 0.75:
            return "t"
        self.tables = ["t.", "u."]
        left, right = self.one(("a", "a"), ("a", "b"), ("x", "a"), ("g", "_id"), ("_id", "g"), ("s", "s"))
        return f"t {self.one('JOIN', 'LEFT JOIN')} u ON t.{left} = u.{right}{self.one('', f' AND ({self.truth(0)})')}"

    def select(self) -> str:
        source = self.source()
        where = self.one("", f" WHERE {self.truth(2)}", f" WHERE {self.truth(1)}")
        keys = [self.column("a", "b", "x", "s", "g") for _ in range(self.randint(1, 2))]
        kind, tail = self.one("rows", "rows", "rows", "distinct", "groups", "groups", "total"), ""
        if kind == "groups":
            keys[0] = self.one(keys[0], keys[0], f"({self.column('a')} % 2)", f"LOWER({self.column('s')})")
            columns = [*keys, self.aggregate(), self.aggregate()]
            having = self.one("", "", " HAVING COUNT(*) > 1", f" HAVING SUM({self.integer(0)}) >= 2")
            tail = f" GROUP BY {', '.join(keys)}{having}"
        elif kind == "total":
            keys, columns = [], [self.aggregate(), self.aggregate()]
        elif kind == "distinct":
            columns = keys
        else:
            keys += [f"{table}_id" for table in self.tables]
            columns = [*keys, self.value(), self.value()]
        # The keys identify a row, so the order is total.
        if keys and self.random() < 0.5:
            names = (self.one(key, f"c{n}", str(n + 1)) for n, key in enumerate(keys))
            directions = ["", " DESC", " NULLS LAST", " DESC NULLS FIRST", "", " DESC"]
            tail += " ORDER BY " + ", ".join(name + self.choice(directions) for name in names)
            tail += self.one("", "", f" LIMIT {self.randint(0, 5)}", f" LIMIT 3 OFFSET {self.randint(0, 4)}")
        listed = ", ".join(f"{column} AS c{n}" for n, column in enumerate(columns))
        return f"SELECT {'DISTINCT ' if kind == 'distinct' else ''}{listed} FROM {source}{where}{tail}"

    def statement(self) -> str:
        self.tables, self.label = [""], None
        draw, returning = self.random(), self.one("", " RETURNING _id, a + 1 AS n, s")
        self.has_subqueries = draw >= 0.18
        if draw < 0.02:
            self.label = self.choice(list(DIFFERENCES))
            return f"SELECT _id, {DIFFERENCES[self.label].expression} AS v FROM t WHERE {self.truth(1)}"
        if draw < 0.1:
            makers = {"a": self.integer, "b": self.integer, "x": self.number, "s": self.text}
            changes = [f"{column} = {make(2)}" for column, make in makers.items()]
            assignments = ", ".join(self.sample(changes, self.randint(1, 3)))
            return f"UPDATE t SET {assignments} WHERE {self.truth(1)}{returning}"
        if draw < 0.14:
            return f"DELETE FROM t WHERE {self.truth(2)}{returning}"
        if draw < 0.17:
            rows = (self.row(name) for name in self.one(["new"], ["new", "other"], ["new", "0"]))
            values = ", ".join(f"({', '.join(literal(row.get(column)) for column in COLUMNS)})" for row in rows)
            verb = self.one("INSERT", "REPLACE", "INSERT OR REPLACE")
            return f"{verb} INTO t ({', '.join(COLUMNS)}) VALUES {values}{returning}"
        if draw < 0.18:
            column = self.one("1 + 2 * 3", "COUNT(*)", "UPPER('a') || 1", f"DATE({literal(self.choice(TIMES))})")
            return f"SELECT {column} AS v{self.one('', ' WHERE 1 > 2', ' WHERE 2 IN (SELECT a FROM u)')}"
        return self.select()


class Sqlite(sqlite3.Connection):
    def __init__(self) -> None:
        super().__init__(":memory:", isolation_level=None)
        for table in "tu":
            columns = ", ".join(f"{name} {kind}" for name, kind in COLUMNS.items())
            self.execute(f"CREATE TABLE {table} ({columns}, PRIMARY KEY (_id))")

    def load(self, table: str, rows: list[dict[str, Any]]) -> None:
        self.execute(f"DELETE FROM {table}")
        values = [[row.get(column) for column in COLUMNS] for row in rows]
        self.executemany(f"INSERT INTO {table} VALUES ({', '.join('?' * len(COLUMNS))})", values)

    def explains(self, name: str, statement: str, ours: Any) -> bool:
        """Whether JettraDB has the documented outcome for a statement whose last column shows this difference."""
        known = DIFFERENCES[name]
        rows = [list(row) for row in self.execute(statement.replace(known.expression, known.translation, 1))]
        if known.error and any(row[-1] is not None for row in rows):
            return isinstance(ours, Failure) and known.error in ours.message
        return same(ours, Unordered(rows))


class Pair:
    """Both databases with the same rows."""

    def __init__(self, node: servers.Node) -> None:
        self.node = node
        self.sqlite = Sqlite()

    def load(self, table: str, rows: list[dict[str, Any]]) -> None:
        self.node.replace(table, rows)
        self.sqlite.load(table, rows)

    def run(self, statement: str, counts: Counter[str] | None = None) -> tuple[Any, Any]:
        """The outcomes on JettraDB and SQLite. That of a write is its count or its rows, and then the table.

        With `counts`, the statement should pass the checks of SQL, and a rejection is counted there.
        """
        writes = not statement.startswith("SELECT")
        query = f"SELECT {', '.join(COLUMNS)} FROM t" if writes else statement
        collect: Any = list if "ORDER BY" in query.replace(SUBQUERY_ORDER, "") else Unordered

        def send() -> Any:
            if counts is None:
                return self.node.command(statement, servers.NO_CHECKS)
            return run_checked(self.node, statement, counts)

        def on_jettra() -> Any:
            result = send() if writes else []
            count = [result["count"]] if isinstance(result, dict) else [list(row.values()) for row in result]
            selected = self.node.command(query) if writes else send()
            # SQLite has no booleans.
            rows = [[int(v) if isinstance(v, bool) else v for v in row.values()] for row in selected]
            return collect(count + rows)

        def on_sqlite() -> Any:
            count: list[Any] = []
            if writes:
                cursor = self.sqlite.execute(statement)
                count = [list(row) for row in cursor] if "RETURNING" in statement else [cursor.rowcount]
            return collect(count + [list(row) for row in self.sqlite.execute(query)])

        return outcome(on_jettra), outcome(on_sqlite, sqlite3.Error)


def compare_in_both_models(
    description: str | None,
    data_sets: int,
    new_generator: type[Generator],
    compare: Callable[[Pair, Any, Counter[str]], None],
) -> int:
    """The main function of the scripts that allow no difference. `compare` runs one data set."""
    options = parse_options(description, "--data-sets", data_sets)
    print(f"SQLite {sqlite3.sqlite_version}", flush=True)

    generator = new_generator(options.seed)
    counts: Counter[str] = Counter()
    for model in ("json", "bson"):
        with servers.jettra(options.server) as node:
            node.post("/api/dbs", {"name": "t", "model": model})
            for _ in range(options.data_sets):
                compare(Pair(node), generator, counts)
    return exit_status(counts)


def main() -> int:
    options = parse_options(__doc__, "--statements", 5000)
    tally, generator = Tally(), Generator(options.seed)
    print(f"SQLite {sqlite3.sqlite_version}", flush=True)
    with servers.jettra(options.server) as node:
        pair = Pair(node)
        pair.load("t", [EXAMPLE_ROW])
        for name, known in DIFFERENCES.items():
            statement = f"SELECT _id, {known.expression} AS v FROM t"
            ours, theirs = pair.run(statement)
            if same(ours, theirs) or not pair.sqlite.explains(name, statement, ours):
                tally.fail(f"the example of {name} does not show that difference: {statement} gives {ours}")
        data: dict[str, list[dict[str, Any]]] = {}
        for number in range(options.statements):
            if number % STATEMENTS_PER_DATA_SET == 0:
                for table, size in (("t", 10), ("u", 5)):
                    node.command(f"db.{table}.drop()")
                    for columns in generator.sample(INDEXES, generator.choice([0, 2, 4])):
                        node.command(f"CREATE INDEX ON {table} ({columns})")
                    data[table] = [generator.row(str(n)) for n in range(size)]
                    pair.load(table, data[table])
            statement = generator.statement()
            ours, theirs = pair.run(statement, None if generator.label else tally.counts)
            if same(ours, theirs):
                tally.agreed(ours)
            else:
                label = generator.label
                listed = label if label and pair.sqlite.explains(label, statement, ours) else None
                tally.differed(listed, f"{statement}\n  {data}\n  JettraDB: {ours}\n  SQLite:   {theirs}")
            if not statement.startswith("SELECT") and not (isinstance(ours, Failure) and isinstance(theirs, Failure)):
                pair.load("t", data["t"])
    return tally.finish()


if __name__ == "__main__":
    sys.exit(main())
