"""Measures indexes, scans and grouping on three nodes, beside PostgreSQL's jsonb if installed. Prints Markdown."""

from __future__ import annotations

import contextlib
import itertools
import json
import random
import re
import time
import urllib.parse
from collections.abc import Callable

import harness
import processes
import raw_http
from harness import timed
from launcher import Cluster, Endpoint
from peers import Postgres
from report import print_columns
from shell_load import ShellLoad

NAMESPACE = "db=bench&col=docs"
CLIENTS = 64
BATCH = 10_000
# Requests are built before a load, and repeat only above this rate.
REQUESTS_PER_SECOND = 30_000

BUILD = "Index build, documents/s"
GET = "Get by `_id`, /s"
EQUALITY = "Equality through an index, /s"
RANGE = "Range of 100 through an index, /s; JettraDB on all nodes"
SCAN = "Filter without an index, documents/s"
GROUP = "`$group` over all documents, s"

SQL_DOCUMENT = """jsonb_build_object(
    '_id', lpad(n::text, 8, '0'), 'n', n, 'city', 'city ' || n::bigint * 7919 % 1000, 'amount', (n % 10000) / 100.0,
    'open', n % 3 = 0, 'lines', jsonb_build_array(jsonb_build_object('sku', 's' || n % 977, 'n', n % 5)),
    'text', repeat('x', 160))"""


def document(n: int) -> str:
    """Has about 300 bytes, and equals `SQL_DOCUMENT`."""
    fields = {"_id": f"{n:08}", "n": n, "city": f"city {n * 7919 % 1000}", "amount": n % 10_000 / 100}
    fields |= {"open": n % 3 == 0, "lines": [{"sku": f"s{n % 977}", "n": n % 5}], "text": "x" * 160}
    return json.dumps(fields, separators=(",", ":"))


def filtered(route: str, condition: object) -> str:
    return f"/api/{route}?{NAMESPACE}&filter={urllib.parse.quote(json.dumps(condition))}"


def put(collection: str) -> bytes:
    draw = random.randrange
    body = {"_id": str(draw(10**5)), "a": draw(10**6), "b": draw(1000), "c": str(draw(10**6)), "text": "x" * 200}
    return raw_http.request("POST", f"/api/doc?db=bench&col={collection}", json.dumps(body).encode())


def rate(ports: list[int], seconds: int, build_request: Callable[[], bytes]) -> float:
    requests = itertools.cycle([build_request() for _ in range(REQUESTS_PER_SECOND * seconds)])
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(raw_http.connect(ports[n % len(ports)])) for n in range(CLIENTS)]
        start = time.monotonic()
        sent = raw_http.send_all(clients, itertools.takewhile(lambda _: time.monotonic() < start + seconds, requests))
        return sent / (time.monotonic() - start)


def build_index(leader: Endpoint, collection: str, field: str) -> None:
    """Returns when the index is ready, however long that takes."""
    definition = {"database": "bench", "collection": collection, "field": field}
    while leader.call("POST", "/api/index", definition)["status"] != "created":
        pass


def measure_reads(cluster: Cluster, count: int, seconds: int) -> dict[str, float]:
    leader = cluster.leader().http
    for first in range(0, count, BATCH):
        lines = "\n".join(map(document, range(first, min(count, first + BATCH))))
        leader.call("POST", f"/api/docs?{NAMESPACE}", lines.encode())

    processes.wait_for_compactions(cluster.pids(), rounds=2)
    build_seconds = timed(lambda: build_index(leader, "docs", "n"))
    processes.wait_for_compactions(cluster.pids(), rounds=2)

    def load(ports: list[int], path: Callable[[int], str]) -> float:
        return rate(ports, seconds, lambda: raw_http.request("GET", path(random.randint(0, count - 100))))

    all_ports = [node.port for node in cluster.nodes]
    pipeline = [{"$group": {"_id": "$city", "n": {"$sum": 1}, "sum": {"$sum": "$amount"}}}]
    return {
        BUILD: count / build_seconds,
        GET: load([leader.port], lambda n: f"/api/doc?{NAMESPACE}&id={n:08}"),
        EQUALITY: load([leader.port], lambda n: filtered("query", {"n": n})),
        RANGE: load(all_ports, lambda n: filtered("query", {"n": {"$gte": n, "$lte": n + 99}})),
        SCAN: count / timed(lambda: leader.call("GET", filtered("count", {"amount": {"$lt": 1}}))),
        GROUP: timed(lambda: leader.call("POST", f"/api/aggregate?{NAMESPACE}", pipeline)),
    }


