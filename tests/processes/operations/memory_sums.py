"""Many clients, each within its own limits, must not exhaust a small node's memory together.

    memory_sums.py PROGRAM [CASE...]
"""

import gzip
import select
import struct
import sys
from contextlib import suppress
from pathlib import Path

from bare_client import BareClient, array, call, open_calls, produce_request, sized, text
from nodes import require, wait_until
from refusals import NOTICE_S, Single, run_cases

CAP = ["prlimit", f"--data={512 << 20}"]  # each of the sums then has 64 MiB


def peak_mib(nodes: Single) -> int:
    return int(Path(f"/proc/{nodes.processes[1].pid}/status").read_text().partition("VmHWM:")[2].split()[0]) >> 10


def varint(number: int) -> bytes:
    """Returns the zigzag encoding of a number from 2^20 to 2^27."""
    return bytes(2 * number >> shift & 127 | (128 if shift < 21 else 0) for shift in (0, 7, 14, 21))


def decompression(nodes: Single) -> None:
    nodes.wrapper = ["env", "MALLOC_MMAP_THRESHOLD_=131072"]  # each thread would otherwise keep what it has freed
    nodes.restart({"num.network.threads": 4, "quorate.decompression.ratio.max": 2000})
    size = 80 << 20
    head = varint(size + 9) + b"\0\0\0\1" + varint(size)
    record = gzip.compress(head) + gzip.compress(bytes(size // 8)) * 8 + gzip.compress(b"\0")
    produce = produce_request("mail", codec=1, records=record)
    look_up_time = struct.pack(">i", -1) + array([text("mail") + array([struct.pack(">iq", 0, 1)])])
    clients = [BareClient(nodes.broker_ports[1]) for _ in range(4)]
    before = peak_mib(nodes)
    require(clients[0].error(0, 3, produce, -22) == 0, "the batch is refused")
    alone = peak_mib(nodes) - before
    for requests in ([(0, 3, produce)] * 4, [(0, 3, produce)] + [(2, 1, look_up_time)] * 3):
        for client, request in zip(clients, requests, strict=True):
            client.send(*request)
        for client in clients:
            client.receive()
        together = peak_mib(nodes) - before
        require(together < 2 * alone, f"one batch takes {alone} MiB, and four take {together} (API {requests[-1][0]})")


def waiting_requests(nodes: Single) -> None:
    nodes.wrapper = CAP
    usual = nodes.restart({"group.initial.rebalance.delay.ms": 100_000})
    # A protocol weighs as much as the names around it.
    protocols = array(text(f"p{number}") + sized(b"") for number in range(500))
    clients = [BareClient(nodes.broker_ports[1]) for _ in range(8)]
    for client in clients:
        client.send(11, 1, text("g" * 30_000) + struct.pack(">iih", 100_000, 100_000, 0) + text("any") + protocols)
    nodes.await_problem("limit_reached", "waiting requests", "give the node more memory")
    wait_until("a usual client is served", lambda: usual.produce("mail") == usual.commit("usual", "mail") == 0)


def field(number: int, value: bytes) -> bytes:
    size = len(value)
    return bytes([number << 3 | 2, size & 127 | 128, size >> 7 & 127 | 128, size >> 14]) + value


def large_calls(nodes: Single) -> None:
    """The calls wait, because the second voter never starts."""
    nodes.wrapper = CAP
    nodes.controller_ports[2] = nodes.client_port
    nodes.format(1)
    nodes.start(1)

    def listens() -> bool:
        with suppress(ConnectionError), open_calls(nodes.controller_ports[1]):
            return True
        return False

    wait_until("the node runs", lambda: "event=no_leader" in nodes.log(1) and listens())
    with open_calls(nodes.controller_ports[1]) as connection:
        names = b"".join(field(1, f"{number:0200}".encode()) for number in range(2000))
        connection.sendall(call("DeleteTopics", names) * 8)
        wait_until("a call is refused", lambda: b"too many large calls" in connection.recv(1000), NOTICE_S)


def unread_responses(nodes: Single) -> None:
    nodes.wrapper = CAP
    nodes.restart({})
    key = "leader.replication.throttled.replicas"
    nodes.tool("configs", "--alter", "--topic", "mail", "--add-config", f"{key}=0:{1:028000}")
    resource = field(1, field(1, b"\10\2" + field(2, b"mail")) + field(2, key.encode()))
    watch = select.poll()
    connections = [open_calls(nodes.controller_ports[1]) for _ in range(6)]
    for connection in connections:
        connection.sendall(call("DescribeConfigs", resource * 250))  # for a response of 14 MB
        connection.recv(1)
        watch.register(connection, select.POLLRDHUP)

    def is_one_closed() -> bool:
        for connection in connections:
            with suppress(ConnectionError):
                connection.sendall(sized(b"\5"))  # a ping
        return bool(watch.poll(0))

    wait_until("a caller is disconnected", is_one_closed, 12)  # a silent connection would close after 15 s
    nodes.await_health()


if __name__ == "__main__":
    run_cases(sys.argv[1], [decompression, waiting_requests, large_calls, unread_responses], sys.argv[2:])
