"""With JETTRA_TEST_CLUSTER=degraded, a deployment's nodes are followers in a cluster in which a minority has failed.

The test does not see the three members that are added: the leader, a dead voter and a frozen read replica.
"""
from __future__ import annotations

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from launcher import Cluster, Failed, Launch, Settings, wait_until

VARIABLE = "JETTRA_TEST_CLUSTER"
ADDED_MEMBERS = 3


def is_requested() -> bool:
    value = os.environ.get(VARIABLE)
    if value not in (None, "degraded"):
        raise Failed(f"{VARIABLE} is {value!r}, but its only value is 'degraded'")
    return value is not None


@contextlib.contextmanager
def bucket(program: str) -> Iterator[dict[str, str]]:
    """Runs the mock bucket that was built beside the server, and yields the variables that give a node access."""
    command = [Path(program).parent / "examples" / "bucket"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={}) as process:
        assert process.stdout
        yield json.loads(process.stdout.readline())


@contextlib.contextmanager
def cluster(program: str, folder: Path, settings: Settings, size: int) -> Iterator[Cluster]:
    """Yields the cluster once the first `size` nodes, which are the test's, report the failures."""
    inherited = {name: value for name, value in os.environ.items() if name != VARIABLE}
    with bucket(program) as access:
        launch = Launch(environment=inherited | access)
        with Cluster(program, folder, settings, launch, size + ADDED_MEMBERS) as members:
            leader, dead, frozen = members.nodes[size:]
            for call, node in [("transfer", leader), ("demote", frozen)]:
                change_member(members, call, node.config["NodeID"])
            leader.start_continuous_backup(to="s3://backups/degraded")

            dead.kill()
            frozen.freeze()
            for node in members.nodes[:size]:
                node.wait_until_inactive(dead, frozen)
            yield members


def change_member(members: Cluster, call: str, name: str) -> None:
    """Repeats the call, which is rejected while the last member is still joining."""
    first = members.nodes[0].http
    wait_until(f"{call} of {name} succeeds", lambda: first.probe(f"/api/cluster/{call}", "POST", {"node": name}))
