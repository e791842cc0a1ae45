"""Makes an operator's slips, and checks that the program names each cause, and a remedy that works as printed.

    remedies.py PROGRAM [CASE...]

entry_points/command_rows.py does the same for members, hosts and instances.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until
from printed import Health, attempt, run_printed
from secured import AUTHORIZER

PATIENCE_S = 40
SETTINGS: dict[str, object] = {"offsets.topic.num.partitions": 1, "quorate.data.flush": "none",
                               "quorate.start.backoff.max.ms": 0}
Case = Callable[[Nodes], None]
CASES: dict[str, Case] = {}


def case(body: Case) -> Case:
    CASES[body.__name__] = body
    return body


def start(nodes: Nodes) -> Health:
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_ready()
    return Health(nodes.program, "--bootstrap-server", nodes.servers)


def health_of_controller(nodes: Nodes, node: int) -> Health:
    return Health(nodes.program, "--bootstrap-controller", f"127.0.0.1:{nodes.controller_ports[node]}")


def restart(nodes: Nodes, node: int) -> None:
    nodes.stop(node)
    nodes.start(node)


@case
def shared_address(nodes: Nodes) -> None:
    outside = dict(zip(IDS, free_ports(3), strict=True))

    def advertise(node: int, port: int) -> None:
        inside = f"PLAINTEXT://127.0.0.1:{nodes.broker_ports[node]}"
        nodes.settings[node] |= {
            "listeners": f"{inside},CONTROLLER://127.0.0.1:{nodes.controller_ports[node]},"
                         f"OUTSIDE://127.0.0.1:{outside[node]}",
            "advertised.listeners": f"{inside},OUTSIDE://127.0.0.1:{port}", "inter.broker.listener.name": "PLAINTEXT",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTSIDE:PLAINTEXT"}

    for node, port in zip(IDS, (outside[1], outside[1], outside[3]), strict=True):
        advertise(node, port)
    health = start(nodes)
    line = health.await_problem("address_shared")
    require(f"OUTSIDE advertises 127.0.0.1:{outside[1]}" in line and "advertised.listeners" in line, line)
    advertise(2, outside[2])
    restart(nodes, 2)
    health.await_passing()


@case
def used_id(nodes: Nodes) -> None:
    """The double takes the id of a plain broker, of a follower, and of the leader, which it can't fetch from."""
    health = start(nodes)
    nodes.add_broker(4)
    (nodes.broker_ports[5],) = free_ports(1)
    nodes.programs[5] = nodes.program
    leader = nodes.leader()
    controllers = ",".join(f"127.0.0.1:{port}" for port in nodes.controller_ports.values())
    for used in (4, min(set(IDS) - {leader}), leader):
        nodes.settings[5] = SETTINGS | {"node.id": used, "controller.quorum.voters": "",
                                        "controller.quorum.bootstrap.servers": controllers}
        nodes.format(5)
        nodes.start(5)
        line = health.await_problem("id_shared")
        require(f"the id {used}" in line and "started later" in line, line)
        require("member set" not in health.report(), "the running voter is to be removed")
        nodes.wipe(5)
        health.await_passing()


@case
def used_id_beside_a_sole_controller(nodes: Nodes) -> None:
    voter = {"controller.quorum.voters": f"1@127.0.0.1:{nodes.controller_ports[1]}"}
    nodes.settings[1] |= voter
    for node in (2, 3):
        nodes.settings[node] |= voter | {"node.id": 2, "process.roles": "broker",
                                         "listeners": f"PLAINTEXT://127.0.0.1:{nodes.broker_ports[node]}"}
    nodes.format(*IDS)
    nodes.start(1, 2)
    health = Health(nodes.program, "--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[1]}")
    wait_until("broker 2 runs", lambda: "ready after" in nodes.log(2), PATIENCE_S)
    nodes.start(3)
    health.await_problem("id_shared", "the id 2")
    nodes.kill(3)
    health.await_passing()


@case
def refused_by_acls(nodes: Nodes) -> None:
    for node in IDS:
        nodes.settings[node] |= {"authorizer.class.name": AUTHORIZER, "super.users": "User:admin",
                                 "quorate.http.listener": f"127.0.0.1:{free_ports(1)[0]}"}
    nodes.format(*IDS)
    nodes.start(*IDS)
    line = Health(nodes.program, "--url", nodes.settings[2]["quorate.http.listener"]).await_problem(
        "no_quorum", "User:ANONYMOUS may not be a peer")
    require("Add that principal to super.users" in line and "recover" not in line, line)
    nodes.kill(*IDS)
    for node in IDS:
        nodes.settings[node]["super.users"] = "User:admin;User:ANONYMOUS"
    nodes.start(*IDS)
    Health(nodes.program, "--bootstrap-server", nodes.servers).await_passing()


