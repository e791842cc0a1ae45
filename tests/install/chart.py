"""Tests the Helm chart: with helm, with a real API server, and by running its pods. It needs root and takes minutes.

helm, kubectl, kube-apiserver and etcd must be in the PATH. IMAGE comes from build_image.sh.
"""

import argparse
import os
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import yaml
from kubelet import NAMESPACE, Cluster, Pod
from sandbox import GATEWAY, PACKAGING, Sandbox, require, run, sandbox

from load import Load, steady_load  # isort: skip
from nodes import wait_until  # isort: skip

CHART = PACKAGING / "helm/quorate"
SECURED = "tls.secret=tls,tls.caSecret=trust,sasl.secret=users,external.type=NodePort"
VARIANTS = ("replicas=3", SECURED, "replicas=1,controllers=1,antiAffinity=preferred,storage.className=fast",
            "tls.secret=tls,tls.clientAuth=required,external.type=LoadBalancer,external.hosts={a,b,c},"
            "image.pullSecrets={registry},nodeSelector.disk=ssd,podAnnotations.a=b,external.annotations.c=d,"
            "rackLabel=topology.kubernetes.io/zone")
REFUSED = ("replicas=2", "replica=5", "tls.clientAuth=required", "external.type=LoadBalancer", r"config.log\.dirs=/x",
           r"tls.secret=x,config.ssl\.client\.auth=required", "external.type=NodePort,external.firstNodePort=65534",
           "config.a b=1", "config.a=9223372036854775807", "racks={a},rackLabel=b", "hold={a}",
           r"podLabels.app\.kubernetes\.io/name=a", "extraEnv[0].name=CLUSTER_ID",
           "extraEnv[0].name=KAFKA_CFG_LISTENERS", "tls.secret=x,extraEnv[0].name=KAFKA_SSL_CLIENT_AUTH",
           "sasl.secret=x,extraEnv[0].name=KAFKA_SUPER_USERS")
# Load makes the client retry at once. These are librdkafka's defaults.
CLIENT_DEFAULTS = ("retry.backoff.ms=100", "reconnect.backoff.ms=100", "reconnect.backoff.max.ms=10000",
                   "topic.metadata.refresh.fast.interval.ms=250", "topic.metadata.refresh.interval.ms=300000")


def render(name: str, *values: str) -> list[dict]:
    text = run("helm", "template", name, CHART, "--namespace", NAMESPACE, *(f"--set={each}" for each in values))
    return [each for each in yaml.safe_load_all(text) if each]


def issue(folder: Path, name: str, authority: str | None = None, *hosts: str) -> dict[str, str]:
    key, certificate = folder / f"{name}.key", folder / f"{name}.crt"
    signed = ["-CA", folder / f"{authority}.crt", "-CAkey", folder / f"{authority}.key", "-addext",
              "basicConstraints=CA:FALSE", "-addext", f"subjectAltName={','.join(hosts)}"] if authority else []
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key,
        "-out", certificate, "-subj", "/CN=quorate" if authority else f"/CN={name}", *signed)
    return {"tls.key": key.read_text(), "tls.crt": certificate.read_text()}


def lint(_box: Sandbox, _args: argparse.Namespace) -> None:
    for values in VARIANTS:
        run("helm", "lint", "--strict", CHART, f"--set={values}")
    for values in REFUSED:
        result = subprocess.run(["helm", "template", CHART, f"--set={values}"], capture_output=True, check=False)
        require(result.returncode == 1, f"the chart accepts {values}")


@contextmanager
def background(log: Path, *command: object) -> Iterator[None]:
    with log.open("wb") as output, subprocess.Popen(list(map(str, command)), stdout=output, stderr=output) as process:
        try:
            yield
        finally:
            process.kill()


@contextmanager
def control_plane(folder: Path) -> Iterator[None]:
    """Runs an API server in the sandbox's network, and points helm and kubectl at it."""
    folder.mkdir()
    issue(folder, "ca")
    issue(folder, "api", "ca", "IP:127.0.0.1")
    (folder / "tokens").write_text("token,tester,1,system:masters\n")
    os.environ["KUBECONFIG"] = str(folder / "kubeconfig")
    run("kubectl", "config", "set-cluster", "own", "--server=https://127.0.0.1:6443",
        f"--certificate-authority={folder}/ca.crt")
    run("kubectl", "config", "set-credentials", "own", "--token=token")
    run("kubectl", "config", "set-context", "own", "--cluster=own", "--user=own", f"--namespace={NAMESPACE}")
    run("kubectl", "config", "use-context", "own")
    with (background(folder / "etcd.log", "etcd", "--data-dir", folder / "etcd"),
          background(folder / "api.log", "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
                     "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
                     f"--tls-cert-file={folder}/api.crt", f"--tls-private-key-file={folder}/api.key",
                     f"--token-auth-file={folder}/tokens", "--service-account-issuer=own",
                     f"--service-account-key-file={folder}/ca.crt",
                     f"--service-account-signing-key-file={folder}/ca.key", "--service-cluster-ip-range=10.78.0.0/24")):
        wait_until("the API server is ready", lambda: subprocess.run(
            ["kubectl", "get", "--raw=/readyz"], capture_output=True, check=False).returncode == 0, 180)
        run("kubectl", "create", "namespace", NAMESPACE)
        yield


