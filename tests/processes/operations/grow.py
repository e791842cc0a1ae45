"""Grows and shrinks a cluster under load, and kills nodes along the way. No record may be lost or duplicated.

    grow.py PROGRAM [ROUNDS]

The first round adds a fourth broker, rebalances, decommissions broker 1 and raises a replication factor. Each further
round decommissions one broker (1, then 2, and so on), cancels the decommissioning, and rebalances again.
"""

import json
import subprocess
import sys
import time
from collections import Counter

from confluent_kafka import Producer
from load import Load, steady_load
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

RATE = 300
NEWCOMER = 4
STILL = 1  # a replication throttle, in bytes per second, so low that no reassignment completes
FAST = 10_000_000
ARCHIVE_RECORDS = 100
RECORD_BYTES = 5000


def replicas(nodes: Nodes, topic: str) -> list[list[int]]:
    (described,) = json.loads(nodes.tool("topics", "--describe", "--topic", topic, "--output", "json"))["topics"]
    return [partition["replicas"] for partition in described["partitions"]]


def is_moving(nodes: Nodes) -> bool:
    return "adding" in nodes.tool("reassign-partitions", "--list")


def command(nodes: Nodes, *words: object) -> list[str]:
    return [nodes.program, *map(str, words), "--bootstrap-server", nodes.servers]


def cluster(nodes: Nodes, *words: object) -> str:
    return nodes.run(*command(nodes, "cluster", *words))


def begin(nodes: Nodes, *words: object) -> subprocess.Popen[str]:
    """Starts a command in the background, with a throttle so low that its moves can't complete."""
    process = subprocess.Popen(command(nodes, *words, "--throttle", STILL), stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True)
    nodes.commands.append(process)
    wait_until("the moves have started", lambda: process.poll() is not None or is_moving(nodes))
    if process.poll() is not None:
        sys.exit(f"FAILED: {words} ended early: {process.communicate()[0]}")
    return process


