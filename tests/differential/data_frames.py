#!/usr/bin/env python3
"""Runs the examples of docs/guide/data-frames.md in both value models. Needs pandas and duckdb."""
from __future__ import annotations

import argparse
import re
from pathlib import Path
from typing import Any

import pandas
import servers

GUIDES = Path(__file__).resolve().parents[2] / "docs" / "guide"


def examples(page: str, language: str) -> list[str]:
    return re.findall(f"```{language}\n(.*?)```", (GUIDES / page).read_text(), re.DOTALL)


def check(node: servers.Node, model: str) -> None:
    node.post("/api/dbs", {"name": "reports", "model": model})
    awkward = "db.orders.insertOne({_id: '007', customer: '=NA', total: 0.5})"
    for command in [*examples("sql-reports.md", "js"), awkward]:
        node.post("/api/command?db=reports", {"command": command})

    names: dict[str, Any] = {}
    for example in examples("data-frames.md", "python"):
        exec(example.replace(":8080", f":{node.port}"), names)
    assert names["table"].filter("shipped IS NULL").count("*").fetchall() == [(2,)]

    orders = names["orders"]
    assert list(orders["_id"]) == ["007", "o1", "o2", "o3"]
    assert list(orders["total"]) == [0.5, 26, 40, 54]
    assert orders["shipped"][1] == pandas.Timestamp("2024-01-06T21:00Z")
    assert names["revenue"] == [("=NA", 0.5), ("ann", 80), ("bob", 40)]

    assert list(names["read_frame"]("SELECT _id FROM orders WHERE total < 1")["_id"]) == ["007"]
    assert list(names["read_frame"]("SELECT _id, total FROM orders WHERE FALSE").columns) == ["_id", "total"]
    assert len(names["read_frame"]("SELECT * FROM customers")) == 3
    assert names["read_frame"]("SELECT * FROM orders WHERE FALSE").empty
    check_text(node, names)
    check_early_dates(node, names)
    check_problems(names)


def check_text(node: servers.Node, names: dict[str, Any]) -> None:
    """Text that looks like another type stays text."""
    document = {"_id": "007", "zip": "01234", "phone": "+4912345", "sku": "1E5", "day": "2024-01-05", "note": ""}
    node.post("/api/docs?db=reports&col=t", [document])

    for query in ("SELECT * FROM t", f"SELECT {', '.join(document)} FROM t"):
        assert names["read_frame"](query).to_dict("records") == [document]
        assert names["read_table"](query).fetchall() == [tuple(document.values())]
    assert names["read_table"]("SELECT zip FROM t WHERE FALSE").fetchall() == []


def check_early_dates(node: servers.Node, names: dict[str, Any]) -> None:
    """Extended JSON has another form for a date before 1970."""
    times = ["1960-01-01T00:00:00Z", "1990-01-01T00:00:00Z"]
    for time in times:
        node.post("/api/command?db=reports", {"command": f"db.people.insertOne({{born: ISODate('{time}')}})"})

    frame = names["read_frame"]("SELECT CAST(born AS TIMESTAMP) AS time FROM people ORDER BY born")
    assert list(frame["time"]) == [pandas.Timestamp(time) for time in times]


def check_problems(names: dict[str, Any]) -> None:
    """The text of an error reaches the caller, with the remedy for a misspelt name."""
    for read in (names["read_frame"], names["read_table"]):
        for query, expected in (("SELECT Zip FROM t", "zip"), ("SELECT NOPE(zip) FROM t", "NOPE")):
            try:
                read(query)
            except RuntimeError as error:
                assert expected in str(error), error
            else:
                raise AssertionError(f"{query} did not fail")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default="target/debug/jettra-server")
    options = parser.parse_args()

    for model in ("json", "bson"):
        with servers.jettra(options.server) as node:
            check(node, model)
    print("the examples work in both value models")


if __name__ == "__main__":
    main()
