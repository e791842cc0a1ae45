"""Tests that health, the metrics and the status page tell the truth about real nodes, in an outage too.

    reporting.py PROGRAM [SCENARIO...]
"""

import json
import re
import shlex
import socket
import struct
import subprocess
import sys

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from monitoring import SETTINGS, commit, health, metrics, produce, status, total
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

PATIENCE_S = 40
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def start(nodes: Nodes) -> None:
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()


def lags(nodes: Nodes, node: int) -> dict[str, int | None]:
    return {row["id"]: row["lag"] for row in status(nodes, node)["groups"]["rows"]}


def findings(nodes: Nodes, *flags: object) -> tuple[int, dict[str, dict[str, str]]]:
    """Returns the exit code of `quorate health`, and its findings by kind."""
    result = health(nodes, "--output", "json", *flags)
    report = json.loads(result.stdout)
    return result.returncode, {each["kind"]: each for each in report["problems"] + report.get("notices", [])}


def uncommitted(nodes: Nodes) -> None:
    """A member that has never committed is behind by all records."""
    start(nodes)
    nodes.create_topic("orders", 3)
    produce(nodes, "orders", 30)
    member = Consumer({"bootstrap.servers": nodes.servers, "group.id": "stuck", "enable.auto.commit": False,
                       "auto.offset.reset": "earliest"})
    member.subscribe(["orders"])
    wait_until("the member has a record", lambda: member.poll(0.05) is not None)
    wait_until("the lag is 30", lambda: total(nodes, 'quorate_group_lag_records{group="stuck"') == 30, PATIENCE_S)
    require(total(nodes, 'quorate_group_partition_lag_records{group="stuck",topic="orders",partition="2"}') == 10,
            "the lag by partition is wrong")
    wait_until("each page shows it", lambda: all(lags(nodes, node) == {"stuck": 30} for node in IDS), PATIENCE_S)
    member.close()

    require(total(nodes, 'quorate_topic_produced_records_total{topic="orders"}') == 30, "a topic's records are wrong")
    written = total(nodes, 'quorate_topic_produced_bytes_total{topic="orders"}')
    require(written > 3000 and total(nodes, 'quorate_topic_log_bytes{topic="orders"}') == 3 * written,
            "a topic's size isn't three times what was written")
    require(0 < total(nodes, 'quorate_topic_fetched_bytes_total{topic="orders"}') <= written,
            "the consumer's bytes are missing, or the followers' count too")
    require(status(nodes, 1)["topics"]["rows"][0]["bytes"] == 3 * written, "the page has another size")


def outage(nodes: Nodes) -> None:
    """A lag that can't be measured is unknown."""
    start(nodes)
    nodes.tool("topics", "--create", "--topic", "orders", "--replica-assignment", "1,2,3")
    produce(nodes, "orders", 30)
    commit(nodes, "billing", "orders", 4)
    wait_until("the page shows the lag", lambda: lags(nodes, 1) == {"billing": 18})
    commit(nodes, "billing", "orders", 11)
    wait_until("an offset beyond the end has no lag", lambda: lags(nodes, 1) == {"billing": None}, PATIENCE_S)
    commit(nodes, "billing", "orders", 4)
    wait_until("the lag is back", lambda: lags(nodes, 1) == {"billing": 18}, PATIENCE_S)
    nodes.stop(3)
    wait_until("the lag is unknown", lambda: lags(nodes, 1) == {"billing": None}, PATIENCE_S)
    wait_until("the group counts as omitted", lambda: total(nodes, "quorate_groups_omitted") == 1, PATIENCE_S)
    require(not any("quorate_group_lag_records{" in metrics(nodes, node) for node in (1, 2)), "a partial sum is shown")
    require(total(nodes, "quorate_group_partition_lag_records{") == 12, "the known partitions are missing")
    code, found = findings(nodes, "--fail-on", "error")
    require(code == 1 and found["partitions_offline"]["severity"] == "error", str(found))


