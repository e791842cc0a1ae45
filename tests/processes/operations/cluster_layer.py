"""Uses nodes that link only quorate::cluster, as an operator and as Kafka's clients do.

    cluster_layer.py QUORATE PARTITIONED_WORKERS                   three such nodes: commands, health and status page
    cluster_layer.py QUORATE PARTITIONED_WORKERS JAVA_LIBRARIES    one of them beside two Kafka brokers
"""

import json
import subprocess
import sys
import urllib.request
from pathlib import Path

from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until

PARTITIONS = 12  # of the example's topic `jobs`


class Members(Nodes):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.http_ports = dict(zip(IDS, free_ports(len(IDS)), strict=True))

    def command(self, node: int) -> list[str]:
        return [self.programs[node], "--members", str(self.config(node)["controller.quorum.voters"]), "--id", str(node),
                "--dir", str(self.data(node)), "--port", str(self.broker_ports[node]),
                "--http", f"127.0.0.1:{self.http_ports[node]}"]

    def get(self, node: int, path: str) -> str:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{self.http_ports[node]}{path}", timeout=TIMEOUT_S) as response:
            return str(response.read().decode())


class Mixed(Nodes):
    def command(self, node: int) -> list[str]:
        is_broker = self.programs[node] == self.program
        return super().command(node) if is_broker else [self.programs[node], str(self.write_config(node))]


def attempt(nodes: Nodes, name: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    nodes.require_running()
    return subprocess.run([nodes.program, name, "--bootstrap-server", nodes.servers, *arguments], capture_output=True,
                          text=True, timeout=TIMEOUT_S, check=False)


def await_owners(nodes: Nodes, *owners: int) -> None:
    def have_equal_shares() -> bool:
        text = attempt(nodes, "topics", "--describe", "--topic", "jobs").stdout
        return all(text.count(f"Leader: {owner}\t") == PARTITIONS // len(owners) for owner in owners)

    wait_until(f"the nodes {owners} share the partitions", have_equal_shares)


def check_commands(nodes: Members) -> None:
    for command, expected in {
        "topics --list": "jobs",
        "configs --alter --topic jobs --add-config quorate.lease.ms=1500": "jobs",
        "configs --describe --topic jobs": "quorate.lease.ms=1500",
        "configs --describe --broker 2 --all": "node.id=2",
        "metadata-quorum describe --status": "LeaderId",
        "features describe": "quorate.version",
        "broker-api-versions": "(id: 3",
        "log-dirs --describe": '"broker":3',
        "reassign-partitions --list": "No partition reassignments",
        "transactions list": "TransactionalId",
    }.items():
        output = nodes.tool(*command.split())
        require(expected in output, f"`{command}` doesn't print `{expected}`: {output}")
    require(nodes.tool("consumer-groups", "--list").strip() == "", "a node without coordinators lists groups")
    refusal = attempt(nodes, "topics", "--create", "--topic", "orders")
    require(refusal.returncode != 0, "a Kafka topic was created, although no node can host it")


def alone(program: str, example: str) -> None:
    with three_nodes(program, {}, Members) as nodes:
        nodes.programs = dict.fromkeys(IDS, example)
        nodes.start(*IDS)
        await_owners(nodes, *IDS)
        wait_until("health passes", lambda: attempt(nodes, "health").returncode == 0)
        check_commands(nodes)
        require("<title>" in nodes.get(1, "/"), "there is no status page")
        require("quorate_shards_led" in nodes.get(1, "/metrics"), "the metrics lack the shards")
        nodes.get(1, "/health/ready")
        wait_until("the page shows no problem", lambda: not json.loads(nodes.get(1, "/status.json"))["problems"])

        # An operator may know only the addresses in `members`.
        nodes.servers = ",".join(f"127.0.0.1:{port}" for port in nodes.controller_ports.values())
        wait_until("health passes at the controllers", lambda: attempt(nodes, "health").returncode == 0)
        nodes.kill(3)
        await_owners(nodes, 1, 2)
        require("fenced" in attempt(nodes, "health").stdout, "health misses the dead node")
        wait_until("the page shows the dead node",
                   lambda: "fenced" in str(json.loads(nodes.get(1, "/status.json"))["problems"]))


def beside_kafka(program: str, example: str, libraries: str) -> None:
    with three_nodes(program, {}, Mixed) as nodes:
        def java(tool: str, *arguments: str) -> str:
            return nodes.run("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{libraries}/*",
                             f"org.apache.kafka.tools.{tool}", *arguments,
                             "--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[3]}")

        nodes.cluster_id = "partitioned-workers"
        for node in IDS:
            nodes.settings[node] = {"num.partitions": 5 if node == 3 else 1}
        nodes.format(*IDS)
        nodes.programs[3] = example
        nodes.start(*IDS)
        await_owners(nodes, 3)
        wait_until("a Kafka topic is created",
                   lambda: attempt(nodes, "topics", "--create", "--if-not-exists", "--topic", "probe").returncode == 0)
        described = java("TopicCommand", "--describe", "--topic", "jobs")
        require(described.count("Leader: 3\t") == PARTITIONS, f"kafka-topics doesn't show the owner: {described}")
        sent = java("ProducerPerformance", "--topic", "orders", "--num-records", "3", "--record-size", "1",
                    "--throughput", "-1", "--command-property", "enable.idempotence=true")
        offsets = nodes.tool("get-offsets", "--topic", "orders")
        require("orders:1:" not in offsets, "the topic was auto-created with the settings of the application's node")
        require("orders:0:3" in offsets, f"the producer has failed: {sent}")


if __name__ == "__main__":
    if sys.argv[3:]:
        beside_kafka(*sys.argv[1:])
    else:
        alone(*sys.argv[1:])
