"""Tests that containers with empty volumes neither fork nor erase a cluster.

    empty_volumes.py PROGRAM [CASE…]
"""

import re
import signal
import sys
import time
from collections.abc import Callable
from functools import partial

from confluent_kafka.admin import AdminClient, ConfigResource
from containers import Containers
from links import NarrowRelay
from nodes import IDS, TIMEOUT_S, require, three_nodes, wait_until
from quorum_files import log_batches, snapshots, whole_snapshots

SEVERAL_ELECTIONS_S = 3.0
ALL_ANSWERS: dict[str, object] = {"quorate.quorum.founding": "all"}


def relay_controllers(nodes: Containers) -> list[NarrowRelay]:
    relays = [NarrowRelay(nodes.controller_ports[node]) for node in IDS]
    for node, relay in zip(IDS, relays, strict=True):
        nodes.addresses[node] = f"127.0.0.1:{relay.port}"
        nodes.settings[node]["advertised.listeners"] = (
            f"PLAINTEXT://127.0.0.1:{nodes.broker_ports[node]},CONTROLLER://127.0.0.1:{relay.port}")
    return relays


def require_never(nodes: Containers, what: str, happens: Callable[[], bool]) -> None:
    """Watches the nodes, under a supervisor, for as long as several elections take."""
    deadline = time.monotonic() + SEVERAL_ELECTIONS_S

    def is_over() -> bool:
        nodes.restart_exited()
        require(not happens(), what)
        return time.monotonic() > deadline

    wait_until("the watch is over", is_over)


def require_no_leader(nodes: Containers, *among: int) -> None:
    wait_until(f"nodes {among} run", lambda: all(nodes.get(node, "/health/live")[0] for node in among))
    require_never(nodes, f"one of the nodes {among} leads without the acknowledged metadata",
                  lambda: any(nodes.metric(node, "quorum_is_leader") for node in among))


def await_topic(nodes: Containers, topic: str, *at: int) -> None:
    nodes.await_ready(*at)
    wait_until(f"nodes {at} list {topic}", lambda: all(topic in nodes.topics(node) for node in at))


def await_conflict(nodes: Containers, node: int) -> None:
    def reports() -> bool:
        nodes.restart_exited()
        return "event=history_conflict" in nodes.log(node)

    wait_until(f"node {node} logs the conflict", reports)


def require_unhealthy(nodes: Containers, node: int) -> None:
    wait_until(f"health names the conflict at node {node}", lambda: "history_conflict" in nodes.health(node).stdout)


def mentions(nodes: Containers, node: int, word: bytes) -> bool:
    """Returns whether the node's metadata log or one of its snapshots contains the word."""
    return any(word in batch.content for batch in (*log_batches(nodes.data(node)), *whole_snapshots(nodes.data(node))))


def names_recovery(nodes: Containers, node: int) -> bool:
    return re.search("started empty.*member recover", nodes.log(node, nodes.log_offsets[node])) is not None


def found(nodes: Containers) -> None:
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    nodes.create_topic("orders", 1)
    await_topic(nodes, "orders", *IDS)


