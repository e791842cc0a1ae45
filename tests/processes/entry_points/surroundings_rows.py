"""The rows in which a process has the wrong certificate, address, path or permissions, or exits."""

import os
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from machine_rows import self_signed
from rig import CLIENT, IDS, Process, Service, eventually, require
from rows import NO_CLIENT, NO_STATE_MACHINE, row

NOBODY = 65534


def is_active_controller(service: Service, node: int) -> bool:
    return "quorate_controller_active 1" in service.get(node, "/metrics").must().splitlines()


def leads_a_quorum(service: Service, node: int, witness: int) -> bool:
    if is_active_controller(service, node):
        return True
    partitions = range(service.partitions)
    return any(int(service[witness].ask("leader", partition).must()) == node for partition in partitions)


def found_with_certificates(service: Service) -> Callable[[int, int], Path]:
    """Returns a function that gives a node a new certificate, which lasts so many seconds."""
    issuer = Process([service.program, "kind=client"], service.folder / "issuer.log")
    service.processes[CLIENT - 1] = issuer
    trust = service.folder / "trust"

    def certify(node: int, seconds: int) -> Path:
        issuer.ask("certify", trust, service.folder / "new", seconds).must()
        return (service.folder / "new").replace(service.folder / f"key-{node}")

    service.own_settings = {node: {"key": certify(node, 3600)} for node in (*IDS, CLIENT)}
    service.found(trust=trust)
    return certify


@row(**NO_CLIENT)
def certificates_expire_together(service: Service) -> None:
    certify = found_with_certificates(service)
    service.start_client()
    lifetime_s, check_interval_s = 25, 5
    until = time.monotonic() + lifetime_s + 2 * check_interval_s
    for node in IDS:
        certify(node, lifetime_s)
    while time.monotonic() < until:
        service.await_service(CLIENT)
        time.sleep(0.2)


@row()
def leaders_certificate_expires(service: Service) -> None:
    certify = found_with_certificates(service)
    sick = next((node for node in IDS if is_active_controller(service, node)), service.leader_first()[0])
    others = [node for node in IDS if node != sick]
    eventually("it loads a short-lived certificate",
               lambda: "event=tls_reloaded" in service.logs() or not certify(sick, 5))
    eventually("it hands over", lambda: not leads_a_quorum(service, sick, others[0]))
    if service.kind not in NO_CLIENT:
        service.start_client(first=sick)
        service.await_service(CLIENT)
    certify(sick, 3600)
    service.await_recovery()
    if service.kind != "host":
        eventually("it may lead again", lambda: "event=fit_to_lead" in service.logs())


@row(cluster="its partitions are a host's groups", node=NO_STATE_MACHINE)
def leaders_readers_hang(service: Service) -> None:
    service.partitions = 1
    service.found()
    leader, witness, _ = service.leader_first()
    service.fault(leader, "scan_hangs")
    for _ in range(4):
        eventually("a scan hangs", lambda: "still running" in service[leader].ask("scan").text)
    eventually("it hands over", lambda: not leads_a_quorum(service, leader, witness))
    require("readers_hang" in service.problems(leader), "the readers are no problem")
    service.fault(leader, "scan_hangs", 0)
    service.await_recovery()
    eventually("it may lead again", lambda: "event=fit_to_lead" in service.logs())


@row(host="a group begins only by CreateGroup")
def all_start_on_a_wrong_path(service: Service) -> None:
    service.found()
    caller = 1 if service.kind in NO_CLIENT else CLIENT
    if caller == CLIENT:
        service.start_client()
        service.await_service(CLIENT)
    service.stop(*IDS)
    service.settings["never_founds"] = 1
    for node in IDS:
        service.launch(node, data=service.folder / f"wrong-{node}").must()
    require(not service.write(caller), "a write goes to an empty quorum")
    for node in IDS:
        require("check the path" in service.get(node, "/health/ready").text, f"{node} doesn't name the cause")
    service.kill(*IDS)
    # A new disk still joins, and a new topic's partitions still begin.
    shutil.rmtree(service.data(3))
    service.settings["second_topic"] = "added"
    service.start(*IDS)
    service.await_recovery()
    service.await_service(caller)


def enter_own_network(service: Service) -> Path | None:
    """Processes then run alone in a network that has only loopback. Returns their /etc/hosts."""
    hosts = service.folder / "hosts"
    hosts.touch()
    service.wrapper = ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--mount", "--net", "sh", "-c",
                       'ip link set lo up && mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]
    if not shutil.which("unshare") or subprocess.run([*service.wrapper, "true"], check=False).returncode != 0:
        print("skipped: listen addresses, which need a network namespace")
        return None
    service.settings |= {"members": ",".join(f"{node}@host-{node}:{service.peer_ports[node]}" for node in IDS),
                         "host": "host-1", "bind": "host-1" if service.kind == "node" else ""}
    return hosts


@row()
def listens_elsewhere(service: Service) -> None:
    if not (hosts := enter_own_network(service)):
        return
    for own, peers, bind, finding in (
            ("127.0.1.1", "127.0.1.1", service.settings["bind"], ""),
            ("127.0.1.1", "192.0.2.2", "0.0.0.0", ""),
            ("127.0.1.1", "192.0.2.2", service.settings["bind"], "listens only at 127.0.1.1"),
            ("2001:db8::1", "2001:db8::2", "0.0.0.0", "which is only IPv4")):
        hosts.write_text(f"{own} host-1\n{peers} host-2 host-3\n")
        service.launch(1, bind=bind).must()
        if finding:
            eventually("the log names it", lambda finding=finding: finding in service.logs(), 10)
            require(service.kind != "member" or finding in service[1].ask("ready").text, "WaitUntilReady is silent")
        service.stop(1)
        require(bool(finding) or "listens_elsewhere" not in service.logs(), f"a false alarm at {bind}")


@row()
def own_name_comes_late(service: Service) -> None:
    if not (hosts := enter_own_network(service)):
        return
    for entry in ("", "192.0.2.1 host-1\n"):  # unknown, and then outdated
        hosts.write_text(entry)
        opened = service.launch(1)
        require(opened.text.startswith("retriable"), f"Open gives {opened}")
        service.kill(1)
    hosts.write_text("127.0.0.1 host-1\n")
    service.start(1)


@row()
def exit_with_tls(service: Service) -> None:
    """The processes go on serving inside their last exit handler, when every other one has run."""
    service.found(**self_signed(service.folder / "ours"))
    if service.kind not in NO_CLIENT:
        service.start_client()
        service.await_service(CLIENT)
    leaving = [node for node in service.processes if node != 3]
    for node in leaving:
        service[node].ask("exit").must()
    service.stop(3)
    service.start(3)
    service.await_recovery()
    service.await_service(*leaving)
    for node in leaving:
        service[node].send("fault", "exit_hangs", 0)
        require(service[node].child.wait(30) == 0, f"{node} exits with {service[node].child.returncode}")


@row()
def unreadable_parent(service: Service) -> None:
    """Each directory is its user's, in a folder that the user may only pass through."""
    for node in IDS:
        service.data(node).mkdir()
        if os.geteuid() == 0:
            os.chown(service.data(node), NOBODY, NOBODY)
            service.settings["user"] = NOBODY
    service.folder.chmod(0o311)
    try:
        service.found()
    finally:
        service.folder.chmod(0o700)
