"""Measures how the CPU time and peak memory of imports and exports grow with their input.

Each kind of input runs at a base size and at ten times that size, each time on a new standalone node on loopback. With
two binaries, the last column compares the second with the first. Prints Markdown.
"""
from __future__ import annotations

import argparse
import contextlib
import gzip
import http.client
import json
import statistics
import sys
import tempfile
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Callable

import processes
from launcher import INHERITING, Node

TIMEOUT_SECONDS = 3600


def customer(n: int) -> dict[str, object]:
    address = {"city": f"Köln {n % 1000}", "zip": 10000 + n % 90000}
    return {"_id": f"c{n:08}", "name": f"Customer {n}", "age": n % 90, "address": address, "balance": n % 10000 + 0.25}


def table(rows: int, delimiter: str = ",", decimal: str = ".") -> Iterator[str]:
    yield "_id,name,age,address.city,address.zip,balance\n".replace(",", delimiter)
    for n in range(rows):
        cells = [f"c{n:08}", f"Customer {n}", f"{n % 90}", f"Köln {n % 1000}", f"{10000 + n % 90000}"]
        yield delimiter.join([*cells, f"{n % 10000}{decimal}25\n"])


def ndjson(rows: int) -> Iterator[str]:
    return (json.dumps(customer(n), separators=(",", ":")) + "\n" for n in range(rows))


def array(rows: int) -> Iterator[str]:
    yield "["
    for n, line in enumerate(ndjson(rows)):
        yield "," + line if n else line
    yield "]"


def wide_table(rows: int, columns: int) -> Iterator[str]:
    yield ",".join(f"c{column}" for column in range(columns)) + "\n"
    yield from (",".join([str(n)] * columns) + "\n" for n in range(rows))


@dataclass(frozen=True)
class Kind:
    """A kind of input. `text` takes the base number of rows and the scale, 1 or 10."""

    text: Callable[[int, int], Iterable[str]]
    parameters: str = "format=csv"
    encoding: str = "utf-8"
    compressed: bool = False
    # The number of concurrent imports.
    copies: int = 1
    # If set, the file is imported beforehand, and an export with these parameters is measured.
    export: str | None = None


