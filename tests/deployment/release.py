"""A release of the chart, as its operator and its clients see it."""

import base64
import http.client
import json
import socket
import struct
import subprocess
from pathlib import Path

from control_plane import NAMESPACE, eventually
from pods import run

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "packaging/helm/jettradb"
RELEASE = "jettra"
# Helm parses it as a number.
PASSWORD = "12345678"


def helm(*arguments):
    result = subprocess.run(["helm", *map(str, arguments)], text=True, capture_output=True)
    assert result.returncode == 0, result.stderr
    return result.stdout


def helm_fails(message, *arguments):
    result = subprocess.run(["helm", *map(str, arguments)], text=True, capture_output=True)
    assert result.returncode != 0 and message in result.stderr, result


class Release:
    def __init__(self, api, kubelet):
        self.api = api
        self.kubelet = kubelet
        self.tls = None
        self.orders = 0

    def upgrade(self, *flags):
        return helm("upgrade", RELEASE, CHART, "--reuse-values", *flags)

    def upgrade_fails(self, message, *flags):
        helm_fails(message, "upgrade", RELEASE, CHART, "--reuse-values", *flags)

    def uninstall(self):
        """Also deletes the claims of the pods."""
        helm("uninstall", RELEASE)
        eventually("the pods are gone", lambda: not self.uids())
        run("kubectl", "delete", "pvc", f"--selector=app.kubernetes.io/instance={RELEASE}")

    def worker(self, ordinal):
        return self.kubelet.latest[f"{RELEASE}-{ordinal}"]

    def pod(self, ordinal):
        return self.worker(ordinal).pod

    def stateful_set(self):
        return self.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{RELEASE}")

    def uids(self):
        pods = self.api.get("pods?labelSelector=app.kubernetes.io/name=jettradb")["items"]
        return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in pods}

    def execute(self, ordinal, command, container="jettradb"):
        code, output = self.kubelet.execute(f"{RELEASE}-{ordinal}", command, container)
        assert code == 0, f"{command}: {output}"
        return output

    def connect(self, ordinal, port):
        pod = self.pod(ordinal)
        stream = socket.create_connection((pod.address, pod.ports[port]), timeout=30)
        return self.tls.wrap_socket(stream, server_hostname=pod.host) if self.tls else stream

    def call(self, ordinal, path, body=None):
        pod = self.pod(ordinal)
        connection = http.client.HTTPConnection(pod.host, pod.ports["http"])
        connection.sock = self.connect(ordinal, "http")
        headers = {"Authorization": b"Basic " + base64.b64encode(f"admin:{PASSWORD}".encode())}
        connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        response = connection.getresponse()
        if response.status >= 300:
            raise http.client.HTTPException(f"{pod.name}: {response.status} {response.read()}")
        return json.load(response)

    def write(self, ordinal):
        self.call(ordinal, "/api/doc?db=shop&col=orders", {"_id": str(self.orders)})
        self.orders += 1

    def says_hello(self, ordinal):
        fields = b"\x10hello\0\1\0\0\0\2$db\0\6\0\0\0admin\0\0"
        with self.connect(ordinal, "mongodb") as stream:
            stream.sendall(struct.pack("<5iBi", 25 + len(fields), 1, 0, 2013, 0, 0, 4 + len(fields)) + fields)
            return b"maxWireVersion" in stream.recv(4096)

    def has_ready_pods(self, count):
        return self.stateful_set()["status"].get("readyReplicas", 0) == count

    def is_rolled_out(self, count):
        found = self.stateful_set()
        status = found["status"]
        counts = {status.get(field, 0) for field in ("replicas", "readyReplicas", "updatedReplicas")}
        is_deleting = any(self.worker(n).is_deleted for n in range(count)) if counts == {count} else True
        return status.get("observedGeneration") == found["metadata"]["generation"] and not is_deleting

    def wait_until_healthy(self, count=3):
        """Waits until exactly `count` pods vote and have every order, and then writes another order."""
        eventually(f"{count} pods are updated and ready", self.is_rolled_out, count)

        def all_vote():
            quorum = self.call(0, "/api/cluster")["quorum"]
            return quorum["voters"] == quorum["active"] == count

        eventually(f"{count} pods vote", all_vote)
        for ordinal in range(count):
            assert eventually("a count", self.call, ordinal, "/api/count?db=shop&col=orders")["count"] == self.orders
            eventually("the MongoDB port responds", self.says_hello, ordinal)
        self.write(0)

    def delete_pod(self, ordinal):
        """Returns when the pod's successor has been scheduled."""
        old = self.worker(ordinal)
        run("kubectl", "delete", "pod", old.pod.name, "--wait=false")
        eventually("the pod is replaced", lambda: self.worker(ordinal) is not old)

    def replace_volume(self, ordinal):
        run("kubectl", "delete", "pvc", f"data-{RELEASE}-{ordinal}", "--wait=false")
        self.delete_pod(ordinal)

    def wait_for_maintenance(self, ordinal):
        def is_waiting():
            worker = self.kubelet.latest.get(f"{RELEASE}-{ordinal}")
            return worker and not worker.is_deleted and "is in maintenance" in worker.pod.log.read_text()

        eventually("the pod is in maintenance", is_waiting)

    def check_output(self):
        """The output of the latest hook."""
        return [worker.pod for worker in self.kubelet.workers.values() if not worker.pod.ports][-1].log.read_text()