def restart(nodes: Nodes, load: Load, *ids: int) -> None:
    nodes.kill(*ids)
    nodes.start(*ids)
    nodes.wait_until_ready()
    load.wait_for(RATE // 4)


def fill_archive(nodes: Nodes) -> None:
    """Creates and fills the topic "archive". Its only replica is on broker 1, and it has min.insync.replicas=2."""
    nodes.tool("topics", "--create", "--topic", "archive", "--replica-assignment", 1,
               "--config", "min.insync.replicas=2")
    producer = Producer({"bootstrap.servers": nodes.servers, "batch.num.messages": 1, "enable.idempotence": True})
    for _ in range(ARCHIVE_RECORDS):
        producer.produce("archive", bytes(RECORD_BYTES))
    require(producer.flush(TIMEOUT_S) == 0, "the writes to the topic 'archive' timed out")


def check_throttles(nodes: Nodes) -> None:
    """Checks that a reassignment is slowed down by the leader throttle alone, and by the follower throttle alone."""
    size = ARCHIVE_RECORDS * RECORD_BYTES
    for side, target in (("leader", 2), ("follower", 3)):
        key = f"{side}.replication.throttled"
        nodes.tool("configs", "--alter", "--broker-defaults", "--add-config", f"{key}.rate={size}")
        nodes.tool("configs", "--alter", "--topic", "archive", "--add-config", f"{key}.replicas=*")
        plan = nodes.folder / "plan.json"
        move = {"topic": "archive", "partition": 0, "replicas": [target], "log_dirs": [str(nodes.data(target))]}
        plan.write_text(json.dumps({"partitions": [move]}))
        began = time.monotonic()
        nodes.tool("reassign-partitions", "--execute", "--reassignment-json-file", plan)
        verify = ("reassign-partitions", "--verify", "--reassignment-json-file", plan)
        wait_until("archive-0 has moved", lambda verify=verify: "is completed" in nodes.tool(*verify))
        took = time.monotonic() - began
        print(f"moving {size} bytes with a {side} throttle of {size} bytes/s took {took:.2f} s")
        require(took > 0.6, f"the move was too fast: with the {side} throttle it should take about 1 s")
        nodes.tool("configs", "--alter", "--broker-defaults", "--delete-config", f"{key}.rate")


def check_cancellation(nodes: Nodes) -> None:
    topics = nodes.folder / "topics.json"
    topics.write_text('{"version": 1, "topics": [{"topic": "archive"}]}')
    plan = nodes.folder / "plan.json"
    proposal = nodes.tool("reassign-partitions", "--generate", "--topics-to-move-json-file", topics, "--broker-list", 4)
    plan.write_text(proposal.splitlines()[-1])
    nodes.tool("reassign-partitions", "--execute", "--reassignment-json-file", plan, "--throttle", STILL)
    listed = nodes.tool("reassign-partitions", "--list")
    require("archive-0: replicas: 4,3. adding: 4. removing: 3." in listed, listed)
    described = nodes.tool("topics", "--describe", "--topic", "archive")
    require("ReplicationFactor: 1" in described and "Adding Replicas: 4\tRemoving Replicas: 3" in described, described)
    missing = nodes.tool("topics", "--describe", "--topic", "archive", "--under-replicated-partitions")
    require(not missing, f"the partition is wrongly listed as under-replicated while a replica is added: {missing}")
    nodes.tool("reassign-partitions", "--cancel", "--reassignment-json-file", plan)
    require(replicas(nodes, "archive") == [[3]], "the cancelled move has changed the replicas")
    require(nodes.any_log_has("event=reassignment_cancelled topic=archive"), "no node logged the cancellation")


def rebalance(nodes: Nodes, load: Load) -> None:
    """Starts a rebalance, kills the command and a broker halfway through, and then runs the command again."""
    before = replicas(nodes, "orders")
    require("Would reassign" in cluster(nodes, "rebalance", "--dry-run"), "the dry run proposed no moves")
    require(replicas(nodes, "orders") == before, "a dry run has moved replicas")
    begin(nodes, "cluster", "rebalance").kill()
    restart(nodes, load, NEWCOMER)
    print(cluster(nodes, "rebalance", "--throttle", FAST), end="")
    counts = Counter(broker for partition in replicas(nodes, "orders") for broker in partition)
    require(len(counts) == 4 and max(counts.values()) - min(counts.values()) <= 2,
            f"the replica counts per broker are uneven after the rebalance: {counts}")
    require("No partition needs to move" in cluster(nodes, "rebalance"), "a second rebalance wrongly found moves")


def decommission(nodes: Nodes, load: Load, broker: int) -> None:
    """Decommissions a broker. The running command must survive a kill and restart of all nodes."""
    process = begin(nodes, "brokers", "decommission", broker)
    restart(nodes, load, *nodes.processes)
    nodes.tool("brokers", "decommission", broker, "--throttle", FAST)
    output = process.communicate(timeout=TIMEOUT_S)[0]
    require(process.returncode == 0 and "partitions moved" in output, output)
    require(all(broker not in partition for partition in replicas(nodes, "orders")),
            f"broker {broker} still has replicas after it was decommissioned")
    require("throttled" not in nodes.tool("configs", "--describe", "--topic", "orders"),
            "the decommissioning left a throttle on the topic 'orders'")


def raise_replication_factor(nodes: Nodes, load: Load) -> None:
    """Raises the replication factor from 1 to 3. The partition must accept acks=all writes during the copy."""
    words = ("topics", "--alter", "--topic", "archive", "--replication-factor", 3)
    begin(nodes, *words).kill()
    errors: list[object] = []
    producer = Producer({"bootstrap.servers": nodes.servers, "enable.idempotence": True, "log_level": 0})
    producer.produce("archive", b"last", on_delivery=lambda error, _: errors.append(error))
    require(producer.flush(TIMEOUT_S) == 0 and errors == [None],
            f"a write failed while the replication factor was being raised: {errors}")
    restart(nodes, load, replicas(nodes, "archive")[0][0])
    print(nodes.tool(*words, "--throttle", FAST), end="")
    require(sorted(replicas(nodes, "archive")[0]) == [2, 3, 4],
            "the replicas of archive-0 are not on brokers 2, 3 and 4 (broker 1 is decommissioned)")
    end = nodes.tool("get-offsets", "--topic", "archive").strip()
    require(end == f"archive:0:{ARCHIVE_RECORDS + 1}", f"expected the end offset {ARCHIVE_RECORDS + 1}, but got {end}")


def check_unregister_warns(nodes: Nodes) -> None:
    nodes.stop(NEWCOMER)
    result = subprocess.run(command(nodes, "cluster", "unregister", "--id", NEWCOMER), capture_output=True, text=True,
                            timeout=TIMEOUT_S, check=False)
    require(result.returncode == 0 and "strands" in result.stderr and "archive-0" in result.stderr, result.stderr)


def main() -> None:
    rounds = int(sys.argv[2]) if len(sys.argv) > 2 else 1
    with three_nodes(sys.argv[1], {"offsets.topic.num.partitions": 1}) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        nodes.create_topic("orders", 8)
        fill_archive(nodes)
        with steady_load(nodes, "orders", RATE) as load:
            check_throttles(nodes)
            nodes.add_broker(NEWCOMER)
            check_cancellation(nodes)
            rebalance(nodes, load)
            for extra in range(rounds - 1):
                broker = 1 + extra % NEWCOMER
                decommission(nodes, load, broker)
                nodes.tool("brokers", "decommission", broker, "--cancel")
                rebalance(nodes, load)
            decommission(nodes, load, 1)
            raise_replication_factor(nodes, load)
            wait_until("broker 1 has deleted its replicas",
                       lambda: "orders-" not in nodes.tool("log-dirs", "--describe", "--broker-list", 1))
            load.wait_for(RATE // 4)
            print(load.finish())
        check_unregister_warns(nodes)
        require(not nodes.any_log_has("event=halt "), "a node halted")


if __name__ == "__main__":
    main()