def no_quorum(nodes: Nodes) -> None:
    start(nodes)
    nodes.create_topic("orders", 3)
    commit(nodes, "billing", "orders", 0)
    nodes.kill(2, 3)
    wait_until("the page reports the lost quorum", lambda: "no_quorum" in str(status(nodes, 1)["problems"]))
    page, scraped = status(nodes, 1), metrics(nodes, 1)
    require([broker["state"] for broker in page["brokers"][1:]] == ["unknown"] * 2, str(page["brokers"]))
    require(page["stale"] and page["groups"]["problem"] == "the quorum has no leader", str(page["groups"]))
    require('quorate_brokers{state="running"} 0' in scraped and "partitions_offline" not in scraped, scraped)


def many(nodes: Nodes) -> None:
    """Lag has no limit per cluster, and the series by topic have one per broker."""
    groups, topics = 1500, 1010
    for node in IDS:
        nodes.settings[node]["offsets.topic.num.partitions"] = 1
    start(nodes)
    nodes.create_topic("orders", 3)
    produce(nodes, "orders", 30)
    commit(nodes, "g0", "orders", 10)
    described = nodes.tool("topics", "--describe", "--topic", "__consumer_offsets")
    coordinator = int(re.findall(r"Leader: (\d)", described)[0])

    def text(value: str) -> bytes:
        return struct.pack(">h", len(value)) + value.encode()

    with socket.create_connection(("127.0.0.1", nodes.broker_ports[coordinator]), TIMEOUT_S) as connection:
        stream = connection.makefile("rb")
        for i in range(1, groups + 1):  # OffsetCommit 2, which is much faster than a client for each group
            frame = (struct.pack(">hhih", 8, 2, i, -1) + text(f"g{i}") + struct.pack(">ihqi", -1, 0, -1, 1) +
                     text("orders") + struct.pack(">iiqh", 1, 0, 9, -1))
            connection.sendall(struct.pack(">i", len(frame)) + frame)
            require(stream.read(*struct.unpack(">i", stream.read(4))).endswith(bytes(2)), "a commit failed")
    wait_until("each group has a lag", lambda: total(nodes, "quorate_group_lag_records{") == groups, PATIENCE_S)
    require(total(nodes, "quorate_groups_omitted") == 0, "groups are omitted")

    names = [f"t{i}" for i in range(topics)]
    create(nodes, names, [[1]])
    producer = Producer({"bootstrap.servers": nodes.servers, "log_level": 0})
    for name in names:
        producer.produce(name, b"x")
    require(producer.flush(TIMEOUT_S) == 0, "the producer timed out")
    wait_until("broker 1 omits topics", lambda: 'series_omitted{metric="topic"} 12' in metrics(nodes, 1), PATIENCE_S)
    sizes = re.findall(r'^quorate_topic_log_bytes{topic="(.*)"}', metrics(nodes, 1), re.MULTILINE)
    require(len(sizes) == 1000 and "orders" in sizes, f"{len(sizes)} topics have a size")


def create(nodes: Nodes, names: list[str], assignment: list[list[int]]) -> None:
    """Creates the topics with one request."""
    admin = AdminClient({"bootstrap.servers": nodes.servers})
    for future in admin.create_topics([NewTopic(name, len(assignment), replica_assignment=assignment)
                                       for name in names]).values():
        future.result(TIMEOUT_S)


def lost_broker(nodes: Nodes) -> None:
    """Runs the commands that health recommends for a node that is gone for good."""
    start(nodes)
    nodes.create_topic("orders", 3)
    commit(nodes, "billing", "orders", 0)
    nodes.wait_until_healthy()
    nodes.stop(3)
    wanted = {"broker_fenced", "voter_lost", "under_replicated"}
    wait_until("health reports the loss", lambda: set(findings(nodes)[1]) == wanted)
    code, found = findings(nodes)
    for kind in ("broker_fenced", "voter_lost"):
        remedy = found[kind]["remedy"].replace("$(quorate storage random-uuid)", nodes.cluster_id)
        for command in re.findall(r"quorate ([^,;]+)", remedy):
            nodes.run(nodes.program, *shlex.split(command), "--bootstrap-server", nodes.servers)
    result = health(nodes, "--wait", 10)
    require(result.returncode == 0, f"the advice doesn't end in health: {result.stdout}")
    require(code == 1 and {each["severity"] for each in found.values()} == {"warning"}, str(found))
    require(result.stdout == "The cluster is healthy.\n" and "two_voters: " in result.stderr, result.stderr)


