"""Runs a program on each application, or on those named: parse, payload, mikro-orm, beanie, celery, django,
langchain, llama-index.

Each program gets three new nodes. It does its work, has the leader killed, and continues at once in the same process,
with the driver's default retries. It runs twice: with the nodes as a replica set, and as routers.
"""
from __future__ import annotations

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

import deployments
from checks import install_packages

HERE = Path(__file__).resolve().parent
PROGRAM_SECONDS = 600
PROGRAMS = {
    "parse": "parse.mjs",
    "payload": "payload.mjs",
    "mikro-orm": "mikro-orm.mjs",
    "beanie": "beanie_library.py",
    "celery": "celery_jobs.py",
    "django": "django_shop.py",
    "langchain": "langchain_store.py",
    "llama-index": "llama_index_store.py",
}
TOPOLOGIES = ["replica-set", "routers"]
# A program prints this line, and reads a line when the leader is dead.
FAILOVER_REQUEST = "kill the leader\n"


def command_for(application: str, tools: Path) -> list[str | Path]:
    program = PROGRAMS[application]
    if program.endswith(".py"):
        return [sys.executable, HERE / "python" / program]
    return ["node", install_packages(HERE / "node", tools) / program]


def run_program(command: list[str | Path], uri: str, kill_leader: Callable[[], None]) -> None:
    """Raises ChildProcessError unless the program requests one failover and then succeeds."""

    def kill_program() -> None:
        # The group includes Celery's worker.
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)

    failovers = 0
    # In development mode, Payload connects to a development server.
    environment = {**os.environ, "MONGODB_URI": uri, "NODE_ENV": "production"}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with (
        tempfile.TemporaryDirectory() as directory,
        subprocess.Popen(command, cwd=directory, env=environment, start_new_session=True, **pipes) as process,
    ):
        deadline = threading.Timer(PROGRAM_SECONDS, kill_program)
        deadline.start()
        try:
            for line in process.stdout:
                print(line, end="", flush=True)
                if line == FAILOVER_REQUEST:
                    kill_leader()
                    failovers += 1
                    print(file=process.stdin, flush=True)
            process.wait()
        finally:
            deadline.cancel()
            kill_program()
    if (process.returncode, failovers) != (0, 1):
        raise ChildProcessError(f"exit status {process.returncode} after {failovers} failovers")


def run_application(application: str, topology: str, options: argparse.Namespace) -> None:
    command = command_for(application, options.tools)
    if topology == "reference":
        with deployments.replica_set() as deployment:
            run_program(command, f"{deployment.uri()}app?replicaSet=reference", lambda: None)
    elif topology == "replica-set":
        with deployments.jettra(options.server, MongoReplicaSet="rs") as deployment:
            run_program(command, f"{deployment.uri()}app?replicaSet=rs", deployment.kill_leader)
    else:
        with deployments.jettra(options.server) as deployment:
            run_program(command, f"{deployment.uri()}app", deployment.kill_leader)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("tests/applications/run", description=__doc__)
    parser.add_argument("applications", nargs="*", metavar="APPLICATION", default=list(PROGRAMS))
    parser.add_argument("--server", default=os.environ["JETTRA_SERVER"], help="the server binary (or JETTRA_SERVER)")
    parser.add_argument(
        "--topology",
        choices=[*TOPOLOGIES, "reference"],
        help="only this one; 'reference' validates the programs on one mongod from PATH, without a failover",
    )
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    options.server = str(Path(options.server).resolve())
    for application in options.applications:
        if application not in PROGRAMS:
            parser.error(f"unknown application '{application}': choose from {', '.join(PROGRAMS)}")
    return options


def main() -> int:
    # An exception stops the servers, which the default action would leave running.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options, start, passed, failed = parse_options(), time.monotonic(), [], []
    for topology in [options.topology] if options.topology else TOPOLOGIES:
        for application in options.applications:
            name = f"{application} ({topology})"
            print(f"== {name}", flush=True)
            if (application, topology) == ("payload", "routers"):
                print("skipped: Payload uses transactions only on a replica set")
                continue
            if topology == "reference" and application in ("langchain", "llama-index"):
                print("skipped: mongod alone has no vector search")
                continue
            try:
                run_application(application, topology, options)
                passed.append(name)
            except ChildProcessError as error:
                print(error, flush=True)
                failed.append(name)
    print(f"== {'failed' if failed else 'passed'}: {', '.join(failed or passed)} ({time.monotonic() - start:.0f} s)")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
