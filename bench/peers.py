"""MongoDB, etcd and PostgreSQL as a `System`."""

from __future__ import annotations

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

import harness
import processes
from launcher import DETACHED, ENVIRONMENT, HOST, Endpoint, Failed, Mongod, Server, free_ports, wait_until
from system import NODES, System, address, relay


class MongoDB(System):
    """A replica set whose first member is always the primary. `delay_ms` applies between the members only."""

    name = "MongoDB"
    protocols = ("mongo",)
    # Diagnostics and the log of slow operations would take CPU time from the load.
    OPTIONS = "--quiet --slowms 60000 --setParameter diagnosticDataCollectionEnabled=false".split()
    # Searches for expired documents as often as JettraDB does, instead of once a minute.
    OPTIONS += ["--setParameter", "ttlMonitorSleepSecs=1"]
    # The election timeout must exceed the time for which the members are suspended.
    SETTINGS = {"electionTimeoutMillis": 3_600_000, "heartbeatTimeoutSecs": 3600, "chainingAllowed": False}

    def __init__(self, program: str, generator: str, delay_ms: int = 0) -> None:
        self.program, self.generator = program, generator
        self.delay_ms = delay_ms
        self.version = harness.version(program).replace("db version v", "MongoDB ")

    def start(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        first = free_ports(2 * len(NODES))
        flags = ["--replSet", "bench", *self.OPTIONS]
        self.start_nodes([Mongod(self.program, flags, folder / str(n), first + n, DETACHED) for n in NODES], cleanup)

        ports = [node.port + (len(NODES) if self.delay_ms else 0) for node in self.nodes]
        if self.delay_ms:
            for node, port in zip(self.nodes, ports):
                cleanup.enter_context(relay(self.generator, port, node.port, self.delay_ms))

        members = [{"_id": node, "host": address(ports[node]), "priority": int(node == 0)} for node in NODES]
        config = {"_id": "bench", "members": members, "settings": self.SETTINGS}
        wait_until("the replica set is initiated", lambda: self.admin({"replSetInitiate": config}))
        # With the long timeout, the first election does not start by itself.
        wait_until("MongoDB has a primary", lambda: self.admin({"replSetStepUp": 1}))

    def admin(self, command: dict[str, Any]) -> dict[str, Any]:
        """Returns the reply to a command, or an empty dictionary if it failed."""
        arguments = [self.generator, "admin", address(self.nodes[0].port), json.dumps(command)]
        return json.loads(subprocess.run(arguments, capture_output=True, timeout=60, check=False).stdout or "{}")

    def leader(self) -> int:
        # A write that every member acknowledges shows that both secondaries are replicating again.
        note = {"appendOplogNote": 1, "data": {"bench": 1}, "writeConcern": {"w": len(NODES), "wtimeout": 5000}}
        wait_until("the secondaries replicate", lambda: self.admin(note))
        return 0


class Etcd(System):
    name = "etcd"
    protocols = ("etcd",)

    def __init__(self, program: str) -> None:
        self.program = program
        self.version = harness.version(program).replace(" Version:", "")

    def start(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        first = free_ports(2 * len(NODES))
        peers = [Endpoint(first + len(NODES) + node).url for node in NODES]
        members = ",".join(f"e{node}={peers[node]}" for node in NODES)

        def member(node: int) -> Server:
            url = Endpoint(first + node).url
            command = [self.program, "--name", f"e{node}", "--initial-cluster", members, "--logger", "zap"]
            command += ["--listen-client-urls", url, "--advertise-client-urls", url]
            command += ["--listen-peer-urls", peers[node], "--initial-advertise-peer-urls", peers[node]]
            # Long measurements exceed the default quota of 2 GB.
            command += ["--quota-backend-bytes", str(8 << 30)]
            return Server(command, first + node, folder / str(node), DETACHED)

        self.start_nodes([member(node) for node in NODES], cleanup)

    def leader(self) -> int:
        def leads(node: Server) -> bool:
            status = json.loads(Endpoint(node.port).probe("/v3/maintenance/status", "POST", {}) or "{}")
            return "leader" in status and status["leader"] == status["header"]["member_id"]

        return self.nodes.index(wait_until("etcd has a leader", lambda: next(filter(leads, self.nodes), None)))


class Postgres(System):
    """A primary whose commits wait for its own disk and that of one of two standbys. It has no failover."""

    name = "PostgreSQL"
    protocols = ("postgres",)
    SETTINGS = f"""
        listen_addresses = '{HOST}'
        unix_socket_directories = ''
        max_connections = 400
        shared_buffers = 256MB
        # The servers are suspended at times.
        wal_sender_timeout = 0
        wal_receiver_timeout = 0
    """

    @staticmethod
    def installed() -> str | None:
        """The folder with the programs of the newest Debian package."""
        return max(glob.glob("/usr/lib/postgresql/*/bin"), key=lambda path: int(path.split("/")[-2]), default=None)

    def __init__(self, programs: str) -> None:
        self.programs = programs
        self.version = f"PostgreSQL {self.run('postgres', '--version').split()[2]}"

    def run(self, program: str, *arguments: str) -> str:
        command = [f"{self.programs}/{program}", *arguments]
        if os.getuid() == 0:
            # PostgreSQL does not run as root.
            command = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", *command]

        done = subprocess.run(command, capture_output=True, text=True, cwd="/", env=ENVIRONMENT, start_new_session=True)
        if done.returncode:
            raise Failed(f"{' '.join(command)}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def sql(self, text: str) -> list[str]:
        return self.run("psql", *self.login, "-Atc", text).split()

    def start(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self.start_primary(folder, cleanup)
        for node in NODES[1:]:
            name = f"application_name=s{node}"
            self.run("pg_basebackup", *self.login, "-d", name, "-D", f"{folder}/{node}", "-R", "-c", "fast")
            self.start_node(node)

        self.sql("alter system set synchronous_standby_names = 'ANY 1 (s1, s2)'")
        self.sql("select pg_reload_conf()")

    def start_primary(self, folder: Path, cleanup: contextlib.ExitStack, settings: str = "") -> None:
        """The parent of `folder` must be temporary: it becomes accessible to the user `postgres`."""
        self.folder = folder
        self.first_port = free_ports(len(NODES))
        self.login = ["-h", HOST, "-p", str(self.first_port), "-U", "postgres"]

        folder.mkdir()
        if os.getuid() == 0:
            folder.parent.chmod(0o711)
            shutil.chown(folder, "postgres", "postgres")
        self.run("initdb", "-D", f"{folder}/0", "-U", "postgres", "-A", "trust", "--no-instructions")
        with (folder / "0/postgresql.conf").open("a") as file:
            file.write(self.SETTINGS + settings)

        cleanup.callback(self.stop)
        self.start_node(0)

    def start_node(self, node: int) -> None:
        data = f"{self.folder}/{node}"
        self.run("pg_ctl", "-D", data, "-w", "-l", f"{data}.log", "-o", f"-p {self.first_port + node}", "start")

    def stop(self) -> None:
        self.resume()
        processes.send(self.postmasters(), signal.SIGQUIT)
        wait_until("PostgreSQL has exited", lambda: not self.postmasters())

    def leader(self) -> int:
        states = "select sync_state from pg_stat_replication"
        wait_until("both standbys replicate", lambda: self.sql(states) == ["quorum", "quorum"])
        return 0

    def port(self, node: int, protocol: str) -> int:
        return self.first_port + node

    def postmasters(self) -> list[int]:
        files = [processes.read(f"{self.folder}/{node}/postmaster.pid") for node in NODES]
        return [int(text.split()[0]) for text in files if text]

    def pids(self) -> list[int]:
        return [pid for main in self.postmasters() for pid in processes.family(main)]

    def memory_mb(self) -> list[float]:
        """Adds up proportional set sizes, because the processes of a node share most of their memory."""
        return [sum(map(proportional_mb, processes.family(main))) for main in self.postmasters()]


def proportional_mb(pid: int) -> float:
    found = re.search(r"^Pss:\s+(\d+)", processes.read(f"/proc/{pid}/smaps_rollup"), re.MULTILINE)
    return int(found[1]) / 1024 if found else 0
