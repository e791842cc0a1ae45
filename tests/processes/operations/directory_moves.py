"""Empties one of each broker's two disks under load, as the manual says, and kills a broker along the way.

    directory_moves.py PROGRAM
"""

import json
import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

from load import steady_load
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

RATE = 500
PARTITIONS = 6
STILL = 1  # a throttle, in bytes per second, so low that no move completes


def old_disk(nodes: Nodes, node: int) -> Path:
    return nodes.data(node).with_name("old")


def replicas_in(nodes: Nodes, node: int, path: Path, future: bool = False) -> set[str]:
    (broker,) = json.loads(nodes.tool("log-dirs", "--describe", "--broker-list", node, "--output", "json"))["brokers"]
    (directory,) = (one for one in broker["logDirs"] if one["logDir"] == str(path))
    return {one["partition"] for one in directory["partitions"] if one["isFuture"] == future}


def refusal(nodes: Nodes, *words: object) -> str:
    command = [nodes.program, *map(str, words), "--bootstrap-server", nodes.servers]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    require(result.returncode != 0, f"{words} succeeded")
    return result.stderr


def write_plan(nodes: Nodes, topic: str, paths: dict[int, Path]) -> tuple[object, ...]:
    """Returns the command line for a file that puts each replica of the topic into its broker's path."""
    (described,) = json.loads(nodes.tool("topics", "--describe", "--topic", topic, "--output", "json"))["topics"]
    moves = [{"topic": topic, "partition": index, "replicas": partition["replicas"],
              "log_dirs": [str(paths[node]) for node in partition["replicas"]]}
             for index, partition in enumerate(described["partitions"])]
    plan = nodes.folder / f"{topic}.json"
    plan.write_text(json.dumps({"partitions": moves}))
    return ("reassign-partitions", "--reassignment-json-file", plan)


def cordon_old_disks(nodes: Nodes) -> None:
    cordon = ("configs", "--alter", "--broker", 1, "--add-config")
    require("must be present in log.dirs" in refusal(nodes, *cordon, "cordoned.log.dirs=/typo"), "a typo is accepted")
    both = f"cordoned.log.dirs=[{nodes.data(1)},{old_disk(nodes, 1)}]"
    require("set cordoned.log.dirs to *" in refusal(nodes, *cordon, both), "all directories can be listed")
    for node in IDS:
        nodes.tool("configs", "--alter", "--broker", node, "--add-config", f"cordoned.log.dirs={old_disk(nodes, node)}")
    nodes.create_topic("later", 2)
    for paths, cause in (({node: old_disk(nodes, node) for node in IDS}, "cordoned"),
                         (dict.fromkeys(IDS, Path("/typo")), "isn't one of the broker's log.dirs")):
        require(cause in refusal(nodes, *write_plan(nodes, "later", paths), "--execute"), f"no error says {cause}")


def empty_old_disks(nodes: Nodes) -> None:
    plan = write_plan(nodes, "orders", {node: nodes.data(node) for node in IDS})
    leaving = replicas_in(nodes, 1, old_disk(nodes, 1))
    require(len(leaving) == PARTITIONS // 2, f"the old disk has {leaving}")
    nodes.tool(*plan, "--execute", "--replica-alter-log-dirs-throttle", STILL)
    require(replicas_in(nodes, 1, nodes.data(1), future=True) == leaving, "the moves aren't listed")
    require("Reassignment of replica" in nodes.tool(*plan, "--verify"), "--verify omits the moves")
    require("cancelled the move from" in nodes.tool(*plan, "--cancel"), "--cancel reports no cancellation")
    require(not replicas_in(nodes, 1, nodes.data(1), future=True), "the moves go on")
    require("is not being moved from log dir" in nodes.tool(*plan, "--verify"), "--verify misses the cancellation")

    nodes.tool(*plan, "--execute", "--replica-alter-log-dirs-throttle", STILL)
    nodes.stop(1)
    nodes.kill(2)
    nodes.start(2)
    wait_until("broker 2 is back", lambda: "[server] ready after" in nodes.log(2, nodes.log_offsets[2]))
    require("broker 1 isn't running" in refusal(nodes, *plan, "--cancel"), "--cancel passes over a stopped broker")
    nodes.start(1)
    nodes.wait_until_healthy()
    require(replicas_in(nodes, 1, nodes.data(1), future=True) == leaving, "a restart has ended the moves")
    nodes.tool(*plan, "--execute", "--replica-alter-log-dirs-throttle", 10_000_000)
    wait_until("all moves have completed",
               lambda: nodes.tool(*plan, "--verify").count("completed successfully") == PARTITIONS * len(IDS))
    wait_until("the throttle is cleared",
               lambda: "replica.alter" not in nodes.tool("configs", "--describe", "--broker", 1))


def forget_metadata_directories(nodes: Nodes) -> None:
    """Starts all nodes with only their second disks. They must not found a new cluster, which would disown them."""
    nodes.stop(*IDS)
    for node in IDS:
        nodes.settings[node]["log.dirs"] = old_disk(nodes, node)
    nodes.start(*IDS)
    for text in ("event=metadata_log_missing", "started empty although the quorum exists"):
        wait_until(f"a node logs {text}", partial(nodes.any_log_has, text))
    nodes.kill(*IDS)
    for node in IDS:
        nodes.settings[node]["log.dirs"] = f"{nodes.data(node)},{old_disk(nodes, node)}"
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    require(not nodes.any_log_has("event=stray"), "a partition was set aside")


def main() -> None:
    with three_nodes(sys.argv[1], {}) as nodes:
        for node in IDS:
            nodes.settings[node]["log.dirs"] = f"{nodes.data(node)},{old_disk(nodes, node)}"
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        nodes.create_topic("orders", PARTITIONS)
        with steady_load(nodes, "orders", RATE) as load:
            load.wait_for(RATE)
            forget_metadata_directories(nodes)
            cordon_old_disks(nodes)
            empty_old_disks(nodes)
            for node in IDS:
                require(not replicas_in(nodes, node, old_disk(nodes, node)), f"broker {node} still uses its old disk")
                nodes.stop(node)
                shutil.rmtree(old_disk(nodes, node))
                del nodes.settings[node]["log.dirs"]
                nodes.start(node)
                nodes.wait_until_healthy()
            load.wait_for(RATE // 4)
            print(load.finish())
        for event in ("replica_failed", "replica_move_failed", "halt "):
            require(not nodes.any_log_has(f"event={event}"), f"a node has logged {event}")
        print(*(line for line in nodes.log(3).splitlines() if "event=replica_moved" in line), sep="\n")


if __name__ == "__main__":
    main()