def severities(nodes: Nodes) -> None:
    start(nodes)
    nodes.stop(3)
    require(findings(nodes)[0] == 1, "a stopped broker passes the check")
    result = health(nodes, "--fail-on", "error", "--wait", 10)
    require(result.returncode == 0 and "[warning]" in result.stdout, result.stdout + result.stderr)

    level = int(re.findall(r"^quorate_version_level (\d+)", metrics(nodes, 1), re.MULTILINE)[0])
    release = nodes.run(nodes.program, "--version").split()[1]
    require(f'quorate_build_info{{release="{release}"}} 1' in metrics(nodes, 1), "the metrics lack the release")
    require((status(nodes, 1)["release"], status(nodes, 1)["level"]) == (release, level), "the page lacks the release")
    described = nodes.tool("features", "describe")
    require(bool(re.search(rf"Feature: quorate.version\t.*FinalizedVersionLevel: {level}\t", described)), described)
    require(nodes.tool("features", "upgrade", "--feature", f"quorate.version={level}", "--dry-run") ==
            f"quorate.version can be upgraded to {level}.\n", "a dry run fails")
    refused = subprocess.run([nodes.program, "features", "--bootstrap-server", nodes.servers, "disable", "--feature",
                              "quorate.version"], capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    require(refused.returncode == 1 and "never falls" in refused.stderr, refused.stderr)


def moves(nodes: Nodes) -> None:
    start(nodes)
    nodes.tool("topics", "--create", "--topic", "orders", "--replica-assignment", "1,1,1")
    produce(nodes, "orders", 60, 100_000)
    shown = subprocess.run([nodes.program, "topics", "--bootstrap-server", nodes.servers, "--alter", "--topic",
                            "orders", "--replication-factor", "2", "--throttle", "1200000"], capture_output=True,
                           text=True, timeout=TIMEOUT_S, check=True).stderr
    require(re.search(r"of 5\.7 MiB copied, [\d.]+ [KM]iB/s, \d+s left", shown) is not None, shown)


def dedicated(nodes: Nodes) -> None:
    """Node 1 is the only voter and no broker. Node 2 is a controller that doesn't vote. Node 3 is a secured broker."""
    voter, other = (f"127.0.0.1:{nodes.controller_ports[node]}" for node in (1, 2))
    for node in IDS:
        nodes.settings[node] |= {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": voter}
    for node, address in ((1, voter), (2, other)):
        nodes.settings[node] |= {"process.roles": "controller", "listeners": f"CONTROLLER://{address}"}
    nodes.settings[3] |= {
        "process.roles": "broker",
        "listeners": f"SASL_PLAINTEXT://127.0.0.1:{nodes.broker_ports[3]}",
        "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{PLAIN} username="a" password="b" user_a="b";',
    }
    for node in IDS:
        nodes.format_options = ["--standalone" if node == 1 else "--no-initial-controllers"]
        nodes.format(node)
    nodes.start(1, 2)

    def check() -> str:
        return nodes.run(nodes.program, "health", "--bootstrap-controller", voter, "--wait", 60, "--output", "json")

    first = check()
    wait_until("node 2 follows", lambda: "ready after" in nodes.log(2))
    second = check()
    nodes.start(3)
    nodes.wait_until_ready()
    for node in (1, 2):
        wait_until("the broker is listed", lambda node=node: "running" in str(status(nodes, node)["brokers"]))
        wait_until("the controller has surveyed", lambda node=node: "unknown" not in str(status(nodes, node)["quorum"]))
    status(nodes, 1)
    require("requires a SASL login" not in nodes.log(3), "a controller surveys the broker without a login")
    wait_until("the page says what it lacks", lambda: "no login" in status(nodes, 2)["surveyProblem"], PATIENCE_S)
    require("no_brokers" in first and "node 2 follows the quorum" in second, first + second)
    require('quorate_health_notices{kind="controller_not_voting"} 1' in metrics(nodes, 1), metrics(nodes, 1))


SCENARIOS = {each.__name__: each for each in (uncommitted, outage, no_quorum, many, lost_broker, severities, moves,
                                              dedicated)}

if __name__ == "__main__":
    for name in sys.argv[2:] or SCENARIOS:
        print(name, flush=True)
        with three_nodes(sys.argv[1], SETTINGS) as cluster:
            SCENARIOS[name](cluster)
