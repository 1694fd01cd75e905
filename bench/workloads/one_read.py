"""Times a process that reads one value from three nodes: `jettra-shell -c`, and `etcdctl get`. Prints Markdown.

Both reads are linearizable and go to the leader. The two commands alternate.
"""

from __future__ import annotations

import statistics
import subprocess
from functools import partial

import harness
from jettra import Jettra
from launcher import HOST
from peers import Etcd
from report import figure, print_header, print_row
from system import System


def leader_url(system: System) -> str:
    return f"http://{HOST}:{system.nodes[system.leader()].port}"


def read(command: list[str]) -> None:
    output = subprocess.check_output(command, text=True)
    if output != "stored\n":
        raise RuntimeError(f"{command[0]} printed {output!r}")


def main() -> None:
    parser = harness.parser(__doc__)
    parser.add_argument("--runs", type=harness.positive, default=200, help="default: 200")
    options = parser.parse_args()

    server, shell = harness.server_and_shell(options.programs)
    jettra = Jettra("JettraDB", server)
    etcd = Etcd("etcd")
    with (
        harness.scratch(options.dir) as jettra_folder,
        harness.scratch(options.dir) as etcd_folder,
        jettra.running(jettra_folder),
        etcd.running(etcd_folder),
    ):
        script = [shell, leader_url(jettra), "--db", "d", "--format", "value", "--arg", "id", "key", "-c"]
        etcdctl = ["etcdctl", "--endpoints", leader_url(etcd)]
        subprocess.run([*script, "update c $id {v: 'stored'}"], check=True, capture_output=True)
        subprocess.run([*etcdctl, "put", "key", "stored"], check=True, capture_output=True)

        commands = {
            "`jettra-shell -c`": [*script, "SELECT v FROM c WHERE _id = $id"],
            f"`etcdctl get`, {etcd.version}": [*etcdctl, "get", "--print-value-only", "key"],
        }
        samples: dict[str, list[float]] = {name: [] for name in commands}
        for _ in range(options.runs):
            for name, command in commands.items():
                samples[name].append(1000 * harness.timed(partial(read, command)))

    print_header(["Command"], ["Median, ms", "90th percentile, ms"])
    for name, times in samples.items():
        print_row([name, figure(statistics.median(times)), figure(statistics.quantiles(times, n=10)[-1])])
