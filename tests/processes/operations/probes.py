"""Tests /health/ready and /health/in-sync, by which an orchestrator routes clients and paces a rolling restart.

    probes.py PROGRAM
"""

import signal
import sys

from containers import QUICK, Containers
from nodes import IDS, free_ports, require, three_nodes, wait_until

OWN = "/health/in-sync?scope=node"


def await_response(nodes: Containers, node: int, path: str, status: int, text: str = "") -> None:
    def responds() -> bool:
        response = nodes.get(node, path)
        return response[0] == status and text in response[1]

    wait_until(f"{path} of node {node} responds with {status} '{text}'", responds, 30)


def fenced_broker(nodes: Containers) -> None:
    """The controller misses the broker's heartbeats, and no response tells the broker so."""
    (nodes.http_ports[4],), (nodes.broker_ports[4],) = free_ports(1), free_ports(1)
    nodes.programs[4] = nodes.program
    nodes.settings[4] = {"broker.heartbeat.interval.ms": 600_000, "broker.session.timeout.ms": 1_200_000}
    nodes.start(4)
    nodes.wait_until_ready()
    await_response(nodes, 4, "/health/ready", 503, "fenced")
    nodes.kill(4)


def cut_off_broker(nodes: Containers) -> None:
    """The broker's heartbeats fail while it still believes in the quorum's leader."""
    nodes.settings[4] = QUICK | {"controller.quorum.fetch.timeout.ms": 60_000, "quorate.quorum.silence.min.ms": 60_000}
    nodes.start(4)
    nodes.await_ready(4)
    for node in IDS:
        nodes.processes[node].send_signal(signal.SIGSTOP)
    await_response(nodes, 4, "/health/ready", 503, "heartbeat fails")
    require(nodes.get(4, OWN)[0] == 503, "a cut-off broker claims to be in sync")
    for node in IDS:
        nodes.processes[node].send_signal(signal.SIGCONT)
    nodes.stop(4)
    nodes.settings[4] = dict(QUICK)
    nodes.start(4)
    nodes.await_ready(*IDS, 4)


def stopped_node(nodes: Containers) -> None:
    """A stopped node holds the restart up, but takes no other node out of service, even with an offline partition."""
    nodes.tool("topics", "--create", "--topic", "lonely", "--replica-assignment", "3")
    for node in IDS:
        await_response(nodes, node, "/health/in-sync", 200)
    nodes.stop(3)
    for node in (1, 2):
        await_response(nodes, node, "/health/in-sync", 503, "voter 3")
        await_response(nodes, node, OWN, 200)
        nodes.await_ready(node)
    nodes.start(3)
    await_response(nodes, 1, "/health/in-sync", 200)
    require(nodes.get(1, "/health/in-sync?scope=all")[0] == 400, "an unknown scope is accepted")


def frozen_voter(nodes: Containers) -> None:
    """The first check after a voter's last sign of life already misses it."""
    leader = next(node for node in IDS if nodes.metric(node, "controller_active") == 1)
    frozen = nodes.processes[next(node for node in IDS if node != leader)]
    frozen.send_signal(signal.SIGSTOP)
    await_response(nodes, leader, OWN, 200)  # by now, the leader has read the voter's last message
    require(nodes.get(leader, "/health/in-sync")[0] == 503, "the next node may stop beside a frozen voter")
    frozen.send_signal(signal.SIGCONT)
    await_response(nodes, leader, "/health/in-sync", 200)


def stuck_replica(nodes: Containers) -> None:
    """Node 4's replica can't catch up, because a throttle allows a byte per second."""
    nodes.tool("topics", "--create", "--topic", "mail", "--replica-assignment", "1:2:4", "--config",
               "min.insync.replicas=2", "--config", "leader.replication.throttled.replicas=*")
    nodes.stop(4)
    throttle = ("--alter", "--entity-type", "brokers", "--entity-default")
    nodes.tool("configs", *throttle, "--add-config", "leader.replication.throttled.rate=1")
    records = nodes.folder / "records"
    records.write_text(("x" * 1000 + "\n") * 5000)
    nodes.run("kcat", "-P", "-l", "-b", nodes.servers, "-t", "mail", records)
    nodes.start(4)
    nodes.await_ready(*IDS, 4)
    await_response(nodes, 4, OWN, 503, "replica of mail-0")
    await_response(nodes, 1, "/health/in-sync", 503, "mail-0 has no spare replica without broker 4")
    await_response(nodes, 1, OWN, 200)
    nodes.tool("configs", *throttle, "--delete-config", "leader.replication.throttled.rate")
    await_response(nodes, 4, "/health/in-sync", 200)


def full_disk(nodes: Containers) -> None:
    """An idle broker with a full disk stays in every ISR, but can't stand in for a node that stops."""
    for settings, status, text in (({"quorate.data.reserve.bytes": 1 << 60}, 503, "reserve"), ({}, 200, "")):
        nodes.stop(4)
        nodes.settings[4] = QUICK | settings
        nodes.start(4)
        await_response(nodes, 1, "/health/in-sync", status, text)


def lingering_broker(nodes: Containers) -> None:
    """After its hand-over, the broker is no longer ready, but still names the new leader."""
    nodes.stop(4)
    nodes.options = ["--shutdown-linger-ms", "600000", "--shutdown-timeout-ms", "3600000"]
    nodes.start(4)
    nodes.await_ready(4)
    nodes.tool("topics", "--create", "--topic", "moving", "--replica-assignment", "4:1")
    nodes.processes[4].terminate()
    await_response(nodes, 4, "/health/ready", 503, "ShuttingDown")
    wait_until("the lingering broker names the new leader", lambda: "partition 0, leader 1," in nodes.run(
        "kcat", "-L", "-b", f"127.0.0.1:{nodes.broker_ports[4]}", "-t", "moving"))
    nodes.require_running(4)


if __name__ == "__main__":
    with three_nodes(sys.argv[1], {}, Containers) as cluster:
        cluster.start(*IDS)
        cluster.await_ready(*IDS)
        for check in (fenced_broker, cut_off_broker, stopped_node, frozen_voter, stuck_replica, full_disk,
                      lingering_broker):
            check(cluster)
            print(f"{check.__name__} passed", flush=True)