def pad_metadata(nodes: Containers, size: int) -> None:
    admin = AdminClient({"bootstrap.servers": nodes.servers, "log_level": 0})
    for number in range(size // 30_000):
        config = {"follower.replication.throttled.replicas": ",".join([f"{100 + number}:1"] * 5000)}
        for change in admin.alter_configs([ConfigResource("topic", "orders", config)]).values():
            change.result(TIMEOUT_S)


def restart_during_catch_up(nodes: Containers) -> None:
    """One node lags, a second gets its old directory id on an empty volume, and all restart while it catches up."""
    relays = relay_controllers(nodes)
    nodes.use_initial_controllers()
    found(nodes)
    nodes.stop(3)
    pad_metadata(nodes, 15_000_000)  # several times what a leader sends ahead
    nodes.tool("topics", "--create", "--topic", "acknowledged", "--replica-assignment", "1:2")
    nodes.kill(1)
    nodes.wipe(2)
    for relay in relays:
        relay.bytes_per_s = 3_000_000
    patient: dict[str, object] = {"controller.quorum.fetch.timeout.ms": 5000, "quorate.quorum.silence.min.ms": 5000}
    nodes.configure(patient)
    nodes.start(2, 3, 1)
    wait_until("a part of the log is copied", lambda: any(log_batches(nodes.data(2))))
    nodes.kill(*IDS)
    for relay in relays:
        relay.bytes_per_s = None
    nodes.configure(dict.fromkeys(patient, 600))
    nodes.start(2, 3)
    if mentions(nodes, 2, b"acknowledged") or mentions(nodes, 3, b"acknowledged"):
        print("The copy was complete before the restart, so the two nodes may elect a leader.")
    else:
        require_no_leader(nodes, 2, 3)
    nodes.start(1)
    await_topic(nodes, "acknowledged", *IDS)


def found_from_seed(nodes: Containers) -> None:
    nodes.use_bootstrap_servers()
    nodes.configure({"controller.quorum.auto.join.enable": "true"})
    nodes.settings[1]["controller.quorum.bootstrap.servers"] = nodes.addresses[1]
    found(nodes)
    wait_until("all nodes vote", lambda: all(nodes.metric(node, "quorum_voters") == 3 for node in IDS))


def seed_returns_empty(nodes: Containers) -> None:
    """The seed lists only itself, so it can't know that it has lost a disk. The others must find it out."""
    found_from_seed(nodes)
    nodes.kill(2, 3)
    nodes.wipe(1)
    nodes.start(1)
    nodes.await_ready(1)
    nodes.start(2, 3)
    await_conflict(nodes, 1)
    wait_until("the seed stops serving", lambda: not nodes.is_ready(1))
    nodes.kill(1)
    nodes.start(1)
    require_no_leader(nodes, 1)
    await_topic(nodes, "orders", 2, 3)
    require_unhealthy(nodes, 2)
    # The way out is an empty volume and a list that names the others.
    nodes.wipe(1)
    nodes.use_bootstrap_servers()
    nodes.start(1)
    await_topic(nodes, "orders", *IDS)
    nodes.tool("health", "--wait", 100)


def seed_returns_empty_among_running_nodes(nodes: Containers) -> None:
    """The seed joins if the others reach it before it has data. Otherwise it must stop serving."""
    found_from_seed(nodes)
    nodes.wipe(1)
    nodes.start(1)

    def has_joined_or_stopped() -> bool:
        nodes.restart_exited()
        if nodes.is_ready(1):
            return nodes.metric(1, "quorum_voters") == 3
        return "event=history_conflict" in nodes.log(1)

    wait_until("the seed has joined, or has stopped serving", has_joined_or_stopped)
    await_topic(nodes, "orders", 2, 3)


def found_with_survivor(nodes: Containers, snapshot: bool) -> None:
    if snapshot:
        nodes.configure({"metadata.log.max.record.bytes.between.snapshots": 20_000})
    found(nodes)
    if snapshot:
        pad_metadata(nodes, 90_000)
        wait_until("node 1 has a snapshot", lambda: bool(snapshots(nodes.data(1))))


def recover_from_survivor(nodes: Containers) -> None:
    """Follows the manual, which proves that node 1 still has the metadata, and none of another cluster."""
    nodes.wipe(2, 3)
    nodes.kill(1)
    nodes.run(nodes.program, "member", "recover", "-c", nodes.write_config(1), "--execute")
    nodes.start(*IDS)
    await_topic(nodes, "orders", *IDS)
    require("foreign" not in nodes.topics(1), "the survivor has taken records of the other cluster")


def two_empty_beside_survivor(nodes: Containers, snapshot: bool) -> None:
    found_with_survivor(nodes, snapshot)
    nodes.wipe(2, 3)
    nodes.start(2, 3)
    require_no_leader(nodes, 2, 3)
    wait_until("every node names member recover", lambda: all(names_recovery(nodes, node) for node in IDS))
    # The empty nodes remember that they have heard of the cluster.
    nodes.kill(*IDS)
    nodes.start(2, 3)
    require_no_leader(nodes, 2, 3)
    nodes.start(1)
    recover_from_survivor(nodes)


def two_empty_demand_all_answers(nodes: Containers) -> None:
    found(nodes)
    nodes.kill(1)
    nodes.wipe(2, 3)
    nodes.start(2, 3)
    require_no_leader(nodes, 2, 3)
    nodes.start(1)
    wait_until("the survivor names member recover", lambda: names_recovery(nodes, 1))


def two_empty_while_survivor_is_silent(nodes: Containers, snapshot: bool) -> None:
    """The two may found a new cluster. The survivor must keep its files through any number of restarts."""
    nodes.configure({"quorate.quorum.founding": "majority"})
    found_with_survivor(nodes, snapshot)
    old_epoch = int(nodes.quorum_status()["LeaderEpoch"])
    nodes.processes[1].send_signal(signal.SIGSTOP)
    nodes.wipe(2, 3)
    nodes.servers = f"127.0.0.1:{nodes.broker_ports[2]}"
    nodes.start(2, 3)
    nodes.await_ready(2, 3)
    # A later epoch and a longer log are what makes a follower give up its own.
    while int(nodes.quorum_status()["LeaderEpoch"]) <= old_epoch:
        nodes.tool("metadata-quorum", "transfer-leadership")
    nodes.tool("topics", "--create", "--topic", "foreign", "--partitions", 50, "--replication-factor", 1)

    def is_spoiled() -> bool:
        return mentions(nodes, 1, b"foreign") or not mentions(nodes, 1, b"orders")

    nodes.processes[1].send_signal(signal.SIGCONT)
    require_never(nodes, "the survivor has taken the other cluster's log", is_spoiled)
    await_conflict(nodes, 1)
    nodes.kill(1)
    nodes.start(1)
    require_never(nodes, "the restarted survivor has taken the other cluster's log", is_spoiled)
    require(not nodes.is_ready(1), "the survivor is ready")
    require_unhealthy(nodes, 2)
    recover_from_survivor(nodes)


def three_standalone_nodes(nodes: Containers) -> None:
    """Each has founded a cluster while the others were down."""
    nodes.use_bootstrap_servers()
    nodes.format_options = ["--standalone"]
    nodes.format(*IDS)
    for node in IDS:
        nodes.start(node)
        nodes.await_ready(node)
        nodes.stop(node)
    nodes.start(*IDS)
    for node in IDS:
        await_conflict(nodes, node)
    wait_until("no node is healthy", lambda: all(nodes.health(node).returncode != 0 for node in IDS))


def three_standalone_nodes_at_once(nodes: Containers) -> None:
    nodes.use_bootstrap_servers()
    nodes.configure(ALL_ANSWERS)
    nodes.format_options = ["--standalone"]
    nodes.format(*IDS)
    nodes.start(*IDS)
    require_no_leader(nodes, *IDS)


def growth_by_a_longer_list(nodes: Containers) -> None:
    nodes.settings[1]["controller.quorum.voters"] = f"1@{nodes.addresses[1]}"
    nodes.start(1)
    nodes.await_ready(1)
    nodes.tool("topics", "--create", "--topic", "orders")
    nodes.start(2, 3)

    def name_the_steps() -> bool:
        nodes.require_running()
        require(not nodes.is_ready(2) and not nodes.is_ready(3), "a new node is ready, although it doesn't vote")
        return all("quorate member set" in nodes.get(node, "/health/ready")[1] for node in (2, 3))

    wait_until("the new nodes say how they become voters", name_the_steps)
    nodes.stop(1)
    del nodes.settings[1]["controller.quorum.voters"]
    nodes.start(1)
    nodes.await_ready(*IDS)
    nodes.kill(1)
    nodes.tool("topics", "--create", "--topic", "grown")
    await_topic(nodes, "orders", 2, 3)


def growth_while_the_first_node_is_down(nodes: Containers) -> None:
    nodes.settings[1]["controller.quorum.voters"] = f"1@{nodes.addresses[1]}"
    nodes.start(1)
    nodes.await_ready(1)
    nodes.tool("topics", "--create", "--topic", "orders")
    nodes.stop(1)
    del nodes.settings[1]["controller.quorum.voters"]
    nodes.start(2, 3)
    require_no_leader(nodes, 2, 3)
    nodes.start(1)
    await_topic(nodes, "orders", *IDS)


def volumes_replaced_in_turn(nodes: Containers) -> None:
    """An orchestrator takes the next volume as soon as the readiness probe succeeds."""
    # The leader keeps a lost voter's seat for some fetch timeouts. The broker is back sooner.
    nodes.configure({"controller.quorum.fetch.timeout.ms": 2000})
    found(nodes)
    for node in IDS:
        nodes.stop(node)
        nodes.wipe(node)
        nodes.start(node)
        nodes.await_ready(node)
        require(nodes.votes(node), f"node {node} is ready before it votes")
    await_topic(nodes, "orders", *IDS)


def one_boot_without_the_volume(nodes: Containers) -> None:
    """The volume takes its seat back. After an operator's removal it doesn't, but its broker stays ready."""
    found(nodes)
    wait_until("the voter set names the volume", lambda: nodes.votes(3))
    nodes.stop(3)
    volume = nodes.data(3).rename(nodes.folder / "unmounted")
    nodes.start(3)
    nodes.await_ready(3)
    nodes.stop(3)
    nodes.wipe(3)
    volume.rename(nodes.data(3))
    nodes.start(3)
    wait_until("the volume votes again", lambda: nodes.votes(3))
    await_topic(nodes, "orders", *IDS)
    nodes.tool("metadata-quorum", "remove-controller", "-i", 3, "-d", nodes.directory_id(3))
    wait_until("health reports the removed node", lambda: "controller_not_voting" in nodes.health(1).stderr)
    require_never(nodes, "the removed node votes again", lambda: nodes.votes(3))
    nodes.await_ready(3)


CASES: dict[str, Callable[[Containers], None]] = {
    case.__name__: case
    for case in (restart_during_catch_up, seed_returns_empty, seed_returns_empty_among_running_nodes,
                 two_empty_demand_all_answers, three_standalone_nodes, three_standalone_nodes_at_once,
                 growth_by_a_longer_list, growth_while_the_first_node_is_down, volumes_replaced_in_turn,
                 one_boot_without_the_volume)
} | {
    case.__name__ + suffix: partial(case, snapshot=bool(suffix))
    for case in (two_empty_beside_survivor, two_empty_while_survivor_is_silent) for suffix in ("", "_with_snapshot")
}

if __name__ == "__main__":
    for name in sys.argv[2:] or CASES:
        began = time.monotonic()
        with three_nodes(sys.argv[1], {}, Containers) as containers:
            CASES[name](containers)
        print(f"{name} passed in {time.monotonic() - began:.0f} s", flush=True)
