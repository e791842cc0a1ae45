"""Checks that three real nodes refuse a user who has a login but no rights. These access checks need real sockets.

    ways_in.py PROGRAM

The other access checks are in secured.py, tests/cluster/auth/access*_test.cc and tests/service/secured_member_test.cc.
"""

import socket
import struct
import subprocess
import sys
import time

from bare_calls import call_grpc, connect, serves_kafka
from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
TOPIC = "payroll-2041"


def login(user: str) -> dict[str, object]:
    jaas = f'{PLAIN} username="{user}" password="{user}" user_node="node" user_eve="eve";'
    return {f"listener.name.{listener}.plain.sasl.jaas.config": jaas for listener in ("inner", "controller")}


def secure(nodes: Nodes) -> dict[int, int]:
    """Turns on SASL and ACLs, and adds a plaintext listener for User:ANONYMOUS. Returns that listener's ports."""
    ports = dict(zip(IDS, free_ports(len(IDS)), strict=True))
    for node in IDS:
        nodes.settings[node] |= login("node") | {
            "listeners": f"INNER://127.0.0.1:{nodes.broker_ports[node]},OPEN://127.0.0.1:{ports[node]},"
            f"CONTROLLER://127.0.0.1:{nodes.controller_ports[node]}",
            "listener.security.protocol.map": "INNER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,OPEN:PLAINTEXT",
            "inter.broker.listener.name": "INNER",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node",
        }
    (nodes.folder / "admin.properties").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        f'sasl.jaas.config={PLAIN} username="node" password="node";')
    return ports


def admin(nodes: Nodes, line: str) -> bool:
    command = [nodes.program, *line.split(), "--bootstrap-server", nodes.servers, "--command-config",
               str(nodes.folder / "admin.properties")]
    return subprocess.run(command, capture_output=True, timeout=TIMEOUT_S, check=False).returncode == 0


def join_without_rights(nodes: Nodes) -> None:
    """A broker with a valid login but without the ClusterAction permission gets none of the metadata log."""
    (nodes.broker_ports[4],) = free_ports(1)
    nodes.programs[4] = nodes.program
    nodes.settings[4] = nodes.settings[1] | login("eve") | {"listeners": f"INNER://127.0.0.1:{nodes.broker_ports[4]}"}
    nodes.format(4)
    nodes.start(4)
    line = ('principal="User:eve" host="127.0.0.1" operation=CLUSTER_ACTION resource=CLUSTER name="kafka-cluster" '
            "api=Peer")
    wait_until("every controller has refused broker 4", lambda: all(line in nodes.log(node) for node in IDS))

    def has_metadata() -> bool:
        return any(TOPIC.encode() in path.read_bytes() for path in nodes.data(4).rglob("*.log"))

    require(not has_metadata(), "broker 4 wrongly got the metadata without the ClusterAction permission")
    require(admin(nodes, "acls --add --allow-principal User:eve --operation ClusterAction --cluster"),
            "adding the ClusterAction ACL fails")
    wait_until("broker 4 uses its new permission to fetch the metadata", has_metadata)
    nodes.kill(4)


class Fetcher:
    """A client that sends Fetch version 7, and poses as a broker by using a broker's client id."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)

    def send(self, session: int, epoch: int, wait_ms: int) -> None:
        request = struct.pack(">hhih8s", 1, 7, 0, 8, b"broker-2")
        request += struct.pack(">iiiibii", -1, wait_ms, 1, 1 << 20, 0, session, epoch)
        request += struct.pack(f">ih{len(TOPIC)}siiqqii", 1, len(TOPIC), TOPIC.encode(), 1, 0, 0, -1, 1 << 20, 0)
        self.socket.sendall(struct.pack(">i", len(request)) + request)

    def receive(self) -> tuple[int, int]:
        """Returns the session's id and the partition's error."""
        (length,) = struct.unpack(">i", self.socket.recv(4, socket.MSG_WAITALL))
        response = b""
        while len(response) < length:
            response += self.socket.recv(length - len(response))
        session, topics = struct.unpack_from(">ii", response, 10)
        return session, struct.unpack_from(">h", response, 28 + len(TOPIC))[0] if topics else 0


def pipeline_without_rights(port: int) -> None:
    """A client that poses as a broker can't cut a long poll short.

    A real broker can: when it sends a second fetch, its first fetch returns at once. This client's first fetch must
    wait for the full 300 ms."""
    def error() -> int:
        fetcher.send(0, -1, 0)
        return fetcher.receive()[1]

    fetcher = Fetcher(port)
    with fetcher.socket:
        wait_until("a fetch succeeds, which needs the ACL and a partition leader", lambda: error() == 0)
        fetcher.send(0, 0, 0)
        session, _ = fetcher.receive()
        began = time.monotonic()
        fetcher.send(session, 1, 300)
        fetcher.send(session, 2, 0)
        fetcher.receive()
        require(time.monotonic() - began >= 0.29,
                "the first fetch returned too early: the client was treated as a broker")


def is_throttled(port: int) -> bool:
    """Using a broker's client id doesn't exempt a client from quotas."""
    with socket.create_connection(("127.0.0.1", port), TIMEOUT_S) as connection:
        connection.sendall(struct.pack(">ihhih8si", 22, 3, 3, 0, 8, b"broker-2", -1))  # Metadata
        return struct.unpack(">iii", connection.recv(12, socket.MSG_WAITALL))[2] > 0


def call_grpc_without_rights(nodes: Nodes, ports: dict[int, int]) -> None:
    """A plaintext client port serves gRPC admin calls, subject to ACLs, but no internal gRPC calls.

    A SASL port serves no gRPC at all."""
    for node in IDS:
        require(b"authorization failed" in (call_grpc(ports[node], "Admin/DescribeQuorum") or b""),
                "an anonymous gRPC call to DescribeQuorum doesn't fail authorization")
        for method in ("Controller/BrokerGone", "Peer/Exchange", "Kafka/Ask"):
            require(b"doesn't serve" in (call_grpc(ports[node], method) or b""),
                    f"a client port doesn't refuse the internal method {method}")
        for port in (nodes.broker_ports[node], nodes.controller_ports[node]):
            require(call_grpc(port, "Admin/DescribeCluster") is None, "a SASL port wrongly serves gRPC")


def main() -> None:
    with three_nodes(sys.argv[1], {"broker.heartbeat.interval.ms": 100}) as nodes:
        ports = secure(nodes)
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        for line in (f"topics --create --if-not-exists --topic {TOPIC} --replica-assignment 1",
                     "acls --add --allow-principal User:ANONYMOUS --allow-host 127.0.0.1 "
                     f"--operation Read --topic {TOPIC}"):
            wait_until(f"`{line}` succeeds", lambda line=line: admin(nodes, line))
        call_grpc_without_rights(nodes, ports)
        pipeline_without_rights(ports[1])
        for line in ("acls --add --allow-principal User:ANONYMOUS --operation ClusterAction --cluster",
                     "configs --alter --entity-type users --entity-name ANONYMOUS "
                     "--add-config request_percentage=0.000001"):
            require(admin(nodes, line), line)
        wait_until("the client is throttled", lambda: is_throttled(ports[1]))
        line = "configs --alter --entity-type ips --entity-default --add-config connection_creation_rate=1"
        require(admin(nodes, line), line)
        wait_until("the connection rate limit makes the broker drop a connection",
                   lambda: not all(serves_kafka(connect(ports[1])) for _ in range(30)))
        join_without_rights(nodes)  # the rate limit doesn't apply to the listeners between nodes
    print("ok")


if __name__ == "__main__":
    main()
