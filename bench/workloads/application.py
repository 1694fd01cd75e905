"""Runs the queries and writes of an application on a standalone node and on MongoDB, and prints a Markdown table.

Compares the answers, the servers' CPU time per call, and the keys and documents examined. The exit status is 1 after an
error or a differing answer. Needs Linux and pymongo. bench/README.md describes the method.
"""
from __future__ import annotations

import argparse
import contextlib
import json
import re
import shutil
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import harness
from harness import program
from launcher import Failed
from shop import large_values, loading, report, servers
from shop.data import MIN_ORDERS, VERSION, Dataset
from shop.measuring import Measurement
from shop.report import Cost, Result
from shop.shapes import SHAPES, is_write


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", type=program, help="the binary; by default the dist profile is built")
    parser.add_argument("--baseline", type=program, help="compare with this jettra-server instead of MongoDB")
    parser.add_argument("--mongod", type=program, default=shutil.which("mongod"), help="by default from PATH")
    parser.add_argument("--documents", type=int, default=200_000, help="the number of orders; the default is 200000")
    parser.add_argument("--only", metavar="REGEX", default="", help="run the shapes whose names contain a match")
    parser.add_argument("--seconds", type=float, default=0.3, help="per shape and server; 0 only compares the answers")
    parser.add_argument("--timeout", type=int, help="seconds per read; by default 1 per 10,000 orders, and at least 20")
    parser.add_argument("--data", metavar="DIR", type=Path, help="keep the loaded data here, and reuse it")
    parser.add_argument("--reload", action="store_true", help="load JettraDB's kept data again")
    parser.add_argument("--settings", type=json.loads, default={}, help="more settings for --server, as JSON")
    parser.add_argument("--json", metavar="FILE", type=Path, help="also write the results and every sample here")
    options = parser.parse_args()
    if options.documents < MIN_ORDERS or options.seconds < 0:
        parser.error(f"--documents must be at least {MIN_ORDERS}, and --seconds at least 0")
    if not options.baseline and not options.mongod:
        parser.error("mongod is not in PATH: add --mongod or --baseline")
    names = [*loading.STEPS, *SHAPES]
    try:
        options.names = [name for name in names if re.search(options.only, name)]
    except re.error as error:
        parser.error(f"--only: {error}")
    if not options.names:
        parser.error(f"--only matches none of: {' '.join(names)}")
    options.server = options.server or harness.build_server()
    return options


def run(options: argparse.Namespace, stack: contextlib.ExitStack) -> Iterator[Result]:
    data = Dataset(options.documents)
    if options.data:
        options.data.mkdir(parents=True, exist_ok=True)
    scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.data)))
    root, suffix = options.data or scratch, f"{data.orders}-v{VERSION}"
    if options.baseline:
        reference = f"the baseline {harness.version(options.baseline)}"
        start = partial(servers.jettra, settings={}, name=report.BASELINE.name)
        other = loading.Store(options.baseline, root / f"baseline-{suffix}", start)
    else:
        release = harness.version(options.mongod).rpartition(" v")[2]
        reference = f"MongoDB {release}"
        other = loading.Store(options.mongod, root / f"mongodb-{release}-{suffix}", servers.mongodb)
    stores = [
        loading.Store(options.server, root / f"jettra-{suffix}", partial(servers.jettra, settings=options.settings)),
        other,
    ]
    loads = [stores[0].load(data, options.reload), stores[1].load(data, False)]
    names = [name for name in options.names if name in SHAPES]
    first_large = next(filter(large_values.is_large_value, names), None)
    if options.data and (first_large or any(map(is_write, names))):
        for store in stores:
            store.folder = shutil.copytree(store.folder, scratch / store.folder.name)
    pair = [stack.enter_context(store.start(store.program, store.folder)) for store in stores]
    if options.seconds and names:
        with ThreadPoolExecutor() as pool:
            list(pool.map(loading.warm_up, pair))
        for server in pair:
            idle = f"idle use {server.idle_rate:.2%} of a core"
            print(f"{server.name}: pid {server.process.pid}, {idle}", file=sys.stderr)
    for server in pair:
        server.client.max_time = {"maxTimeMS": 1000 * (options.timeout or min(max(20, data.orders // 10_000), 600))}
    if not options.baseline and pair[1].client.command({"buildInfo": 1})["debug"]:
        reference += " (a debug build, which favours JettraDB)"
    print(f"{harness.version(options.server)} and {reference}, with {data.orders:,} orders.")
    print(report.HEADER.format(reference=pair[1].name))
    for name in loading.STEPS:
        if name in options.names and options.seconds:
            ours, theirs = (Cost(1000 * load[name], calls=1) if load else Cost() for load in loads)
            yield Result(name, ours, theirs, note="" if all(loads) else "loaded by another binary")
    for name in names:
        if name == first_large:
            for server in pair:
                for command in large_values.setup():
                    server.client.command(command)
        yield Measurement(name, data, pair, options.seconds).run()


def main() -> int:
    options = parse_options()
    results = []
    try:
        with contextlib.ExitStack() as stack:
            for result in run(options, stack):
                results.append(result)
                print(report.row(result), flush=True)
    except (Failed, OSError) as error:
        print(f"\nfailed: {error}")
        return 1
    print(f"\n{report.summary(results, report.BASELINE if options.baseline else report.MONGODB)}")
    if options.json:
        recorded = ("server", "baseline", "mongod", "documents", "seconds", "settings")
        setup = {name: getattr(options, name) for name in recorded}
        options.json.write_text(json.dumps(setup | report.as_json(results), indent=1))
    return int(any(result.failure for result in results))
