#!/usr/bin/env python3
"""Compares nested queries, joins, arrays and intervals with SQLite, in both value models. No difference is allowed.

Every source has the columns of `sql.COLUMNS`, so sources and expressions combine freely. A form that SQLite lacks is
generated together with its translation.
"""
from __future__ import annotations

import contextlib
import functools
import json
import re
import sqlite3
import statistics
import sys
from collections import Counter
from collections.abc import Iterator
from typing import Any

import sql
from comparison import Failure, Unordered, outcome, run_checked, same

ARRAYS = [[], [1], [2, None, 2], [0, 1, 3], None]
TIMES = ["2024-01-31", "2024-02-01 00:00:00", "2024-01-31T22:30:00.250Z", "2024-02-01T01:00:00+02:00", "2023-12-31"]
# Columns of one type, which can be compared.
PAIRS = [("a", "a"), ("a", "b"), ("b", "a"), ("x", "a"), ("s", "s"), ("g", "g"), ("g", "_id"), ("_id", "g")]
JOINS = ["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]
SET_OPERATORS = ["UNION", "UNION ALL", "INTERSECT", "EXCEPT"]
NAMES = ", ".join(sql.COLUMNS)
STATISTICS: dict[str, Any] = {
    "MEDIAN": statistics.median, "STDDEV_POP": statistics.pstdev, "VAR_SAMP": statistics.variance,
}
ALTERNATIVES = re.compile("«([^«»¦]*)¦([^«»¦]*)»")


def either(ours: str, theirs: str) -> str:
    return f"«{ours}¦{theirs}»"


def resolved(statement: str, side: int) -> str:
    """The text for JettraDB (side 1) or for SQLite (side 2)."""
    while "«" in statement:
        statement = ALTERNATIVES.sub(lambda found: found[side], statement)
    return statement


class Generator(sql.Generator):
    aliases = 0
    # The number of further subqueries that the statement may have.
    budget = 0
    # The collections and common tables.
    relations: list[str]
    # The columns that no document of some collection has.
    absent: set[str]

    def row(self, name: str) -> dict[str, Any]:
        row = super().row(name)
        if row.get("d"):
            row["d"] = self.choice(TIMES)
        if self.random() < 0.85:
            row["list"] = self.choice(ARRAYS)
        return row

    def alias(self) -> str:
        self.aliases += 1
        return f"q{self.aliases}"

    @contextlib.contextmanager
    def seeing(self, tables: list[str]) -> Iterator[None]:
        outer = self.tables
        self.tables = tables
        yield
        self.tables = outer

    def nests(self, chance: float) -> bool:
        if self.budget == 0 or self.random() >= chance:
            return False
        self.budget -= 1
        return True

    def relation(self) -> str:
        return f"({self.table_query()})" if self.nests(0.25) else self.choice(self.relations)

    def own(self, name: str, columns: str = NAMES) -> str:
        """Columns of a source. An absent one needs its qualifier, or it would refer to an enclosing query."""
        return ", ".join(f"{name}.{column}" if column in self.absent else column for column in columns.split(", "))

    def table_query(self) -> str:
        """A query with the usual columns."""
        name = self.alias()
        own = functools.partial(self.own, name)
        with self.seeing([name + "."]):
            rest = f"FROM {self.relation()} {name}{self.where()}"
            maxima = ", ".join(f"MAX({name}.{column}) AS {column}" for column in ("_id", "x", "s", "g", "d"))
            return str(self.one(
                f"SELECT * {rest}",
                f"SELECT _id, {self.integer(1)} AS a, COALESCE({own('b')}, 1) AS b, {own('x')}, 'a' AS s, "
                f"{own('g, d')} {rest}",
                f"SELECT {own()} {rest} ORDER BY b DESC, {NAMES} LIMIT 3",
                f"SELECT {own('a')}, COUNT(*) AS b, {maxima} {rest} GROUP BY {own('a')}",
                f"SELECT _id, {own('a')}, RANK() OVER (ORDER BY {name}.a) AS b, {own('x, s, g, d')} {rest}",
                f"SELECT {own()} {rest} {self.choice(SET_OPERATORS)} SELECT {NAMES} FROM t WHERE a > 1",
            ))

    def link(self, name: str, others: list[str]) -> str:
        """A condition between a source and others."""
        own, other = self.choice(PAIRS)
        comparison = f"{name}.{own} {self.one('=', '=', '=', '<', '<>')} {self.choice(others)}{other}"
        with self.seeing([name + ".", *others]):
            return str(self.one(
                comparison, comparison, f"{comparison} AND {self.truth(0)}", f"({comparison} OR {self.truth(0)})",
                f"{name}.a + 1 = {self.choice(others)}b", f"{name}.b IS NOT DISTINCT FROM {self.choice(others)}b",
            ))

    def inner(self, name: str) -> str:
        """The FROM and WHERE of a subquery, which is usually correlated."""
        link = self.link(name, self.tables) if self.random() < 0.75 else "1 = 1"
        with self.seeing([name + ".", name + ".", *self.tables]):
            return f"FROM {self.relation()} {name} WHERE {link}{self.where('AND')}"

    def scalar(self) -> str:
        name = self.alias()
        rest = self.inner(name)
        with self.seeing([name + "."]):
            value = self.column("a", "b", "x")
        return str(self.one(
            f"(SELECT COUNT(*) {rest})",
            f"(SELECT {self.one('SUM', 'MIN', 'MAX', 'COUNT')}({value}) + {self.integer(0)} {rest})",
            f"(SELECT {value} {rest} ORDER BY 1 DESC LIMIT 1{self.one('', ' OFFSET 1')})",
            f"(SELECT COUNT(*) {rest} GROUP BY {value} ORDER BY 1 LIMIT 1)",
            f"(SELECT MAX({value}) {rest} HAVING COUNT(*) <> 1)",
        ))

    def subquery(self) -> str:
        if self.random() < 0.3:
            return f"{self.number(0)} {self.choice(sql.COMPARISONS)} {self.scalar()}"

        name = self.alias()
        rest = self.inner(name)
        own, other = self.choice(PAIRS)
        operand = self.column(other)
        negation = self.one("", "NOT ")
        relation = self.choice(sql.COMPARISONS)
        values = f"(SELECT {name}.{own} {rest})"
        outcomes = f"(SELECT {operand} {relation} {name}.{own} {rest})"
        return str(self.one(
            f"{negation}EXISTS (SELECT 1 {rest})",
            f"{operand} {negation}IN {values}",
            f"({operand}, {self.column('b')}) {negation}IN (SELECT {name}.{own}, {name}.b {rest})",
            either(f"{operand} {relation} ANY {values}", f"1 IN {outcomes}"),
            either(f"{operand} {relation} ALL {values}", f"0 NOT IN {outcomes}"),
        ))

    def where(self, keyword: str = "WHERE") -> str:
        if self.nests(0.3):
            return f" {keyword} ({self.subquery()}{self.one('', '', ' OR ' + self.truth(0))})"
        return str(self.one("", "", f" {keyword} ({self.truth(1)})"))

    def joined(self) -> str:
        """FROM and WHERE. Commas come last, because SQLite gives them the precedence of JOIN."""
        name = self.alias()
        text = f"{self.relation()} {name}"
        conditions = ["1 = 1"]
        self.tables = [name + "."]

        for join in sorted(self.choices([*JOINS, "CROSS JOIN", ",", ","], k=self.one(0, 1, 1, 2)), key=",".__eq__):
            name = self.alias()
            text += f" {join} {self.relation()} {name}"
            if join in JOINS:
                link = self.link(name, self.tables)
                # SQLite 3.40 applies a constant term of ON to the whole query, and loses the rows of a later FULL JOIN.
                text += " ON " + either(link, f"CASE WHEN {name}.a IS {name}.a THEN {link} END")
            else:
                conditions.append(self.link(name, self.tables))
            self.tables = [*self.tables, name + "."]
        return f"FROM {text} WHERE {' AND '.join(conditions)}{self.where('AND')}"

    def select(self) -> str:
        rest = self.joined()
        key = self.column("a", "b", "x")
        value = self.one(self.scalar, lambda: f"({self.subquery()})") if self.nests(0.4) else self.number(1)
        statistic = f"{self.choice(list(STATISTICS))}({self.number(0)}) FILTER (WHERE {self.truth(0)})"
        return str(self.one(
            f"SELECT {', '.join(table + '_id' for table in self.tables)}, {value} AS v {rest}",
            f"SELECT {self.one('', 'DISTINCT ')}{key}, {value} AS v {rest}",
            f"SELECT {key} {rest} ORDER BY {key}{self.one('', ' DESC')} LIMIT 3",
            f"SELECT {key}, {self.aggregate()} AS v, {statistic} AS w {rest} GROUP BY 1",
        ))

    def compound(self) -> str:
        def arm() -> str:
            rest = self.joined()
            return f"SELECT {self.column('a', 'b', 'x')} AS m, {self.one(self.column('g'), 'NULL')} AS n {rest}"

        # SQLite applies all operators from left to right, so INTERSECT comes first.
        text = arm()
        for operator in sorted(self.choices(SET_OPERATORS, k=self.one(1, 2)), key="INTERSECT".__ne__):
            text += f" {operator} {arm()}"
        return text + self.choice(["", " ORDER BY m DESC, 2 LIMIT 4 OFFSET 1"])

    def common(self) -> str:
        tables = []
        for name in ("v", "w"):
            tables.append(f"{name} AS ({self.table_query()})")
            self.relations += [name, name]
        return f"WITH {', '.join(tables)} {self.select()}"

    def recursive(self) -> str:
        step = self.one(
            "UNION SELECT u.b, 0 FROM r JOIN u ON u.a = r.n",
            "UNION ALL SELECT u.b, depth + 1 FROM u, r WHERE u.a = n AND depth < 3",
            "UNION SELECT u.a, depth + 1 FROM r LEFT JOIN u ON u.b < n WHERE depth < 2",
        )
        return f"WITH RECURSIVE r(n, depth) AS (SELECT a, 0 FROM t{self.where()} {step}) SELECT * FROM r"

    def names(self) -> str:
        """USING, and columns without a qualifier or a group."""
        join = self.choice(JOINS)
        keys = self.one("a", "g", "a, b")
        return str(self.one(
            f"SELECT {keys}, t._id, u._id FROM t {join} u USING ({keys}){self.where()}",
            f"SELECT a, t.a, v._id FROM t {join} u USING (a) {self.choice(JOINS)} u v USING (a)",
            f"SELECT _id, other FROM t {join} (SELECT b AS other FROM u) v ON other = t.a{self.where()}",
            f"SELECT t.s, t.a + 1, COUNT(u.b) FROM t {join} u ON t.a = u.a{self.where()} GROUP BY t._id",
        ))

    def arrays(self) -> str:
        source = either("UNNEST(t.list) WITH ORDINALITY AS e(value, n)", "json_each(t.list) e")
        position = either("e.n", "e.key + 1")
        join = self.one(f", {source}", f" LEFT JOIN {source} ON TRUE", f" LEFT JOIN {source} ON e.value > t.a")
        order = f"ORDER BY a {self.one('', 'DESC', 'NULLS LAST')}, _id"
        where = self.where()
        return str(self.one(
            f"SELECT t._id, e.value, {position}, JSON_ARRAY_LENGTH(t.list) FROM t{join}{where}",
            f"SELECT e.value, COUNT(u._id) FROM t{join} LEFT JOIN u ON u.a = e.value{where} GROUP BY 1",
            f"SELECT _id, (SELECT SUM(e.value) FROM {source}) AS v FROM t{where}",
            either(
                f"SELECT STRING_AGG(g, '-' {order}), CAST(ARRAY_AGG(b {order}) AS TEXT) FROM t{where}",
                "SELECT group_concat(g, '-'), NULLIF(json_group_array(b), '[]') "
                f"FROM (SELECT * FROM t{where} {order} LIMIT 99)",
            ),
        ))

    def dates(self) -> str:
        interval = self.one("1 day", "-36 hours", "90 minutes")
        unit = self.one("day", "month", "year")
        time = self.one(
            either(f"t.d + INTERVAL '{interval}'", f"julianday(t.d, '{interval}')"),
            either("t.d + t.a * INTERVAL '1 hour'", "julianday(t.d, t.a || ' hours')"),
            either(f"DATE_TRUNC('{unit}', t.d)", f"julianday(datetime(t.d), 'start of {unit}')"),
        )
        bound = self.choice(TIMES)
        constant = either(f"TIMESTAMP '{bound}'", f"julianday('{bound}')")
        condition = f"{time} {self.choice(sql.COMPARISONS)} {constant}"
        return f"SELECT _id, DATETIME({time}), ROUND({time} - {constant}, 5) FROM t WHERE {condition}"

    def insert(self) -> str:
        rest = self.joined()
        return f"INSERT INTO copy (a, s) SELECT {self.integer(1)} AS m, {self.text(1)} AS n {rest} RETURNING a, s"

    def statement(self) -> str:
        self.aliases = 0
        self.budget = 3
        self.relations = ["t", "u"]
        self.tables = ["t."]
        others = [self.compound, self.common, self.recursive, self.names, self.arrays, self.dates, self.insert]
        return str(self.one(*[self.select] * 5, *others))


def add_statistic(database: sqlite3.Connection, name: str) -> None:
    class Numbers(list[Any]):
        step = list.append

        def finalize(self) -> Any:
            with contextlib.suppress(statistics.StatisticsError):
                return STATISTICS[name]([number for number in self if number is not None])
            return None

    aggregate: Any = Numbers
    database.create_aggregate(name, 1, aggregate)


def load(pair: sql.Pair, generator: Generator) -> dict[str, list[dict[str, Any]]]:
    """Fills both databases, and returns the documents."""
    pair.sqlite.execute("CREATE TABLE copy (a, s)")
    for name in STATISTICS:
        add_statistic(pair.sqlite, name)

    data = {}
    for table, size in (("t", 8), ("u", generator.one(0, 1, 5, 5, 5, 5, 12))):
        pair.node.recreate(table)
        for columns in generator.sample(sql.INDEXES, generator.one(0, 3)):
            pair.node.command(f"CREATE INDEX ON {table} ({columns})")
        data[table] = [generator.row(str(n)) for n in range(size)]
        pair.load(table, data[table])
    generator.absent = {column for rows in data.values() if rows for column in set(sql.COLUMNS).difference(*rows)}

    pair.sqlite.execute("ALTER TABLE t ADD list")
    arrays = [(json.dumps(row["list"]), row["_id"]) for row in data["t"] if row.get("list") is not None]
    pair.sqlite.executemany("UPDATE t SET list = ? WHERE _id = ?", arrays)
    return data


def run(pair: sql.Pair, statement: str, counts: Counter[str]) -> tuple[Any, Any]:
    def on_jettra() -> Unordered:
        rows = run_checked(pair.node, resolved(statement, 1), counts)
        # SQLite has no booleans.
        return Unordered([[int(v) if isinstance(v, bool) else v for v in row.values()] for row in rows])

    def on_sqlite() -> Unordered:
        return Unordered([list(row) for row in pair.sqlite.execute(resolved(statement, 2))])

    return outcome(on_jettra), outcome(on_sqlite, sqlite3.Error)


def compare(pair: sql.Pair, generator: Generator, counts: Counter[str]) -> None:
    """Runs the statements for one data set."""
    data = load(pair, generator)
    for _ in range(sql.STATEMENTS_PER_DATA_SET):
        statement = generator.statement()
        ours, theirs = run(pair, statement, counts)
        if same(ours, theirs) and not isinstance(ours, Failure):
            counts["same result" if ours.items else "both empty"] += 1
        else:
            counts["different"] += 1
            print(f"{resolved(statement, 1)}\n  {data}\n  JettraDB: {ours}\n  SQLite:   {theirs}\n", flush=True)


if __name__ == "__main__":
    sys.exit(sql.compare_in_both_models(__doc__, 50, Generator, compare))
