"""Three mongod processes that require TLS and a password."""
from __future__ import annotations

import contextlib
import secrets
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pymongo
import servers
from deployments import HOST, PASSWORD, Deployment, free_ports, wait_until

# This user cannot write, so any write of the migration to its source would fail.
READER = "reader"


@contextlib.contextmanager
def secure_replica_set(jettra_server: str) -> Iterator[Deployment]:
    """`pids` has the ports as its keys. `jettra_server` issues the certificates."""
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as members:
        root = Path(directory)
        subprocess.run([jettra_server, "certs", HOST], cwd=root, check=True, stdout=subprocess.DEVNULL)
        identity = root / "identity.pem"
        identity.write_text("".join((root / "certs" / HOST / name).read_text() for name in ("cert.pem", "key.pem")))
        key = root / "key"
        key.write_text(secrets.token_hex(32))
        key.chmod(0o600)

        deployment = Deployment(free_ports(3), ca=f"{root}/certs/ca.pem")
        command = ["mongod", "--replSet", "source", "--dbpath", ".", "--bind_ip", HOST, "--nounixsocket"]
        command += ["--wiredTigerCacheSizeGB", "0.25", "--oplogSize", "200", "--keyFile", str(key)]
        command += ["--tlsMode", "requireTLS", "--tlsCertificateKeyFile", str(identity)]
        command += ["--tlsCAFile", str(deployment.ca), "--tlsAllowConnectionsWithoutCertificates"]
        command += ["--setParameter", "ttlMonitorSleepSecs=1"]
        for port in map(str, deployment.ports):
            (root / port).mkdir()
            server = servers.serve([*command, "--port", port], str(root / port), int(port))
            deployment.pids[port] = members.enter_context(server)

        with pymongo.MongoClient(deployment.uri(0, user=None), directConnection=True) as client:
            hosts = [{"_id": n, "host": f"{HOST}:{port}"} for n, port in enumerate(deployment.ports)]
            client.admin.command("replSetInitiate", {"_id": "source", "members": hosts})
            wait_until("there is a primary", lambda: "primary" in client.admin.command("hello"))
        with pymongo.MongoClient(deployment.uri(user=None)) as client:
            client.admin.command("createUser", "admin", pwd=PASSWORD, roles=["root"])
        with pymongo.MongoClient(deployment.uri()) as client:
            client.admin.command("createUser", READER, pwd=PASSWORD, roles=["readAnyDatabase"])
        yield deployment
