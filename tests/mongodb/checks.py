"""Runs MongoDB's drivers and tools against JettraDB clusters on loopback. Runs every check, or those named:

  pymongo        an application on pymongo
  mongoose       an application on mongoose
  mongosh        a script in mongosh
  manual         the tutorial's program, and the parts of the manual of which other tests have a copy
  restarts       an application on pymongo during 30 graceful restarts (3 with --quick)
  tools          mongodump, mongorestore, mongoimport and mongoexport, including a migration from MongoDB
  differential   random operations on one node and on MongoDB, whose results must agree
  recognizers    the allow-lists of all comparisons, on recorded outcomes and on wrong ones; needs no server

The first six run on three nodes: once without authentication, and once with authentication and TLS. `tools` and
`differential` need MongoDB 7.0 and its database tools on PATH, such as conda-forge's mongodb=7.0 and mongo-tools.
"""
from __future__ import annotations

import argparse
import contextlib
import filecmp
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import deployments
import restarts
from deployments import Deployment
from random_operations import differential

HERE = Path(__file__).resolve().parent
CLIENT_SECONDS = 600
# The programs that each check needs on PATH.
PROGRAMS = {
    "pymongo": [],
    "mongoose": ["node", "npm"],
    "mongosh": ["node", "npm", "curl"],
    "manual": [],
    "restarts": [],
    "tools": ["mongod", "mongodump", "mongorestore", "mongoimport", "mongoexport"],
    "differential": ["mongod"],
    "recognizers": [],
}
CLIENTS = ["pymongo", "mongoose", "mongosh", "manual", "tools"]
QUICK = ["pymongo", "mongoose", "manual", "restarts", "recognizers"]
# By default, mongosh sends telemetry and looks for updates and snippets.
MONGOSH_OFFLINE = {"enableTelemetry": False, "updateURL": "", "snippetIndexSourceURLs": "", "snippetAutoload": False}


def install_packages(folder: Path, tools: Path) -> Path:
    """Copies a folder to the tools directory, installs its npm packages there, and returns the copy."""
    copy = tools / folder.name
    shutil.copytree(folder, copy, dirs_exist_ok=True)
    lock, installed = copy / "package-lock.json", copy / "installed"
    if not installed.exists() or not filecmp.cmp(lock, installed, shallow=False):
        flags = ["--include=dev", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"]
        subprocess.run(["npm", "ci", *flags], cwd=copy, check=True)
        shutil.copy(lock, installed)
    return copy


def run_client(check: str, deployment: Deployment, tools: Path) -> None:
    environment = deployment.environment()
    with tempfile.TemporaryDirectory() as home:
        if check == "mongoose":
            command = ["node", "--test-reporter=spec", install_packages(HERE / check, tools) / "shop.test.mjs"]
        elif check == "mongosh":
            folder = install_packages(HERE / check, tools)
            config = Path(home, ".mongodb", "mongosh", "config")
            config.parent.mkdir(parents=True)
            config.write_text(json.dumps(MONGOSH_OFFLINE))
            environment |= {"HOME": home, "MONGOSH_FORCE_DISABLE_TELEMETRY_FOR_TESTING": "1"}
            command = [folder / "node_modules/.bin/mongosh", deployment.uri(), "--quiet", folder / "session.js"]
            if deployment.http_ports and "@" not in deployment.uri():
                environment["JETTRA_HTTP_URL"] = f"http://{deployments.HOST}:{deployment.http_ports[0]}"
                command.append(folder / "printed.js")
        else:
            command = [sys.executable, "-m", "unittest", "discover", "-s", HERE / f"{check}_tests"]
        subprocess.run(command, cwd=home, env=environment, stdin=subprocess.DEVNULL, check=True, timeout=CLIENT_SECONDS)


def run_clients(checks: list[str], variant: str, options: argparse.Namespace) -> list[str]:
    """Runs the checks on one new deployment, and returns those that failed."""
    failed = []
    is_secure = variant == "secure"
    servers = deployments.replica_set() if options.reference else deployments.jettra(options.server, secure=is_secure)
    # The exception passes through the deployment, which prints its logs.
    with contextlib.suppress(ChildProcessError), servers as deployment:
        for check in checks:
            print(f"== {check}, {variant}", flush=True)
            try:
                run_client(check, deployment, options.tools)
            except subprocess.SubprocessError as error:
                print(error, flush=True)
                failed.append(f"{check} ({variant})")
        if failed:
            raise ChildProcessError
    return failed


def run_restarts(variant: str, options: argparse.Namespace) -> list[str]:
    print(f"== restarts, {variant}", flush=True)
    passed = restarts.run(options.server, 3 if options.quick else 30, secure=variant == "secure")
    return [] if passed else [f"restarts ({variant})"]


def run_differential(options: argparse.Namespace) -> list[str]:
    print("== differential", flush=True)
    passed = differential.run(None if options.reference else options.server, options.seed, options.operations)
    return [] if passed else ["differential"]


def run_recognizers(options: argparse.Namespace) -> list[str]:
    print("== recognizers", flush=True)
    command = [sys.executable, "-m", "unittest", "discover", "-s", HERE / "recognizer_tests"]
    tests = subprocess.run(command, env={**os.environ, "JETTRA_SERVER": options.server}, check=False)
    return ["recognizers"] if tests.returncode else []


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("tests/mongodb/run", None, __doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("checks", nargs="*", metavar="CHECK")
    parser.add_argument("--quick", action="store_true", help="no authentication; by default only the fast checks")
    parser.add_argument("--server", default=os.environ["JETTRA_SERVER"], help="the server binary (or JETTRA_SERVER)")
    parser.add_argument("--reference", action="store_true", help="run on MongoDB instead, to validate the checks")
    parser.add_argument("--operations", type=int, default=20_000, help="the length of the differential check")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the differential check")
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    options.checks = options.checks or (QUICK if options.quick else list(PROGRAMS))
    options.server = str(Path(options.server).resolve())
    for check in options.checks:
        if check not in PROGRAMS:
            parser.error(f"unknown check '{check}': choose from {', '.join(PROGRAMS)}")
        if check == "recognizers":
            continue
        needed = [*PROGRAMS[check], "mongod" if options.reference else options.server]
        if missing := [program for program in needed if not shutil.which(program)]:
            sys.exit(f"the check '{check}' cannot find {', '.join(missing)}: see tests/mongodb/run --help")
    return options


def main() -> int:
    # An exception stops the servers, which the default action would leave running.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options, start, failed = parse_options(), time.monotonic(), []
    for variant in ["reference"] if options.reference else ["plain"] if options.quick else ["plain", "secure"]:
        if clients := [check for check in options.checks if check in CLIENTS]:
            failed += run_clients(clients, variant, options)
        if "restarts" in options.checks and not options.reference:
            failed += run_restarts(variant, options)
    if "differential" in options.checks:
        failed += run_differential(options)
    if "recognizers" in options.checks:
        failed += run_recognizers(options)
    verdict = "failed" if failed else "passed"
    print(f"== {verdict}: {', '.join(failed or options.checks)} ({time.monotonic() - start:.0f} s)")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
