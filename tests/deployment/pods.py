"""Runs the containers of a pod as processes, with the pod's own network namespace and root directory.

The caller must be root, in network, mount and process namespaces of its own.
"""

import base64
import http.client
import itertools
import os
import re
import subprocess
from pathlib import Path

SUBNET = "10.77.0"
BRIDGE_ADDRESS = f"{SUBNET}.254"
# Stands in for the image's ENV and ENTRYPOINT.
IMAGE_ENVIRONMENT = {"PATH": "/programs:/usr/sbin:/usr/bin:/bin", "JETTRA_DATA_DIR": "/data/jettra"}
ENTRYPOINT = ["jettra-server"]

# As in Kubernetes, a pod that is created again gets another address.
numbers = itertools.count(1)


def run(*command):
    return subprocess.run([str(word) for word in command], check=True, text=True, stdout=subprocess.PIPE).stdout


def ip(*commands):
    for command in commands:
        run("ip", *command.split())


def create_network():
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    # Without a fixed hardware address, a bridge takes that of a pod and changes it when the pod goes.
    ip("link set lo up", "link add pods address 02:00:00:00:00:01 up type bridge")
    ip(f"addr add {BRIDGE_ADDRESS}/24 dev pods")


class Pod:
    def __init__(self, manifest, api, directory, images):
        """`images` maps the tag of an image to a folder with its programs."""
        self.metadata = manifest["metadata"]
        self.spec = manifest["spec"]
        self.name = self.metadata["name"]
        self.api = api
        self.images = images
        self.container = self.spec["containers"][0]
        self.ports = {port["name"]: port["containerPort"] for port in self.container.get("ports", [])}
        self.host = f"{self.name}.{self.spec.get('subdomain')}.{self.metadata['namespace']}.svc.cluster.local"
        self.claims = directory / "claims"
        self.directory = directory / self.metadata["uid"]
        self.directory.mkdir()
        self.log = self.directory / "log"
        self.log.touch()
        self.volumes = {}
        self.environments = {}

        self.number = n = next(numbers)
        self.address = f"{SUBNET}.{n}"
        ip(f"netns add pod{n}", f"link add veth{n} type veth peer name eth0 netns pod{n}")
        ip(f"link set veth{n} master pods up", f"-n pod{n} addr add {self.address}/24 dev eth0")
        ip(f"-n pod{n} link set eth0 up", f"-n pod{n} link set lo up")

    def disconnect(self):
        ip(f"link delete veth{self.number}", f"netns delete pod{self.number}")

    def secret(self, name):
        data = self.api.get(f"secrets/{name}").get("data", {})
        return {key: base64.b64decode(value) for key, value in data.items()}

    def value_of(self, source):
        if reference := source.get("secretKeyRef"):
            secret = self.secret(reference["name"])
            if reference.get("optional") and reference["key"] not in secret:
                return None
            return secret[reference["key"]].decode()
        fields = {f"metadata.labels['{name}']": value for name, value in self.metadata["labels"].items()}
        return (fields | {"metadata.name": self.name})[source["fieldRef"]["fieldPath"]]

    def refresh_volumes(self):
        """Creates the volumes with the owner and mode that fsGroup gives them, and updates their projected files."""
        for volume in self.spec.get("volumes", []):
            if volume["name"] not in self.volumes:
                path = self.directory / volume["name"]
                if claim := volume.get("persistentVolumeClaim"):
                    path = self.claims / self.api.get(f"persistentvolumeclaims/{claim['claimName']}")["metadata"]["uid"]
                path.mkdir(parents=True, exist_ok=True)
                os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
                path.chmod(0o2775)
                self.volumes[volume["name"]] = path

            if source := volume.get("secret"):
                files = self.secret(source["secretName"])
            elif source := volume.get("configMap"):
                data = self.api.get(f"configmaps/{source['name']}").get("data", {})
                files = {key: text.encode() for key, text in data.items()}
            else:
                continue
            paths = {item["key"]: item["path"] for item in source.get("items", [])} or {key: key for key in files}
            for key in paths.keys() & files.keys():
                temporary = self.volumes[volume["name"]] / ".new"
                temporary.write_bytes(files[key])
                temporary.chmod(source["defaultMode"])
                temporary.rename(temporary.with_name(paths[key]))

    def start(self, container):
        environment = dict(IMAGE_ENVIRONMENT)

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda match: environment.get(match[1], match[0]), text)

        for variable in container["env"]:
            source = variable.get("valueFrom")
            value = self.value_of(source) if source else expand(variable.get("value", ""))
            if value is not None:
                environment[variable["name"]] = value
        self.environments[container["name"]] = environment

        command = [expand(word) for word in container.get("command", ENTRYPOINT) + container.get("args", [])]
        with self.log.open("a") as log:
            return self.spawn(container, command, log)

    def spawn(self, container, command, output):
        """Starts a command in a container that has been started."""
        system = [Path("/", name) for name in ("usr", "bin", "lib", "lib64", "etc", "dev", "proc")]
        mounts = {path: path for path in system if path.exists()}
        mounts[Path("/programs")] = self.images[container["image"].split(":")[-1]]
        mounts |= {Path(mount["mountPath"]): self.volumes[mount["name"]] for mount in container["volumeMounts"]}

        # Only the process's mount namespace has these mounts, so removing the directory cannot reach their sources.
        root = self.directory / f"root-{container['name']}"
        (root / "data").mkdir(parents=True, exist_ok=True)
        pairs = []
        for target, source in mounts.items():
            point = root / target.relative_to("/")
            point.mkdir(parents=True, exist_ok=True)
            pairs += [source, point]

        mount = 'while [ "$1" != -- ]; do mount --rbind "$1" "$2" || exit; shift 2; done; shift; exec "$@"'
        user = "--userspec={runAsUser}:{runAsGroup} --groups={fsGroup}".format(**self.spec["securityContext"])
        prefix = ["nsenter", f"--net=/run/netns/pod{self.number}", "unshare", "--mount", "sh", "-c", mount, "sh"]
        prefix += [*pairs, "--", "chroot", *user.split(), root, "env", "--chdir=/data"]
        return subprocess.Popen(
            [*prefix, *command],
            env=self.environments[container["name"]],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def get(self, port, path, **_):
        """Calls the pod as the kubelet does: by address, without TLS or credentials."""
        connection = http.client.HTTPConnection(self.address, self.ports[port], timeout=5)
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read()

    def passes(self, probe):
        try:
            return self.get(**self.container[probe]["httpGet"])[0] == 200
        except (OSError, http.client.HTTPException):
            return False
