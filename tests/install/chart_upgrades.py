"""Tests the chart's upgrades and rollbacks under Kubernetes' own controllers. The script reports the pods' readiness.

    chart_upgrades.py PROGRAM [CHECK...]

It needs root but no image. helm, kubectl, etcd, kube-apiserver and kube-controller-manager must be in the PATH.
"""

import hashlib
import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from chart import CHART, background, control_plane, issue, render
from kubelet import NAMESPACE, project
from sandbox import Sandbox, require, run, sandbox

from nodes import TIMEOUT_S, wait_until  # isort: skip

PROGRAM = Path(sys.argv[1]).resolve()
DOMAIN = f"mail-quorate-nodes.{NAMESPACE}.svc.cluster.local"


def upgrade(values: str, refusal: str = "", flag: str = "--set") -> None:
    result = subprocess.run(["helm", "upgrade", "--install", "--reuse-values", "mail", CHART, flag, values],
                            capture_output=True, text=True, check=False)
    require(result.returncode == bool(refusal) and refusal in result.stderr, f"{values}: {result}")


def next_revision() -> int:
    return json.loads(run("helm", "status", "mail", "-ojson"))["version"] + 1


def pods(name: str = "quorate") -> list[dict]:
    return json.loads(run("kubectl", "get", "pods", f"-lapp.kubernetes.io/name={name}", "-ojson"))["items"]


def await_down(*ordinals: int) -> None:
    wanted = ["Pending" if ordinal in ordinals else "Running" for ordinal in range(3)]
    wait_until(f"the pods are {wanted}", lambda: [pod["status"]["phase"] for pod in pods()] == wanted)


def report(pod: str, **status: object) -> None:
    run("kubectl", "patch", "pod", pod, "--subresource=status", "--patch", json.dumps({"status": status}))


def report_ready(ordinal: int) -> None:
    report(f"mail-quorate-{ordinal}", phase="Running", conditions=[{"type": "Ready", "status": "True"}])


def roll(*ordinals: int) -> None:
    for ordinal in ordinals:
        await_down(ordinal)
        report_ready(ordinal)


def put_secret(name: str, files: dict[str, str]) -> None:
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files}
    subprocess.run(["kubectl", "apply", "-f-"], input=json.dumps(secret).encode(), capture_output=True, check=True)


def breaking_changes(folder: Path) -> None:
    old, new = (issue(folder, name)["tls.crt"] for name in ("old", "new"))
    for name, password, authorities in (("own", "a", old), ("other", "b", new), ("both", "a\n", new + old)):
        put_secret(name, {"node-password": password, "ca.crt": authorities})
    upgrade("minReadySeconds=0,tls.secret=own,sasl.secret=own")
    await_down(0, 1, 2)
    for ordinal in range(3):
        report_ready(ordinal)
    for values, refusal in (("controllers=1", "the voters are"), ("clusterId=x", "clusterId must stay"),
                            ("fullnameOverride=x", "empty volumes"), ("tls.secret=", "on or off"),
                            ("sasl.secret=other", "node-password"), ("tls.secret=other", "authorities"),
                            ("storage.className=fast", "can't change storage.className")):
        upgrade(values, refusal)
    upgrade("replicas=5")
    upgrade("replicas=3", "decommissioned")
    upgrade(f"replicas=3,forceChange={next_revision()}")
    await_down()
    put_secret("own", {"node-password": "edited", "ca.crt": old})
    upgrade("podLabels.step=a", "node-password")
    upgrade("sasl.secret=both,tls.caSecret=both")
    roll(2, 1, 0)
    upgrade(f"sasl.secret=other,forceChange={next_revision()}")
    roll(2, 1, 0)


def second_upgrade() -> None:
    upgrade("podLabels.step=b")
    roll(2)
    await_down(1)
    upgrade("podLabels.step=c", "mail-quorate-1 isn't ready")
    upgrade("hold={1}")  # restarts nothing
    upgrade("hold=[]", flag="--set-json")
    require(not run("kubectl", "get", "configmap/mail-quorate-state", "-ojsonpath={.data.hold}"), "a pod stays held")
    await_down(1)
    upgrade(f"podLabels.step=c,forceRestart={next_revision()}")
    await_down(1, 2)
    upgrade("podLabels.step=d", "forceRestart")  # the override has ended
    report_ready(2)
    wait_until("pod 1 is replaced", lambda: [pod["metadata"]["labels"].get("step") for pod in pods()][1:] == ["c"] * 2)
    roll(1, 0)


def rollback() -> None:
    def with_check(phase: str) -> int:
        def waiting() -> list[str]:
            return [pod["metadata"]["name"] for pod in pods("quorate-rollback") if pod["status"]["phase"] == "Pending"]

        with subprocess.Popen(["helm", "rollback", "mail", str(revision)]) as helm:
            wait_until("the rollback's check has a pod", lambda: bool(waiting()))
            report(waiting()[0], phase=phase)
        return helm.returncode

    revision = next_revision() - 1
    upgrade("podLabels.step=e")
    roll(2)
    require(with_check("Failed") == 1, "a rollback ignores its check")
    roll(1, 0)
    require(with_check("Succeeded") == 0, "a refused rollback can't be repeated")
    roll(2, 1, 0)


def larger_volumes() -> None:
    before = [pod["metadata"]["uid"] for pod in pods()]
    upgrade("storage.size=20Gi", "--cascade=orphan")
    run("kubectl", "delete", "statefulset", "mail-quorate", "--cascade=orphan")
    upgrade("storage.size=20Gi,clusterId=x", "clusterId must stay")
    report("mail-quorate-1", conditions=[{"type": "Ready", "status": "False"}])
    upgrade("storage.size=20Gi,podLabels.step=f", "mail-quorate-1 isn't ready")
    upgrade("storage.size=20Gi")
    report_ready(1)
    run("kubectl", "rollout", "status", "statefulset/mail-quorate")
    require([pod["metadata"]["uid"] for pod in pods()] == before, "a pod was replaced")