@case
def no_majority(nodes: Nodes) -> None:
    nodes.format(*IDS)
    nodes.start(1)
    health = health_of_controller(nodes, 1)
    health.await_problem("no_quorum", "A first start needs all of them")
    require(not re.search("remove-controller|recover", health.report()), "a first start is to be repaired")
    nodes.start(2, 3)
    nodes.wait_until_ready()
    nodes.kill(2, 3)
    health.await_problem("no_quorum", "Start a majority")
    wait_until("no command needs a majority", lambda: "remove-controller" not in health.report(), PATIENCE_S)
    nodes.start(2, 3)
    health.await_passing()


@case
def lost_node(nodes: Nodes) -> None:
    health = start(nodes)
    nodes.create_topic("orders", 1)
    nodes.stop(3)
    health.await_problem("voter_lost", "doesn't fetch")
    wait_until("the voter is named once", lambda: health.report().count("voter_lost: ") == 1, PATIENCE_S)
    for kind in ("broker_fenced", "voter_lost"):
        line = health.await_problem(kind, "only to shrink")
        require(line.index("start a new node") < line.index("quorate "), f"the cluster shrinks first: {line}")
        run_printed(nodes.program, line)
    health.await_passing()


@case
def lost_sole_replica(nodes: Nodes) -> None:
    health = start(nodes)
    nodes.tool("topics", "--create", "--topic", "audit", "--replica-assignment", 3)
    subprocess.run([nodes.program, "console-producer", "--bootstrap-server", nodes.servers, "--topic", "audit"],
                   input=b"one\n", check=True, timeout=TIMEOUT_S)
    nodes.wipe(3)
    nodes.format(3)
    nodes.start(3)
    nodes.wait_until_ready()
    run_printed(nodes.program, health.await_problem("partitions_offline", "--election-type unclean"))
    run_printed(nodes.program, health.await_problem("lossy_election"))
    wait_until("both end", lambda: not re.search("partitions_offline|lossy_election", health.report()), PATIENCE_S)


@case
def unregistered_too_early(nodes: Nodes) -> None:
    health = start(nodes)
    nodes.add_broker(4)
    nodes.tool("topics", "--create", "--topic", "orders", "--replica-assignment", "1:2:4")
    nodes.stop(4)
    nodes.run(nodes.program, "cluster", "unregister", "--id", 4, "--bootstrap-server", nodes.servers)
    run_printed(nodes.program, health.await_problem("under_replicated", "isn't registered"))
    health.await_passing()


@case
def controller_outside_the_quorum(nodes: Nodes) -> None:
    health = start(nodes)
    address = f"127.0.0.1:{nodes.controller_ports[3]}"
    nodes.wipe(3)
    nodes.settings[3] |= {"controller.quorum.voters": "",
                          "controller.quorum.bootstrap.servers": f"127.0.0.1:{nodes.controller_ports[1]}"}
    nodes.format_options = ["--no-initial-controllers"]
    nodes.format(3)
    nodes.start(3)
    health.follow("voter_lost", "run quorate member set")
    others = ",".join(f"{node}@127.0.0.1:{nodes.controller_ports[node]}" for node in (1, 2))
    nodes.run(nodes.program, "member", "set", others, "--bootstrap-server", nodes.servers)
    health.follow("controller_not_voting", known={"HOST:PORT": address})
    require(nodes.votes(3), "it doesn't vote")


@case
def retired_dedicated_controller(nodes: Nodes) -> None:
    """It has no registration, so only its fetches tell whether it still runs."""
    nodes.settings[3] |= {"process.roles": "controller", "advertised.listeners": "",
                          "listeners": f"CONTROLLER://127.0.0.1:{nodes.controller_ports[3]}"}
    nodes.format(*IDS)
    nodes.start(*IDS)
    server = f"127.0.0.1:{nodes.broker_ports[1]}"
    health = Health(nodes.program, "--bootstrap-server", server)
    wait_until("the nodes run", lambda: all("ready after" in nodes.log(node) for node in IDS), PATIENCE_S)
    health.await_passing()
    others = ",".join(f"{node}@127.0.0.1:{nodes.controller_ports[node]}" for node in (1, 2))
    wait_until("node 3 loses its vote",
               lambda: attempt(nodes.program, "member", "set", others, "--bootstrap-server", server)[0] == 0)
    health.await_problem("controller_not_voting", "node 3")
    nodes.stop(3)
    report = health.report()
    require("controller_not_voting" not in report, report)


