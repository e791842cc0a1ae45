"""Kills brokers and exactly-once applications in turn, and checks that no output record is lost or duplicated.

Numbered records go into a topic on three nodes. Each of five applications writes to an output topic that is named
after the application. The librdkafka application is in this file, and the others are in the folder applications/.

* Three applications copy the records in transactions, and abort some transactions on purpose. They use librdkafka
  (two processes), franz-go (two processes) and Spring Boot.
* Kafka Streams counts the records by key with exactly_once_v2.
* A distributed Connect worker with exactly.once.source.support runs a connector that generates the same records.

A read_committed consumer must see each record of each topic once and in order. Killed applications must resume.
The first run fetches the Java libraries with Maven into build/applications, and the Go modules with go build.
"""

import argparse
import itertools
import json
import random
import struct
import subprocess
import sys
import time
import urllib.request
from collections import Counter
from contextlib import ExitStack, suppress
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until

SOURCES = Path(__file__).resolve().parent / "applications"
BUILD = SOURCES.parents[3] / "build" / "applications"
JVMS = ("streams", "connect", "spring")
APPLICATIONS = ("librdkafka", "franz", *JVMS)
PARTITIONS = 3
KEYS = 10
RATE = 15
SETTINGS: dict[str, object] = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "quorate.start.backoff.max.ms": 0,  # Otherwise the frequent kills would trigger the crash-loop backoff.
}


def copy(servers: str, name: str) -> None:
    """The consume-transform-produce loop. It ends only with a fatal error."""
    producer = Producer({"bootstrap.servers": servers, "transactional.id": name, "transaction.timeout.ms": 10000})
    producer.init_transactions()
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "copier", "enable.auto.commit": False,
                         "auto.offset.reset": "earliest", "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000})
    consumer.subscribe(["input"])

    def retried(call, *arguments) -> None:
        while True:
            try:
                return call(*arguments)
            except KafkaException as error:
                if not error.args[0].retriable():
                    raise

    while True:
        # One record at a time, because consume() may return records from before a rebalance.
        message = consumer.poll(1.0)
        if message is None or message.error():
            continue
        try:
            producer.begin_transaction()
            producer.produce("librdkafka", key=message.key(), value=message.value())
            position = TopicPartition("input", message.partition(), message.offset() + 1)
            retried(producer.send_offsets_to_transaction, [position], consumer.consumer_group_metadata())
            if random.random() >= 0.1:
                retried(producer.commit_transaction)
                continue
            producer.flush()
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
        retried(producer.abort_transaction)
        consumer.seek(TopicPartition("input", message.partition(), message.offset()))


def build(folder: Path) -> None:
    """Builds the Go program and the Java applications' jars into `folder`."""
    subprocess.run(["go", "build", "-buildvcs=false", "-o", folder / "franz"], cwd=SOURCES / "franz", check=True)
    for name in JVMS:
        source, libraries, classes = SOURCES / name, BUILD / name, folder / f"{name}-classes"
        if not (libraries / "complete").exists():
            subprocess.run(["mvn", "-B", "-q", "-f", source / "pom.xml", "dependency:copy-dependencies",
                            f"-DoutputDirectory={libraries}"], check=True)
            (libraries / "complete").touch()
        Nodes.run("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", f"{libraries}/*", "-d", classes,
                  *source.glob("*.java"))
        Nodes.run("jar", "cf", folder / f"{name}.jar", "-C", classes, ".", "-C", source, ".")


class Connect:
    """Configures the Kafka Connect worker, and keeps its connector running."""

    def __init__(self, nodes: Nodes) -> None:
        self.url = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.count_file = nodes.folder / "count"
        self.config_file = nodes.folder / "connect.properties"
        self.next_check = 0.0
        settings = {
            "bootstrap.servers": nodes.servers,
            "listeners": self.url,
            "group.id": "connect",
            "exactly.once.source.support": "enabled",
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "org.apache.kafka.connect.storage.StringConverter",
            "config.storage.topic": "connect-configs",
            "offset.storage.topic": "connect-offsets",
            "offset.storage.partitions": PARTITIONS,
            "status.storage.topic": "connect-status",
            "status.storage.partitions": 1,
            # A restarted worker waits for the killed worker's open transaction, so keep the timeout short.
            "producer.transaction.timeout.ms": 10000,
            "plugin.discovery": "service_load",
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
            "scheduled.rebalance.max.delay.ms": 0,
        }
        self.config_file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        self.allow(0)

    def allow(self, count: int) -> None:
        draft = self.count_file.with_suffix(".new")
        draft.write_text(str(count))
        draft.replace(self.count_file)

    def call(self, method: str, path: str, body: object = None):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=5) as response:
            return json.load(response)

    def supervise(self) -> bool:
        """Restarts a failed task, which Kafka Connect never does by itself. Returns whether a task was restarted."""
        if time.monotonic() < self.next_check:
            return False
        restarted = False
        with suppress(OSError):  # The worker is down or rebalancing.
            connectors = self.call("GET", "/connectors?expand=status")
            if not connectors:
                self.call("PUT", "/connectors/numbers/config",
                          {"connector.class": "NumberedSource", "exactly.once.support": "required",
                           "count.file": str(self.count_file), "keys": KEYS})
            elif any(task["state"] == "FAILED" for task in connectors["numbers"]["status"]["tasks"]):
                self.call("POST", "/connectors/numbers/restart?includeTasks=true&onlyFailed=true")
                restarted = True
        self.next_check = time.monotonic() + 5
        return restarted


