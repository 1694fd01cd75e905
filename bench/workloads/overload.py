"""Sends one node sorts, groups and concurrent queries beyond its limits, and prints its responses as Markdown.

The exit status is 1 if a response is neither a result nor a clear rejection, or if the node stops serving.
"""

from __future__ import annotations

import asyncio
import collections
import json
import time

import harness
import processes
from launcher import HOST, Node
from raw_http import request
from report import figure, print_header, print_row

NAMESPACE = "db=bench&col=docs"
QUERY = f"/api/query?{NAMESPACE}"
EXPECTED = {"200", "too_large", "timeout", "busy"}


async def send(port: int, path: str, body: bytes) -> str:
    """Returns the error code, or 200."""
    reader, writer = await asyncio.open_connection(HOST, port)
    writer.write(request("POST" if body else "GET", path, body, "connection: close\r\n"))
    head, _, content = (await reader.read()).partition(b"\r\n\r\n")
    writer.close()

    if not head:
        return "no response"
    if b"chunked" in head and not content.endswith(b"0\r\n\r\n"):
        return "truncated"
    return "200" if head.split()[1] == b"200" else json.loads(content)["error"]["code"]


async def send_concurrently(count: int, port: int, path: str, body: bytes) -> collections.Counter[str]:
    results = await asyncio.gather(*(send(port, path, body) for _ in range(count)), return_exceptions=True)
    return collections.Counter(result if isinstance(result, str) else type(result).__name__ for result in results)


def fill(node: Node, count: int) -> None:
    path = node.folder / "documents.ndjson"
    with path.open("w") as file:
        file.writelines(f'{{"_id":"{n:08}","n":{n * 7919 % count}}}\n' for n in range(count))
    harness.curl("-X", "POST", "-T", path, f"{node.http.url}/api/import?{NAMESPACE}&format=ndjson")


def measure(node: Node, name: str, count: int, path: str, body: bytes = b"") -> bool:
    """Returns whether all responses were expected ones, and the node still accepts a write."""
    start = time.monotonic()
    with processes.Peak([node.pid]) as peak:
        responses = asyncio.run(send_concurrently(count, node.port, path, body))

    summary = ", ".join(f"{times} × `{code}`" for code, times in responses.most_common())
    print_row([name, summary, figure(time.monotonic() - start), figure(peak.most)])
    return set(responses) <= EXPECTED and node.http.request("POST", "/api/doc?db=bench&col=after", {})[0] == 200


def main() -> int:
    parser = harness.parser(__doc__)
    parser.add_argument("--documents", type=harness.positive, default=10_000_000, help="default: ten million")
    parser.add_argument("--queries", type=harness.positive, default=10_000, help="concurrent ones (default: 10,000)")
    options = parser.parse_args()

    server = f"{options.programs}/jettra-server" if options.programs else harness.build_server()
    harness.raise_open_file_limit()
    # The queries must reach the node, not fail at its connection limit.
    settings = {"MaxConnections": options.queries + 100, "LogLevel": "error", "MongoPort": None}

    with harness.scratch(options.dir) as folder, Node(server, folder, settings) as node:
        fill(node, options.documents)
        print_header(["Workload", "Responses"], ["Seconds", "Memory growth, MB"])
        passed = [
            measure(node, "The first 10 by an unindexed field", 1, f"{QUERY}&sort=n&limit=10"),
            measure(node, "All documents by that field", 1, f"{QUERY}&sort=n&limit=0"),
            measure(node, "A group per document", 1, f"/api/aggregate?{NAMESPACE}", b'[{"$group":{"_id":"$n"}}]'),
            measure(node, "Concurrent short queries", options.queries, f"{QUERY}&limit=10"),
            measure(node, "Concurrent scans, 5 s each", options.queries, f"{QUERY}&sort=n&limit=10&timeout=5s"),
        ]
    return int(not all(passed))