@case
def older_topic_with_one_copy(nodes: Nodes) -> None:
    """The topic stems from a level that doesn't record who chose its factor."""
    for node in IDS:
        nodes.settings[node]["quorate.version.max"] = 12
    health = start(nodes)
    nodes.tool("topics", "--create", "--topic", "audit", "--replication-factor", 1)
    for node in IDS:
        del nodes.settings[node]["quorate.version.max"]
        restart(nodes, node)
        nodes.wait_until_ready()
    health.follow("single_copy")
    health.await_passing()


@case
def retired_broker(nodes: Nodes) -> None:
    health = start(nodes)
    nodes.add_broker(4)
    nodes.stop(4)
    nodes.run(nodes.program, "cluster", "unregister", "--id", 4, "--bootstrap-server", nodes.servers)
    report = health.report()
    require("controller_not_voting" not in report, report)
    health.await_passing()


@case
def damaged_sole_replica(nodes: Nodes) -> None:
    health = start(nodes)
    nodes.tool("topics", "--create", "--topic", "audit", "--replica-assignment", 3)
    for record in (b"first\n", b"second\n"):
        produce(nodes, "audit", record)
    nodes.stop(3)
    (segment,) = nodes.data(3).glob("audit-0/*.log")
    segment.write_bytes(segment.read_bytes().replace(b"first", b"frist"))
    nodes.start(3)
    nodes.wait_until_ready()
    attempt(nodes.program, "console-consumer", "--bootstrap-server", nodes.servers, "--topic", "audit",
            "--from-beginning", "--timeout-ms", 1000)
    health.await_problem("leader_lacks_records")
    last = re.findall(r"event=batch_damaged .* last=(\d+)", nodes.log(3))[-1]
    (offsets := nodes.folder / "offsets.json").write_text(json.dumps(
        {"version": 1, "partitions": [{"topic": "audit", "partition": 0, "offset": int(last) + 1}]}))
    health.follow("leader_lacks_records", known={"FILE": offsets})


def produce(nodes: Nodes, topic: str, record: bytes) -> None:
    subprocess.run([nodes.program, "console-producer", "--bootstrap-server", nodes.servers, "--topic", topic],
                   input=record, check=True, timeout=TIMEOUT_S)


def import_as_printed(nodes: Nodes, node: int, line: str, directory: Path) -> None:
    """Takes the steps of a problem about the partition audit-0, whose only record is in `directory`."""
    nodes.stop(node)
    run_printed(nodes.program, line, known={"DIRECTORY": directory, "FILE": nodes.write_config(node)})
    nodes.start(node)
    nodes.wait_until_ready()


def require_record(nodes: Nodes) -> None:
    Health(nodes.program, "--bootstrap-server", nodes.servers).await_passing()
    read = nodes.tool("console-consumer", "--topic", "audit", "--partition", 0, "--offset", "earliest",
                      "--max-messages", 1)
    require("kept" in read, f"the record is lost: {read}")


@case
def sole_replica_on_a_lost_disk(nodes: Nodes) -> None:
    second = nodes.folder / "second"
    nodes.settings[3]["log.dirs"] = f"{nodes.data(3)},{second}"
    nodes.format_options = ["--ignore-formatted"]
    health = start(nodes)
    nodes.tool("configs", "--alter", "--broker", 3, "--add-config", f"cordoned.log.dirs={nodes.data(3)}")
    nodes.tool("topics", "--create", "--topic", "audit", "--replica-assignment", 3)
    produce(nodes, "audit", b"kept\n")
    nodes.stop(3)
    old = second.rename(nodes.folder / "old")
    nodes.format(3)
    nodes.start(3)
    line = health.await_problem("replicas_lost")
    import_as_printed(nodes, 3, line, old / "audit-0")
    health.follow("lossy_election")
    require_record(nodes)


