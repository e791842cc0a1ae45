"""The rows in which clients or the application use up what a process has."""

import os
import socket
import statistics
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from rig import IDS, PATIENCE_S, Service, each, eventually, require
from rows import NO_STATE_MACHINE, row

IS_LONG = "QUORATE_TEST_LONG" in os.environ
SHORTAGES = 100 if IS_LONG else 5
SHORTAGE_S = 0.5
RECOVERY_S = 5  # only the long form checks it, because the short one shares its machine
DESCRIPTORS = 512
# lib/transport/tcp_frames.h describes the protocol.
OPEN_CALLS, PING = b"\x89QUORUMC\0\0\0\3\1\1\0", b"\0\0\0\1\5"
HTTP2 = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"  # the preface, and no settings


def stays_open(client: socket.socket, keepalive: bytes) -> bool:
    try:
        client.send(keepalive)
        while client.recv(1 << 16):
            pass
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


@contextmanager
def idle_clients(ports: list[int]) -> Iterator[None]:
    """More clients than a port takes connect to each, and then do nothing. Further ones keep trying."""
    ended = threading.Event()

    def crowd(port: int) -> None:
        clients: dict[socket.socket, bytes] = {}  # with what keeps each alive
        while not ended.wait(0.1):
            newcomers = []
            for greeting, keepalive in 8 * ((OPEN_CALLS, PING), (HTTP2, b"")):
                with suppress(OSError):
                    newcomers.append(socket.create_connection(("127.0.0.1", port), PATIENCE_S))
                    clients[newcomers[-1]] = keepalive
                    newcomers[-1].sendall(greeting)
            for client in newcomers:  # the next ones come when the port has dealt with these, however slow the machine
                with suppress(OSError):
                    client.recv(1)
                client.setblocking(False)
            for client in [client for client, keepalive in clients.items() if not stays_open(client, keepalive)]:
                del clients[client]
                client.close()
        for client in clients:
            client.close()

    threads = [threading.Thread(target=crowd, args=(port,)) for port in ports]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ended.set()
        for thread in threads:
            thread.join()


@row()
def clients_fill_the_ports(service: Service) -> None:
    """The clients have the members' own address, so they fill that limit too."""
    service.found(descriptors=DESCRIPTORS)
    *others, restarted = service.leader_first()
    service.stop(restarted)
    ports = [service.peer_ports[node] for node in others]
    if service.kind in ("cluster", "node"):
        ports += [service.ports[node] for node in others]
    with idle_clients(ports):
        eventually("the ports are full", lambda: service.logs().count("too_many_connections") >= len(ports))
        service.start(restarted)
        service.await_recovery()
        for node in others:
            eventually(f"{node} names the limit", lambda node=node: "limit_reached" in service.problems(node))
    eventually("the problem ends", lambda: not any("limit_reached" in service.problems(node) for node in IDS))


@row()
def no_descriptor_left(service: Service) -> None:
    service.found(descriptors=DESCRIPTORS)
    if service.kind == "cluster":  # a call to a new leader would need a connection
        def leaders_at(node: int) -> set[str]:
            return {service[node].ask("leader", partition).text for partition in range(service.partitions)}

        eventually("each instance leads a partition", lambda: all(leaders_at(n) == set(map(str, IDS)) for n in IDS))
        service.await_service(*IDS, rounds=1)
    for node in IDS:
        service[node].ask("lack", "descriptors", 100_000).must()
    for node in 10 * IDS:
        service.get(node, "/health/live").must()
    for node in IDS:
        eventually(f"{node} names the limit", lambda node=node: "limit_reached" in service.problems(node))
    service.await_service(*IDS)
    for node in IDS:
        service[node].ask("lack", "descriptors", 0).must()
    service.await_recovery()
    eventually("the problem ends", lambda: not any("limit_reached" in service.problems(node) for node in IDS))


def pass_through_shortages(service: Service, resource: str) -> None:
    """All lack the resource at once, while segments fill and snapshots are taken. At times one returns meanwhile."""
    smallest_segment = (8 if service.kind == "cluster" else 1) << 20
    service.found(descriptors=DESCRIPTORS, log_bytes=1 << 18, segment_bytes=smallest_segment)
    recoveries_s = []
    for turn in range(1, SHORTAGES + 1):
        returns = IDS[turn % len(IDS)] if turn % 5 == 3 else None
        if returns is not None:
            service.await_in_sync()
            service.wipe(returns) if turn % 10 == 3 else service.kill(returns)
        short = list(service.processes)
        load = service[short[turn % len(short)]].send("load", 50, 1, 50_000)
        each(lambda node: service[node].ask("lack", resource, 50).must(), short)
        if returns is not None:
            service.start(returns)
        time.sleep(SHORTAGE_S)
        each(lambda node: service[node].ask("lack", resource, 0).must(), short)
        ended = time.monotonic()
        eventually(f"all write after shortage {turn}", lambda short=short: service.on_all(service.write, *short))
        recoveries_s.append(time.monotonic() - ended)
        load.result().must()
        require("event=halt " not in service.logs(), f"a replica has halted in shortage {turn}")
    service.await_recovery()
    late = {turn: round(seconds, 1) for turn, seconds in enumerate(recoveries_s, 1) if seconds > RECOVERY_S}
    print(f"{service.kind}: after {SHORTAGES} shortages of {resource}, all wrote again in a median of "
          f"{statistics.median(recoveries_s):.2f} s, and at most {max(recoveries_s):.1f} s", flush=True)
    require(not IS_LONG or not late, f"these shortages took too many seconds to end: {late}")


@row()
def short_of_descriptors(service: Service) -> None:
    pass_through_shortages(service, "descriptors")


@row(node=NO_STATE_MACHINE)
def sqlite_lacks_descriptors(service: Service) -> None:
    service.settings["sqlite"] = 1
    pass_through_shortages(service, "descriptors")


@row(**dict.fromkeys(("host", "cluster"), "the program has RocksDB only in a member"), node=NO_STATE_MACHINE)
def rocksdb_lacks_descriptors(service: Service) -> None:
    service.settings["rocksdb"] = 1
    pass_through_shortages(service, "descriptors")


@row()
def short_of_threads(service: Service) -> None:
    pass_through_shortages(service, "threads")
