"""Measures import, export, backup and restore on three nodes, and writes beside backups. Prints Markdown."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

import harness
import processes
from harness import curl
from launcher import Cluster, Endpoint
from report import figure, print_header, print_row
from shell_load import ShellLoad

NAMESPACE = "db=files&col=customers"
BACKUP = "/api/backup?db=files"


def write_table(path: Path, rows: int) -> None:
    """A row has about 60 bytes."""
    with path.open("w") as file:
        file.write("_id,name,age,address.city,address.zip,balance\n")
        for n in range(rows):
            file.write(f"c{n:08},Customer {n},{n % 90},City {n % 1000},{10000 + n % 90000},{n % 10000}.{n % 100:02}\n")


def measure_transfers(cluster: Cluster, folder: Path, documents: int) -> None:
    leader = cluster.leader().http
    table = folder / "customers.csv"
    export = folder / "customers.ndjson"
    write_table(table, documents)

    def measure(name: str, data: Path, work: Callable[[], object]) -> None:
        processes.wait_until_idle(cluster.pids())
        with processes.Peak(cluster.pids()) as peak:
            seconds = harness.timed(work)
        print_row([name, *map(figure, [documents / seconds, data.stat().st_size / seconds / 1e6, peak.most])])

    api = f"{leader.url}/api"
    print_header(["Operation"], ["Documents, /s", "MB/s", "Memory above idle, MB"])
    measure("Import CSV", table, lambda: curl("-T", table, "-X", "POST", f"{api}/import?{NAMESPACE}&format=csv"))
    measure("Export NDJSON", export, lambda: curl("-o", export, f"{api}/export?{NAMESPACE}&format=ndjson"))
    measure("Backup", export, lambda: leader.call("POST", BACKUP))

    restore = {"file": leader.call("GET", "/api/backups")[-1], "db": "copy"}
    measure("Restore under a new name", export, lambda: leader.call("POST", "/api/restore", restore))


def measure_writers(leader: Endpoint, shell: str) -> None:
    load = ShellLoad(shell, leader.url, clients=16, seconds=2)
    alone = []
    beside = []

    # The runs alternate, because the machine's speed drifts by more than a backup costs.
    with ThreadPoolExecutor(1) as pool:
        for _ in range(5):
            alone.append(load.puts())
            puts = pool.submit(load.puts)
            while not puts.done():
                leader.call("POST", BACKUP)
            beside.append(puts.result())

    print_header(["16 writers"], ["Puts, /s", "p99, ms"])
    for name, runs in [("Alone", alone), ("Beside back-to-back backups", beside)]:
        print_row([name, *(figure(median(run[key] for run in runs)) for key in ("opsPerSecond", "p99Ms"))])


def main() -> None:
    parser = harness.parser(__doc__)
    parser.add_argument("--documents", type=harness.positive, default=1_000_000, help="default: a million")
    options = parser.parse_args()

    server, shell = harness.server_and_shell(options.programs)
    with harness.scratch(options.dir) as folder, Cluster(server, folder) as cluster:
        measure_transfers(cluster, folder, options.documents)
        processes.wait_until_idle(cluster.pids())
        measure_writers(cluster.leader().http, shell)