def api_server(box: Sandbox, _args: argparse.Namespace) -> None:
    folder = box.folder / "api"
    with control_plane(folder):
        run("kubectl", "label", "namespace", NAMESPACE, "pod-security.kubernetes.io/warn=restricted")
        for number, values in enumerate(VARIANTS):
            name, rendered = f"variant-{number}".ljust(53, "x"), folder / "rendered.yaml"
            rendered.write_text(yaml.safe_dump_all(render(name, values)))
            run("kubectl", "create", "--namespace", NAMESPACE, "--dry-run=server", "--validate=strict",
                "--warnings-as-errors", "--filename", rendered)
            run("helm", "install", name, CHART, "--namespace", NAMESPACE, f"--set={values}")
            run("helm", "upgrade", name, CHART, "--namespace", NAMESPACE, f"--set={values}",
                r"--set=config.num\.partitions=6,forceRestart=2")


def tool(pod: Pod, command: str, login: str = "") -> subprocess.CompletedProcess[str]:
    (pod.folder / "pod-config/login").write_text(login)
    return pod.container.exec(f"quorate {command} --bootstrap-server {pod.container.spec.name}:9092 "
                              "--command-config /mnt/shared/config/login")


def other_shapes(box: Sandbox, _args: argparse.Namespace) -> None:
    """One pod, and three controllers beside a plain broker. Neither cluster is secured."""
    for name, values in (("single", "replicas=1,controllers=1"), ("wide", "replicas=4")):
        cluster = Cluster(box, render(name, values, "dnsCacheSeconds=0"), {}, 0)
        tool(cluster.pods[0], "topics --create --topic mail --partitions 4").check_returncode()
        tool(cluster.pods[-1], "health --wait 30").check_returncode()
        if cluster.replicas > 1:
            cut_off(cluster, cluster.pods[-1])
        cluster.delete()


def tls_alone(box: Sandbox, _args: argparse.Namespace) -> None:
    authority = issue(box.folder, "sole")["tls.crt"]
    secret = issue(box.folder, "shared", "sole", f"DNS:*.mutual-quorate-nodes.{NAMESPACE}.svc.cluster.local")
    objects = render("mutual", "tls.secret=tls,tls.clientAuth=required,dnsCacheSeconds=0")
    cluster = Cluster(box, objects, {"tls": secret | {"ca.crt": authority}}, 0)
    login = "security.protocol=SSL\nssl.ca.location=/etc/quorate/tls/ca.crt\n"
    require(tool(cluster.pods[0], "topics --list --timeout-ms 3000", login).returncode == 1,
            "a client without a certificate is admitted")
    login += "ssl.key.location=/etc/quorate/tls/tls.key\nssl.certificate.location=/etc/quorate/tls/tls.crt"
    tool(cluster.pods[0], "health --wait 30", login).check_returncode()
    cluster.delete()


def sasl_alone(box: Sandbox, _args: argparse.Namespace) -> None:
    def as_user(name: str, password: str, mechanism: str, command: str = "topics --list") -> bool:
        login = (f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.username={name}\n"
                 f"sasl.password={password}")
        return tool(cluster.pods[0], command, login).returncode == 0

    secrets = {"users": {"admin-password": "first", "node-password": "hush"}}
    cluster = Cluster(box, render("login", "sasl.secret=users,dnsCacheSeconds=0,minReadySeconds=0"), secrets, 0)
    add_user = "configs --alter --entity-type users --entity-name app --add-config 'SCRAM-SHA-512=[password=own]'"
    require(as_user("admin", "first", "PLAIN", add_user), "the admin can't create a user")
    secrets["users"]["admin-password"] = "second"
    cluster.restart()
    require(as_user("admin", "second", "PLAIN") and as_user("app", "own", "SCRAM-SHA-512"), "a user is locked out")
    require(not as_user("app", "own", "SCRAM-SHA-512", "topics --create --topic mail"), "ACLs aren't enforced")
    for login in (("admin", "first", "PLAIN"), ("admin", "first", "SCRAM-SHA-512"), ("node", "hush", "SCRAM-SHA-512")):
        require(not as_user(*login), f"{login} can log in")
    cluster.delete()


def cut_off(cluster: Cluster, pod: Pod) -> None:
    pod.container.set_link("down")
    asks = "bash -c 'exec 3<>/dev/tcp/127.0.0.1/9404; printf \"GET /health/ready HTTP/1.1\\r\\n\\r\\n\" >&3; cat <&3'"
    wait_until("the cut-off pod says that it isn't ready", lambda: " 503 " in pod.container.exec(asks).stdout, 15)
    wait_until("the cut-off pod fails its probe", lambda: not pod.is_ready())
    require(all(other.is_ready() for other in cluster.pods if other is not pod), "one cut-off pod makes others unready")
    pod.container.set_link("up")
    wait_until("the pod is ready again", pod.is_ready)


