"""Stands in for Kubernetes: it runs a rendered StatefulSet's pods in the sandbox, probes them, and restarts them."""

import os
import shlex
import shutil
import threading
import time
from pathlib import Path

from sandbox import GATEWAY, Sandbox, Spec, require

from containers import HTTP  # isort: skip
from nodes import wait_until  # isort: skip

NAMESPACE = "shop"


def project(folder: Path, files: dict[str, str]) -> None:
    """Updates the volume of a secret or a config map as the kubelet does: by retargeting one symbolic link."""
    version = folder / f"..{time.monotonic_ns()}"
    version.mkdir(parents=True)
    (folder / "..next").symlink_to(version.name)
    for name, text in files.items():
        (version / name).write_text(text)
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")
    os.replace(folder / "..next", folder / "..data")


class Pod:
    def __init__(self, cluster: "Cluster", ordinal: int) -> None:
        self.cluster = cluster
        self.template = cluster.stateful_set["spec"]["template"]["spec"]
        (self.definition,) = self.template["containers"]
        name = f"{cluster.stateful_set['metadata']['name']}-{ordinal}"
        address = next(cluster.box.addresses)
        self.folder = cluster.box.folder / f"pod-{address}"
        self.claim = cluster.box.folder / f"data-{name}"
        self.refresh_volumes()
        fields = {"metadata.name": name, "status.hostIP": GATEWAY, "status.podIP": address}
        security = self.template["securityContext"]
        if not self.claim.exists():
            (self.claim / "lost+found").mkdir(0o700, parents=True)
            os.chown(self.claim, 0, security["fsGroup"])
            self.claim.chmod(0o2775)
        # The init container has the same image and privileges, so one sandbox runs both commands.
        commands = [each["command"] for each in (*self.template["initContainers"], self.definition)]
        mounts = self.definition["volumeMounts"]
        cluster.box.names.lag_s[address] = cluster.dns_lag_s * (ordinal + 1) / cluster.replicas
        self.container = cluster.box.start(Spec(
            f"{name}.{cluster.domain}",
            {each["name"]: each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
             for each in self.definition["env"]},
            {each["mountPath"]: self.claim if each["name"] == "data" else self.folder / each["name"]
             for each in mounts if not each.get("readOnly")},
            {each["mountPath"]: self.folder / each["name"] for each in mounts if each.get("readOnly")},
            ["sh", "-c", " && exec ".join(map(shlex.join, commands))],
            f"{security['runAsUser']}:{security['runAsGroup']}",
            self.definition["securityContext"]["readOnlyRootFilesystem"]), address)
        self.ready_since: float | None = None
        self.is_dead = False  # by the liveness probe
        self.deleted = threading.Event()
        threading.Thread(target=self.probe, daemon=True).start()

    def refresh_volumes(self) -> None:
        secrets = self.cluster.secrets
        for volume in self.template["volumes"]:
            if "emptyDir" in volume:
                (self.folder / volume["name"]).mkdir(parents=True, exist_ok=True)
                (self.folder / volume["name"]).chmod(0o777)
                continue
            if "configMap" in volume:
                files = self.cluster.objects["ConfigMap", volume["configMap"]["name"]]["data"]
            elif "secret" in volume:
                files = secrets[volume["secret"]["secretName"]]
            else:
                files = {item["path"]: secrets[source["secret"]["name"]][item["key"]]
                         for source in volume["projected"]["sources"] for item in source["secret"]["items"]}
            project(self.folder / volume["name"], files)

    def passes(self, kind: str) -> bool:
        probe = self.definition[kind]
        port = {each["name"]: each["containerPort"] for each in self.definition["ports"]}[probe["httpGet"]["port"]]
        try:
            HTTP.open(f"http://{self.container.address}:{port}{probe['httpGet']['path']}",
                      timeout=probe["timeoutSeconds"]).close()
        except OSError:
            return False
        return True

    def probe(self) -> None:
        while not self.passes("startupProbe"):
            if self.deleted.wait(self.definition["startupProbe"]["periodSeconds"]):
                return
        threading.Thread(target=self.repeat, args=("livenessProbe",), daemon=True).start()
        self.repeat("readinessProbe")

    def repeat(self, kind: str) -> None:
        failures = 0
        while not self.deleted.is_set():
            failures = 0 if self.passes(kind) else failures + 1
            has_failed = failures >= self.definition[kind]["failureThreshold"]
            if kind == "livenessProbe":
                self.is_dead |= has_failed
            elif has_failed:
                self.ready_since = None
            elif failures == 0:
                self.ready_since = self.ready_since or time.monotonic()
            self.deleted.wait(self.definition[kind]["periodSeconds"])

    def is_ready(self, for_s: float = 0) -> bool:
        self.container.require_running()
        require(not self.is_dead, f"{self.container.spec.name} fails its liveness probe")
        since = self.ready_since
        return since is not None and time.monotonic() - since >= for_s

    def delete(self) -> None:
        self.deleted.set()
        began = time.monotonic()
        require(self.container.remove() == 0, f"a pod didn't stop in order: {self.container.log()}")
        require(time.monotonic() - began < self.template["terminationGracePeriodSeconds"], "a pod stops too slowly")


class Cluster:
    """With `dns_lag_s`, clients and the last pod learn of each DNS change that late. Other pods learn of it earlier."""

    def __init__(self, box: Sandbox, objects: list[dict], secrets: dict[str, dict[str, str]], dns_lag_s: float) -> None:
        self.box, self.secrets, self.dns_lag_s = box, secrets, dns_lag_s
        self.objects = {(each["kind"], each["metadata"]["name"]): each for each in objects}
        (self.stateful_set,) = (each for each in objects if each["kind"] == "StatefulSet")
        spec = self.stateful_set["spec"]
        require(spec["podManagementPolicy"] == "Parallel", "the pods don't start together")
        require(self.objects["Service", spec["serviceName"]]["spec"]["publishNotReadyAddresses"],
                "pods that aren't ready have no names")
        self.domain = f"{spec['serviceName']}.{NAMESPACE}.svc.cluster.local"
        self.replicas = spec["replicas"]
        box.names.lag_s[GATEWAY] = dns_lag_s
        self.pods = [Pod(self, ordinal) for ordinal in range(self.replicas)]
        wait_until("all pods are ready", lambda: all(pod.is_ready() for pod in self.pods))

    def restart(self, lost_volume: int | None = None) -> None:
        """Replaces the pods from the last to the first, as `kubectl rollout restart` does."""
        for ordinal in reversed(range(self.replicas)):
            self.pods[ordinal].delete()
            if ordinal == lost_volume:
                shutil.rmtree(self.pods[ordinal].claim)
            pod = self.pods[ordinal] = Pod(self, ordinal)
            wait_until(f"pod {ordinal} is available",
                       lambda pod=pod: pod.is_ready(self.stateful_set["spec"]["minReadySeconds"]), 300)

    def delete(self) -> None:
        for pod in reversed(self.pods):
            pod.delete()
