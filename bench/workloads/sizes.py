"""Measures each storage engine at several numbers of documents, with three nodes and 64 clients. Prints Markdown."""

from __future__ import annotations

import itertools
import json
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import harness
import processes
from launcher import Cluster, Launch, Node, wait_until
from report import print_columns
from rounds import say
from shell_load import ShellLoad

CLIENTS = 64
# At this size, a read replica also joins.
JOIN_DOCUMENTS = 1_000_000


def seconds_until_ready(node: Node, start: float) -> float:
    wait_until("the node is ready", lambda: node.http.answers("/readyz"), 600)
    return time.monotonic() - start


def restart_follower(cluster: Cluster) -> float:
    leader = cluster.leader()
    node = next(node for node in cluster.nodes if node is not leader)
    node.kill()
    time.sleep(0.5)

    start = time.monotonic()
    node.start()
    return seconds_until_ready(node, start)


def measure(cluster: Cluster, load: ShellLoad) -> dict[str, float]:
    first = load.run("--keep", "--mode", "put")
    processes.wait_for_compactions(cluster.pids(), rounds=2)
    puts, gets = load.run("--keep", "--again", first["collection"])["rows"]
    processes.wait_for_compactions(cluster.pids(), rounds=2)

    query = f"{load.url}/api/query?db=bench&col={first['collection']}&limit=0"
    scans = [load.keys / harness.timed(lambda: harness.curl(query)) for _ in range(5)]
    disks = [int(subprocess.check_output(["du", "-sm", node.folder]).split()[0]) for node in cluster.nodes]
    return {
        "Puts directly after the load, /s": first["rows"][0]["opsPerSecond"],
        "Puts, /s": puts["opsPerSecond"],
        "p50 of puts, ms": puts["p50Ms"],
        "p99 of puts, ms": puts["p99Ms"],
        "Gets, /s": gets["opsPerSecond"],
        "First scan, documents/s": scans[0],
        "Median of five scans, documents/s": statistics.median(scans),
        "Memory per node, MB": max(processes.rss(cluster.pids()).values()),
        "Disk per node, MB": statistics.mean(disks),
        "Start after `kill -9`, s": restart_follower(cluster),
    }


def measure_join(cluster: Cluster, server: str, load: ShellLoad) -> dict[str, float]:
    def join(node: Node) -> float:
        start = time.monotonic()
        cluster.leader().http.call("POST", "/api/cluster/register", {"url": node.http.url, "voter": False})
        return seconds_until_ready(node, start)

    before = load.puts()["p99Ms"]
    # The replica stands for another machine, so it gets only idle CPU time and does not use the disk.
    launch = Launch(prefix=["nice", "-n", "19"], has_own_session=True)
    with harness.scratch("/dev/shm") as folder, Node(server, folder, cluster.shared, launch) as node:
        with ThreadPoolExecutor(1) as pool:
            joined = pool.submit(join, node)
            during = load.puts()["p99Ms"]
    return {"p99 before a join, ms": before, "p99 during a join, ms": during, "Join, s": joined.result()}


def main() -> None:
    parser = harness.parser(__doc__)
    add = parser.add_argument
    add("--documents", metavar="N,M", type=harness.counts, default="10000,1000000,5000000", help="default: %(default)s")
    add("--engines", metavar="A,B", default="fjall,sled", help="default: %(default)s")
    add("--seconds", type=harness.positive, default=5, help="per load (default: 5)")
    options = parser.parse_args()

    server, shell = harness.server_and_shell(options.programs)
    columns = {}
    for engine, documents in itertools.product(options.engines.split(","), options.documents):
        with harness.scratch(options.dir) as folder, Cluster(server, folder, {"StorageEngine": engine}) as cluster:
            url = cluster.leader().http.url
            figures = measure(cluster, ShellLoad(shell, url, CLIENTS, options.seconds, documents))
            if documents == JOIN_DOCUMENTS:
                figures |= measure_join(cluster, server, ShellLoad(shell, url, CLIENTS, options.seconds))

        say(f"{engine} {documents} {json.dumps(figures)}")
        columns[f"{engine}, {documents:,}"] = figures
    print_columns("Measurement", columns)
