"""Grows a cluster with the default settings from one broker to three. Its topics must follow, and survive a lost disk.

    default_replicas.py PROGRAM
"""

import json
import subprocess
import sys

from nodes import TIMEOUT_S, Nodes, require, three_nodes, wait_until

RECORDS = [f"order-{number}" for number in range(100)]
NO_ROOM = {"quorate.data.reserve.bytes": 1 << 60}


class OneController(Nodes):
    """Node 1 is the only controller, so that the cluster runs with any number of brokers."""

    def config(self, node: int) -> dict[str, object]:
        config = super().config(node) | {"controller.quorum.voters": f"1@127.0.0.1:{self.controller_ports[1]}"}
        if node == 1:
            return config
        return config | {"process.roles": "broker", "listeners": f"PLAINTEXT://127.0.0.1:{self.broker_ports[node]}"}


def attempt(nodes: Nodes, *words: object, lines: str = "") -> subprocess.CompletedProcess[str]:
    command = [nodes.program, *map(str, words), "--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[1]}"]
    return subprocess.run(command, input=lines, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def produce(nodes: Nodes, records: list[str], timeout_ms: int = 60_000) -> bool:
    return attempt(nodes, "console-producer", "--topic", "orders", "--command-property", "acks=all",
                   "--command-property", f"delivery.timeout.ms={timeout_ms}", lines="\n".join(records)).returncode == 0


def in_sync(nodes: Nodes, topic: str) -> list[set[int]]:
    described = attempt(nodes, "topics", "--describe", "--topic", topic, "--output", "json")
    if described.returncode != 0:
        return []
    return [set(partition["isr"]) for partition in json.loads(described.stdout)["topics"][0]["partitions"]]


def await_copies(nodes: Nodes, topic: str, brokers: set[int]) -> None:
    wait_until(f"{topic} is on the brokers {brokers}",
               lambda: {*map(frozenset, in_sync(nodes, topic))} == {frozenset(brokers)})


def min_isr_is(nodes: Nodes, topic: str, value: int) -> bool:
    return f"  min.insync.replicas={value} " in nodes.tool("configs", "--describe", "--all", "--topic", topic)


def health_text(nodes: Nodes) -> str:
    """Returns the notices of a cluster that is healthy."""
    result = attempt(nodes, "health", "--wait", 60)
    require(result.returncode == 0, f"the cluster isn't healthy: {result.stdout}{result.stderr}")
    return result.stdout + result.stderr


def begin_with_an_old_topic(nodes: Nodes) -> None:
    nodes.format(1, 2, 3)
    nodes.settings[1]["quorate.version.max"] = 12
    nodes.start(1)
    wait_until("the topic is created", lambda: attempt(nodes, "topics", "--create", "--topic", "old").returncode == 0)
    nodes.stop(1)
    del nodes.settings[1]["quorate.version.max"]
    nodes.start(1)
    wait_until("the level has risen", lambda: any(
        "quorate.version" in line and "FinalizedVersionLevel: 12" not in line
        for line in attempt(nodes, "features", "describe").stdout.splitlines()))
    require("only one copy" not in health_text(nodes), "a single broker reports single copies")


def grow(nodes: Nodes) -> None:
    require(produce(nodes, RECORDS), "a single broker refuses acks=all")
    nodes.tool("topics", "--create", "--topic", "wide", "--partitions", 12)
    nodes.tool("topics", "--create", "--topic", "meant", "--replication-factor", 1)
    nodes.settings[2] |= NO_ROOM
    nodes.start(2)
    wait_until("broker 2 runs", lambda: "[server] ready after" in nodes.log(2))
    nodes.start(3)
    await_copies(nodes, "orders", {1, 3})
    await_copies(nodes, "wide", {1, 3})
    require(not nodes.tool("reassign-partitions", "--list").count("adding"), "a full disk was given a replica")
    require(min_isr_is(nodes, "orders", 1), "two replicas need both in sync")
    nodes.stop(2)
    nodes.settings[2] = {}
    nodes.start(2)
    await_copies(nodes, "orders", {1, 2, 3})
    await_copies(nodes, "wide", {1, 2, 3})
    require(min_isr_is(nodes, "orders", 2), "three replicas don't show a minimum of two")
    require(in_sync(nodes, "meant") == in_sync(nodes, "old") == [{1}], "a topic has grown unasked")


def end_the_notice(nodes: Nodes) -> None:
    require("the topic old has only one copy" in health_text(nodes), "the old topic isn't named, or not alone")
    nodes.tool("topics", "--alter", "--topic", "old", "--replication-factor", 1)
    wait_until("the notice has ended", lambda: "only one copy" not in health_text(nodes))


def refuse_the_last_replica(nodes: Nodes) -> None:
    nodes.stop(3, 2)
    await_copies(nodes, "orders", {1})
    require(not produce(nodes, ["alone"], timeout_ms=3000), "the last replica has acknowledged alone")
    listed = attempt(nodes, "topics", "--describe", "--under-min-isr-partitions").stdout
    require("orders" in listed and "meant" not in listed, f"the wrong partitions are below the minimum: {listed}")
    require("below min.insync.replicas" in attempt(nodes, "health").stdout, "health doesn't name the refusal")
    nodes.start(2, 3)
    await_copies(nodes, "orders", {1, 2, 3})


def lose_the_leaders_disk(nodes: Nodes) -> None:
    nodes.tool("topics", "--create", "--topic", "new", "--partitions", 3)
    await_copies(nodes, "new", {1, 2, 3})
    plan = nodes.folder / "plan.json"
    plan.write_text(json.dumps({"partitions": [{"topic": "orders", "partition": 0, "replicas": [2, 3, 1]}]}))
    nodes.tool("reassign-partitions", "--execute", "--reassignment-json-file", plan)
    nodes.tool("leader-election", "--election-type", "preferred", "--topic", "orders", "--partition", 0)
    nodes.wipe(2)
    nodes.format(2)
    nodes.start(2)
    read = attempt(nodes, "console-consumer", "--topic", "orders", "--from-beginning", "--max-messages", len(RECORDS))
    require(read.stdout.split() == RECORDS, f"records are lost: {read.stdout}{read.stderr}")


def wait_for_the_second_copy(nodes: Nodes) -> None:
    nodes.format(1, 2)
    nodes.start(1)
    wait_until("the topic is created", lambda: attempt(
        nodes, "topics", "--create", "--topic", "orders", "--config", "leader.replication.throttled.replicas=*",
        "--config", "follower.replication.throttled.replicas=*").returncode == 0)
    require(produce(nodes, ["x" * 100_000] * 50), "a single broker refuses acks=all")
    rates = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
    alter = ("--alter", "--entity-type", "brokers", "--entity-default")
    nodes.tool("configs", *alter, "--add-config", ",".join(f"{rate}=1" for rate in rates))
    nodes.start(2)
    wait_until("the copy has begun", lambda: "adding" in attempt(nodes, "reassign-partitions", "--list").stdout)
    wait_until("nothing but notices remain", lambda: attempt(nodes, "health").returncode == 0)
    result = attempt(nodes, "health", "--wait", 1)
    require(result.returncode == 1 and "healthy" not in result.stdout and "only one copy so far" in result.stderr,
            f"health doesn't wait for the second copy: {result.stdout}{result.stderr}")
    nodes.tool("health", "--wait", 60, "--fail-on", "error")
    nodes.tool("configs", *alter, "--delete-config", ",".join(rates))
    health_text(nodes)
    require(in_sync(nodes, "orders") == [{1, 2}], "health has passed before the second copy")


def main() -> None:
    with three_nodes(sys.argv[1], {}, OneController) as nodes:
        wait_for_the_second_copy(nodes)
    with three_nodes(sys.argv[1], {"offsets.topic.num.partitions": 1}, OneController) as nodes:
        begin_with_an_old_topic(nodes)
        grow(nodes)
        end_the_notice(nodes)
        refuse_the_last_replica(nodes)
        lose_the_leaders_disk(nodes)
        require(not nodes.any_log_has("event=halt "), "a node halted")


if __name__ == "__main__":
    main()
