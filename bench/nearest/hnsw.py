"""pgvector's HNSW index with its default parameters, on one PostgreSQL server that holds everything in memory."""

from __future__ import annotations

import contextlib
import os
import shutil
import struct
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import clusters
import psycopg

from .data import DIMENSIONS, LIMIT, QUERIES, Dataset, Timing, timed

# The first is the default.
EF_SEARCH = (40, 200, 1000)


class Postgres(clusters.Postgres):
    def __init__(self, programs: str) -> None:
        self.program_folder = programs
        super().__init__()

    def programs(self) -> str:  # type: ignore[override]
        return self.program_folder

    @contextlib.contextmanager
    def alone(self, folder: Path, memory_mb: int) -> Iterator[Any]:
        """Yields a connection to a server without standbys."""
        folder.mkdir()
        if os.getuid() == 0:
            folder.parent.chmod(0o711)
            shutil.chown(folder, "postgres", "postgres")
        self.run("initdb", "-D", str(folder), "-U", "postgres", "-A", "trust", "--no-sync")

        port = clusters.free_ports(1)
        with (folder / "postgresql.conf").open("a") as file:
            file.write(f"{self.settings}port = {port}\n")
            file.write(f"shared_buffers = {2 * memory_mb}MB\nmaintenance_work_mem = {memory_mb}MB\n")

        self.run("pg_ctl", "-D", str(folder), "-w", "-l", str(folder / "log"), "start")
        try:
            with psycopg.connect(host="127.0.0.1", port=port, user="postgres", autocommit=True) as connection:
                yield connection
        finally:
            self.run("pg_ctl", "-D", str(folder), "-m", "immediate", "stop")


def load(connection: Any, data: Dataset) -> None:
    connection.execute("CREATE EXTENSION vector")
    connection.execute(f"CREATE UNLOGGED TABLE items (n integer, v vector({DIMENSIONS}))")
    with connection.cursor().copy("COPY items FROM STDIN (FORMAT BINARY)") as copy:
        copy.set_types(["integer", "bytea"])
        for n, vector in enumerate(data.vectors):
            copy.write_row((n, struct.pack(">HH", DIMENSIONS, 0) + vector.astype(">f4").tobytes()))


def measure(programs: str, folder: Path, data: Dataset, seconds: float) -> Iterator[tuple[str, Timing, str]]:
    """Yields a name, the times and a note for each `ef_search`."""
    with Postgres(programs).alone(folder, 64 + (2 * data.vectors.nbytes >> 20)) as connection:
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
