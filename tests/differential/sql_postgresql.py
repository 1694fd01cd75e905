#!/usr/bin/env python3
"""Compares dates, intervals, sparse fields and writes that have subqueries with PostgreSQL, in both value models.

No difference is allowed. Needs psycopg, and `initdb` and `postgres` on the PATH. A time is compared as seconds since
1970, and an interval as its length in seconds.
"""
from __future__ import annotations

import contextlib
import decimal
import os
import random
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from typing import Any

import launcher
import psycopg
import servers
from comparison import Failure, Unordered, exit_status, outcome, parse_options, run_checked, same

STATEMENTS_PER_DATA_SET = 50
COLUMNS = {"_id": "TEXT", "n": "INTEGER", "g": "TEXT", "at": "TIMESTAMP", "due": "TIMESTAMP", "rare": "INTEGER"}
TIMES = [
    "2023-12-31T00:00:00Z", "2024-01-31T00:00:00Z", "2024-01-31T22:30:00Z", "2024-02-01T00:00:00Z",
    "2024-02-29T12:00:00Z", "2024-04-30T00:00:00Z", "2024-11-01T06:00:00Z",
]
INTERVALS = ["1 day", "36 hours", "90 minutes", "1 month", "30 days", "3 months", "10 months", "-2 days"]
INDEXES = ["n", "g", "at", "due DESC", "rare"]
COMPARISONS = ["=", "=", "<>", "<", "<=", ">", ">="]
# PostgreSQL does not run as root. In a user namespace, root can have another id.
UNPRIVILEGED = ["unshare", "--user", "--map-user=1"] if os.geteuid() == 0 else []

Row = dict[str, Any]
Connection = psycopg.Connection[tuple[Any, ...]]


