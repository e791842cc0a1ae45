"""Upgrades a cluster of release 0.2 node by node under load, and requires that no acknowledged record is lost.
Until the last node is upgraded, transactions must be refused with an error that names the cause. Then they must work.

    upgrade.py PROGRAM [PROGRAM_OF_0_2]

tests/release/rolling_update.sh builds PROGRAM_OF_0_2. Without that argument, the test simulates the old nodes: they run
PROGRAM with the setting quorate.version.max, which caps the feature level (quorate.version) at that of release 0.2.
"""

import sys
from contextlib import suppress

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from load import Load, steady_load
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

LAST_LEVEL = 2
RAISED = f"event=quorate_version_raised level={LAST_LEVEL + 1}"
TRANSACTIONS_ON = "event=quorate_version_raised level=4"
RATE = 500


def install_last_release(nodes: Nodes, node: int) -> None:
    if len(sys.argv) > 2:
        nodes.programs[node] = sys.argv[2]
    else:
        nodes.settings[node] = {"quorate.version.max": LAST_LEVEL}


def install_this_release(nodes: Nodes, node: int) -> None:
    nodes.programs[node] = nodes.program
    nodes.settings[node] = {}


def restart(nodes: Nodes, load: Load, node: int, gracefully: bool, is_last: bool = False) -> None:
    (nodes.stop if gracefully else nodes.kill)(node)
    load.wait_for(RATE // 2)
    # Until the upgrade is complete, an upgraded node must refuse a transactional producer. A node of release 0.2 would
    # leave the producer waiting instead. So the check runs while the last old node is down and can't be reached.
    #
    # This check needs real old nodes. A simulated old node caps the feature level only while it is the active
    # controller. Once the last one is down, the level may rise and enable transactions.
    if is_last and len(sys.argv) > 2:
        require_refusal(nodes)
    nodes.start(node)
    nodes.wait_until_healthy()
    load.wait_for(RATE // 2)


def transactional_producer(server: str) -> Producer:
    producer = Producer({"bootstrap.servers": server, "transactional.id": "payer", "log_level": 0,
                         "transaction.timeout.ms": 900_000, "reconnect.backoff.max.ms": 100})
    producer.init_transactions(TIMEOUT_S)
    return producer


def await_transactions(nodes: Nodes) -> Producer:
    """Retries until a transactional producer starts. Brokers learn of the new feature level with a delay."""
    started: list[Producer] = []

    def starts() -> bool:
        with suppress(KafkaException):
            started.append(transactional_producer(nodes.servers))
        return bool(started)

    wait_until("a transactional producer starts", starts)
    return started[0]


def require_refusal(nodes: Nodes) -> None:
    try:
        transactional_producer(nodes.servers)
    except KafkaException as refusal:
        require(refusal.args[0].fatal() and "quorate.version" in str(refusal),
                f"the refusal isn't fatal, or doesn't name quorate.version: {refusal}")
    else:
        require(False, "a transactional producer wrongly starts before all nodes are upgraded")


def pay(producer: Producer, value: str) -> None:
    producer.begin_transaction()
    producer.produce("payments", value)
    require(producer.flush(TIMEOUT_S) == 0, f"{value} isn't delivered")


def payments(nodes: Nodes) -> list[str]:
    """Returns the committed values, up to and including the value "last"."""
    consumer = Consumer({"bootstrap.servers": nodes.servers, "group.id": "auditor", "enable.auto.commit": False})
    consumer.assign([TopicPartition("payments", 0, OFFSET_BEGINNING)])
    values: list[str] = []

    def has_last() -> bool:
        values.extend(message.value().decode() for message in consumer.consume(10, 0.1) if not message.error())
        return "last" in values

    wait_until("the last payment is read", has_last)
    consumer.close()
    return values


def main() -> None:
    with three_nodes(sys.argv[1], {}) as nodes:
        for node in IDS:
            install_last_release(nodes, node)
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        nodes.create_topic("orders", 6)
        nodes.create_topic("payments", 1)
        plain = Producer({"bootstrap.servers": nodes.servers, "enable.idempotence": True})
        plain.produce("payments", "old")
        require(plain.flush(TIMEOUT_S) == 0, "the first payment isn't delivered")
        del plain
        nodes.wait_until_healthy()
        with steady_load(nodes, "orders", RATE) as load:
            load.wait_for(RATE)
            if len(sys.argv) == 2:
                require_refusal(nodes)
            # A node can be downgraded as long as quorate.version hasn't risen.
            for install in (install_this_release, install_last_release):
                install(nodes, 1)
                restart(nodes, load, 1, gracefully=True)
            require(not nodes.any_log_has(RAISED), "quorate.version wrongly rose while nodes still ran release 0.2")
            for node in IDS:
                install_this_release(nodes, node)
                restart(nodes, load, node, gracefully=node != 2, is_last=node == IDS[-1])
            wait_until("quorate.version has risen", lambda: nodes.any_log_has(TRANSACTIONS_ON))
            producer = await_transactions(nodes)
            pay(producer, "committed")
            producer.commit_transaction(TIMEOUT_S)
            pay(producer, "aborted")
            producer.abort_transaction(TIMEOUT_S)
            pay(producer, "last")
            # The data directories now hold data from both releases. The nodes must recover all of it after a kill.
            nodes.kill(*IDS)
            nodes.start(*IDS)
            nodes.wait_until_healthy()
            load.wait_for(RATE // 2)
            producer.commit_transaction(TIMEOUT_S)
            require((paid := payments(nodes)) == ["old", "committed", "last"],
                    f"the consumer read the wrong payments: {paid}")
            print(load.finish())
        require(not nodes.any_log_has("event=halt "), "a node halted")


if __name__ == "__main__":
    main()
