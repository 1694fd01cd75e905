"""Measures a large store on nodes with 2 GiB of memory, beside MongoDB under the same limit, and prints Markdown.

Needs Linux and pymongo. bench/README.md describes the parts.
"""

from __future__ import annotations

import argparse
import contextlib
import shutil
import tempfile
from pathlib import Path

import harness
from harness import program
from large import growth, jobs, members, nodes, width
from limited import memory_limit

PARTS = {
    "cluster": members.three_nodes,
    "absence": members.absence,
    "width": width.streams_and_collections,
    "cores": width.parallel_scan,
    "load": growth.load_jettra,
    "group": growth.grouping,
    "jobs": jobs.measure,
    "join": members.joining,
    "peer": growth.load_mongodb,
    "random": growth.random_access,
}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--server", type=program, help="the jettra-server to measure (default: build the dist profile)")
    add("--mongod", type=program, default=shutil.which("mongod"), help="MongoDB's server (default: from PATH)")
    add("--only", nargs="+", choices=PARTS, default=list(PARTS), metavar="PART", help=f"of {', '.join(PARTS)}")
    add("--gigabytes", type=float, default=20, help="the size of the documents (default: 20)")
    add("--seconds", type=float, default=20, help="per measurement of a rate or a latency (default: 20)")
    add("--data", type=Path, help="keep the loaded stores in this folder (default: a temporary one in /var/tmp)")
    add("--quick-peer", action="store_true", help="load MongoDB unmeasured: without the limit, and indexes last")
    arguments = parser.parse_args()

    if arguments.gigabytes < 0.1 or arguments.seconds <= 0:
        parser.error("--gigabytes must be at least 0.1, and --seconds above 0")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    server = arguments.server or harness.build_server()

    with contextlib.ExitStack() as stack:
        root = arguments.data or stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
        data = Path(root, f"scale-{arguments.gigabytes:g}").resolve()
        data.mkdir(parents=True, exist_ok=True)
        options = nodes.Options(
            server, arguments.mongod, data, arguments.gigabytes, arguments.seconds, arguments.quick_peer
        )

        with memory_limit(nodes.MEMORY_BYTES, True) as limit:
            print(f"{harness.version(server)}, {options.gigabytes:g} GB, memory limited by {limit.name}\n")
        print("| Measurement | Result |\n|---|--:|")
        for part in arguments.only:
            PARTS[part](options)