class Applications:
    """Runs the applications' processes. Like a supervisor, it restarts any that exits, and counts these exits."""

    def __init__(self, nodes: Nodes) -> None:
        self.folder = nodes.folder
        self.connect = Connect(nodes)
        self.arguments: dict[str, list[object]] = {
            "streams": ["Counter", nodes.servers, self.folder / "streams-state"],
            "connect": ["org.apache.kafka.connect.cli.ConnectDistributed", self.connect.config_file],
            "spring": ["relay.Relay", nodes.servers],
        }
        for name in ("librdkafka-1", "librdkafka-2"):
            self.arguments[name] = [sys.executable, "-B", __file__, nodes.servers, "--copier", name]
        for name in ("franz-1", "franz-2"):
            self.arguments[name] = [self.folder / "franz", nodes.servers, name]
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.exits: Counter[str] = Counter()

    def command(self, name: str) -> list[object]:
        if name not in JVMS:
            return self.arguments[name]
        archive = self.folder / f"{name}.jsa"
        return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx384m", f"-Djava.io.tmpdir={self.folder}",
                f"-XX:{'SharedArchiveFile' if archive.exists() else 'ArchiveClassesAtExit'}={archive}",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true",
                "-cp", f"{BUILD / name}/*:{self.folder / name}.jar", *self.arguments[name]]

    def supervise(self) -> None:
        for name in self.arguments:
            if name in self.processes and self.processes[name].poll() is None:
                continue
            self.exits[name] += name in self.processes
            with (self.folder / f"{name}.log").open("ab") as log:
                self.processes[name] = subprocess.Popen(list(map(str, self.command(name))), stdout=log, stderr=log)
        self.exits["connect's task"] += self.connect.supervise()

    def archive_classes(self) -> None:
        """Stops the JVMs gracefully, so that they archive their loaded classes. That halves the cost of a restart."""
        for name in JVMS:
            self.processes[name].terminate()
        for name in JVMS:
            self.processes[name].wait(TIMEOUT_S)
            del self.processes[name]

    def kill(self, *names: str) -> None:
        for name in names or list(self.processes):
            self.processes[name].kill()
            self.processes.pop(name).wait()

    def kill_one_of(self, application: str) -> None:
        self.kill(random.choice([name for name in self.arguments if name.startswith(application)]))


class Results:
    """Checks the output topics. For each key, the values in each topic must be 1, 2, 3 and so on."""

    def __init__(self, servers: str) -> None:
        self.consumer = Consumer({"bootstrap.servers": servers, "group.id": "checker", "enable.auto.commit": False,
                                  "isolation.level": "read_committed", "log_level": 0})
        self.consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING)
                              for topic in APPLICATIONS for index in range(PARTITIONS)])
        self.last: Counter[tuple[str, bytes]] = Counter()
        self.seen: Counter[str] = Counter()

    def read(self, seconds: float) -> None:
        for message in self.consumer.consume(100_000, seconds):
            if message.error():
                continue
            place = (message.topic(), message.key())
            self.last[place] += 1
            self.seen[message.topic()] += 1
            require(int(message.value()) == self.last[place],
                    f"{message.topic()}-{message.partition()} has the value {int(message.value())} at offset "
                    f"{message.offset()}, but the next value for that key should be {self.last[place]}")