def is_signed_by(pod: Pod, authority: Path) -> bool:
    context = ssl.create_default_context(cafile=authority)
    try:
        with socket.create_connection((pod.container.address, 9092)) as connection:
            context.wrap_socket(connection, server_hostname=pod.container.spec.name).close()
    except ssl.SSLCertVerificationError:
        return False
    return True


def update_secret(cluster: Cluster, name: str, files: dict[str, str]) -> None:
    """Returns once each pod's four listeners have loaded the files."""
    cluster.secrets[name] = files
    for pod in cluster.pods:
        wanted = pod.container.log().count("event=tls_reloaded") + 4
        pod.refresh_volumes()
        wait_until("a pod reloads its files",
                   lambda pod=pod, wanted=wanted: pod.container.log().count("event=tls_reloaded") >= wanted, 30)


@contextmanager
def measured(load: Load, what: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    load.wait_for(200)
    pause = max((ended - start for start, ended in load.gaps() if ended > began), default=0)
    print(f"{what}: {time.monotonic() - began:.0f} s, longest pause of a partition {pause:.2f} s", flush=True)


def rolling_restart(box: Sandbox, args: argparse.Namespace) -> None:
    folder = box.folder
    hosts = f"DNS:*.mail-quorate-nodes.{NAMESPACE}.svc.cluster.local"
    old, new = (issue(folder, name)["tls.crt"] for name in ("old", "new"))
    (folder / "both.crt").write_text(old + new)
    secrets = {"tls": issue(folder, "first", "old", hosts), "trust": {"ca.crt": old},
               "users": {"admin-password": "hush\n", "node-password": "between nodes\n"}}
    cluster = Cluster(box, render("mail", SECURED, *args.set), secrets, args.dns_lag)
    settings = ("security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "sasl.username=admin", "sasl.password=hush")
    login = "\n".join((*settings, "ssl.ca.location=/etc/quorate/tls/ca.crt"))
    created = tool(cluster.pods[0], "topics --create --topic mail --partitions 6", login)
    require(created.returncode == 0, created.stderr)
    require(tool(cluster.pods[0], "topics --list", login.replace("hush", "wrong")).returncode == 1,
            "a wrong password is accepted")
    settings += (f"ssl.ca.location={folder}/both.crt",)
    outside = run("kcat", "-L", "-b", f"{cluster.pods[0].container.address}:9094",
                  *(f"-X{each}" for each in (*settings, "ssl.endpoint.identification.algorithm=none")))
    for (kind, _), service in cluster.objects.items():
        if kind == "Service" and service["spec"].get("type") == "NodePort":
            port = service["spec"]["ports"][0]["nodePort"]
            require(f"{GATEWAY}:{port}" in outside, f"the node port {port} isn't advertised: {outside}")

    nodes = SimpleNamespace(folder=folder, servers=",".join(f"{pod.container.spec.name}:9092" for pod in cluster.pods))
    with steady_load(nodes, "mail", 300, (*CLIENT_DEFAULTS, "acks=all", *settings, *args.client)) as load:
        load.wait_for(200)
        with measured(load, "rolling restart"):
            cluster.restart()
        with measured(load, "change of authority"):
            update_secret(cluster, "trust", {"ca.crt": old + new})
            update_secret(cluster, "tls", issue(folder, "second", "new", hosts))
            update_secret(cluster, "trust", {"ca.crt": new})
            require(all(is_signed_by(pod, folder / "new.crt") for pod in cluster.pods), "a pod has the old certificate")
        with measured(load, "rolling restart with a lost volume"):
            cluster.restart(lost_volume=1)
        print(load.finish())
    health = tool(cluster.pods[0], "health --wait 60", login)
    require(health.returncode == 0, health.stdout + health.stderr)
    cut_off(cluster, cluster.pods[0])
    cluster.delete()


if __name__ == "__main__":
    checks = {check.__name__: check for check in (lint, api_server, other_shapes, tls_alone, sasl_alone,
                                                  rolling_restart)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("image", type=Path)
    parser.add_argument("--check", action="append", choices=checks, help="all by default")
    parser.add_argument("--dns-lag", type=float, default=30, help="how late DNS changes are seen, in seconds [30]")
    parser.add_argument("--set", action="append", default=[], help="a value of the chart for the rolling restart")
    parser.add_argument("--client", action="append", default=[], help="a setting of the producer, as KEY=VALUE")
    arguments = parser.parse_args()
    with sandbox(arguments.image) as shared_box:
        for check_name in arguments.check or checks:
            checks[check_name](shared_box, arguments)
            print(f"{check_name} passed", flush=True)
