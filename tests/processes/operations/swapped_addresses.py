"""For a moment, each node's address leads to another node, as with stale DNS. The cluster must heal by itself.

swapped_addresses.py PROGRAM [brokers|controllers [KEY=VALUE…]]
"""

import sys
import time

from confluent_kafka import Producer
from links import LinkedNodes, Relay
from nodes import IDS, TIMEOUT_S, require, three_nodes

STALE_S = 1.5


def swap(relays: list[Relay]) -> None:
    """The connections that are made during the swap stay open afterwards."""
    targets = [relay.target for relay in relays]
    for relay, target in zip(relays, targets[1:] + targets[:1], strict=True):
        relay.target = target
        relay.break_connections()
    time.sleep(STALE_S)
    for relay, target in zip(relays, targets, strict=True):
        relay.target = target


def require_replication(nodes: LinkedNodes) -> None:
    producer = Producer({"bootstrap.servers": nodes.servers, "acks": "all", "log_level": 0})
    errors = []
    for partition in range(len(IDS)):
        producer.produce("everywhere", "x", partition=partition, on_delivery=lambda error, _: errors.append(error))
    producer.flush(TIMEOUT_S)
    require(errors == [None] * len(IDS), f"not every write reached all replicas: {errors}")


def main() -> None:
    settings = {"broker.heartbeat.interval.ms": 100} | dict(word.split("=") for word in sys.argv[3:])
    with three_nodes(sys.argv[1], settings, LinkedNodes) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        nodes.tool("topics", "--create", "--topic", "everywhere", "--partitions", len(IDS), "--replication-factor", 3,
                   "--config", "min.insync.replicas=3")
        require_replication(nodes)
        relays = {"brokers": nodes.broker_relays, "controllers": nodes.controller_relays}
        for kind in sys.argv[2:3] or relays:
            swap(list(relays[kind].values()))
            require_replication(nodes)
            for node, port in nodes.broker_ports.items():
                nodes.run(nodes.program, "topics", "--bootstrap-server", f"127.0.0.1:{port}", "--create", "--topic",
                          f"{kind}-{node}")


if __name__ == "__main__":
    main()