class Workload:
    def __init__(self, nodes: Nodes, stack: ExitStack) -> None:
        self.applications = Applications(nodes)
        stack.callback(self.applications.kill)
        self.results = Results(nodes.servers)
        stack.callback(self.results.consumer.close)
        self.producer = Producer({"bootstrap.servers": nodes.servers, "enable.idempotence": True, "log_level": 0})
        self.sent = 0

    def step(self, sends: bool = True, read_s: float = 0.2) -> None:
        self.applications.supervise()
        # Throttle the input to the slowest application, so that little backlog remains when the run ends.
        for _ in range(RATE // 5 if sends and self.sent - min(self.outputs()) < 5 * RATE else 0):
            self.producer.produce("input", key=str(self.sent % KEYS), value=str(self.sent // KEYS + 1))
            self.sent += 1
        self.applications.connect.allow(self.sent)
        self.producer.poll(0)
        self.results.read(read_s)

    def outputs(self) -> list[int]:
        return [self.results.seen[topic] for topic in APPLICATIONS]

    def run_until(self, targets: list[int], sends: bool = True) -> None:
        deadline = time.monotonic() + 3 * TIMEOUT_S
        while any(seen < target for seen, target in zip(self.outputs(), targets, strict=True)):
            require(time.monotonic() < deadline,
                    f"timed out: {self.sent} records were sent, and the output topics have {dict(self.results.seen)}")
            self.step(sends)

    def run_for(self, seconds: float) -> None:
        """Runs for `seconds`. Then sends more records until every application has processed one of the new ones."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.step()
        self.run_until([self.sent + 1] * len(APPLICATIONS))


def count_aborts(nodes: Nodes, topic: str) -> tuple[int, int]:
    """Counts the topic's aborted transactions and aborted records. A transaction on two partitions counts twice."""
    transactions = records = 0
    for partition in range(PARTITIONS):
        log = b"".join(path.read_bytes() for path in sorted(nodes.data(1).glob(f"{topic}-{partition}/*.log")))
        open_records: Counter[int] = Counter()
        position = 0
        while position < len(log):
            length, attributes, producer, count = struct.unpack_from(">8xi9xh20xq6xi", log, position)
            if not attributes & 0x20:
                open_records[producer] += count
            elif (ended := open_records.pop(producer, 0)) and log[position + 69] == 0:  # 0: an abort marker
                transactions += 1
                records += ended
            position += 12 + length
    return transactions, records


def run(nodes: Nodes, minutes: float, hold_s: float) -> None:
    build(nodes.folder)
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    for topic in ("input", *APPLICATIONS):
        nodes.create_topic(topic, PARTITIONS)
    kills: Counter[str] = Counter()
    with ExitStack() as stack:
        workload = Workload(nodes, stack)
        workload.run_for(0)
        workload.applications.archive_classes()
        workload.run_for(0)

        def prepare_kill(*victims: str) -> None:
            kills.update(victims)
            print(f"{time.strftime('%T')} {workload.sent} records; killing {' and '.join(victims)}", flush=True)
            for _ in range(random.randint(2, 5)):
                workload.step()
            workload.step(read_s=random.uniform(0, 0.03))  # short, so that transactions are still open at the kill

        end = time.monotonic() + 60 * minutes
        for node, application in zip(itertools.cycle(IDS), itertools.cycle(APPLICATIONS)):
            if application in kills and time.monotonic() >= end:
                break
            together = random.random() < 0.5
            if not together:
                prepare_kill(application)
                workload.applications.kill_one_of(application)
                workload.run_for(hold_s)
            prepare_kill(f"node {node}", *[application] * together)
            nodes.kill(node)
            if together:
                workload.applications.kill_one_of(application)
            workload.run_for(hold_s)
            nodes.start(node)
            nodes.wait_until_healthy()
        require(workload.producer.flush(TIMEOUT_S) == 0, "some input records were not delivered in time")
        expected = [workload.sent] * len(APPLICATIONS)
        workload.run_until(expected, sends=False)
        workload.applications.kill()
        wait_until("no transaction is open", lambda: "Ongoing" not in nodes.tool("transactions", "list"))
        workload.results.read(3)  # keep reading, to catch late duplicates
        require(workload.outputs() == expected,
                f"each output topic should have {workload.sent} records, but the counts are {workload.outputs()}")
    nodes.stop(1)
    print(f"Each application wrote {workload.sent} records exactly once.\nKills: {dict(sorted(kills.items()))}\n"
          f"Exits without a kill: {dict(+workload.applications.exits)}\n"
          f"Aborted (transactions, records): { {topic: count_aborts(nodes, topic) for topic in APPLICATIONS} }")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--minutes", type=float, default=0,
                        help="how long to run [until each application is killed once]")
    parser.add_argument("--hold", type=float, default=3, metavar="SECONDS", help="the least time between kills [3]")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--copier", help=argparse.SUPPRESS)  # with this flag, `program` holds the bootstrap servers
    arguments = parser.parse_args()
    if arguments.copier:
        copy(arguments.program, arguments.copier)
    random.seed(arguments.seed)
    with three_nodes(arguments.program, SETTINGS) as nodes:
        run(nodes, arguments.minutes, arguments.hold)


if __name__ == "__main__":
    main()
