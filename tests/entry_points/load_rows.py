"""The rows with more load than the service can finish. overload.py measures how much succeeds."""

import socket
import threading
import time
from contextlib import suppress

from rig import IDS, Service, eventually, require
from rows import NO_STATE_MACHINE, row

LINK_BYTES_PER_S = 1_250_000
BEHIND_RELAY = "127.0.0.2"


def tallies(text: str) -> list[list[int]]:
    """Returns the calls that succeeded, were refused, and ended as unknown, for each second."""
    return [list(map(int, second.split(","))) for second in text.split()]


def require_progress(text: str, seconds: int) -> None:
    require(any(ok for ok, *_ in tallies(text)[seconds - 5:seconds]), f"no write succeeds any more: {text}")


@row(node=NO_STATE_MACHINE)
def overload(service: Service) -> None:
    service.partitions = 1
    service.found()
    for node in IDS:
        service.fault(node, "apply_sleeps", 20_000)
    load = service[1].send("load", 200, 15, 10)
    eventually("health names the overload",
               lambda: any("overload" in kind for node in IDS for kind in service.problems(node)))
    require_progress(load.result().must(), 15)
    service.write(1).must()
    service.await_recovery()


def relay_narrowly(port: int) -> None:
    def copy(source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 14):
                time.sleep(len(data) / LINK_BYTES_PER_S)
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def accept(listener: socket.socket) -> None:
        while True:
            near = listener.accept()[0]
            try:
                far = socket.create_connection((BEHIND_RELAY, port))
            except OSError:
                near.close()
                continue
            for ends in ((near, far), (far, near)):
                threading.Thread(target=copy, args=ends, daemon=True).start()

    threading.Thread(target=accept, args=(socket.create_server(("127.0.0.1", port)),), daemon=True).start()


@row(node="a partition's leader appends all that it gets, as in Kafka (tests/operations/far_brokers.py)")
def burst_on_a_narrow_link(service: Service) -> None:
    service.partitions = 1
    for node in IDS:
        relay_narrowly(service.peer_ports[node])
        relay_narrowly(service.ports[node])
    service.found(bind=BEHIND_RELAY)
    leader, *_ = service.leader_first()
    require_progress(service[leader].ask("load", 60, 12, 100_000).must(), 12)
    service.write(leader).must()
    service.await_recovery()
