"""Stands in for the kubelets, the volume provisioner and the DNS records of the headless Service."""

import os
import subprocess
import threading
import time
import traceback

from pods import Pod, run

PERIOD = 0.5
HOSTS_BYTES = 4096


def start_thread(function):
    def guarded():
        try:
            function()
        except BaseException:
            traceback.print_exc()
            os._exit(1)

    thread = threading.Thread(target=guarded, daemon=True)
    thread.start()
    return thread


class Worker:
    """Takes one pod through its init containers, its container and its termination."""

    def __init__(self, kubelet, pod):
        self.kubelet = kubelet
        self.pod = pod
        self.running = None
        self.process = None
        self.status = None
        self.is_deleted = False
        self.grace_seconds = 0
        self.thread = start_thread(self.work)

    def report(self, phase, is_ready=False):
        if self.status != (phase, is_ready):
            self.status = (phase, is_ready)
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            conditions = [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}]
            patch = {
                "metadata": {"uid": self.pod.metadata["uid"]},
                "status": {"phase": phase, "conditions": conditions},
            }
            self.pod.api.send("PATCH", f"pods/{self.pod.name}/status", patch)

    def work(self):
        for container in self.pod.spec.get("initContainers", []):
            while not self.is_deleted and self.run_container(container) != 0:
                time.sleep(1)

        code = None
        while not self.is_deleted:
            if self.pod.name in self.kubelet.crashed or (
                code is not None and self.pod.spec["restartPolicy"] == "Never"
            ):
                time.sleep(PERIOD)
                continue
            code = self.run_container(self.pod.container)
            if self.pod.spec["restartPolicy"] == "Never":
                self.report("Succeeded" if code == 0 else "Failed")
            else:
                self.report("Running")
                time.sleep(PERIOD)

        self.report("Succeeded" if code == 0 else "Failed")
        self.pod.disconnect()
        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.pod.metadata["uid"]}}
        self.pod.api.send("DELETE", f"pods/{self.pod.name}", options)

    def run_container(self, container):
        self.pod.refresh_volumes()
        self.process = self.pod.start(container)
        self.running = container
        refreshed = time.monotonic()
        while self.process.poll() is None and not self.is_deleted:
            if "readinessProbe" in container:
                self.report("Running", self.pod.passes("readinessProbe"))
            if time.monotonic() > refreshed + 2:
                self.pod.refresh_volumes()
                refreshed = time.monotonic()
            time.sleep(PERIOD)

        if self.process.poll() is None:
            self.terminate(container)
        self.running = None
        return self.process.returncode

    def terminate(self, container):
        deadline = time.monotonic() + self.grace_seconds
        if hook := container.get("lifecycle", {}).get("preStop"):
            with self.pod.log.open("a") as log:
                process = self.pod.spawn(container, hook["exec"]["command"], log)
            while process.poll() is None and time.monotonic() < deadline:
                self.pod.refresh_volumes()
                time.sleep(PERIOD)
            process.kill()
            process.wait()

        self.process.terminate()
        try:
            self.process.wait(max(deadline - time.monotonic(), 0))
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


class Kubelet:
    def __init__(self, api, directory, images):
        self.api = api
        self.directory = directory
        self.images = images
        self.workers = {}
        # The latest pod of each name, also after it has gone.
        self.latest = {}
        # The names of pods whose container is not started.
        self.crashed = set()
        self.provisioned = set()
        self.hosts = directory / "hosts"
        self.is_stopped = False

    def __enter__(self):
        self.directory.mkdir()
        self.hosts.write_text("127.0.0.1 localhost\n")
        run("mount", "--bind", self.hosts, "/etc/hosts")
        self.thread = start_thread(self.work)
        return self

    def __exit__(self, *_):
        self.is_stopped = True
        self.thread.join()
        for worker in self.workers.values():
            worker.is_deleted = True
            if worker.process:
                worker.process.kill()
        for worker in self.workers.values():
            worker.thread.join()
        run("umount", "--lazy", "/etc/hosts")

    def work(self):
        while not self.is_stopped:
            manifests = self.api.get("pods")["items"]
            if any("nodeName" not in manifest["spec"] for manifest in manifests):
                self.provision()
            self.synchronize([manifest for manifest in manifests if "nodeName" in manifest["spec"]])
            self.publish_names()
            time.sleep(PERIOD)

    def provision(self):
        for claim in self.api.get("persistentvolumeclaims")["items"]:
            uid = claim["metadata"]["uid"]
            if uid not in self.provisioned:
                self.provisioned.add(uid)
                spec = {
                    "accessModes": claim["spec"]["accessModes"],
                    "capacity": claim["spec"]["resources"]["requests"],
                    "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
                    "hostPath": {"path": str(self.directory / "claims" / uid)},
                }
                self.api.send("POST", "/api/v1/persistentvolumes", {"metadata": {"name": uid}, "spec": spec})

    def synchronize(self, manifests):
        current = {manifest["metadata"]["uid"]: manifest for manifest in manifests}
        for uid, manifest in current.items():
            if uid not in self.workers:
                worker = Worker(self, Pod(manifest, self.api, self.directory, self.images))
                self.workers[uid] = self.latest[worker.pod.name] = worker
        for uid, worker in self.workers.items():
            if uid not in current:
                worker.is_deleted = True
            elif "deletionTimestamp" in current[uid]["metadata"]:
                worker.grace_seconds = current[uid]["metadata"]["deletionGracePeriodSeconds"]
                worker.is_deleted = True

    def publish_names(self):
        pods = [worker.pod for worker in self.workers.values() if worker.thread.is_alive()]
        services = {service["metadata"]["name"] for service in self.api.get("services")["items"]}
        lines = [f"{pod.address} {pod.host}\n" for pod in pods if pod.spec.get("subdomain") in services]
        # The file is a mount point and cannot be replaced. One write of a fixed size never shows it empty.
        with self.hosts.open("r+") as hosts:
            hosts.write("".join(["127.0.0.1 localhost\n", *lines]).ljust(HOSTS_BYTES, "\n"))

    def crash(self, name):
        """Kills a pod's container, which stays down until its name leaves `crashed`."""
        self.crashed.add(name)
        self.latest[name].process.kill()

    def execute(self, name, command, container="jettradb"):
        """Runs a line of shell like `kubectl exec`, and returns its exit code and output."""
        worker = self.latest[name]
        assert worker.running and worker.running["name"] == container, f"{name} does not run {container}"
        process = worker.pod.spawn(worker.running, ["bash", "-ec", command], subprocess.PIPE)
        output = process.communicate(timeout=120)[0]
        return process.returncode, output
