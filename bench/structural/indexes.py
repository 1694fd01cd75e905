"""The CPU time of the index builds of `application` on one node, with the checkpoints and compactions after them."""

from __future__ import annotations

from pathlib import Path

import harness
from peers import MongoDB
from shop import loading
from shop.data import Dataset

from .plan import Plan, in_round, settle
from .table import Row

BUILDS = {"Ordinary indexes": loading.build_indexes, "Text and geospatial indexes": loading.build_search_indexes}


def measure(plan: Plan, folder: Path) -> list[Row]:
    data = Dataset(plan.orders)
    cpu = {title: Row(f"{title}: CPU, ms") for title in BUILDS}

    for number in range(plan.rounds):
        # Each round has new servers, because a dropped index would leave work behind.
        with harness.scratch(str(folder)) as own, plan.single_nodes(own) as running:
            for server in running:
                loading.insert_documents(server, data)
            settle(running)

            for title, build in BUILDS.items():
                for server in in_round(number, running):
                    cpu[title].add(server.name, 1000 * loading.cpu_seconds(build, server, data))

    rows = []
    for title, row in cpu.items():
        rows += [row, *row.over_system(MongoDB.name, f"{title}: CPU over MongoDB's", 1)]
    return rows
