"""A share group's member for partition 0 of one topic. It speaks the protocol itself, so a test sets every field."""

import base64
import io
import struct
import uuid

from bare_calls import connect
from nodes import require, wait_until
from sole_node import SoleNode

ACCEPT, RELEASE, REJECT = 1, 2, 3
COMMIT, FIND_COORDINATOR, HEARTBEAT, FETCH = 8, 10, 76, 78


def compact(text: str) -> bytes:
    size = len(text) + 1
    return bytes([size] if size < 0x80 else [size & 0x7f | 0x80, size >> 7]) + text.encode()


def read_length(stream: io.BytesIO) -> int:
    value, shift = 0, 0
    while (byte := stream.read(1)[0]) & 0x80:
        value, shift = value | (byte & 0x7f) << shift, shift + 7
    return max((value | byte << shift) - 1, 0)


class Worker:
    def __init__(self, node: SoleNode, group: str, topic: str) -> None:
        described = node.tool("topics", "--describe", "--topic", topic)
        self.topic_id = base64.urlsafe_b64decode(described.partition("TopicId:")[2].split()[0] + "==")
        self.names = compact(group) + compact(base64.urlsafe_b64encode(uuid.uuid4().bytes).decode()[:22])
        self.topic, self.epoch = topic, 0
        with connect(node.port) as connection:
            self.stream = connection.makefile("rwb")
        self.call(FIND_COORDINATOR, 3, compact(group) + b"\0")
        wait_until("the worker has joined", lambda: self.heartbeat(0))

    def call(self, api: int, version: int, body: bytes) -> io.BytesIO:
        """Returns the response after its throttle time."""
        request = struct.pack(">hhih", api, version, 0, 1) + b"w\0" + body + b"\0"
        self.stream.write(len(request).to_bytes(4) + request)
        self.stream.flush()
        return io.BytesIO(self.stream.read(int.from_bytes(self.stream.read(4)))[9:])

    def heartbeat(self, epoch: int) -> bool:
        body = self.names + struct.pack(">i", epoch) + b"\0\2" + compact(self.topic)
        return self.call(HEARTBEAT, 1, body).read(2) == b"\0\0"

    def fetch(self, records: int, verdicts: dict[int, int] | None = None, max_bytes: int = 1 << 20) -> list[int]:
        """Acknowledges the offsets in `verdicts`, and returns those that it acquires."""
        batches = [struct.pack(">qqbbx", offset, offset, 2, verdict) for offset, verdict in (verdicts or {}).items()]
        limits = struct.pack(">6ibx", self.epoch, 200 if records else 0, 1, max_bytes, records, records, 1)
        topics = b"\2" + self.topic_id + struct.pack(">bib", 2, 0, len(batches) + 1) + b"".join(batches) + b"\0\0"
        response = self.call(FETCH, 2, self.names + limits + topics + b"\1")
        self.epoch += 1
        require(response.read(2) == b"\0\0", "the fetch has failed")
        response.read(read_length(response) + 4)  # the message, and the lock's duration
        if read_length(response) == 0:
            return []
        response.read(23)  # the partition, and its error
        response.read(read_length(response))
        require(response.read(2) == b"\0\0", "the acknowledgement has failed")
        response.read(read_length(response) + 9)  # the message, and the leader
        response.read(read_length(response))  # the records
        ranges = [struct.unpack(">qq3x", response.read(19)) for _ in range(read_length(response))]
        return [offset for first, last in ranges for offset in range(first, last + 1)]

    def take(self, records: int) -> list[int]:
        offsets: list[int] = []

        def has_all() -> bool:
            offsets.extend(self.fetch(records - len(offsets)))
            return len(offsets) == records

        wait_until(f"the worker has {records} records", has_all)
        return offsets

    def commit(self, group: str, offset: int, metadata: str = "") -> None:
        """Gives a consumer group an offset in the worker's partition."""
        partition = struct.pack(">biqi", 2, 0, offset, -1) + compact(metadata) + b"\0\0"
        body = compact(group) + struct.pack(">i3b", -1, 1, 0, 2) + compact(self.topic) + partition
        require(self.call(COMMIT, 8, body).read().endswith(bytes(5)), "the commit has failed")

    def leave(self) -> None:
        require(self.heartbeat(-1), "the worker can't leave")
