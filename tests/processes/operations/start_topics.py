"""Starts containers with KAFKA_CREATE_TOPICS, while a client already asks for a topic that lacks its brokers.

    start_topics.py QUORATE
"""

import sys

from confluent_kafka import Producer
from containers import Containers
from nodes import IDS, TIMEOUT_S, require, three_nodes, wait_until

TOPICS = "orders:4:3,prices:2:1:compact,wrong:1:1:never"


def main() -> None:
    with three_nodes(sys.argv[1], {"create.topics": TOPICS}, Containers) as nodes:
        nodes.configure({"controller.quorum.voters": f"1@{nodes.addresses[1]}"})
        for node in IDS[1:]:
            nodes.configure({"process.roles": "broker",
                             "listeners": f"PLAINTEXT://127.0.0.1:{nodes.broker_ports[node]}"}, (node,))
        nodes.start(1)
        wait_until("the node has started", lambda: "Kafka Server started" in nodes.log(1))
        require(nodes.topics(1) == {"prices"}, f"the node has started with {nodes.topics(1)}")
        require("orders can't be created yet" in nodes.log(1), "the node doesn't say what it waits for")
        require("wrong can't be created: " in nodes.log(1), "the node doesn't name the refused topic")

        client = Producer({"bootstrap.servers": f"127.0.0.1:{nodes.broker_ports[1]}", "log_level": 0})
        for topic in ("orders", "other"):
            client.list_topics(topic, TIMEOUT_S)
        wait_until("the client has created its own topic", lambda: "other" in nodes.topics(1))
        require("orders" not in nodes.topics(1), "the client has created orders with the defaults")

        nodes.start(*IDS[1:])
        wait_until("orders exists", lambda: "orders" in nodes.topics(1))
        nodes.wait_until_ready()
        wanted = {"orders": "PartitionCount: 4\tReplicationFactor: 3", "prices": "cleanup.policy=compact"}
        for topic, words in wanted.items():
            described = nodes.tool("topics", "--describe", "--topic", topic)
            require(words in described, f"{topic} lacks its settings: {described}")


if __name__ == "__main__":
    main()
