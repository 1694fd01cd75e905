"""Measures the write outage after the leader is killed, also for etcd if it is installed, and prints Markdown.

16 clients write at the followers. The outage ends when a write that began after the kill is acknowledged.
"""

from __future__ import annotations

import contextlib
import http.client
import math
import shutil
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import harness
from jettra import Jettra
from launcher import HOST, Server, wait_until
from peers import Etcd
from report import figure, print_header, print_row
from system import System

CLIENTS = 16
PUTS = {
    "JettraDB": ("PUT", "/api/doc?db=bench&col=failover&id={}&timeout=4s", b'{"n":1}'),
    "etcd": ("POST", "/v3/kv/put", b'{"key":"aw==","value":"MQ=="}'),
}
# Clients must retry early: etcd abandons a request that it has forwarded to a dead leader only after 7 s.
TIMEOUT_SECONDS = 0.1


def outage_ms(system: System, leader: Server) -> float:
    ports = [node.port for node in system.nodes if node is not leader]
    method, path, body = PUTS[system.name]
    killed = math.inf
    acknowledged: list[float] = []
    is_over = False

    def write(client: int) -> None:
        connection = http.client.HTTPConnection(HOST, ports[client % len(ports)], timeout=TIMEOUT_SECONDS)
        with contextlib.closing(connection):
            while not is_over:
                start = time.monotonic()
                try:
                    connection.request(method, path.format(client), body)
                    response = connection.getresponse()
                    response.read()
                    if response.status == 200 and start >= killed:
                        acknowledged.append(time.monotonic())
                except (OSError, http.client.HTTPException):
                    connection.close()

    assert leader.process
    with ThreadPoolExecutor(CLIENTS) as pool:
        try:
            pool.map(write, range(CLIENTS))
            time.sleep(1.5)
            leader.process.kill()
            killed = time.monotonic()
            wait_until("a write is acknowledged", lambda: acknowledged)
        finally:
            is_over = True

    leader.process.wait()
    return (min(acknowledged) - killed) * 1000


def main() -> None:
    parser = harness.parser(__doc__)
    parser.add_argument("--kills", type=harness.positive, default=10, help="per system (default: 10)")
    options = parser.parse_args()

    server, _ = harness.server_and_shell(options.programs)
    systems: list[System] = [Jettra("JettraDB", server)]
    if shutil.which("etcd"):
        systems.append(Etcd("etcd"))

    print_header(["System"], ["Median, ms", "Minimum, ms", "Maximum, ms"])
    for system in systems:
        outages = []
        with harness.scratch(options.dir) as folder, system.running(folder):
            for _ in range(options.kills):
                leader = system.nodes[system.leader()]
                outages.append(outage_ms(system, leader))
                leader.start()
                time.sleep(1)
        print_row([system.name, *map(figure, [statistics.median(outages), min(outages), max(outages)])])
