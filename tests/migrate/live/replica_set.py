"""Three mongod processes that require TLS and a password."""
from __future__ import annotations

import contextlib
import secrets
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pymongo
import servers
from deployments import PASSWORD, Deployment
from launcher import HOST, Mongod, issue_certificate, wait_until

# This user cannot write, so any write of the migration to its source would fail.
READER = "reader"


@contextlib.contextmanager
def secure_replica_set(jettra_server: str) -> Iterator[Deployment]:
    """`pids` has the ports as its keys. `jettra_server` issues the certificates."""
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as members:
        root = Path(directory)
        certificate = issue_certificate(jettra_server, root)
        identity = root / "identity.pem"
        identity.write_text(certificate.read_text() + certificate.with_name("key.pem").read_text())
        key = root / "key"
        key.write_text(secrets.token_hex(32))
        key.chmod(0o600)

        deployment = Deployment([], ca=f"{root}/certs/ca.pem")
        flags = ["--replSet", "source", *servers.SMALL_CACHE, "--oplogSize", "200", "--keyFile", str(key)]
        flags += ["--tlsMode", "requireTLS", "--tlsCertificateKeyFile", str(identity)]
        flags += ["--tlsCAFile", str(deployment.ca), "--tlsAllowConnectionsWithoutCertificates"]
        flags += ["--setParameter", "ttlMonitorSleepSecs=1"]
        for number in range(3):
            server = Mongod("mongod", flags, root / str(number))
            members.callback(server.kill)
            server.start()
            server.wait_until_ready()
            deployment.ports.append(server.port)
            deployment.pids[str(server.port)] = server.pid

        with pymongo.MongoClient(deployment.uri(0, user=None), directConnection=True) as client:
            hosts = [{"_id": n, "host": f"{HOST}:{port}"} for n, port in enumerate(deployment.ports)]
            client.admin.command("replSetInitiate", {"_id": "source", "members": hosts})
            wait_until("there is a primary", lambda: "primary" in client.admin.command("hello"))
        with pymongo.MongoClient(deployment.uri(user=None)) as client:
            client.admin.command("createUser", "admin", pwd=PASSWORD, roles=["root"])
        with pymongo.MongoClient(deployment.uri()) as client:
            client.admin.command("createUser", READER, pwd=PASSWORD, roles=["readAnyDatabase"])
        yield deployment
