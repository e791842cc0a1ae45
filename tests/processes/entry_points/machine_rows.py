"""The rows in which a machine or its disk fails."""

import shutil
import signal
import time
from pathlib import Path

from rig import CLIENT, IDS, Nodes, Service, each, eventually, require
from rows import NO_CLIENT, row

CALL_TIMEOUT_S = 5
ROOM = 48 << 20  # less than the disk's reserve


def goes_on_without(service: Service, sick: int) -> None:
    """The others serve, and tell the operator to stop nobody else."""
    others = [node for node in IDS if node != sick]
    service.await_service(*others)
    service.await_alarm("in-sync", *others)
    for node in others:
        eventually(f"{node} is ready", lambda node=node: service.passes(node, "ready"))
        require(not service[node].ask("in-sync"), f"WaitUntilInSync passes on {node}")


@row()
def frozen_voter(service: Service) -> None:
    service.found()
    leader, *_ = service.leader_first()
    service[leader].child.send_signal(signal.SIGSTOP)
    goes_on_without(service, leader)
    service[leader].child.send_signal(signal.SIGCONT)
    service.await_recovery()


@row(**NO_CLIENT)
def frozen_before_a_client(service: Service) -> None:
    service.found()
    service.start_client()
    service.await_service(CLIENT)
    service[service.leader_first()[0]].child.send_signal(signal.SIGSTOP)
    service.write(CLIENT).must()
    service.await_service(CLIENT)


@row()
def hung_disk(service: Service) -> None:
    service.found()
    leader, *_ = service.leader_first()
    service.fault(leader, "sync_hangs")
    goes_on_without(service, leader)
    service.await_alarm("in-sync", leader)
    service.fault(leader, "sync_hangs", 0)
    service.await_recovery()


def fill(service: Service, full: int, writer: int) -> None:
    """Twice the room is written. The full one must neither halt nor hold up the others."""
    service.fault(full, "room", ROOM)
    eventually("the full disk is a problem", lambda: any("disk" in kind for kind in service.problems(full)))
    padding = 1 << 19
    for number in range(2 * ROOM // padding):
        partition = number % service.partitions
        eventually("a write succeeds", lambda partition=partition: service.write(writer, partition, padding))
    service.get(full, "/health/live").must()
    service.fault(full, "room", 0)
    service.await_recovery()
    require("event=halt " not in service.logs(), "a replica has halted")


@row()
def full_leader(service: Service) -> None:
    service.found()
    leader, follower, _ = service.leader_first()
    fill(service, leader, follower)


@row()
def full_follower(service: Service) -> None:
    service.found()
    leader, follower, _ = service.leader_first()
    fill(service, follower, leader)


@row()
def vanished_disk(service: Service) -> None:
    service.found()
    leader, *_ = service.leader_first()
    shutil.rmtree(service.data(leader).rename(service.folder / "gone"))
    service.await_alarm("in-sync", leader)  # it may go on serving, since it could have the last copy
    goes_on_without(service, leader)
    service.kill(leader)
    service.start(leader)
    service.await_recovery()


def self_signed(path: Path) -> dict[str, object]:
    key, certificate = path.with_suffix(".key"), path.with_suffix(".crt")
    Nodes.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
              f"/CN={path.name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate)
    key.write_text(key.read_text() + certificate.read_text())
    return {"key": key, "trust": certificate}


@row()
def wrong_certificate(service: Service) -> None:
    service.found(**self_signed(service.folder / "ours"))
    service.stop(1)
    service.launch(1, **self_signed(service.folder / "theirs")).must()
    goes_on_without(service, 1)
    require(not service.write(1), "a stranger writes")
    require(not service.get(1, "/health/ready"), "a stranger is ready")
    service.kill(1)
    service.start(1)
    service.await_recovery()


@row()
def flipped_bit(service: Service) -> None:
    """As in the README, a process writes as soon as it has opened."""
    service.found()
    service[3].ask("write", 0, "needle", 0).must()
    service.await_recovery()
    service.stop(*IDS)
    files = [path for path in service.data(3).rglob("*") if path.is_file() and b"needle" in path.read_bytes()]
    require(bool(files), "no file has the record")
    for path in files:
        path.write_bytes(path.read_bytes().replace(b"needle", b"oeedle"))
    service.start(3)
    eventually("the replica is open", lambda: service.kind != "host" or service[3].ask("level"))
    began = time.monotonic()
    first = service[3].send("write", 0, "first", 0)
    each(service.start, (1, 2))
    require(bool(first.result()) or time.monotonic() - began > CALL_TIMEOUT_S / 2,
            f"the first write gives up long before its timeout: {first.result()}")
    service.await_recovery()
    require("needle" in service.read(3).must().split(), "the record isn't repaired")
