"""The rows in which a ProposalClient's process lacks something, or the members' names fail it.

A ClusterMember's clients have a topic. They have always spoken the TCP protocol, so those cells guard the same code.
"""

import ctypes
import os
import socket
import time
from contextlib import suppress
from pathlib import Path

from limit_rows import DESCRIPTORS, HTTP2, IS_LONG, RECOVERY_S, SHORTAGE_S, SHORTAGES
from rig import CLIENT, IDS, Nodes, Service, eventually, require
from rows import NO_CLIENT, row

NEW_USER, NEW_MOUNTS, NEW_NETWORK = 0x10000000, 0x00020000, 0x40000000  # the flags of unshare(2)
THREADS_MAX = 100


def write_once_without(service: Service, resource: str) -> None:
    """One client lacks the resource at its first call, and another at its first after the leader's stop."""
    service.found()
    service.settings["descriptors"] = DESCRIPTORS
    new, old = CLIENT - 1, CLIENT
    service.start_client(new)
    service.start_client(old)
    service.await_service(old)
    service.stop(service.leader_first()[0])
    for client in (new, old):
        service[client].ask("lack", resource, 50).must()
        service.write(client)
        service[client].ask("lack", resource, 0).must()
        service.await_service(client)


@row(**NO_CLIENT)
def client_lacks_descriptors(service: Service) -> None:
    write_once_without(service, "descriptors")


@row(**NO_CLIENT)
def client_lacks_threads(service: Service) -> None:
    write_once_without(service, "threads")


def pass_through_shortages(service: Service, resource: str) -> None:
    """Neither side uses gRPC. Now and then the leader restarts in the shortage, so that the client must connect."""
    service.found(without_grpc=1)
    service.own_settings[CLIENT] = {"descriptors": DESCRIPTORS}
    service.start_client()
    slowest_s = 0.0
    for turn in range(1, SHORTAGES + 1):
        leader = service.leader_first()[0] if turn % 3 == 2 else None
        if leader is not None:
            service.await_in_sync()
        load = service[CLIENT].send("load", 200, 1, 100)
        service[CLIENT].ask("lack", resource, 50).must()
        if leader is not None:
            service.kill(leader)
            service.start(leader)
        time.sleep(SHORTAGE_S)
        service[CLIENT].ask("lack", resource, 0).must()
        ended = time.monotonic()
        eventually(f"the client writes after shortage {turn}", lambda: service.on_all(service.write, CLIENT))
        slowest_s = max(slowest_s, time.monotonic() - ended)
        load.result().must()
    service.await_service(CLIENT)
    print(f"{service.kind}: {SHORTAGES} shortages of {resource}; the client wrote again within {slowest_s:.1f} s",
          flush=True)
    require(not IS_LONG or slowest_s <= RECOVERY_S, f"the client wrote again only after {slowest_s:.1f} s")


@row(**NO_CLIENT)
def client_short_of_descriptors(service: Service) -> None:
    pass_through_shortages(service, "descriptors")


@row(**NO_CLIENT)
def client_short_of_threads(service: Service) -> None:
    pass_through_shortages(service, "threads")


