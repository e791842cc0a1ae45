"""Kills brokers and exactly-once applications in turn, and checks that the applications' results are exact.

Numbered records go into a topic on three nodes. Two librdkafka processes copy them in transactions, some of which they
abort. A Kafka Streams application counts them by key with exactly_once_v2. A read_committed consumer must see each copy
and each count once and in order. The first run fetches Kafka Streams with Maven into build/streams.
"""

import argparse
import itertools
import random
import subprocess
import sys
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

HERE = Path(__file__).resolve().parent
PARTITIONS = 3
KEYS = 10
RATE = 50
OUTPUTS = ("copies", "counts")
SETTINGS: dict[str, object] = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3}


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
            producer.produce("copies", key=message.key(), value=message.value())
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


class Applications:
    """Starts an application again that has ended by itself, as its supervisor would, and counts that."""

    def __init__(self, nodes: Nodes, jars: Path) -> None:
        self.folder = nodes.folder
        nodes.run("javac", "-cp", f"{jars}/*", "-d", self.folder, HERE / "streams" / "Counter.java")
        self.commands = {name: [sys.executable, "-B", __file__, nodes.servers, "--copier", name]
                         for name in ("copier-1", "copier-2")}
        self.commands["streams"] = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{jars}/*:{self.folder}", "Counter",
                                    nodes.servers, str(self.folder / "streams-state")]
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.exits: Counter[str] = Counter()

    def supervise(self) -> None:
        for name, command in self.commands.items():
            if name in self.processes and self.processes[name].poll() is None:
                continue
            self.exits[name] += name in self.processes
            with (self.folder / f"{name}.log").open("ab") as log:
                self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log)

    def kill(self, *names: str) -> None:
        for name in names or list(self.processes):
            self.processes[name].kill()
            self.processes.pop(name).wait()


class Results:
    """The n-th input of a key has the value n, so each output of a key must read 1, 2, 3..."""

    def __init__(self, servers: str) -> None:
        self.consumer = Consumer({"bootstrap.servers": servers, "group.id": "checker", "enable.auto.commit": False,
                                  "isolation.level": "read_committed", "log_level": 0})
        self.consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING)
                              for topic in OUTPUTS for index in range(PARTITIONS)])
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
                    f"{message.topic()}-{message.partition()} has {int(message.value())} at offset {message.offset()}, "
                    f"but {self.last[place]} is next for its key")


class Workload:
    def __init__(self, nodes: Nodes, jars: Path, stack: ExitStack) -> None:
        self.applications = Applications(nodes, jars)
        stack.callback(self.applications.kill)
        self.results = Results(nodes.servers)
        stack.callback(self.results.consumer.close)
        self.producer = Producer({"bootstrap.servers": nodes.servers, "enable.idempotence": True, "log_level": 0})
        self.sent = 0

    def step(self, sends: bool = True) -> None:
        self.applications.supervise()
        # The input waits for the slower application, so that a long run ends soon.
        for _ in range(RATE // 5 if sends and self.sent - min(self.outputs()) < 5 * RATE else 0):
            self.producer.produce("input", key=str(self.sent % KEYS), value=str(self.sent // KEYS + 1))
            self.sent += 1
        self.producer.poll(0)
        self.results.read(0.2)

    def outputs(self) -> list[int]:
        return [self.results.seen[topic] for topic in OUTPUTS]

    def run_until(self, targets: list[int], sends: bool = True) -> None:
        deadline = time.monotonic() + 2 * TIMEOUT_S
        while any(seen < target for seen, target in zip(self.outputs(), targets, strict=True)):
            require(time.monotonic() < deadline, f"the outputs stand at {self.outputs()} of {self.sent}")
            self.step(sends)

    def run_for(self, seconds: float) -> None:
        """Goes on until both applications have processed a record that was sent after that time."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.step()
        self.run_until([self.sent + 1] * len(OUTPUTS))


def run(nodes: Nodes, jars: Path, minutes: float, hold_s: float) -> None:
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    for topic in ("input", *OUTPUTS):
        nodes.create_topic(topic, PARTITIONS)
    with ExitStack() as stack:
        workload = Workload(nodes, jars, stack)
        workload.run_for(0)
        kills: Counter[str] = Counter()
        end = time.monotonic() + 60 * minutes
        for kind in itertools.cycle(("broker", "copier", "streams")):
            if kills["streams"] > 0 and time.monotonic() >= end:
                break
            kills[kind] += 1
            print(f"{time.strftime('%T')} {workload.sent} records; a {kind} process is killed", flush=True)
            for _ in range(random.randint(2, 5)):
                workload.step()  # so that transactions are open
            if kind == "broker":
                node = random.choice(IDS)
                nodes.kill(node)
                workload.run_for(hold_s)
                nodes.start(node)
                nodes.wait_until_healthy()
            else:
                workload.applications.kill(kind if kind == "streams" else f"copier-{random.randint(1, 2)}")
                workload.run_for(hold_s)
        require(workload.producer.flush(TIMEOUT_S) == 0, "the input isn't delivered")
        workload.run_until([workload.sent] * len(OUTPUTS), sends=False)
        workload.applications.kill()
        wait_until("no transaction is open", lambda: "Ongoing" not in nodes.tool("transactions", "list"))
        workload.results.read(3)  # duplicates would come now
        require(workload.outputs() == [workload.sent] * len(OUTPUTS), f"{workload.outputs()} of {workload.sent}")
        print(f"{workload.sent} records copied and counted exactly once. Kills: {dict(kills)}. "
              f"Applications that ended by themselves: {dict(+workload.applications.exits)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--minutes", type=float, default=0, help="repeat for so long [each kind of kill once]")
    parser.add_argument("--hold", type=float, default=3, metavar="SECONDS", help="the least time between kills [3]")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--copier", help=argparse.SUPPRESS)  # `program` is then the bootstrap servers
    arguments = parser.parse_args()
    if arguments.copier:
        copy(arguments.program, arguments.copier)
    random.seed(arguments.seed)
    jars = HERE.parents[1] / "build" / "streams"
    if not (jars / "complete").exists():
        subprocess.run(["mvn", "-B", "-q", "-f", HERE / "streams" / "pom.xml", "dependency:copy-dependencies",
                        f"-DoutputDirectory={jars}"], check=True)
        (jars / "complete").touch()
    with three_nodes(arguments.program, SETTINGS) as nodes:
        run(nodes, jars, arguments.minutes, arguments.hold)


if __name__ == "__main__":
    main()
