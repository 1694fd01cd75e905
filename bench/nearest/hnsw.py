"""pgvector's HNSW index with its default parameters, on one PostgreSQL server that holds everything in memory."""

from __future__ import annotations

import contextlib
import struct
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
from launcher import HOST
from peers import Postgres

from .data import DIMENSIONS, LIMIT, QUERIES, Dataset, Timing, timed

# The first is the default.
EF_SEARCH = (40, 200, 1000)


@contextlib.contextmanager
def connected(programs: str, folder: Path, memory_mb: int) -> Iterator[Any]:
    """Yields a connection to a new server without standbys."""
    server = Postgres(programs)
    settings = f"shared_buffers = {2 * memory_mb}MB\nmaintenance_work_mem = {memory_mb}MB\n"
    with contextlib.ExitStack() as cleanup:
        server.start_primary(folder.absolute(), cleanup, settings)
        with psycopg.connect(host=HOST, port=server.first_port, user="postgres", autocommit=True) as connection:
            yield connection


def load(connection: Any, data: Dataset) -> None:
    connection.execute("CREATE EXTENSION vector")
    connection.execute(f"CREATE UNLOGGED TABLE items (n integer, v vector({DIMENSIONS}))")
    with connection.cursor().copy("COPY items FROM STDIN (FORMAT BINARY)") as copy:
        copy.set_types(["integer", "bytea"])
        for n, vector in enumerate(data.vectors):
            copy.write_row((n, struct.pack(">HH", DIMENSIONS, 0) + vector.astype(">f4").tobytes()))


def measure(programs: str, folder: Path, data: Dataset, seconds: float) -> Iterator[tuple[str, Timing, str]]:
    """Yields a name, the times and a note for each `ef_search`."""
    with connected(programs, folder, 64 + (2 * data.vectors.nbytes >> 20)) as connection:
        load(connection, data)
        version = connection.execute("SELECT extversion FROM pg_extension WHERE extname = 'vector'").fetchone()[0]

        began = time.monotonic()
        connection.execute("CREATE INDEX ON items USING hnsw (v vector_cosine_ops)")
        note = f"index built in {time.monotonic() - began:.0f} s"

        statement = f"SELECT n FROM items ORDER BY v <=> %s::vector LIMIT {LIMIT}"
        queries = [f"[{','.join(map(str, query))}]" for query in data.queries]

        def search(n: int) -> list[int]:
            return [row[0] for row in connection.execute(statement, [queries[n]], prepare=True)]

        connection.execute("SET enable_seqscan = off")
        for ef_search in EF_SEARCH:
            connection.execute(f"SET hnsw.ef_search = {ef_search}")
            for n in range(QUERIES):
                search(n)
            yield f"pgvector {version}, HNSW, `ef_search` {ef_search}", timed(search, seconds), note
