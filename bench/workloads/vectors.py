"""Measures vector search, one query at a time, beside FAISS's exact index and pgvector's HNSW. Prints Markdown. Fails
if an answer of JettraDB differs from brute force."""

from __future__ import annotations

import argparse
import functools
import itertools
import os
import re
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

# Idle threads of these libraries spin, which would slow the measured ones. FAISS gets its threads from shards.
os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1")

import harness
import numpy as np
import processes
from launcher import Failed, Launch, Node
from nearest.data import LIMIT, Dataset, Matrix, Timing
from nearest.node import GROUPS, Collection

PARTS = ["jettra", "filters", "writes", "faiss", "pgvector"]
CORES = sorted(os.sched_getaffinity(0))


def report(name: str, threads: int, timing: Timing, expected: list[list[int]], note: str = "") -> None:
    pairs = list(zip(timing.answers, itertools.cycle(expected)))
    recall = statistics.mean(len(set(found) & set(wanted)) / LIMIT for found, wanted in pairs)
    print(f"| {name} | {threads} | {timing.median_ms:.2f} | {timing.p95_ms:.2f} | {recall:.3f} | {note} |", flush=True)

    for found, wanted in pairs:
        if name.startswith("JettraDB") and found != wanted:
            raise Failed(f"{name} returned {found} instead of {wanted}")


def measure_node(given: argparse.Namespace, items: Collection, threads: int, expected: list[list[int]]) -> None:
    cold_seconds = items.first_query_seconds()
    processes.wait_for_compactions([items.node.pid], limit=given.settle)

    before = items.node.http.metric("jettra_vector_candidates_total")
    quiet = items.measure({}, given.seconds)
    candidates = (items.node.http.metric("jettra_vector_candidates_total") - before) / len(quiet.answers)
    size = items.node.http.metric("jettra_vector_cache_bytes") / items.data.vectors.size
    note = f"{candidates:.0f} documents read; {size:.2f} bytes per dimension; {cold_seconds:.1f} s after a restart"
    report("JettraDB", threads, quiet, expected, note)

    if "filters" in given.only:
        for name, path, stride in [("1 % by an index", "group", GROUPS), ("50 % without an index", "half", 2)]:
            report(f"JettraDB, {name}", threads, items.measure({path: 0}, given.seconds), items.data.nearest(stride))
    if "writes" in given.only:
        busy, rate = items.measure_beside_writes(given.seconds)
        note = f"{rate:.0f} writes/s; {busy.median_ms / quiet.median_ms:.2f} times the quiet time"
        report("JettraDB beside writes", threads, busy, expected, note)


def measure(given: argparse.Namespace, data: Dataset, folder: Path) -> None:
    expected = data.nearest()
    if "jettra" in given.only:
        with Node(given.server, folder / "node") as node:
            began = time.monotonic()
            Collection(node, data, given.arrays).load()
            print(f"loaded in {time.monotonic() - began:.0f} s", file=sys.stderr)

        for threads in given.threads:
            cores = Launch(prepare=functools.partial(os.sched_setaffinity, 0, CORES[:threads]))
            with Node(given.server, folder / "node", {}, cores) as node:
                measure_node(given, Collection(node, data, given.arrays), threads, expected)

    # Only the selected systems must be installed.
    if "faiss" in given.only:
        from nearest import flat

        for threads in given.threads:
            report(flat.NAME, threads, flat.measure(data, threads, given.seconds), expected)
    if "pgvector" in given.only:
        from nearest import hnsw

        for name, timing, note in hnsw.measure(os.path.dirname(given.postgres), folder / "pg", data, given.seconds):
            report(name, 1, timing, expected, note)


def embeddings(path: Path, count: int) -> Matrix:
    if not path.exists():
        from nearest.embed import embed

        print(f"embedding {count:,} phrases into {path}", file=sys.stderr)
        path.parent.mkdir(parents=True, exist_ok=True)
        np.save(path, embed(count))
    return np.load(path)


def data_set(text: str) -> tuple[str, int]:
    if not re.fullmatch(r"real|(real|blended|random):[1-9]\d{3,}", text):
        raise argparse.ArgumentTypeError("use real, real:N, blended:N or random:N, with N from 1000")
    kind, _, size = text.partition(":")
    return kind, int(size or 0)


def arguments() -> argparse.Namespace:
    sets = [("real", 0), ("blended", 100_000), ("blended", 1_000_000)]
    cached = Path(harness.ROOT, "target/bench/embeddings.npy")

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=os.path.abspath, help="a jettra-server binary; built by default")
    parser.add_argument("--postgres", type=os.path.abspath, default=shutil.which("postgres"), help="with pgvector")
    parser.add_argument("--sets", type=data_set, nargs="+", default=sets, help="real, real:N, blended:N or random:N")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS, help="filters and writes imply jettra")
    parser.add_argument("--threads", type=int, nargs="+", default=sorted({1, len(CORES)}, reverse=True))
    parser.add_argument("--seconds", type=float, default=3, help="the duration of each row")
    parser.add_argument("--settle", type=float, default=120, help="the longest wait for compactions, in seconds")
    parser.add_argument("--arrays", action="store_true", help="store arrays of doubles instead of binary vectors")
    parser.add_argument("--embeddings", type=Path, default=cached, help="a .npy file; computed if it is missing")
    parser.add_argument("--phrases", type=int, default=20_100, help="the embeddings to compute, including 100 queries")
    parser.add_argument("--dir", default="/var/tmp", help="the parent of the temporary data directory")
    given = parser.parse_args()

    if not all(1 <= threads <= len(CORES) for threads in given.threads):
        parser.error(f"use 1 to {len(CORES)} threads")
    if given.embeddings.suffix != ".npy" or given.phrases < 1100:
        parser.error("use a .npy file with at least 1100 embeddings")
    if "pgvector" in given.only and not given.postgres:
        parser.error("postgres is not installed: use --postgres, or leave out pgvector with --only")
    if {"filters", "writes"} & set(given.only):
        given.only = [*given.only, "jettra"]
    return given


def main() -> None:
    given = arguments()
    if "jettra" in given.only and not given.server:
        given.server = harness.build_server()

    for kind, size in given.sets:
        data = Dataset(kind, size, None if kind == "random" else embeddings(given.embeddings, given.phrases))
        print(f"\n{len(data.vectors):,} {kind} vectors\n")
        print("| System | Threads | Median, ms | 95th percentile, ms | Recall | Notes |\n|---|--:|--:|--:|--:|---|")
        with tempfile.TemporaryDirectory(dir=given.dir) as folder:
            measure(given, data, Path(folder))