def measure_writes(cluster: Cluster, shell: str, count: int, seconds: int) -> dict[str, float]:
    leader = cluster.leader().http
    for field in "abc":
        build_index(leader, "three", field)
    figures = {
        "Puts, /s": rate([leader.port], seconds, lambda: put("none")),
        "Puts with three indexes, /s": rate([leader.port], seconds, lambda: put("three")),
    }
    processes.wait_for_compactions(cluster.pids(), rounds=2)

    puts = 'jettra_requests_total{path="/api/doc",status="200"}'
    with ShellLoad(shell, leader.url, clients=16, seconds=600).running("--mode", "put"):
        at_start = leader.metric(puts)
        time.sleep(seconds)
        at_build = leader.metric(puts)
        build_seconds = timed(lambda: build_index(leader, "docs", "amount"))
        return figures | {
            "16 writers alone, puts/s": (at_build - at_start) / seconds,
            "16 writers during an index build, puts/s": (leader.metric(puts) - at_build) / build_seconds,
            "Index build during writes, documents/s": count / build_seconds,
        }


def measure_postgres(postgres: Postgres, count: int, seconds: int) -> dict[str, float]:
    def duration(statement: str) -> float:
        return timed(lambda: postgres.sql(statement))

    def load(condition: str) -> float:
        script = postgres.folder / "query.sql"
        script.write_text(f"\\set k random(0, {count - 100})\nselect doc from docs where {condition};\n")
        flags = ["-n", "-M", "prepared", "-f", str(script), "-c", str(CLIENTS), "-T", str(seconds)]
        return float(re.findall(r"tps = ([\d.]+)", postgres.run("pgbench", *postgres.login, *flags, "postgres"))[0])

    postgres.sql("create table docs (id text primary key, doc jsonb not null)")
    numbers = f"generate_series(0, {count - 1}) n"
    postgres.sql(f"insert into docs select lpad(n::text, 8, '0'), {SQL_DOCUMENT} from {numbers}")
    build_seconds = duration("create index on docs (((doc->>'n')::int))")
    postgres.sql("vacuum analyze docs")

    figures = {
        BUILD: count / build_seconds,
        GET: load("id = lpad(:k::text, 8, '0')"),
        EQUALITY: load("(doc->>'n')::int = :k"),
        RANGE: load("(doc->>'n')::int between :k and :k + 99 order by id limit 100"),
        SCAN: count / duration("select count(*) from docs where (doc->>'amount')::numeric < 1"),
        GROUP: duration("select doc->>'city', count(*), sum((doc->>'amount')::numeric) from docs group by 1"),
        "GIN index build, documents/s": count / duration("create index on docs using gin (doc jsonb_path_ops)"),
    }
    processes.wait_until_idle(postgres.pids())
    return figures | {"Equality through GIN, /s": load("doc @> jsonb_build_object('n', :k::int)")}


def main() -> None:
    parser = harness.parser(__doc__)
    parser.add_argument("--documents", type=int, default=1_000_000, help="default: a million")
    parser.add_argument("--seconds", type=harness.positive, default=5, help="per load (default: 5)")
    options = parser.parse_args()
    if options.documents < 100:
        parser.error("--documents must be at least 100, the length of a range")

    server, shell = harness.server_and_shell(options.programs)
    with harness.scratch(options.dir) as folder, Cluster(server, folder) as cluster:
        reads = measure_reads(cluster, options.documents, options.seconds)
        columns = {"JettraDB": reads | measure_writes(cluster, shell, options.documents, options.seconds)}

    if programs := Postgres.installed():
        postgres = Postgres(programs)
        with harness.scratch(options.dir) as folder, postgres.running(folder / "postgres"):
            columns["PostgreSQL"] = measure_postgres(postgres, options.documents, options.seconds)
    print_columns(f"{options.documents:,} documents, {CLIENTS} clients", columns)
