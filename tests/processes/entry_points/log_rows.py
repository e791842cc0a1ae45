"""The rows in which the log is long."""

from contextlib import suppress
from pathlib import Path

from rig import IDS, Service, eventually, require
from rows import row

SEGMENT_BYTES = 16 << 10
SEGMENTS = 60
OPEN_SEGMENTS_MAX = 20  # of an instance's two logs


def open_segments(service: Service, node: int) -> int:
    count = 0
    for descriptor in Path(f"/proc/{service[node].child.pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            count += descriptor.readlink().match("[0-9]*.log")
    return count


@row(node="its partitions share a budget of open segments (tests/broker/journal/resources_test.cc)")
def long_log(service: Service) -> None:
    service.found(segment_bytes=SEGMENT_BYTES)
    leader, _, absent = service.leader_first()
    service.stop(absent)
    for _ in range(SEGMENTS):
        eventually("a write succeeds", lambda: service.write(leader, 0, SEGMENT_BYTES))
    service.start(absent)
    service.await_recovery()
    for node in IDS:
        eventually(f"the log of {node} is long",
                   lambda node=node: len(list(service.data(node).rglob("[0-9]*.log"))) >= SEGMENTS)
        count = open_segments(service, node)
        require(count <= OPEN_SEGMENTS_MAX, f"{node} keeps {count} segments open")
