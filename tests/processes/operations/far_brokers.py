"""Tests that three real brokers on long and narrow links keep their ISRs under load.

    far_brokers.py PROGRAM SECONDS ROUND_TRIP_MS...

Relays delay the bytes between the nodes, and limit each connection: those of broker 3 to 10 Mbit/s, and the others to
100. The nodes have default settings.
"""

import random
import sys
import time

from confluent_kafka import Producer
from links import FarRelay, LinkedNodes
from monitoring import metrics
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

PARTITIONS = 6


class FarNodes(LinkedNodes):
    relay = FarRelay


def write(nodes: Nodes, seconds: float) -> int:
    """Writes 50 small records per second, and 900 kB to each partition every five seconds. Returns how many."""
    producer = Producer({"bootstrap.servers": nodes.servers, "acks": "all", "linger.ms": 0})
    errors: list[object] = []
    choices = random.Random(1)
    for step in range(int(50 * seconds)):
        large = [(900_000, partition) for partition in range(PARTITIONS) if step % 250 == 150]
        for size, partition in [(100, choices.randrange(PARTITIONS)), *large]:
            producer.produce("far", bytes(size), partition=partition, on_delivery=lambda error, _: errors.append(error))
        time.sleep(0.02)
    require(producer.flush(TIMEOUT_S) == 0 and not any(errors), f"writes failed: {set(map(str, errors))}")
    return len(errors)


def silence_timeout(nodes: Nodes, node: int) -> float:
    return float(metrics(nodes, node).partition("\nquorate_quorum_silence_timeout_seconds ")[2].split()[0])


def run(nodes: Nodes, seconds: float) -> None:
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_ready()
    nodes.create_topic("far", PARTITIONS)
    count = write(nodes, seconds)
    changes = [line for node in IDS for line in nodes.log(node).splitlines() if "event=partitions_changed" in line]
    require(not changes, f"{len(changes)} changes of leaders or ISRs, such as {changes[:1]}")
    wait_until("a follower's metric shows a timeout between its bounds",
               lambda: 0.15 <= silence_timeout(nodes, nodes.leader() % len(IDS) + 1) <= 6, 20)
    print(f"{count} writes at {FarRelay.round_trip_s * 1000:.0f} ms", flush=True)


if __name__ == "__main__":
    for millis in sys.argv[3:]:
        FarRelay.round_trip_s = float(millis) / 1000
        with three_nodes(sys.argv[1], {"quorate.http.listener": "127.0.0.1:0"}, FarNodes) as cluster:
            run(cluster, float(sys.argv[2]))