@case
def sole_node_without_its_metadata(nodes: Nodes) -> None:
    nodes.broker_ports, nodes.controller_ports = {1: nodes.broker_ports[1]}, {1: nodes.controller_ports[1]}
    nodes.servers = f"127.0.0.1:{nodes.broker_ports[1]}"
    nodes.settings[1]["metadata.log.dir"] = metadata = nodes.folder / "metadata"
    nodes.format_options = ["--ignore-formatted"]

    def start_node() -> None:
        nodes.format(1)
        nodes.start(1)
        nodes.wait_until_ready()

    start_node()
    nodes.tool("topics", "--create", "--topic", "audit", "--replica-assignment", 1)
    produce(nodes, "audit", b"kept\n")
    nodes.stop(1)
    shutil.rmtree(metadata)
    start_node()
    line = Health(nodes.program, "--bootstrap-server", nodes.servers).await_problem("metadata_lost")
    nodes.tool("topics", "--create", "--topic", "audit", "--replica-assignment", 1)
    wait_until("the stray is there", lambda: any(nodes.data(1).glob("audit-0.*-stray")), PATIENCE_S)
    (stray,) = nodes.data(1).glob("audit-0.*-stray")
    import_as_printed(nodes, 1, line, stray.rename(nodes.folder / stray.name))
    Path(re.findall(r"delete the list (\S+?)\.?(?: |$)", line)[0]).unlink()
    require_record(nodes)


@case
def recovery_during_an_import(nodes: Nodes) -> None:
    """Node 3 also misses the recovery."""
    health = start(nodes)
    nodes.tool("topics", "--create", "--topic", "moved", "--replica-assignment", 1, "--config",
               "quorate.import.leader.epoch=1000")
    wait_until("node 1 knows the topic", lambda: "moved" in nodes.topics(1), PATIENCE_S)
    nodes.stop(*IDS)
    nodes.run(nodes.program, "member", "recover", nodes.data(1), nodes.data(2), "--execute")
    nodes.start(*IDS)
    wait_until("node 3 halts", lambda: nodes.processes[3].poll() is not None, PATIENCE_S)
    run_printed(nodes.program, re.findall(r'was left behind: [^"\n]*', nodes.log(3))[-1])
    nodes.start(3)
    nodes.wait_until_ready()
    health.await_problem("import_interrupted")
    nodes.tool("topics", "--delete", "--topic", "moved")
    health.follow("import_interrupted")
    health.await_passing()


@case
def sole_controller_on_an_older_copy(nodes: Nodes) -> None:
    for node in IDS:
        nodes.settings[node]["controller.quorum.voters"] = f"1@127.0.0.1:{nodes.controller_ports[1]}"
    http = f"127.0.0.1:{free_ports(1)[0]}"
    for node in (2, 3):
        nodes.settings[node] |= {"process.roles": "broker",
                                 "listeners": f"PLAINTEXT://127.0.0.1:{nodes.broker_ports[node]}"}
    nodes.settings[2]["quorate.http.listener"] = http
    health = start(nodes)
    nodes.kill(1)
    older = shutil.copytree(nodes.data(1), nodes.folder / "older")
    for name in "abc":
        nodes.start(1)
        wait_until("it is ready", lambda: "ready after" in nodes.log(1, nodes.log_offsets[1]), PATIENCE_S)
        nodes.tool("topics", "--create", "--topic", name, "--replica-assignment", 2)
        wait_until("node 2 follows", lambda name=name: name in nodes.topics(2), PATIENCE_S)  # type: ignore[misc]
        nodes.kill(1)
    newer = nodes.data(1).rename(nodes.folder / "newer")
    older.rename(nodes.data(1))
    nodes.start(1)
    line = Health(nodes.program, "--url", http).await_problem("no_quorum", "started from an older copy")
    require("Start a majority" not in line, line)
    nodes.wipe(1)
    newer.rename(nodes.data(1))
    nodes.start(1)
    health.await_passing()


@case
def only_a_controller(nodes: Nodes) -> None:
    health = start(nodes)
    nodes.tool("topics", "--create", "--topic", "orders", "--replica-assignment", "3:1")
    wait_until("node 3 knows its replica", lambda: "orders" in nodes.topics(3), PATIENCE_S)
    nodes.stop(3)
    controller = {"process.roles": "controller", "listeners": f"CONTROLLER://127.0.0.1:{nodes.controller_ports[3]}"}
    nodes.settings[3] |= controller
    nodes.start(3)
    wait_until("the start is refused", lambda: nodes.processes[3].poll() == 1, PATIENCE_S)
    refusal = nodes.log(3, nodes.log_offsets[3])
    require("1 replica(s), but process.roles lacks broker" in refusal, refusal)
    decommission, unregister = re.findall(r"run quorate ([^,.]+)", refusal)
    nodes.settings[3] = dict(SETTINGS)
    nodes.start(3)
    nodes.wait_until_ready()
    nodes.run(nodes.program, *decommission.split(), "--bootstrap-server", nodes.servers)
    nodes.stop(3)
    nodes.run(nodes.program, *unregister.split(), "--bootstrap-server", nodes.servers)
    nodes.settings[3] |= controller
    nodes.start(3)
    nodes.wait_until_ready()
    health.await_passing()