class Names:
    """Moves this cell's process into a network of its own, where the members have names and one port."""

    def __init__(self, service: Service) -> None:
        self.service = service
        self.hosts = service.folder / "hosts"

    def enter(self) -> bool:
        user, group = os.geteuid(), os.getegid()
        # Root needs no user namespace, and gets none in a chroot.
        if ctypes.CDLL(None).unshare((NEW_USER if user else 0) | NEW_MOUNTS | NEW_NETWORK) != 0:
            print("skipped: names, which need a network namespace")
            return False
        if user:
            for name, text in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")):
                Path("/proc/self", name).write_text(text)
        Nodes.run("mount", "--make-rprivate", "/")
        Nodes.run("ip", "link", "set", "lo", "up")
        for name, text in (("hosts", ""), ("resolv.conf", "nameserver 127.0.0.1\n")):
            (self.service.folder / name).write_text(text)
            Nodes.run("mount", "--bind", self.service.folder / name, f"/etc/{name}")
        port = self.service.peer_ports[1]
        self.service.settings["members"] = ",".join(f"{node}@host-{node}:{port}" for node in IDS)
        self.place(0)
        return True

    def place(self, shift: int) -> None:
        addresses = {node: f"127.0.0.{10 + (node + shift) % len(IDS)}" for node in IDS}
        self.hosts.write_text("".join(f"{address} host-{node}\n" for node, address in addresses.items()))
        self.service.own_settings = {node: {"bind": address, "address": f"host-{node}"}
                                     for node, address in addresses.items()}

    def start_client(self) -> None:
        topic = {"topic": 1} if self.service.kind == "cluster" else {}
        self.service.launch(CLIENT, kind="client", **topic).must()
        self.service.await_service(CLIENT)


def replace_leader(service: Service) -> None:
    service.await_in_sync()
    leader = service.leader_first()[0]
    service.stop(leader)
    service.await_service(CLIENT)
    service.start(leader)


@row(**NO_CLIENT)
def members_swap_addresses(service: Service) -> None:
    if not (names := Names(service)).enter():
        return
    service.found()
    names.start_client()
    for _ in IDS:
        replace_leader(service)
    service.stop(*IDS)
    names.place(1)
    service.start(*IDS)
    service.await_service(CLIENT)
    for _ in IDS:
        replace_leader(service)


@row(**NO_CLIENT)
def failover_without_names(service: Service) -> None:
    if not (names := Names(service)).enter():
        return
    service.found()
    own_hosts = service.folder / "hosts-of-client"  # the members need their names at each start
    own_hosts.write_text(names.hosts.read_text())
    service.wrapper = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(own_hosts)]
    names.start_client()
    service.wrapper = []
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 53))
        own_hosts.write_text("")
        leader, *others = service.leader_first()
        service.kill(leader)
        service.await_service(CLIENT)
        service.kill(*others)
        require(not service.write(CLIENT), "a write succeeds without members")  # it has dialled each in vain
        service.start(*IDS)
        service.await_service(CLIENT)


@row()
def small_thread_limit(service: Service) -> None:
    """Under each limit, Open returns, and so does Shutdown. The limit counts a user's threads, but not root's."""
    if os.geteuid() == 0:
        service.settings["user"] = 60_000 + os.getpid() % 5000
        service.folder.chmod(0o777)
    own_count = [] if os.geteuid() == 0 else ["unshare", "--map-root-user"]
    opened = 0
    for limit in range(2, THREADS_MAX):
        service.wrapper = [*own_count, "prlimit", f"--nproc={limit}"]
        if answer := service.launch(1):
            service[1].ask("shutdown")
            opened += 1
        else:
            require("thread" in answer.text, f"with {limit} threads, Open doesn't name the cause: {answer.text}")
        service.kill(1)
        if opened == len(IDS):
            return
    require(False, f"{THREADS_MAX} threads aren't enough")


@row(**NO_CLIENT)
def first_client_without_threads(service: Service) -> None:
    service.found()
    for node in IDS:
        service[node].ask("lack", "threads", 1).must()
    service.start_client()
    service.await_service(CLIENT)


def speaks_http2(port: int) -> bool:
    with suppress(OSError), socket.create_connection(("127.0.0.1", port), 10) as connection:
        connection.sendall(HTTP2)
        return connection.recv(4)[3:] == b"\4"  # the type of a SETTINGS frame
    return False


@row(**dict.fromkeys(("host", "cluster"), "it has no gRPC"))
def first_grpc_without_threads(service: Service) -> None:
    service.found()
    service[1].ask("lack", "threads", 1).must()
    require(not speaks_http2(service.peer_ports[1]), "gRPC has started without its threads")
    service[1].ask("lack", "threads", 0).must()
    eventually("gRPC is served", lambda: speaks_http2(service.peer_ports[1]))
    service[1].ask("shutdown")
