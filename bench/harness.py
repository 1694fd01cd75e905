"""Builds the measured programs, and runs a workload as a command."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from launcher import Failed

ROOT = Path(__file__).resolve().parents[1]
PROGRAMS = "the folder with jettra-server and jettra-shell (default: build them)"


def run(main: Callable[[], int | None]) -> None:
    """Turns signals into exceptions, so that a workload stops its servers and removes its data."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda *_: sys.exit("terminated"))

    try:
        sys.exit(main())
    except Failed as error:
        sys.exit(f"failed: {error}")
    except KeyboardInterrupt:
        sys.exit(130)


def parser(description: str | None) -> argparse.ArgumentParser:
    """Returns a parser with the options `--programs` and `--dir`."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--programs", metavar="DIR", help=PROGRAMS)
    parser.add_argument("--dir", default="/var/tmp", help="a folder on the disk to measure (default: /var/tmp)")
    return parser


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def counts(text: str) -> list[int]:
    return [positive(part) for part in text.split(",")]


def program(text: str) -> str:
    """Parses an option that names an executable."""
    if path := shutil.which(text):
        return os.path.abspath(path)
    raise argparse.ArgumentTypeError(f"{text} is not an executable file")


@contextlib.contextmanager
def scratch(parent: str) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="jettra-bench-", dir=parent) as folder:
        yield Path(folder)


def raise_open_file_limit() -> None:
    _, maximum = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (maximum, maximum))


def timed(work: Callable[[], object]) -> float:
    start = time.monotonic()
    work()
    return time.monotonic() - start


def curl(*arguments: str | Path) -> None:
    """Streams a large body, for which Python would take too much CPU time."""
    subprocess.run(["curl", "-sSf", *arguments], check=True, stdout=subprocess.DEVNULL)


def version(path: str) -> str:
    return subprocess.check_output([path, "--version"], text=True).splitlines()[0]


def build(*arguments: str, profile: str = "dist", **variables: str) -> dict[str, str]:
    """Runs `cargo build`, and returns the paths of the programs by name."""
    command = ["cargo", "build", "--locked", "--message-format=json-render-diagnostics", "--profile", profile]
    built = subprocess.run([*command, *arguments], cwd=ROOT, env=os.environ | variables, stdout=subprocess.PIPE)
    if built.returncode:
        raise SystemExit(built.returncode)

    paths = [json.loads(line).get("executable") for line in built.stdout.splitlines()]
    return {os.path.basename(path): path for path in paths if path}


def build_server() -> str:
    return build("--bin", "jettra-server")["jettra-server"]


def build_generator() -> str:
    return build("--manifest-path", "bench/Cargo.toml", "--target-dir", "target/bench")["bench-load"]


def server_and_shell(folder: str | None) -> tuple[str, str]:
    """The programs in `folder`, or else newly built ones."""
    folder = folder or os.path.dirname(build("--bin", "jettra-server", "--bin", "jettra-shell")["jettra-server"])
    return f"{folder}/jettra-server", f"{folder}/jettra-shell"