def upgrades(box: Sandbox) -> None:
    with (control_plane(box.folder / "api"),
          background(box.folder / "manager.log", "kube-controller-manager", "--kubeconfig", os.environ["KUBECONFIG"],
                     "--controllers=statefulset,serviceaccount,job,garbagecollector", "--leader-elect=false",
                     "--secure-port=0")):
        breaking_changes(box.folder)
        second_upgrade()
        rollback()
        larger_volumes()


def template_of(kind: str, objects: list[dict]) -> dict:
    return next(each for each in objects if each["kind"] == kind)["spec"]["template"]


def rollback_check(box: Sandbox) -> None:
    """Runs the job's script against played pods. Its clock jumps, and it exits with 2 after five minutes."""
    down: tuple[int, ...] = ()

    class Probe(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response_only(503 if int(self.connection.getsockname()[0][-1]) in down else 200)
            self.end_headers()

    for ordinal in range(4):
        box.names.set(f"mail-quorate-{ordinal}.{DOMAIN}", f"127.0.0.1{ordinal}")
    (container,) = template_of("Job", render("mail"))["spec"]["containers"]
    script = "sleep() { SECONDS=$((SECONDS + 40)); ((SECONDS < 300)) || exit 2; }\n" + container["command"][-1]
    own = [f"{prefix}{each['name']}={each['value']}"
           for each in container["env"] if "value" in each for prefix in ("", "RUNNING_")]
    digest = f"RUNNING_DIGEST={hashlib.sha256(b'a').hexdigest()}"
    cases: tuple[tuple[tuple[int, ...], list[str], int], ...] = (
        ((), [], 0), ((2,), [], 0), ((1,), [], 2), ((0, 2), [], 2),
        ((), ["RUNNING_IDENTITY=b"], 1), ((), ["RUNNING_STORAGE=b"], 1),
        ((), ["RUNNING_REPLICAS=4"], 1), ((3,), ["RUNNING_REPLICAS=4"], 0),
        ((), ["HOLD=1"], 1), ((), ["RUNNING_HOLD=1"], 0),
        ((), [digest, "PASSWORD=b"], 1), ((), [digest, "PASSWORD=a\n"], 0))
    with ThreadingHTTPServer(("", 9404), Probe) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for down, variables, wanted in cases:
            result = subprocess.run(["env", *own, *variables, "bash", "-ec", script],
                                    capture_output=True, timeout=TIMEOUT_S, check=False)
            require(result.returncode == wanted, f"{down} down, {variables}: {result.returncode} {result.stdout!r}")
        server.shutdown()


def held_pod(box: Sandbox) -> None:
    """Runs the pod's script and a real node. A folder stands for the image's root."""
    root, log = box.folder / "root", box.folder / "pod.log"
    objects = render("mail", "replicas=1,controllers=1,hold={0},racks={east,west}")
    text = json.dumps(objects)
    for path in ("/etc/quorate", "/mnt/shared/config", "/var/lib/quorate"):
        (root / path[1:]).mkdir(parents=True)
        text = text.replace(path, f"{root}{path}")
    objects = json.loads(text)
    maps = {each["metadata"]["name"]: each["data"] for each in objects if each["kind"] == "ConfigMap"}
    project(root / "etc/quorate/chart", maps["mail-quorate"])
    box.names.set(f"mail-quorate-0.{DOMAIN}", "127.0.0.1")
    inside = ("env", f"PATH={PROGRAM.parent}:/usr/bin:/bin", f"QUORATE_IMAGE_ROOT={root}", "POD_NAME=mail-quorate-0")

    @contextmanager
    def held() -> Iterator[None]:
        project(root / "etc/quorate/state", maps["mail-quorate-state"])
        with background(log, *inside, *template_of("StatefulSet", objects)["spec"]["containers"][0]["command"]):
            wait_until("the pod is held", lambda: "stays stopped" in log.read_text())
            yield
            project(root / "etc/quorate/state", {"hold": "10"})
            wait_until("the node is ready", lambda: "] ready after" in log.read_text())
            require("east" in run(PROGRAM, "broker-api-versions", "--bootstrap-server=127.0.0.1:9092"), "no rack")

    with held():
        require(not list(root.glob("var/lib/quorate/*")), "a held pod has started its node")
    with held():
        run(*inside, "quorate", "storage", "info", "-c", root / "mnt/shared/config/server.properties")
        run(*inside, "quorate", "storage", "recover-quorum", "--env", "--execute")


def usual_values(_box: Sandbox) -> None:
    objects = render("mail", "fullnameOverride=post,priorityClassName=high,podLabels.a=b,extraEnv[0].name=extra",
                     "extraVolumes[0].name=extra,extraVolumeMounts[0].name=extra")
    require(all(each["metadata"]["name"].startswith("post") for each in objects), "fullnameOverride is ignored")
    pod = template_of("StatefulSet", objects)
    (container,) = pod["spec"]["containers"]
    require(pod["metadata"]["labels"]["a"] == "b" and pod["spec"]["priorityClassName"] == "high", str(pod))
    for entries in (container["env"], container["volumeMounts"], pod["spec"]["volumes"]):
        require({"name": "extra"} in entries, f"an entry is missing from {entries}")


if __name__ == "__main__":
    with sandbox(Path(os.devnull)) as shared_box:
        for check in [globals()[name] for name in sys.argv[2:]] or (usual_values, held_pod, rollback_check, upgrades):
            check(shared_box)
            print(f"{check.__name__} passed", flush=True)
