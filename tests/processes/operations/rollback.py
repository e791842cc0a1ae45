"""Upgrades a cluster of 1.1 under load, rolls it back while quorate.version is held, and upgrades it for good.

    rollback.py PROGRAM OLD_PROGRAM

tests/release/rolling_update.sh builds OLD_PROGRAM. No acknowledged record or topic may be lost, and no node may
halt. Snapshots are frequent, so each release loads those of the other.
"""

import sys

from bare_calls import finalized_level
from levels import LAST_RELEASE, NEWEST
from load import Load, steady_load
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

NEW, OLD = sys.argv[1:3]
OLD_LEVEL = LAST_RELEASE.version
NEW_LEVEL = NEWEST.version
RATE = 200
SETTINGS: dict[str, object] = {
    "metadata.log.max.record.bytes.between.snapshots": 4000,
    "broker.heartbeat.interval.ms": 300,
    "broker.session.timeout.ms": 3000,
}
HELD = SETTINGS | {"quorate.version.max": OLD_LEVEL}


class Operator:
    def __init__(self, nodes: Nodes, load: Load) -> None:
        self.nodes, self.load = nodes, load
        self.topics = {"orders"}

    def check(self) -> None:
        """Waits until the cluster is healthy, writes records and metadata, and looks for all topics on each node."""
        self.nodes.wait_until_ready()
        self.nodes.tool("health", "--wait", int(TIMEOUT_S / 2))
        self.load.wait_for(RATE // 4)
        topic = f"step-{len(self.topics)}"
        self.nodes.create_topic(topic, 1)
        self.topics.add(topic)
        wait_until("every node lists every topic", lambda: all(self.topics <= self.nodes.topics(node) for node in IDS))

    def install(self, node: int, program: str, settings: dict[str, object]) -> None:
        (self.nodes.kill if node == 2 else self.nodes.stop)(node)  # an update must also work after a crash
        self.load.wait_for(RATE // 4)
        self.nodes.programs[node], self.nodes.settings[node] = program, settings
        self.nodes.start(node)
        self.check()

    def replace_disk(self, node: int, leader: int) -> None:
        self.nodes.tool("metadata-quorum", "transfer-leadership", "--to", leader)
        self.nodes.wipe(node)
        self.nodes.format(node)
        self.nodes.start(node)
        wait_until(f"node {node} votes again", lambda: self.nodes.votes(node))
        self.check()

    def kill_all(self) -> None:
        self.nodes.kill(*IDS)
        self.nodes.start(*IDS)
        self.check()


def level(nodes: Nodes) -> int:
    return max(finalized_level(port, "quorate.version") for port in nodes.broker_ports.values())


def main() -> None:
    with three_nodes(NEW, SETTINGS) as nodes:
        nodes.programs = dict.fromkeys(IDS, OLD)
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        wait_until(f"quorate.version is {OLD_LEVEL}", lambda: level(nodes) == OLD_LEVEL)
        nodes.create_topic("orders", 6)
        with steady_load(nodes, "orders", RATE) as load:
            operator = Operator(nodes, load)
            operator.check()
            print("Upgrading, with the level held", flush=True)
            operator.install(1, NEW, HELD)
            # Each release refills an empty disk of the other.
            operator.replace_disk(2, leader=1)
            operator.replace_disk(1, leader=3)
            for node in (2, 3):
                operator.install(node, NEW, HELD)
            operator.kill_all()
            require(level(nodes) == OLD_LEVEL, "quorate.version rose although it was held")

            print("Rolling back", flush=True)
            for node in IDS:
                operator.install(node, OLD, HELD)
            operator.kill_all()

            print("Upgrading for good", flush=True)
            for node in IDS:
                require(level(nodes) == OLD_LEVEL, "quorate.version rose while a node still ran the old release")
                operator.install(node, NEW, SETTINGS)
            wait_until(f"quorate.version is {NEW_LEVEL}", lambda: level(nodes) == NEW_LEVEL)
            operator.kill_all()
            print(load.finish())
        for event in ("halt", "history_conflict"):
            require(not nodes.any_log_has(f"event={event} "), f"a node logged event={event}")


if __name__ == "__main__":
    main()
