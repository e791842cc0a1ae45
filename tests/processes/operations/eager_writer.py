"""A minimal Kafka client that retries at once, so that gaps between its writes show only the cluster's downtime.

The client has one acks=all write in flight for each partition. It fetches no metadata, and tries the brokers in turn
instead. It moves on after an error, or after half a second without a response. A silent broker may just be slow, so the
client keeps that connection open, and waits on it again at the broker's next turn.

The client isn't idempotent, and its records are not checked for loss or duplicates.
"""

import select
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import cycle

TIMEOUT_S = 0.5
INTERVAL_S = 0.02  # the pause between an acknowledgement and the next write
BACKOFF_S = 0.002
GAP_S = 0.05

Connect = Callable[[int], socket.socket]  # connects to a port and logs in


def connect_openly(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), TIMEOUT_S)


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def produce_request(topic: str, partition: int) -> bytes:
    """Returns a Produce request (version 3) with one record, which has no key and an empty value."""
    now_ms = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now_ms, now_ms, -1, -1, -1, 1) + bytes([12, 0, 0, 0, 1, 0, 0])
    batch = struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked
    frame = struct.pack(">hhih", 0, 3, 0, -1) + struct.pack(">hhiih", -1, -1, 30_000, 1, len(topic)) + topic.encode()
    frame += struct.pack(">iii", 1, partition, len(batch)) + batch
    return struct.pack(">i", len(frame)) + frame


def close_all(connections: dict[int, socket.socket]) -> None:
    while connections:
        connections.popitem()[1].close()


class EagerWriter:
    def __init__(self, ports: list[int], topic: str, connect: Connect) -> None:
        self.ports = ports
        self.topic = topic
        self.connect = connect
        self.stopped = threading.Event()
        self.gaps: list[tuple[float, float]] = []  # the start and end of each write gap, by the monotonic clock
        self.acknowledged_at: dict[int, float] = {}  # the time of each partition's last acknowledgement

    def write_until_error(self, port: int, partition: int, request: bytes, silent: dict[int, socket.socket]) -> None:
        """Writes to the broker at `port` until a write fails or times out.

        `silent` maps a port to the connection on which the current write has timed out and may still be answered.
        """
        connection = silent.pop(port, None)
        in_flight = connection is not None
        if connection is None:
            connection = self.connect(port)
        with ExitStack() as stack:
            stack.enter_context(connection)
            while not self.stopped.is_set():
                if not in_flight:
                    connection.sendall(request)
                in_flight = False
                if not select.select([connection], [], [], TIMEOUT_S)[0]:
                    silent[port] = connection
                    stack.pop_all()
                    return
                with connection.makefile("rb") as stream:
                    (size,) = struct.unpack(">i", stream.read(4))
                    (error,) = struct.unpack_from(">h", stream.read(size), 18 + len(self.topic))
                if error != 0:
                    return
                close_all(silent)  # a late response must not be mistaken for the response to a later write
                now = time.monotonic()
                last = self.acknowledged_at.get(partition, now)
                if now - last > GAP_S:
                    self.gaps.append((last, now))
                self.acknowledged_at[partition] = now
                time.sleep(INTERVAL_S)

    def write(self, partition: int) -> None:
        request = produce_request(self.topic, partition)
        silent: dict[int, socket.socket] = {}
        for port in cycle(self.ports):
            with suppress(OSError, struct.error):  # the connection was refused, timed out or was closed
                self.write_until_error(port, partition, request, silent)
            if self.stopped.wait(BACKOFF_S):
                break
        close_all(silent)

    def has_written_since(self, moment: float) -> bool:
        """Returns whether every partition has acknowledged a write after `moment`."""
        return all(self.acknowledged_at.get(partition, 0) > moment for partition in range(len(self.ports)))


@contextmanager
def eager_writer(ports: list[int], topic: str, connect: Connect) -> Iterator[EagerWriter]:
    """Writes in background threads while the context lasts. The topic must have one partition for each broker."""
    writer = EagerWriter(ports, topic, connect)
    threads = [threading.Thread(target=writer.write, args=(partition,)) for partition in range(len(ports))]
    for thread in threads:
        thread.start()
    try:
        yield writer
    finally:
        writer.stopped.set()
        for thread in threads:
            thread.join()
