"""The procedures of docs/operate/kubernetes.md. Each starts and ends with a healthy release of three pods."""

import base64
import json
import re
import ssl
import subprocess
import time

from control_plane import NAMESPACE, ZONE_LABEL, eventually
from pods import run
from release import CHART, PASSWORD, RELEASE, ROOT, helm, helm_fails

LAST_RELEASE = "0.7.0"
RELEASED_COMMITS = {"0.5.0": "b257d43f", LAST_RELEASE: "8e58ecf0"}
FIRST_SECRET = "s" * 32


def printed(start, word=""):
    """The command of the manual that begins with `start` and contains `word`."""
    commands = (ROOT / "tests/deployment/manual.txt").read_text().splitlines()
    return next(command for command in commands if command.startswith(start) and word in command)


def upgrade_from_the_released_chart(release, directory):
    """The rollback runs the released chart's hook."""
    upgrade_from(LAST_RELEASE, release, directory)


def upgrade_from_the_chart_of_0_5(release, directory):
    """This chart lacks many values, so the later upgrades with --reuse-values depend on the templates' defaults."""
    upgrade_from("0.5.0", release, directory)


def upgrade_from(version, release, directory):
    if release.stateful_set():
        release.uninstall()
    release.orders = 0

    archive = directory / f"{version}.tgz"
    chart = f"{RELEASED_COMMITS[version]}:packaging/helm"
    run("git", "-c", f"safe.directory={ROOT}", "-C", ROOT, "archive", "-o", archive, chart)

    # Kubernetes sets this variable for a Service named jettra, unless service links are off.
    link = "--set=extraEnv[0].name=JETTRA_PORT,extraEnv[0].value=tcp://10.77.0.100:8080"
    auth = f"--set-string=auth.adminPassword={PASSWORD},auth.clusterSecret={FIRST_SECRET}"
    helm("install", RELEASE, archive, auth, link, "--set=drainSeconds=1")
    release.wait_until_healthy()
    uid = release.stateful_set()["metadata"]["uid"]

    helm("upgrade", RELEASE, CHART, auth, link, "--set=drainSeconds=1")
    release.wait_until_healthy()
    helm("rollback", RELEASE)
    release.wait_until_healthy()
    assert release.pod(0).container["image"].endswith(f":{version}")

    # --reuse-values hides the new chart's defaults.
    release.upgrade(f"--set=auth.adminPassword={PASSWORD}")
    release.wait_until_healthy()
    assert release.stateful_set()["metadata"]["uid"] == uid
    assert release.pod(0).spec["terminationGracePeriodSeconds"] == 311
    assert release.pod(0).get("probes", "/metrics")[0] == 404
    release.execute(0, "jettra-shell -c 'cluster upgrade'")


def update_while_a_pod_is_down(release, _):
    release.kubelet.crash(f"{RELEASE}-0")
    eventually("pod 0 is not ready", release.has_ready_pods, 2)
    release.upgrade_fails("not ready: jettra-0", "--set=podAnnotations.changed=once")
    release.upgrade()
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"{RELEASE}-1"}}
    assert release.api.call("POST", f"pods/{RELEASE}-1/eviction", eviction)[0] == 429

    # Without Helm, the controller deletes pod 2. Its node must outlast the time in which it would have stopped.
    last = release.worker(2)
    run("kubectl", "rollout", "restart", f"statefulset/{RELEASE}")
    eventually("pod 2 is deleted", lambda: last.is_deleted)
    for _ in range(8):
        time.sleep(1)
        release.write(1)
    assert last.process.poll() is None

    release.kubelet.crashed.clear()
    release.wait_until_healthy()
    assert last.process.returncode == 0


def update_on_delete(release, _):
    before = release.uids()
    release.kubelet.crash(f"{RELEASE}-0")
    eventually("pod 0 is not ready", release.has_ready_pods, 2)
    run("sh", "-c", printed("kubectl patch", "OnDelete"))
    release.upgrade("--set=podAnnotations.changed=twice")
    release.delete_pod(0)
    release.kubelet.crashed.clear()
    eventually("pod 0 is ready", release.has_ready_pods, 3)
    assert release.pod(0).metadata["annotations"]["changed"] == "twice"
    assert release.uids()[f"{RELEASE}-2"] == before[f"{RELEASE}-2"]

    run("sh", "-c", printed("kubectl patch", "RollingUpdate"))
    release.wait_until_healthy()


def follow_the_hook(release):
    """Runs the command with which the hook has failed."""
    command = re.search(r"[Rr]un: (kubectl .*)", release.check_output())[1]
    if match := re.fullmatch(rf"kubectl exec -n {NAMESPACE} {RELEASE}-0 -- (.*)", command):
        release.execute(0, match[1])
    else:
        run(*command.split())


