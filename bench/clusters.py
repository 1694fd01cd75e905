"""Three nodes of JettraDB, of etcd and of PostgreSQL on this machine, each as it is by default: a write that was
acknowledged is on the disks of a majority."""
import glob
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

import processes

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
KEYS = 10_000
BYTES = 256
PROGRAMS = "where the programs of this repository are; else they are built"
# What is set for other programs of the same name is not meant for these.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("JETTRA_", "ETCD_", "PG"))}


def build(*arguments, **environment):
    """Builds programs of this repository, and tells their paths by name."""
    command = ["cargo", "build", "--locked", "--message-format=json-render-diagnostics", *arguments]
    environment = {**os.environ, **environment}
    built = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode:
        raise SystemExit(built.returncode)
    paths = [json.loads(line).get("executable") for line in built.stdout.splitlines()]
    return {os.path.basename(path): path for path in paths if path}


def version(program):
    """What a program says of itself, in its first line."""
    return subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.splitlines()[0]


def answers(url):
    """Whether a URL answers with 200."""
    try:
        with urllib.request.urlopen(url, timeout=2) as answer:
            return answer.status == 200
    except OSError:
        return False


def free_ports(count):
    """The first of so many ports in a row that nobody listens on, below those that outgoing connections get."""
    while True:
        first = random.randrange(20_000, 32_000 - count)
        try:
            for port in range(first, first + count):
                for family, address in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
                    with socket.socket(family) as one:
                        one.bind((address, port))
            return first
        except OSError:
            continue


def ask(url, body=None):
    """The JSON that a URL answers, or nothing."""
    try:
        with urllib.request.urlopen(url, body, timeout=2) as answer:
            return json.load(answer)
    except (OSError, ValueError):
        return {}


def wait_for(what, condition, limit=60):
    """Waits until a condition gives something, and returns that."""
    end = time.monotonic() + limit
    while time.monotonic() < end:
        if found := condition():
            return found
        time.sleep(0.02)
    raise SystemExit(f"{what} did not come within {limit} s")


def run_load(command, url, mode, consistency, clients, seconds, watch):
    """Runs a load and gives a row for each number of clients. `watch` is called with the load's process id whenever
    requests begin to count, and takes as long as they do; what it finds is added to the row."""
    command = [*command, "--url", url, "--mode", mode, "--consistency", consistency, "--seconds", str(seconds)]
    command += ["--clients", ",".join(map(str, clients)), "--keys", str(KEYS), "--size", str(BYTES)]
    said, found = [], []
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=ENVIRONMENT) as load:
        try:
            for line in load.stderr:
                said.append(line)
                if line.startswith("measuring "):
                    found.append(watch(load.pid))
            result = load.stdout.read()
        except BaseException:
            load.kill()
            raise
    if not result:
        raise SystemExit(f"{' '.join(command)}:\n{''.join(said)}")
    return [{**row, **more} for row, more in zip(json.loads(result)["rows"], found, strict=True)]


class Jettra:
    """`jettra-server demo`."""

    name = "JettraDB"

    def __init__(self, server, shell, **settings):
        self.server = server
        self.environment = {**ENVIRONMENT, **settings}
        self.load = [shell, "bench", "--format", "json"]
        self.version = version(server)
        self.nodes = []
        self.demo = None

    def start(self, folder):
        self.port = free_ports(3)
        command = [self.server, "demo", "--dir", folder, "--port", str(self.port)]
        # A group of its own: Ctrl-C is for us, and we end it.
        self.demo = subprocess.Popen(command, stdout=subprocess.DEVNULL, env=self.environment, start_new_session=True)
        self.wait_until_ready()
        self.nodes = sorted(processes.family(self.demo.pid)[1:])

    def settle(self):
        """Waits for the merges that follow many writes. The last ones begin after two quiet seconds."""
        for _ in range(2):
            time.sleep(2.5)
            processes.wait_until_idle(self.nodes, limit=120)

    def leader(self):
        """The URL of the node that leads, once all three are heard."""
        for port in range(self.port, self.port + 3):
            told = ask(f"http://127.0.0.1:{port}/api/cluster")
            if told.get("leaderUrl") and told["quorum"]["active"] == 3:
                return told["leaderUrl"]
        return None

    def wait_until_ready(self):
        wait_for("a leader of JettraDB", self.leader)

    def stop(self):
        if self.demo:
            processes.let_go(self.nodes)
            self.demo.terminate()
            self.demo.wait()


