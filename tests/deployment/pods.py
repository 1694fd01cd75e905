"""Runs the pods of a rendered StatefulSet as processes, each with its own network namespace and root directory.

The caller must be root, in network, mount and process namespaces of its own.
"""

import base64
import http.client
import os
import re
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

SUBNET = "10.77.0"


def run(*command):
    return subprocess.run([str(word) for word in command], check=True, text=True, stdout=subprocess.PIPE).stdout


def create_network(count):
    """Connects the namespaces pod0, pod1, ... to a bridge."""
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    commands = ["link set lo up", "link add pods up type bridge", f"addr add {SUBNET}.254/24 dev pods"]
    for n in range(count):
        commands += [
            f"netns add pod{n}",
            f"link add veth{n} type veth peer name eth0 netns pod{n}",
            f"link set veth{n} master pods up",
            f"-n pod{n} addr add {SUBNET}.{n + 1}/24 dev eth0",
            f"-n pod{n} link set eth0 up",
            f"-n pod{n} link set lo up",
        ]
    for command in commands:
        run("ip", *command.split())


@contextmanager
def published_names(pods, directory):
    """Stands in for the DNS records of the headless Service."""
    hosts = directory / "hosts"
    hosts.write_text("127.0.0.1 localhost\n" + "".join(f"{pod.address} {pod.host}\n" for pod in pods))
    run("mount", "--bind", hosts, "/etc/hosts")
    try:
        yield
    finally:
        run("umount", "--lazy", "/etc/hosts")


class Pod:
    def __init__(self, objects, release, namespace, ordinal, directory):
        stateful_set = objects["StatefulSet", release]["spec"]
        self.objects, self.ordinal, self.process = objects, ordinal, None
        self.spec = stateful_set["template"]["spec"]
        (self.container,) = self.spec["containers"]
        self.name = f"{release}-{ordinal}"
        self.host = f"{self.name}.{stateful_set['serviceName']}.{namespace}.svc.cluster.local"
        self.address = f"{SUBNET}.{ordinal + 1}"
        self.ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        self.directory = directory / self.name
        self.directory.mkdir()
        self.log = self.directory / "log"

    def secret(self, name):
        return {key: base64.b64decode(value) for key, value in self.objects["Secret", name]["data"].items()}

    def value_of(self, variable):
        if "value" in variable:
            return variable["value"]
        if reference := variable["valueFrom"].get("secretKeyRef"):
            return self.secret(reference["name"])[reference["key"]].decode()
        return {"metadata.name": self.name}[variable["valueFrom"]["fieldRef"]["fieldPath"]]

    def volume(self, name):
        """Creates a volume with the owner and mode that fsGroup gives it."""
        path = self.directory / name
        path.mkdir(exist_ok=True)
        os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
        path.chmod(0o2775)
        for secret in (volume["secret"] for volume in self.spec.get("volumes", []) if volume["name"] == name):
            for key, content in self.secret(secret["secretName"]).items():
                (path / key).write_bytes(content)
                (path / key).chmod(secret["defaultMode"])
        return path

    def start(self, server):
        environment = {variable["name"]: self.value_of(variable) for variable in self.container["env"]}
        arguments = [re.sub(r"\$\((\w+)\)", lambda match: environment[match[1]], arg) for arg in self.container["args"]]
        system = [Path("/", name) for name in ("usr", "lib", "lib64", "etc", "dev", "proc")]
        mounts = {path: path for path in system if path.exists()} | {Path("/jettra-server"): server}
        mounts |= {Path(mount["mountPath"]): self.volume(mount["name"]) for mount in self.container["volumeMounts"]}
        # Only the pod's mount namespace has these mounts, so removing the directory later cannot reach their sources.
        root, pairs = self.directory / "root", []
        root.mkdir(exist_ok=True)
        for target, source in mounts.items():
            point = root / target.relative_to("/")
            point.mkdir(exist_ok=True) if source.is_dir() else point.touch()
            pairs += [source, point]
        mount = 'while [ "$1" != -- ]; do mount --rbind "$1" "$2" || exit; shift 2; done; shift; exec "$@"'
        user = "--userspec={runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        command = ["nsenter", f"--net=/run/netns/pod{self.ordinal}", "unshare", "--mount", "sh", "-c", mount, "sh"]
        command += [*pairs, "--", "chroot", user, root, "/jettra-server", *arguments]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, env=environment | {"PATH": os.environ["PATH"]}, stderr=log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def lose_volume(self):
        shutil.rmtree(self.directory / "data")

    def get(self, port, path):
        """Calls the pod as the kubelet does: by address, without TLS or credentials."""
        connection = http.client.HTTPConnection(self.address, self.ports[port], timeout=10)
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read()

    def passes(self, probe):
        return self.get(**self.container[probe]["httpGet"])[0] == 200