def scale(release, _):
    before = release.uids()
    revision = json.loads(helm("status", RELEASE, "--output=json"))["version"]
    release.upgrade("--set=replicas=5")
    release.wait_until_healthy(5)
    assert before.items() < release.uids().items(), "scaling up has restarted a pod"

    helm_fails("failed", "rollback", RELEASE, revision)
    assert "still members: jettra-4 jettra-3." in release.check_output()
    assert "roll back to the deployed revision" in release.check_output()
    helm("rollback", RELEASE, revision + 1)

    # A member that is down counts too.
    release.kubelet.crash(f"{RELEASE}-4")
    release.upgrade_fails("pre-upgrade", "--set=replicas=3")
    assert "still members: jettra-4 jettra-3." in release.check_output()
    assert release.stateful_set()["spec"]["replicas"] == 5
    follow_the_hook(release)
    release.upgrade("--set=replicas=3")
    release.kubelet.crashed.clear()
    release.wait_until_healthy()

    release.upgrade_fails("pre-upgrade", "--set=replicas=4")
    assert "jettra-3 is not a member" in release.check_output()
    follow_the_hook(release)
    release.upgrade("--set=replicas=4")
    release.wait_until_healthy(4)

    # The Secret's password is out of date, so the hook depends on the probes.
    release.upgrade("--set=auth.adminPassword=out-of-date")
    release.upgrade_fails("pre-upgrade", "--set=replicas=3")
    assert "may still be members: jettra-3." in release.check_output()
    release.call(0, "/api/cluster/deregister", {"node": "jettra-3"})
    eventually("pod 3 is not ready", release.has_ready_pods, 3)
    release.upgrade("--set=replicas=3")
    release.upgrade(f"--set=auth.adminPassword={PASSWORD}")
    release.wait_until_healthy()
    assert before == release.uids()


def secrets_in_use(release):
    names = ("JETTRA_CLUSTER_SECRET", "JETTRA_CLUSTER_SECRET_BEFORE")
    return {tuple(map(release.pod(n).environments["jettradb"].get, names)) for n in range(3)}


def rotate_the_secret(release, _):
    second = "t" * 32
    release.upgrade_fails("not the secret", f"--set=auth.clusterSecret={second},auth.clusterSecretBefore={'x' * 32}")
    assert "still accept the previous" in release.upgrade(f"--set=auth.clusterSecret={second}")

    # Neither a third secret nor the second step may overtake the first step.
    release.upgrade_fails("has not reached every pod", f"--set=auth.clusterSecret={'u' * 32}")
    release.upgrade("--set=safetyChecks=true")
    release.wait_until_healthy()
    assert secrets_in_use(release) == {(second, FIRST_SECRET)}

    release.upgrade()
    release.wait_until_healthy()
    assert secrets_in_use(release) == {(second, None)}


def repair_one_node(release, _):
    before = release.uids()
    release.upgrade("--set=maintenance={jettra-1}")
    release.delete_pod(1)
    release.wait_for_maintenance(1)
    eventually("the others serve", lambda: release.call(0, "/api/count?db=shop&col=orders"))
    release.write(0)
    repair = printed("jettra-server repair --data-dir")
    release.execute(1, f"{repair}; {repair} --refetch", "maintenance")
    assert "jettra-2" in release.execute(1, "jettra-shell -c 'cluster status'", "maintenance")

    release.upgrade("--set=maintenance={}")
    release.wait_until_healthy()
    assert [name for name, uid in release.uids().items() if uid != before[name]] == ["jettra-1"]


def recover_from_two_lost_volumes(release, _):
    for ordinal in (1, 2):
        release.kubelet.crash(f"{RELEASE}-{ordinal}")
    for ordinal in (1, 2):
        release.replace_volume(ordinal)
    release.kubelet.crashed.clear()
    eventually("no pod is ready", release.has_ready_pods, 0)

    release.upgrade("--set=maintenance={jettra-0}")
    release.delete_pod(0)
    release.wait_for_maintenance(0)
    plan = release.execute(0, printed("jettra-server recover --plan"), "maintenance")
    release.execute(0, re.search(r"jettra-server recover --apply \S+", plan)[0], "maintenance")
    release.upgrade("--set=maintenance={}")
    release.wait_until_healthy()


def stop_and_start(release, _):
    release.upgrade("--set=replicas=0")
    eventually("the pods are gone", lambda: not release.uids())
    release.upgrade_fails("stopped with 3 pods", "--set=replicas=1")

    release.kubelet.crashed.update({"jettra-1", "jettra-2"})
    release.upgrade("--set=replicas=3")
    eventually("the first pod is alive", lambda: release.pod(0).passes("livenessProbe"))
    assert not release.pod(0).passes("readinessProbe")
    release.kubelet.crashed.clear()
    release.wait_until_healthy()


def create_certificate(directory):
    """Creates the Secret with the wildcard certificate that the manual asks for, and returns a client context."""
    ca, ca_key, cert, key = (directory / name for name in ("ca.crt", "ca.key", "tls.crt", "tls.key"))
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90".split()
    run(*request, "-subj", "/CN=CA", "-addext", "keyUsage=keyCertSign", "-out", ca, "-keyout", ca_key)
    names = f"subjectAltName=DNS:*.{RELEASE}-headless.{NAMESPACE}.svc.cluster.local"
    for extension in (names, "basicConstraints=CA:FALSE", "extendedKeyUsage=serverAuth,clientAuth"):
        request += ["-addext", extension]
    run(*request, "-subj", "/CN=node", "-CA", ca, "-CAkey", ca_key, "-out", cert, "-keyout", key)
    run("kubectl", "create", "secret", "generic", "certificate", *(f"--from-file={path}" for path in (ca, cert, key)))
    context = ssl.create_default_context(cafile=ca)
    context.load_cert_chain(cert, key)
    return context


