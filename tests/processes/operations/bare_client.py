"""A client that sends single Kafka requests, and returns their error codes. A test thus sees each refusal."""

import socket
import struct
import time
from collections.abc import Iterable

from bare_calls import connect
from nodes import TIMEOUT_S, require

LOADING = (14, 16)  # COORDINATOR_LOAD_IN_PROGRESS and NOT_COORDINATOR


def text(value: str) -> bytes:
    return len(value).to_bytes(2) + value.encode()


def sized(value: bytes) -> bytes:
    return len(value).to_bytes(4) + value


def array(items: Iterable[bytes]) -> bytes:
    listed = list(items)
    return len(listed).to_bytes(4) + b"".join(listed)


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def produce_request(topic: str, producer: int = -1, codec: int = 0, records: bytes = b"\16\0\0\0\1\2x\0",
                    ahead_s: int = 0) -> bytes:
    """Returns version 3, with one record for partition 0."""
    now, first = int((time.time() + ahead_s) * 1000), min(producer, 0)
    checked = struct.pack(">hiqqqhii", codec, 0, now, now, producer, first, first, 1) + records
    batch = bytes(8) + sized(struct.pack(">ibI", 0, 2, crc32c(checked)) + checked)
    return struct.pack(">hhi", -1, 1, 30_000) + array([text(topic) + array([bytes(4) + sized(batch)])])


def open_calls(port: int) -> socket.socket:
    """lib/transport/tcp_frames.h describes the protocol."""
    connection = connect(port)
    connection.sendall(b"\x89QUORUMC" + sized(b"\1\1\0"))
    require(connection.recv(100)[4:5] == b"\3", "the port doesn't accept calls")
    return connection


def call(method: str, payload: bytes, service: str = "Admin") -> bytes:
    name = f"/quorate.v1.{service}/{method}".encode()
    return sized(struct.pack("<BQIH", 8, 1, int(1000 * TIMEOUT_S), len(name)) + name + payload)


class BareClient:
    def __init__(self, port: int) -> None:
        self.socket = connect(port)
        self.stream = self.socket.makefile("rb")
        self.last = b""  # the latest response

    def send(self, api: int, version: int, body: bytes) -> None:
        self.socket.sendall(sized(struct.pack(">hhih", api, version, 0, -1) + body))

    def receive(self) -> bytes:
        if not (size := self.stream.read(4)):
            raise ConnectionResetError
        self.last = self.stream.read(int.from_bytes(size))[4:]
        return self.last

    def error(self, api: int, version: int, body: bytes, at: int) -> int:
        """Returns the error code at the position `at` of the response, once the coordinator has loaded."""
        for _ in range(1000):
            self.send(api, version, body)
            if (code := int.from_bytes(self.receive()[at:][:2])) not in LOADING:
                break
            time.sleep(0.05)
        return code

    def find_coordinator(self, key_type: int) -> int:
        return self.error(10, 1, text("any") + bytes([key_type]), 4)

    def look_up(self, topic: str) -> bool:
        """Returns whether the topic exists or was created."""
        self.send(3, 1, array([text(topic)]))
        return bytes(2) + text(topic) in self.receive()

    def produce(self, topic: str, producer: int = -1, ahead_s: int = 0) -> int:
        return self.error(0, 3, produce_request(topic, producer, ahead_s=ahead_s), -22)

    def commit(self, group: str, topic: str, partition: int = 0, metadata: str = "") -> int:
        offsets = array([text(topic) + array([struct.pack(">iq", partition, 0) + text(metadata)])])
        return self.error(8, 2, text(group) + struct.pack(">ihq", -1, 0, -1) + offsets, -2)

    def join(self, group: str) -> int:
        protocols = array([text("range") + sized(b"")])
        timeouts = struct.pack(">ii", 60_000, 60_000)
        return self.error(11, 1, text(group) + timeouts + text("") + text("any") + protocols, 0)

    def assign(self, group: str, size: int) -> int:
        """Joins an empty group, and returns the error of a SyncGroup with an assignment of that size."""
        require(self.join(group) == 0, f"the group {group} refuses its first member")
        generation, rest = self.last[2:6], self.last.partition(text("range"))[2]
        leader = rest[:2 + int.from_bytes(rest[:2])]
        return self.error(14, 0, text(group) + generation + leader + array([leader + sized(bytes(size))]), 0)

    def join_by_heartbeat(self, member: int, shares: bool) -> int:
        start = (b"\0\2s\27" if shares else b"\0\2c\27") + f"{member:021}A".encode() + bytes(5)
        if shares:
            return self.error(76, 1, start + b"\2\5mail\0", 5)
        return self.error(68, 0, start + b"\0" + (60_000).to_bytes(4) + b"\2\5mail\0\1\0", 5)

    def init_transactions(self, name: str) -> int:
        return self.error(22, 1, text(name) + (60_000).to_bytes(4), 4)

    def open_share_session(self, member: int) -> int:
        names = b"\0\5jobs\27" + f"{member:021}A".encode()
        return self.error(78, 1, names + struct.pack(">6i", 0, 0, 0, 1000, 1, 1) + b"\1\1\0", 5)
