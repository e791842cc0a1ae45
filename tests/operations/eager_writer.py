"""A minimal Kafka client that retries at once, so that its write gaps are the cluster's.

It has one acks=all write in flight for each partition. After an error, or half a second without a response, it sends
the write to the next broker. It keeps no metadata and isn't idempotent, so its records prove nothing.
"""

import socket
import struct
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import cycle

TIMEOUT_S = 0.5
INTERVAL_S = 0.02  # between an acknowledgement and the next write
BACKOFF_S = 0.002
GAP_S = 0.05


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def produce_request(topic: str, partition: int) -> bytes:
    """Version 3, with one record that has no key and an empty value."""
    now_ms = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now_ms, now_ms, -1, -1, -1, 1) + bytes([12, 0, 0, 0, 1, 0, 0])
    batch = struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked
    frame = struct.pack(">hhih", 0, 3, 0, -1) + struct.pack(">hhiih", -1, -1, 30_000, 1, len(topic)) + topic.encode()
    frame += struct.pack(">iii", 1, partition, len(batch)) + batch
    return struct.pack(">i", len(frame)) + frame


class EagerWriter:
    def __init__(self, ports: list[int], topic: str) -> None:
        self.ports = ports
        self.topic = topic
        self.stopped = threading.Event()
        self.gaps: list[tuple[float, float]] = []  # as Load.gaps
        self.acknowledged_at: dict[int, float] = {}  # by partition

    def write_until_error(self, port: int, partition: int, request: bytes) -> None:
        connection = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
        with connection, connection.makefile("rb") as stream:
            while not self.stopped.is_set():
                connection.sendall(request)
                (size,) = struct.unpack(">i", stream.read(4))
                (error,) = struct.unpack_from(">h", stream.read(size), 18 + len(self.topic))
                if error != 0:
                    return
                now = time.monotonic()
                last = self.acknowledged_at.get(partition, now)
                if now - last > GAP_S:
                    self.gaps.append((last, now))
                self.acknowledged_at[partition] = now
                time.sleep(INTERVAL_S)

    def write(self, partition: int) -> None:
        request = produce_request(self.topic, partition)
        for port in cycle(self.ports):
            with suppress(OSError, struct.error):  # refused, timed out or closed
                self.write_until_error(port, partition, request)
            if self.stopped.wait(BACKOFF_S):
                return

    def has_written_since(self, moment: float) -> bool:
        """Each partition has."""
        return all(self.acknowledged_at.get(partition, 0) > moment for partition in range(len(self.ports)))


@contextmanager
def eager_writer(ports: list[int], topic: str) -> Iterator[EagerWriter]:
    """The topic has one partition for each broker."""
    writer = EagerWriter(ports, topic)
    threads = [threading.Thread(target=writer.write, args=(partition,)) for partition in range(len(ports))]
    for thread in threads:
        thread.start()
    try:
        yield writer
    finally:
        writer.stopped.set()
        for thread in threads:
            thread.join()