class Generator(random.Random):
    """Statements over the tables `t` and `u`. `source` is the alias of one of them."""

    def one(self, *options: str) -> str:
        return self.choice(options)

    def row(self, number: int) -> Row:
        """A missing field and null are both NULL. Only the last rows may have `rare`."""
        values: Row = {"n": self.randrange(5), "g": str(self.randrange(6))}
        values |= {"at": self.choice(TIMES), "due": self.choice(TIMES)}
        if number > 3:
            values["rare"] = self.randrange(3)
        kept = {name: value if self.random() < 0.85 else None for name, value in values.items() if self.random() < 0.9}
        return {"_id": str(number), **kept}

    def time(self, source: str) -> str:
        """A computed time, or a field."""
        field = f"{source}.{self.one('at', 'due')}"
        return self.one(field, self.computed_time(source), self.computed_time(source))

    def computed_time(self, source: str) -> str:
        field = f"{source}.{self.one('at', 'due')}"
        day = f"DATE '{self.choice(TIMES)[:10]}'"
        return self.one(
            f"CAST({field} AS DATE)",
            f"DATE_TRUNC('{self.one('day', 'month', 'year')}', {field})",
            f"({field} {self.one('+', '-')} INTERVAL '{self.choice(INTERVALS)}')",
            f"({field} + {source}.n * INTERVAL '1 day')",
            f"{self.one('LEAST', 'GREATEST', 'COALESCE')}({field}, {day})",
            f"CASE WHEN {source}.n > 2 THEN {field} ELSE {day} END",
        )

    def interval(self, source: str) -> str:
        return self.one(
            f"AGE({source}.due, {source}.at)",
            f"AGE({source}.at, TIMESTAMP '2023-12-01 00:00')",
            f"({source}.due - CAST({source}.at AS TIMESTAMP))",
            f"({source}.n * INTERVAL '{self.choice(INTERVALS)}')",
        )

    def pair(self, left: str, right: str) -> tuple[str, str]:
        """Two values that can be compared."""
        return self.choice([
            (self.time(left), self.computed_time(right)),
            (self.computed_time(left), self.time(right)),
            (self.interval(left), self.interval(right)),
            (f"{left}.{self.one('n', 'rare')}", f"{right}.{self.one('n', 'rare')}"),
            (f"{left}.{self.one('g', '_id')}", f"{right}.{self.one('g', '_id')}"),
        ])

    def condition(self, source: str) -> str:
        left, right = self.pair(source, source)
        relation = self.choice(COMPARISONS)
        return self.one(
            f"{left} {relation} {right}",
            f"{left} IS {self.one('', 'NOT ')}DISTINCT FROM {right}",
            f"{self.time(source)} {relation} DATE '{self.choice(TIMES)[:10]}'",
            f"{self.interval(source)} {relation} {self.one('INTERVAL ', '')}'{self.choice(INTERVALS)}'",
            f"{source}.{self.choice(list(COLUMNS))} IS {self.one('', 'NOT ')}NULL",
            "TRUE",
        )

    def subquery(self) -> str:
        """A condition on `t` that reads `u`."""
        left, right = self.pair("t", "u")
        rest = f"FROM u WHERE {self.condition('u')}"
        negation = self.one("", "NOT ")
        relation = self.choice(COMPARISONS)
        operator = self.one("INTERSECT", "EXCEPT", "UNION")
        return self.one(
            f"{negation}EXISTS (SELECT 1 {rest} AND {left} {relation} {right})",
            f"{left} {negation}IN (SELECT {right} {rest})",
            f"{left} {relation} {self.one('ANY', 'ALL')} (SELECT {right} {rest})",
            f"{left} {relation} (SELECT {self.one('MIN', 'MAX')}({right}) {rest})",
            f"{left} IN (SELECT {left} FROM t {operator} SELECT {right} {rest})",
            f"{left} IN (WITH w AS (SELECT {right} AS k {rest}) SELECT k FROM w)",
        )

    def query(self) -> str:
        left, right = self.pair("t", "u")
        time = self.computed_time("t")
        key = self.one(time, self.interval("t"))
        rest = f"FROM t WHERE {self.condition('t')}"
        join = self.one("JOIN", "LEFT JOIN", "RIGHT JOIN")
        operator = self.one("INTERSECT", "EXCEPT", "UNION", "EXCEPT ALL")
        return self.one(
            f"SELECT t._id FROM t WHERE {self.subquery()}",
            f"SELECT t._id, EXTRACT(EPOCH FROM {time}) AS v {rest}",
            f"SELECT t._id, u._id FROM t {join} u ON {left} {self.choice(COMPARISONS)} {right}",
            f"SELECT t._id, u._id FROM t {join} u ON {left} = {right} OR t.n BETWEEN u.rare AND u.rare + 1",
            f"SELECT COUNT(*) FROM (SELECT {left} AS k {rest} {operator} SELECT {right} FROM u) x",
            f"SELECT t._id, RANK() OVER (ORDER BY {key} NULLS FIRST) AS r {rest}",
            f"SELECT t._id {rest} ORDER BY {key} DESC NULLS LAST, t._id LIMIT 3",
            f"SELECT MIN(t._id), COUNT(*) {rest} GROUP BY {key}",
            f"SELECT COUNT(DISTINCT {key}), EXTRACT(EPOCH FROM MAX({time})) AS v {rest}",
            f"SELECT EXTRACT(EPOCH FROM {self.one('SUM', 'AVG', 'MIN')}(t.due - CAST(t.at AS TIMESTAMP))) AS v {rest}",
            f"SELECT t.g, t.rare, GROUPING(t.g, t.rare) AS s, COUNT(*) {rest} GROUP BY CUBE (t.g, t.rare)",
        )

    def write(self) -> str:
        assignment = self.one("n = t.n + 1", "rare = NULL", f"due = t.at + INTERVAL '{self.choice(INTERVALS)}'")
        return self.one(
            f"DELETE FROM t WHERE {self.subquery()}",
            f"UPDATE t SET {assignment} WHERE {self.subquery()}",
            f"INSERT INTO t (_id, rare, at) SELECT t._id || 'x', t.n, {self.time('t')} FROM t WHERE {self.subquery()}",
        )


