"""Compares the memory that a node charges for each kind of write with the memory that it uses, and prints Markdown.

Each row starts a standalone node of 512 MiB with a small cache and write buffer, whose allocator returns freed memory
at once. The use is the growth of its anonymous resident memory, which includes the fixed parts for `apply` and the log.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass

import harness
import processes
import raw_http
import wire
from launcher import ENVIRONMENT, Failed, Launch, Node
from report import figure, print_header, print_row

MIB = 1 << 20
SETTINGS = {"MemoryBytes": 512 * MIB, "CacheBytes": MIB, "WriteBufferBytes": 4 * MIB, "RequestTimeoutMs": 120_000}
SAMPLE_SECONDS = 0.01
LARGE_BYTES = 15_000_000


@dataclass(frozen=True)
class Kind:
    clients: int
    message: Callable[[], bytes]


def command(name: str, count: int, statement: Callable[[int], object]) -> bytes:
    field = "documents" if name == "insert" else f"{name}s"
    statements = (wire.encode({"0": statement(number)})[7:-1] for number in range(count))
    sequence = field.encode() + b"\0" + b"".join(statements)
    body = wire.encode({name: "c", "ordered": 0, "$db": "bench"})
    return wire.frame(body + b"\1" + wire.INT32.pack(len(sequence) + 4) + sequence)


def post(path: str, body: object) -> bytes:
    return raw_http.request("POST", path, json.dumps(body, separators=(",", ":")).encode())


def upsert(number: int) -> object:
    return {"q": {"_id": number}, "u": {"$inc": {"n": 1}}, "upsert": 1}


SAVE = {"op": "save", "db": "bench", "col": "c", "doc": {}}
KINDS = {
    "Driver: 100,000 tiny inserts": Kind(6, lambda: command("insert", 100_000, lambda n: {"n": n})),
    "Driver: 100,000 duplicates": Kind(6, lambda: command("insert", 100_000, lambda n: {"_id": n % 100})),
    "Driver: 100,000 upserts": Kind(4, lambda: command("update", 100_000, upsert)),
    "Driver: 100,000 deletes": Kind(6, lambda: command("delete", 100_000, lambda n: {"q": {"_id": n}, "limit": 1})),
    "Driver: 4,000 upserts": Kind(100, lambda: command("update", 4000, upsert)),
    "Driver: 30 upserts": Kind(2000, lambda: command("update", 30, upsert)),
    "Driver: 15,000 inserts of 1 KB": Kind(8, lambda: command("insert", 15_000, lambda _: {"p": "x" * 1000})),
    "Driver: an insert of 15 MB": Kind(8, lambda: command("insert", 1, lambda _: {"p": "x" * LARGE_BYTES})),
    "HTTP: a save of 15 MB": Kind(8, lambda: post("/api/doc?db=bench&col=c", {"p": "x" * LARGE_BYTES})),
    "HTTP: 10,000 tiny saves": Kind(40, lambda: post("/api/docs?db=bench&col=c", [{}] * 10_000)),
    "HTTP: a batch of 10,000": Kind(40, lambda: post("/api/batch", {"operations": [SAVE] * 10_000})),
    "HTTP: insertMany of 10,000": Kind(
        40, lambda: post("/api/command?db=bench", {"command": f"db.c.insertMany({[{}] * 10_000})"})
    ),
}


def exchange(node: Node, clients: int, message: bytes) -> None:
    """Sends the message over each connection, and checks the replies."""
    is_http = message.startswith(b"POST")

    def send(_number: int) -> raw_http.Client:
        client = raw_http.Client(node.port if is_http else node.mongo_port)
        client.socket.sendall(message)
        return client

    with ThreadPoolExecutor(8) as pool, contextlib.ExitStack() as cleanup:
        for client in [cleanup.enter_context(contextlib.closing(one)) for one in pool.map(send, range(clients))]:
            if is_http:
                client.receive()
            elif error := wire.fields(wire.receive(client.input)).get(b"errmsg"):
                raise Failed(error[4:-1].decode())


def peaks_mib(node: Node, kind: Kind) -> tuple[float, float]:
    """Returns the highest charges, and the highest growth of the process."""
    message = kind.message()
    before = processes.memory_mib(node.pid, "RssAnon")
    charged = used = 0.0

    with ThreadPoolExecutor(1) as pool:
        requests = pool.submit(exchange, node, kind.clients, message)
        while not wait([requests], SAMPLE_SECONDS).done:
            used = max(used, processes.memory_mib(node.pid, "RssAnon") - before)
            charged = max(charged, node.http.metric("jettra_memory_bytes") / MIB)
        requests.result()
    return charged, used


def main() -> None:
    parser = harness.parser(__doc__)
    parser.add_argument("--only", default="", help="the kinds whose name contains this text (default: all)")
    options = parser.parse_args()
    server, _ = harness.server_and_shell(options.programs)
    harness.raise_open_file_limit()

    launch = Launch(environment={**ENVIRONMENT, "MIMALLOC_PURGE_DELAY": "0"})
    print_header(["Request"], ["Clients", "Charged, MiB", "Used, MiB"])
    for name in (name for name in KINDS if options.only in name):
        with harness.scratch(options.dir) as folder, Node(server, folder, SETTINGS, launch) as node:
            node.http.call("POST", "/api/dbs", {"name": "bench", "model": "bson"})
            print_row([name, f"{KINDS[name].clients:,}", *map(figure, peaks_mib(node, KINDS[name]))])
