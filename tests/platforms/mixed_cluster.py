"""Usage: mixed_cluster.py NATIVE_SERVER AARCH64_SERVER

Each member evaluates the same updates, one of them under qemu-user. Their digests must be equal, whichever leads.
"""
from __future__ import annotations

import os
import sys
import tempfile
from pathlib import Path

import launcher

# Emulation is slow.
SETTINGS = {"HeartbeatMs": 500, "ElectionMinMs": 5000, "ElectionMaxMs": 10000}
COLLATED = "{s: 1}, {collation: {locale: 'de', strength: 1}}"
INDEXES = ["{x: 1}", "{s: 'text'}", "{at: '2dsphere'}", "{s: 'hashed'}", COLLATED]
FUNCTIONS = ["$exp", "$ln", "$sqrt", "$sin", "$tanh", "$toString", "$toDecimal"]
UPDATES = [
    "{$mul: {x: 1.1}, $inc: {n: 3}}",
    "[{$set: {p: {$pow: ['$x', 0.37]}, r: {$round: [{$divide: ['$x', 7]}, 5]}, u: {$toUpper: '$s'}}}]",
    *(f"[{{$set: {{f{number}: {{{function}: '$x'}}}}}}]" for number, function in enumerate(FUNCTIONS)),
]


def write(node: launcher.Node, collection: str) -> None:
    for model in ("json", "bson"):
        node.http.call("POST", "/api/dbs", {"name": model, "model": model})
        documents = [
            {"_id": str(n), "x": 0.1 + n / 7, "n": n, "s": f"Größe {n} läuft", "at": [n / 3, -n / 7]} for n in range(40)
        ]
        node.http.call("POST", f"/api/docs?db={model}&col={collection}&timeout=120", documents)

        commands = [*(f"createIndex({index})" for index in INDEXES), *(f"updateMany({{}}, {one})" for one in UPDATES)]
        for command in commands:
            if model == "bson" or "$toDecimal" not in command:
                body = {"command": f"db.{collection}.{command}"}
                node.http.call("POST", f"/api/command?db={model}&timeout=120", body)


def catch_up(node: launcher.Node, index: int) -> None:
    """Waits for as long as the node makes progress. The native majority can leave an emulated node minutes behind."""

    def applied_index() -> float:
        return node.http.metric("jettra_raft_applied_index")

    while (applied := applied_index()) < index:
        print(f"the emulated node has applied {applied:.0f} of {index} entries", flush=True)
        launcher.wait_until("the emulated node applies another entry", lambda: applied_index() > applied, pause=5)


def check_digests(leader: launcher.Node, emulated: launcher.Node) -> None:
    written = leader.http.call("POST", "/api/doc?db=json&col=last", {})["rev"]
    catch_up(emulated, written)

    metric = leader.http.metric
    launcher.wait_until(
        "all members have been compared",
        lambda: metric("jettra_digest_check_index") > written and metric("jettra_digest_compared_nodes") == 3,
    )
    assert metric('jettra_digest_checks_total{result="same"}') > 0
    assert metric('jettra_digest_checks_total{result="different"}') == 0


def transfer_leadership(leader: launcher.Node, target: launcher.Node) -> None:
    """The leader rejects a target that was silent for a second, as an emulated node can be on a busy machine."""

    def is_accepted() -> bool:
        status, text = leader.http.request("POST", "/api/cluster/transfer", {"node": target.config["NodeID"]}, 120)
        assert status == 200 or (status == 409 and "it is unreachable" in text), f"{status} {text}"
        return status == 200

    launcher.wait_until("the transfer is accepted", is_accepted, pause=0.5)


def main(native: str, emulated: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        cluster = launcher.Cluster(native, Path(folder), SETTINGS)
        arm = cluster.nodes[2]
        arm.command = [os.path.abspath(emulated)]
        arm.launch = launcher.Launch(["qemu-aarch64"], os.environ)

        with cluster:
            first = cluster.leader()
            first.http.call("PUT", "/api/cluster/settings", {"digestCheckMs": 3000})
            write(first, "a")
            check_digests(first, arm)

            transfer_leadership(first, arm)
            assert cluster.leader() is arm
            write(arm, "b")
            check_digests(arm, arm)
    print("the digests of x86-64 and aarch64 are equal")


if __name__ == "__main__":
    main(*sys.argv[1:])