@contextlib.contextmanager
def postgresql() -> Iterator[Connection]:
    port = launcher.free_ports(1)
    settings = [f"listen_addresses={launcher.HOST}", "unix_socket_directories=", "timezone=UTC", "fsync=off"]
    command = ["postgres", "-D", "data", "-p", str(port), *(f"--{setting}" for setting in settings)]
    server = launcher.Server(command, port, launch=launcher.Launch(UNPRIVILEGED, os.environ))

    create = ["initdb", "--no-sync", "--auth=trust", "--username=test", "--locale=C", "--encoding=UTF8", "data"]
    subprocess.run([*UNPRIVILEGED, *create], cwd=server.folder, check=True, stdout=subprocess.DEVNULL)
    with server:
        launcher.wait_until("PostgreSQL has started", lambda: "ready to accept" in server.log_tail())
        with psycopg.connect(host=launcher.HOST, port=port, user="test", dbname="postgres") as connection:
            yield connection
        server.terminate()
        server.process = None


def load(node: servers.Node, model: str, database: Connection, generator: Generator) -> dict[str, list[Row]]:
    """Fills both databases, and returns the documents."""

    def stored(value: Any) -> Any:
        return {"$date": value} if model == "bson" and value in TIMES else value

    data = {}
    for table, size in (("t", 10), ("u", generator.choice([0, 3, 8, 8, 8]))):
        data[table] = [generator.row(number) for number in range(size)]
        node.recreate(table)
        for column in generator.sample(INDEXES, generator.choice([0, 3])):
            node.command(f"CREATE INDEX ON {table} ({column})")
        node.replace(table, [{name: stored(value) for name, value in row.items()} for row in data[table]])

        database.execute(f"DROP TABLE IF EXISTS {table}")
        database.execute(f"CREATE TABLE {table} ({', '.join(map(' '.join, COLUMNS.items()))})")
        for row in data[table]:
            values = [row.get(name) for name in COLUMNS]
            database.execute(f"INSERT INTO {table} VALUES (%s, %s, %s, %s, %s, %s)", values)
    database.commit()
    return data


def run(
    node: servers.Node, database: Connection, write: str | None, query: str, counts: Counter[str]
) -> tuple[Any, Any]:
    """The rows of the query in each database, after the write if there is one. The write is rolled back."""

    def on_jettra() -> Unordered:
        transaction = node.post("/api/tx/begin")["txID"]
        try:
            if write:
                run_checked(node, write, counts, f"&tx={transaction}")
            return Unordered([list(row.values()) for row in run_checked(node, query, counts, f"&tx={transaction}")])
        finally:
            node.post(f"/api/tx/rollback?txID={transaction}")

    def on_postgresql() -> Unordered:
        try:
            if write:
                database.execute(write)
            rows = database.execute(query).fetchall()
            return Unordered([[float(v) if isinstance(v, decimal.Decimal) else v for v in row] for row in rows])
        finally:
            database.rollback()

    return outcome(on_jettra), outcome(on_postgresql, psycopg.Error)


def compare(node: servers.Node, model: str, database: Connection, generator: Generator) -> Counter[str]:
    """Runs the statements for one data set."""
    contents = "SELECT _id, n, g, EXTRACT(EPOCH FROM at) AS a, EXTRACT(EPOCH FROM due) AS d, rare FROM t"
    data = load(node, model, database, generator)

    counts: Counter[str] = Counter()
    for _ in range(STATEMENTS_PER_DATA_SET):
        write = generator.write() if generator.random() < 0.3 else None
        query = contents if write else generator.query()
        ours, theirs = run(node, database, write, query, counts)
        if same(ours, theirs) and not isinstance(ours, Failure):
            counts["same result" if ours.items else "both empty"] += 1
        else:
            counts["different"] += 1
            print(f"{model}: {write or query}\n  {data}\n  JettraDB:   {ours}\n  PostgreSQL: {theirs}\n", flush=True)
    return counts


def main() -> int:
    options = parse_options(__doc__, "--data-sets", 40)
    generator = Generator(options.seed)

    counts: Counter[str] = Counter()
    with postgresql() as database:
        print("PostgreSQL", database.info.parameter_status("server_version"), flush=True)
        for model in ("json", "bson"):
            with servers.jettra(options.server) as node:
                node.post("/api/dbs", {"name": "t", "model": model})
                for _ in range(options.data_sets):
                    counts += compare(node, model, database, generator)
    return exit_status(counts)


if __name__ == "__main__":
    sys.exit(main())