class Etcd:
    """etcd as its packages bring it."""

    name = "etcd"

    def __init__(self, program="etcd"):
        self.program = program
        self.version = version(program)
        self.nodes = []
        self.started = []

    def start(self, folder):
        self.port = port = free_ports(6)
        self.urls = [f"http://127.0.0.1:{port + place}" for place in range(3)]
        peers = [f"http://127.0.0.1:{port + 3 + place}" for place in range(3)]
        members = ",".join(f"e{place}={peer}" for place, peer in enumerate(peers))
        os.mkdir(folder)
        for place, (url, peer) in enumerate(zip(self.urls, peers)):
            command = [self.program, "--name", f"e{place}", "--data-dir", f"{folder}/{place}", "--initial-cluster", members]
            command += ["--listen-client-urls", url, "--advertise-client-urls", url]
            command += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
            # Long measurements write more than the 2 GB after which it stops to write.
            command += ["--quota-backend-bytes", str(8 << 30)]
            command += ["--logger", "zap", "--log-outputs", f"{folder}/{place}.log"]
            self.started.append(subprocess.Popen(command, env=ENVIRONMENT, start_new_session=True))
        self.nodes = [node.pid for node in self.started]
        self.wait_until_ready()

    def leader(self):
        """The URL of the node that leads."""
        for url in self.urls:
            told = ask(f"{url}/v3/maintenance/status", b"{}")
            if told.get("leader") and told["leader"] == told["header"]["member_id"]:
                return url
        return None

    def wait_until_ready(self):
        wait_for("a leader of etcd", self.leader)

    def stop(self):
        for node in self.started:
            node.kill()
        for node in self.started:
            node.wait()


class Postgres:
    """A primary whose commits wait for its disk and that of one of two standbys: the same durability, but nobody takes
    over when it fails."""

    name = "PostgreSQL"
    settings = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
max_connections = 400
shared_buffers = 256MB
# they stand still at times
wal_sender_timeout = 0
wal_receiver_timeout = 0
"""

    @staticmethod
    def programs():
        """Where the newest server programs are, if there are any."""
        return max(glob.glob("/usr/lib/postgresql/*/bin"), key=lambda path: int(path.split("/")[-2]), default=None)

    def __init__(self):
        self.version = self.run("postgres", "--version").strip()
        self.folder = None

    def run(self, program, *arguments):
        command = [f"{self.programs()}/{program}", *arguments]
        if os.getuid() == 0:
            # It refuses to run as root.
            command = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", *command]
        done = subprocess.run(command, capture_output=True, text=True, cwd="/", env=ENVIRONMENT, start_new_session=True)
        if done.returncode:
            raise SystemExit(f"{' '.join(command)}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def sql(self, text):
        return self.run("psql", *self.where, "-Atc", text).split()

    def start(self, folder):
        self.folder = folder
        self.port = port = free_ports(3)
        self.where = ["-h", "127.0.0.1", "-p", str(port), "-U", "postgres"]
        os.mkdir(folder)
        if os.getuid() == 0:
            shutil.chown(folder, "postgres", "postgres")
        self.run("initdb", "-D", f"{folder}/0", "-U", "postgres", "-A", "trust", "--no-instructions")
        with open(f"{folder}/0/postgresql.conf", "a", encoding="utf-8") as file:
            file.write(self.settings)
        for place in range(3):
            if place:
                source = f"host=127.0.0.1 port={port} user=postgres application_name=s{place}"
                self.run("pg_basebackup", "-d", source, "-D", f"{folder}/{place}", "-R", "-c", "fast")
            options = f"-p {port + place}"
            self.run("pg_ctl", "-D", f"{folder}/{place}", "-w", "-l", f"{folder}/{place}.log", "-o", options, "start")
        self.sql("alter system set synchronous_standby_names = 'ANY 1 (s1, s2)'")
        self.sql("select pg_reload_conf()")
        self.wait_until_ready()

    @property
    def nodes(self):
        """Every process of all three: they come and go."""
        return [pid for main in self.mains() for pid in processes.family(main)]

    def mains(self):
        files = [processes.read(f"{self.folder}/{place}/postmaster.pid") for place in range(3)]
        return [int(text.split()[0]) for text in files if text]

    def wait_until_ready(self):
        states = "select sync_state from pg_stat_replication"
        wait_for("a quorum of PostgreSQL", lambda: self.sql(states) == ["quorum", "quorum"])

    def stop(self):
        if self.folder:
            processes.let_go(self.nodes)
            processes.send(self.mains(), signal.SIGQUIT)
            wait_for("the end of PostgreSQL", lambda: not self.mains())
