"""Shows where the nodes of a loaded cluster spend their CPU time, by thread and by area of the code.

It profiles the named processes, or with --demo three new nodes of a build with frame pointers.
"""

from __future__ import annotations

import argparse
import functools
import os
import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import harness
import processes
import shell_load
from launcher import Cluster
from report import print_columns

SAMPLES_PER_SECOND = 499

# A sample belongs to the innermost function on its stack that matches a pattern, and to the first such pattern.
AREAS = [
    ("kernel: futex, scheduler", r"^_*(futex|schedule|finish_task_switch|try_to_wake_up|ttwu|ep_)|epoll"),
    ("kernel: TCP", r"^_*(tcp|inet|sock|ip|net|dev|loopback|skb|alloc_skb|veth)_"),
    ("kernel: disk", r"^_*(ext4|xfs|btrfs|jbd2|blk|bio|submit_bio|virtqueue|nvme|folio|filemap|do_fsync)"),
    ("kernel: other", r"^(do_syscall|entry_|asm_|irqentry)"),
    ("allocator, memmove", r"^_*(mi|mem(move|cpy|set))_|^(mem(move|cpy|set)|malloc|calloc|realloc|c?free)$"),
    ("crypto, hashes", r"blake3|aws_lc|^aes|^gcm|gcm_|sha\d|hmac|argon2"),
    ("store", r"\b(sled|ebr|concurrent_map|inline_array|stack_map|cache_advisor)::|(?i:zstd)|::storage::"),
    ("store", r"\b(lsm_tree|byteview|quick_cache|lz4_flex|crossbeam_skiplist)::"),
    ("state: apply", r"jettra_server::(state|raft::machine)"),
    ("log", r"raft_log|chunked_wal|codeq|crc32|jettra_server::raft::log"),
    ("openraft", r"openraft|jettra_server::raft"),
    ("calls between nodes", r"jettra_server::peers"),
    ("HTTP, JSON", r"\b(hyper\w*|http\w*|axum|tower|matchit|serde\w*|url|h2|itoa)::"),
    ("middleware, routing", r"jettra_server::"),
    ("metrics, tracing", r"\b(metrics\w*|tracing\w*|base2histogram)::"),
    ("tokio", r"\b(tokio|tokio_util|mio|futures_\w+|parking_lot\w*)::"),
]


def parse_options() -> argparse.Namespace:
    parser = harness.parser(__doc__)
    add = parser.add_argument
    add("pids", nargs="*", type=int, help="the nodes' processes")
    add("--demo", action="store_true", help="start three nodes instead")
    add("--url", default="http://localhost:8080", help="the leader of the named processes")
    add("--mode", choices=["put", "get"], default="put", help="the operation (default: put)")
    add("--consistency", default="linearizable", help="of gets: linearizable, lease or local")
    add("--clients", type=harness.positive, default=64, help="concurrent clients (default: 64)")
    add("--seconds", type=harness.positive, default=10, help="the sampled time (default: 10)")
    options = parser.parse_args()

    if options.demo == bool(options.pids):
        parser.error("give either the nodes' process ids or --demo")
    return options


@functools.cache
def area(symbol: str) -> str | None:
    return next((name for name, pattern in AREAS if re.search(pattern, symbol)), None)


def samples(file: Path) -> Iterator[tuple[int, str, str]]:
    """Yields the process, the thread's name and the area of each sample."""
    command = ["perf", "script", "-i", str(file), "-F", "comm,pid,tid,ip,sym"]
    output = subprocess.check_output(command, stderr=subprocess.DEVNULL, text=True)
    for block in filter(str.strip, output.split("\n\n")):
        head, *stack = block.strip().splitlines()
        thread, _, ids = head.strip().rpartition(" ")
        symbols = (line.split(maxsplit=1)[1] for line in stack if " " in line.strip())
        yield int(ids.split("/")[0]), thread.strip(), next(filter(None, map(area, symbols)), "other")


def apportion(total: float, counts: Counter[str]) -> dict[str, float]:
    return {"Total": total} | {name: total * count / counts.total() for name, count in counts.most_common() if count}


def profile(options: argparse.Namespace, shell: str, url: str, nodes: dict[int, str], file: Path) -> None:
    """`nodes` has the column headings by process id."""
    # Virtual machines have no cycle counters.
    record = ["perf", "record", "-q", "-e", "cpu-clock", "-F", str(SAMPLES_PER_SECOND), "--call-graph", "fp"]
    record += ["-o", str(file), "-p", ",".join(map(str, nodes)), "--", "sleep", str(options.seconds)]

    load = shell_load.ShellLoad(shell, url, options.clients, options.seconds)
    with load.running("--mode", options.mode, "--consistency", options.consistency) as process:
        costs = {pid: processes.Cost([pid]) for pid in nodes}
        subprocess.run(record, check=True)
        seconds = {pid: cost.so_far()["processorSeconds"] for pid, cost in costs.items()}
        switches = {pid: cost.switches_by_thread() for pid, cost in costs.items()}
        [row] = shell_load.result(process)["rows"]

    threads = {pid: Counter[str]() for pid in nodes}
    areas = {pid: Counter[str]() for pid in nodes}
    for pid, thread, name in samples(file):
        threads[pid][thread] += 1
        areas[pid][name] += 1

    operations = max(row["operations"], 1)
    micros = {pid: seconds[pid] / operations * 1e6 for pid in nodes}
    print(f"{row['opsPerSecond']:.0f} {options.mode}s/s with {options.clients} clients. Costs are per {options.mode}.")
    for heading, totals, counts in [
        ("CPU by thread, µs", micros, threads),
        ("CPU by area, µs", micros, areas),
        ("CPU by area, %", dict.fromkeys(nodes, 100), areas),
        ("Context switches", {pid: switches[pid].total() / operations for pid in nodes}, switches),
    ]:
        print_columns(heading, {name: apportion(totals[pid], counts[pid]) for pid, name in nodes.items()})


def main() -> None:
    options = parse_options()
    if not options.programs:
        packages = ["-p", "jettra-server", "-p", "jettra-shell"]
        built = harness.build(*packages, profile="profiling", RUSTFLAGS="-C force-frame-pointers=yes")
        options.programs = os.path.dirname(built["jettra-server"])
    server, shell = harness.server_and_shell(options.programs)

    with harness.scratch(options.dir) as folder:
        file = folder / "perf.data"
        if options.pids:
            profile(options, shell, options.url, {pid: f"Process {pid}" for pid in options.pids}, file)
            return

        with Cluster(server, folder) as cluster:
            leader = cluster.leader()
            names = {node.pid: node.folder.name + (" (leader)" if node is leader else "") for node in cluster.nodes}
            profile(options, shell, leader.http.url, names, file)