@case
def zookeeper_variables(nodes: Nodes) -> None:
    inside, outside = (f"127.0.0.1:{port}" for port in free_ports(2))
    for prefix in ("KAFKA_CFG_", "KAFKA_"):
        variables = {prefix + name: value for name, value in {
            "BROKER_ID": "7", "ADVERTISED_LISTENERS": f"PLAINTEXT://{inside},HOST://{outside}",
            "LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT",
            "LOG_DIRS": str(nodes.folder / prefix)}.items()}
        refused = subprocess.run([nodes.program, "server", "--env"], capture_output=True, text=True, check=False,
                                 timeout=TIMEOUT_S, env=os.environ | variables | {prefix + "ZOOKEEPER_CONNECT": "z:1"})
        # The advised port of the controller is Kafka's usual one, which may be taken here.
        advice = refused.stderr.replace(":9093", f":{nodes.controller_ports[1]}")
        advised = dict(re.findall(rf"(?m)^  ({prefix}\w+)=(\S+)$", advice))
        require(refused.returncode == 1 and bool(advised), f"no variables are advised: {advice}")
        with (nodes.folder / "node-1.log").open("ab") as log:
            nodes.processes[1] = subprocess.Popen([nodes.program, "server", "--env"], stdout=log, stderr=log,
                                                  env=os.environ | variables | advised)
        for address in (inside, outside):
            Health(nodes.program, "--bootstrap-server", address).await_passing()
        nodes.stop(1)


@case
def offsets_of_a_group_that_is_gone(nodes: Nodes) -> None:
    start(nodes)
    nodes.create_topic("orders", 1)
    reset = ["consumer-groups", "--bootstrap-server", nodes.servers, "--reset-offsets", "--execute"]
    nodes.run(nodes.program, *reset, "--group", "kept", "--topic", "orders", "--to-earliest")
    (offsets := nodes.folder / "offsets.csv").write_text("kept,orders,0,0\ngone,orders,0,0\n")
    code, said = attempt(nodes.program, *reset, "--all-groups", "--from-file", offsets)
    require(code == 1 and "the group 'gone'" in said and "--group" in said and "kept" in said, said)
    nodes.run(nodes.program, *reset, "--group", "gone", "--from-file", offsets)
    nodes.run(nodes.program, *reset, "--all-groups", "--from-file", offsets)


@case
def last_broker_of_a_rack(nodes: Nodes) -> None:
    for node, rack in zip(IDS, "aab", strict=True):
        nodes.settings[node]["broker.rack"] = rack
    start(nodes)
    nodes.tool("topics", "--create", "--topic", "orders", "--replica-assignment", "1:3")
    decommission = [nodes.program, "brokers", "--bootstrap-server", nodes.servers, "decommission"]
    require("rack" not in attempt(*decommission, 1, "--dry-run")[1], "a move within a rack is reported")
    for flags in (["--dry-run"], []):
        said = attempt(*decommission, 3, *flags)[1]
        require("give up the rack 'b'" in said and "orders-0" in said, said)
    nodes.settings[1]["broker.rack"] = "b"  # add_broker copies these settings
    nodes.add_broker(4)
    nodes.run(nodes.program, "cluster", "rebalance", "--bootstrap-server", nodes.servers)
    described = json.loads(nodes.tool("topics", "--describe", "--topic", "orders", "--output", "json"))
    require(4 in described["topics"][0]["partitions"][0]["replicas"], f"the rack isn't used again: {described}")


def run_case(program: str, name: str) -> str:
    try:
        with three_nodes(program, SETTINGS) as nodes:
            CASES[name](nodes)
    except SystemExit as failure:
        return str(failure)
    return "ok"


def main() -> None:
    names = sys.argv[2:] or list(CASES)
    with ProcessPoolExecutor(3, max_tasks_per_child=1) as pool:
        verdicts = list(pool.map(run_case, [str(Path(sys.argv[1]).resolve())] * len(names), names))
    for name, verdict in zip(names, verdicts, strict=True):
        print(f"{name:34}{verdict}")
    sys.exit(set(verdicts) != {"ok"})


if __name__ == "__main__":
    main()
