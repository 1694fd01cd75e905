"""Runs etcd and Kubernetes' API server, controllers and scheduler on loopback, in the caller's network namespace."""

import http.client
import json
import os
import secrets
import ssl
import subprocess
import threading
import time
from contextlib import contextmanager

from pods import BRIDGE_ADDRESS, run

NAMESPACE = "shop"
ZONE_LABEL = "topology.kubernetes.io/zone"
# The first zone has enough machines for three pods, so only a constraint spreads them.
ZONES = ["east", "east", "east", "north", "west"]
CONTROLLERS = (
    "statefulset,job,disruption,garbagecollector,serviceaccount,persistentvolume-binder,pvc-protection,pv-protection"
)


def eventually(what, condition, *arguments):
    deadline = time.monotonic() + 120
    while True:
        try:
            if result := condition(*arguments):
                return result
        except (OSError, http.client.HTTPException) as error:
            result = error
        assert time.monotonic() < deadline, f"timed out until {what}: {result}"
        time.sleep(0.3)


class Api:
    """A relative path names a core resource in the test's namespace."""

    def __init__(self, certificate, token):
        self.certificate = certificate
        self.token = token
        self.local = threading.local()

    def call(self, method, path, body=None):
        if not path.startswith("/"):
            path = f"/api/v1/namespaces/{NAMESPACE}/{path}"
        # The server closes a connection that has been idle for 90 s.
        is_idle = time.monotonic() > getattr(self.local, "last_use", 0) + 30
        self.local.last_use = time.monotonic()
        if is_idle or not hasattr(self.local, "connection"):
            context = ssl.create_default_context(cafile=self.certificate)
            self.local.connection = http.client.HTTPSConnection("127.0.0.1", 6443, timeout=60, context=context)
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": content_type}
        try:
            self.local.connection.request(method, path, body and json.dumps(body), headers)
            response = self.local.connection.getresponse()
            return response.status, response.read()
        except OSError:
            del self.local.connection
            raise

    def send(self, method, path, body=None):
        """Returns an empty object if the resource is missing or has been replaced."""
        status, content = self.call(method, path, body)
        if status in (404, 409):
            return {}
        assert status < 300, (method, path, content)
        return json.loads(content)

    def get(self, path):
        return self.send("GET", path)


def write_credentials(directory):
    certificate = directory / "api.crt"
    key = directory / "api.key"
    request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext subjectAltName=IP:127.0.0.1".split()
    subprocess.run([*request, "-out", certificate, "-keyout", key], check=True, capture_output=True)
    token = secrets.token_hex(16)
    (directory / "tokens").write_text(f"{token},test,test,system:masters\n")

    cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": str(certificate)}
    config = {
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}],
        "current-context": "test",
    }
    (directory / "kubeconfig").write_text(json.dumps(config))
    os.environ["KUBECONFIG"] = str(directory / "kubeconfig")
    os.environ["KUBECACHEDIR"] = str(directory / "cache")
    return Api(certificate, token)


def create_objects(api):
    # The API server then rejects any pod that the strictest Pod Security Standard forbids.
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    api.send("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
    for n, zone in enumerate(ZONES):
        metadata = {"name": f"machine{n}", "labels": {"kubernetes.io/hostname": f"machine{n}", ZONE_LABEL: zone}}
        capacity = {"cpu": "64" if zone == "east" else "4", "memory": "64Gi", "pods": "100"}
        api.send("POST", "/api/v1/nodes", {"metadata": metadata, "status": {"capacity": capacity}})


@contextmanager
def control_plane(directory):
    directory.mkdir()
    api = write_credentials(directory)
    processes = []

    def start(command):
        words = [word.replace("DIR", str(directory)) for word in command.split()]
        with (directory / f"{words[0]}.log").open("w") as log:
            processes.append(subprocess.Popen(words, stdout=log, stderr=log))

    try:
        start("etcd --data-dir=DIR/etcd --unsafe-no-fsync")
        start(f"""kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1
            --advertise-address={BRIDGE_ADDRESS} --endpoint-reconciler-type=none --service-cluster-ip-range=10.78.0.0/24
            --tls-cert-file=DIR/api.crt --tls-private-key-file=DIR/api.key --token-auth-file=DIR/tokens
            --service-account-issuer=test --service-account-key-file=DIR/api.key
            --service-account-signing-key-file=DIR/api.key --enable-priority-and-fairness=false
            --disable-admission-plugins=TaintNodesByCondition --feature-gates=PodTopologyLabelsAdmission=true""")
        eventually("the API server is ready", lambda: api.call("GET", "/readyz")[0] == 200)
        create_objects(api)

        common = "--kubeconfig=DIR/kubeconfig --leader-elect=false --secure-port=0"
        start(f"kube-controller-manager {common} --controllers={CONTROLLERS} --pvclaimbinder-sync-period=1s")
        start(f"kube-scheduler {common}")
        eventually("the controllers run", api.get, "serviceaccounts/default")
        yield api
    except BaseException:
        for process in processes:
            if process.poll() is not None:
                print(run("tail", directory / f"{process.args[0]}.log"))
        raise
    finally:
        for process in processes:
            process.kill()
            process.wait()
