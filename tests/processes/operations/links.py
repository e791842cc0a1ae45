"""Routes the connections between nodes through relays, which can hold bytes back or lead to the wrong node.

A relay needs no privileges, and is harsher than a firewall: it delivers held bytes even if their sender has reset the
connection since.
"""

import queue
import random
import re
import socket
import threading
import time
from contextlib import suppress
from pathlib import Path

from nodes import IDS, Nodes, free_ports

LATENESS_S = (0.5, 3.0)  # how long after an outage the held bytes arrive, as with TCP's retransmission backoff


class Relay:
    """Listens at a node's advertised address."""

    def __init__(self, target: int, target_host: str = "127.0.0.1", port: int | None = None) -> None:
        self.target = target  # the port to which new connections lead
        self.target_host = target_host
        self.cut_from: set[int] = set()  # the brokers whose connections are silent
        self.connections: set[socket.socket] = set()
        self.port = port or free_ports(1)[0]
        self.listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self.accept, daemon=True).start()

    def stop_listening(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)

    def break_connections(self) -> None:
        for connection in list(self.connections):
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def accept(self) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, near: socket.socket) -> None:
        self.connections.add(near)
        with near, suppress(OSError), socket.create_connection((self.target_host, self.target)) as far:
            client_id = re.search(rb"broker-(\d)", near.recv(100, socket.MSG_PEEK))
            caller = int(client_id[1]) if client_id else -1
            if caller not in self.cut_from:
                back = threading.Thread(target=self.copy, args=(far, near, caller), daemon=True)
                back.start()
                self.copy(near, far, caller)
                back.join()
        self.connections.discard(near)

    def copy(self, source: socket.socket, sink: socket.socket, caller: int) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if caller in self.cut_from:
                    while caller in self.cut_from:
                        time.sleep(0.1)
                    time.sleep(random.uniform(*LATENESS_S))
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_WR)


class FarRelay(Relay):
    """Delays the bytes, and limits each connection: those of broker 3 to 10 Mbit/s, and the others to 100."""

    round_trip_s = 0.0

    def copy(self, source: socket.socket, sink: socket.socket, caller: int) -> None:
        bytes_per_s = 1_250_000 if caller == IDS[-1] else 12_500_000
        under_way: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def deliver() -> None:
            with suppress(OSError):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while part := under_way.get():
                    time.sleep(max(part[0] - time.monotonic(), 0))
                    sink.sendall(part[1])
                sink.shutdown(socket.SHUT_WR)

        deliverer = threading.Thread(target=deliver, daemon=True)
        deliverer.start()
        sent_at = time.monotonic() + self.round_trip_s  # TCP's handshake
        with suppress(OSError):
            while data := source.recv(1 << 15):
                sent_at = max(sent_at, time.monotonic()) + len(data) / bytes_per_s
                under_way.put((sent_at + self.round_trip_s / 2, data))
        under_way.put(None)
        deliverer.join()


class NarrowRelay(Relay):
    """Limits each connection to `bytes_per_s` in each direction. The limit may change while connections are open."""

    bytes_per_s: int | None = None

    def copy(self, source: socket.socket, sink: socket.socket, caller: int) -> None:
        due = 0.0
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(self.bytes_per_s // 50 if self.bytes_per_s else 1 << 18):
                if rate := self.bytes_per_s:
                    due = max(due, time.monotonic() - 0.02) + len(data) / rate
                    time.sleep(max(0, due - time.monotonic()))
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class LinkedNodes(Nodes):
    """Nodes that reach each other only through relays. Clients connect directly."""

    relay = Relay

    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.internal_ports = dict(zip(IDS, free_ports(len(IDS)), strict=True))
        self.broker_relays = {node: self.relay(port) for node, port in self.internal_ports.items()}
        self.controller_relays = {node: self.relay(port) for node, port in self.controller_ports.items()}

    def config(self, node: int) -> dict[str, object]:
        def listeners(internal: int, controller: int) -> str:
            ports = {"PLAINTEXT": self.broker_ports[node], "INTERNAL": internal, "CONTROLLER": controller}
            return ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items())

        voters = ",".join(f"{voter}@127.0.0.1:{relay.port}" for voter, relay in self.controller_relays.items())
        return super().config(node) | {
            "controller.quorum.voters": voters,
            "listeners": listeners(self.internal_ports[node], self.controller_ports[node]),
            "advertised.listeners": listeners(self.broker_relays[node].port, self.controller_relays[node].port),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "INTERNAL",
        }

    def cut_brokers(self, one: int, other: int, seconds: float) -> None:
        self.broker_relays[one].cut_from = {other}
        self.broker_relays[other].cut_from = {one}
        time.sleep(seconds)
        for node in (one, other):
            self.broker_relays[node].cut_from = set()