def install_with_mutual_tls_and_own_values(release, directory):
    if release.stateful_set():
        release.uninstall()
    release.orders = 0
    release.tls = create_certificate(directory)
    literals = [f"--from-literal=admin-password={PASSWORD}", f"--from-literal=cluster-secret={FIRST_SECRET}"]
    run("kubectl", "create", "secret", "generic", "own", *literals)
    claim = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
    release.api.send("POST", "persistentvolumeclaims", {"metadata": {"name": "backups"}, "spec": claim})
    values = {
        "auth": {"existingSecret": "own"},
        "tls": {"existingSecret": "certificate", "clientAuth": True},
        "metrics": {"public": True},
        "drainSeconds": 2,
        "serviceAccount": {"create": True},
        "podSecurityContext": {"runAsUser": 1000650000, "runAsGroup": 0, "fsGroup": 1000650000},
        "topologySpreadConstraints": [{"topologyKey": ZONE_LABEL}],
        "zoneLabel": ZONE_LABEL,
        "extraVolumes": [{"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}],
        "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
        "extraEnv": [{"name": "JETTRA_BACKUP_DIR", "value": "/backups/$(POD_NAME)"}],
    }
    (directory / "values.json").write_text(json.dumps(values))
    helm("install", RELEASE, CHART, "--values", directory / "values.json")
    release.wait_until_healthy()

    assert release.execute(0, "stat --format=%u /data/jettra/node.json") == "1000650000\n"
    assert release.pod(0).spec["serviceAccountName"] == RELEASE
    eventually("each zone has a voter", lambda: len(release.call(0, "/api/cluster/autopilot")["zones"]) == 3)
    release.execute(1, printed("jettra-shell --keep-going"))
    release.execute(1, "jettra-shell -c 'cluster safe-to-stop jettra-2; cluster report report.json'")
    release.upgrade_fails("pre-upgrade", "--set=replicas=2")
    assert "still members: jettra-2." in release.check_output()

    status, metrics = release.pod(1).get("probes", "/metrics")
    assert status == 200
    subprocess.run(["promtool", "check", "metrics"], input=metrics, check=True)


def rotate_an_existing_secret(release, _):
    second = "t" * 32
    for before in (FIRST_SECRET, None):
        data = {"cluster-secret": second, "cluster-secret-before": before}
        encoded = {key: value and base64.b64encode(value.encode()).decode() for key, value in data.items()}
        release.api.send("PATCH", "secrets/own", {"data": encoded})
        run("kubectl", "rollout", "restart", f"statefulset/{RELEASE}")

        # A terminating pod fails its probe before it stops serving.
        last = release.pod(2)
        eventually("the pod drains", lambda pod: not pod.passes("readinessProbe"), last)
        release.call(2, "/api/doc?db=shop&col=orders&id=0")
        release.wait_until_healthy()
        assert secrets_in_use(release) == {(second, before)}


def replace_a_volume(release, _):
    release.replace_volume(0)
    eventually("the pod is ready", release.pod(0).passes, "readinessProbe")
    release.wait_until_healthy()
    assert json.loads(release.execute(0, "cat /data/jettra/node.json"))["membership"]["raftId"] > 3


def move_the_data_aside(release, _):
    release.upgrade("--set=maintenance={jettra-2}")
    release.delete_pod(2)
    release.wait_for_maintenance(2)
    release.execute(2, printed("mv /var/lib/jettra "), "maintenance")
    release.upgrade("--set=maintenance={}")
    release.wait_until_healthy()
    assert release.execute(2, "ls /data").split()[:2] == ["jettra", "jettra.damaged"]


def restore_a_cluster(release, directory):
    release.execute(0, "jettra-shell -c backup")
    release.uninstall()
    everyone = "--set=maintenance={jettra-0,jettra-1,jettra-2}"
    helm("install", RELEASE, CHART, "--values", directory / "values.json", everyone)
    release.wait_for_maintenance(0)
    release.execute(
        0, "jettra-server restore /backups/*/*.zip --data-dir /var/lib/jettra --node-id jettra-0", "maintenance"
    )
    release.upgrade("--set=maintenance={}")
    release.wait_until_healthy()


# The first scenario of each group installs the release that the others use.
GROUPS = [
    [upgrade_from_the_released_chart],
    [
        upgrade_from_the_chart_of_0_5,
        update_while_a_pod_is_down,
        update_on_delete,
        scale,
        rotate_the_secret,
        repair_one_node,
        recover_from_two_lost_volumes,
        stop_and_start,
    ],
    [
        install_with_mutual_tls_and_own_values,
        rotate_an_existing_secret,
        replace_a_volume,
        move_the_data_aside,
        restore_a_cluster,
    ],
]