KINDS = {
    "csv": Kind(lambda rows, scale: table(rows * scale)),
    "csv-gzip": Kind(lambda rows, scale: table(rows * scale), compressed=True),
    "csv-regional": Kind(lambda rows, scale: table(rows * scale, ";", ","), encoding="cp1252"),
    "csv-utf16": Kind(lambda rows, scale: table(rows * scale, "\t"), encoding="utf-16"),
    "csv-columns": Kind(lambda rows, scale: wide_table(max(rows // 1000, 1), 900 * scale)),
    "csv-long-cell": Kind(lambda _, scale: ["text\n", "x" * (scale << 20), "\n"], compressed=True, copies=6),
    "csv-commas": Kind(lambda _, scale: ["a,b\n", "," * (3 * scale << 19), "\n"], compressed=True, copies=6),
    "csv-dry-run": Kind(lambda rows, scale: table(rows * scale), "format=csv&dry_run=true"),
    "ndjson": Kind(lambda rows, scale: ndjson(rows * scale), "format=ndjson"),
    "json": Kind(lambda rows, scale: array(rows * scale), "format=json"),
    "export-ndjson": Kind(lambda rows, scale: table(rows * scale), export="format=ndjson"),
    "export-csv": Kind(lambda rows, scale: table(rows * scale), export="format=csv"),
    "export-typed": Kind(lambda rows, scale: table(rows * scale), export="format=csv&typed=true"),
    "export-columns": Kind(lambda rows, scale: wide_table(max(rows // 100, 1), 100 * scale), export="format=csv"),
}


@dataclass(frozen=True)
class Cost:
    """What a node used for one input. `status` is the highest HTTP status of the measured requests."""

    cpu_seconds: float
    peak_mib: float
    status: int


@dataclass(frozen=True)
class Client:
    pid: int
    port: int

    def request(self, path: str, file: Path | None = None, compressed: bool = False) -> int:
        """Sends a GET, or a POST of `file`. Discards the response body and returns the status."""
        with contextlib.ExitStack() as stack:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, TIMEOUT_SECONDS, blocksize=1 << 18)
            stack.callback(connection.close)
            if file is None:
                connection.request("GET", path)
            else:
                headers = {"Content-Length": str(file.stat().st_size)}
                headers["Content-Encoding"] = "gzip" if compressed else "identity"
                # A node that rejects a file stops reading it.
                with contextlib.suppress(BrokenPipeError, ConnectionResetError):
                    connection.request("POST", path, stack.enter_context(file.open("rb")), headers)
            response = connection.getresponse()
            while response.read(1 << 18):
                pass
            return response.status

    def measure(self, work: Callable[[], int]) -> Cost:
        processes.wait_until_idle([self.pid])
        # This resets the peak to the current resident size.
        Path(f"/proc/{self.pid}/clear_refs").write_text("5")
        memory, cpu = processes.memory_mib(self.pid, "VmRSS"), processes.processor_seconds([self.pid])
        status = work()
        growth = processes.memory_mib(self.pid, "VmHWM") - memory
        return Cost(processes.processor_seconds([self.pid]) - cpu, growth, status)


def run(binary: Path, kind: Kind, file: Path) -> Cost:
    with (
        tempfile.TemporaryDirectory(dir=file.parent) as folder,
        Node(str(binary), Path(folder), {"MongoPort": None}, INHERITING) as server,
    ):
        node = Client(server.pid, server.port)

        def send(_: int) -> int:
            return node.request(f"/api/import?db=bench&col=c&{kind.parameters}", file, kind.compressed)

        if kind.export is None:
            with ThreadPoolExecutor(kind.copies) as pool:
                return node.measure(lambda: max(pool.map(send, range(kind.copies))))
        if (status := send(0)) != 200:
            sys.exit(f"{binary} answered {status} to the import that precedes the export")
        return node.measure(lambda: node.request(f"/api/export?db=bench&col=c&{kind.export}"))


def median(costs: list[Cost]) -> Cost:
    cpu, peak = statistics.median(c.cpu_seconds for c in costs), statistics.median(c.peak_mib for c in costs)
    return Cost(cpu, peak, max(cost.status for cost in costs))


def ratio(cost: Cost, base: Cost) -> str:
    comparable = cost.status == base.status == 200 and base.cpu_seconds > 0
    return f"{cost.cpu_seconds / base.cpu_seconds:.2f}" if comparable else "–"


def report(name: str, binaries: list[Path], rows: int, runs: int, folder: Path) -> None:
    kind, file = KINDS[name], folder / "input"
    by_scale = []
    for scale in (1, 10):
        opener = gzip.open if kind.compressed else open
        with opener(file, "wt", encoding=kind.encoding, newline="") as out:
            out.writelines(kind.text(rows, scale))
        # The binaries take turns, so that a change in the machine's load affects all of them.
        rounds = [[run(binary, kind, file) for binary in binaries] for _ in range(runs)]
        by_scale.append([median(list(costs)) for costs in zip(*rounds)])
    for index, (small, large) in enumerate(zip(*by_scale)):
        cells = [name, str(index + 1), str(max(small.status, large.status))]
        cells += [f"{small.cpu_seconds:.2f}", f"{large.cpu_seconds:.2f}", ratio(large, small)]
        cells += [f"{small.peak_mib:.0f}", f"{large.peak_mib:.0f}", ratio(large, by_scale[1][0]) if index else ""]
        print(f"| {' | '.join(cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", nargs="+", type=Path, metavar="SERVER", help="a jettra-server; the baseline first")
    parser.add_argument("--rows", type=int, default=100_000, help="the base size (default: %(default)s)")
    parser.add_argument("--runs", type=int, default=3, help="runs of which the median is shown (default: %(default)s)")
    parser.add_argument("--kind", action="append", choices=KINDS, help="measure only this kind; may be repeated")
    parser.add_argument("--dir", default="/var/tmp", help="where files and data are kept (default: %(default)s)")
    options = parser.parse_args()
    for number, binary in enumerate(options.binaries, 1):
        print(f"{number}. `{binary}`")
    print("\n| input | binary | status | CPU s, 1x | CPU s, 10x | growth | MiB, 1x | MiB, 10x | CPU against 1 |")
    print("|---" * 9 + "|")
    with tempfile.TemporaryDirectory(prefix="jettra-import-growth-", dir=options.dir) as folder:
        for name in options.kind or KINDS:
            report(name, options.binaries, options.rows, options.runs, Path(folder))
