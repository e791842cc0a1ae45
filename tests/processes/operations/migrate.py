"""Moves a three-node cluster to quorate, by the steps of docs/manual/migrate.md.

    migrate.py PROGRAM [KAFKA]

KAFKA is an installation of Apache Kafka 4: a folder with libs/. The source is then a real Kafka, and the group uses
Kafka's Java consumer. That run takes minutes. Without KAFKA, the source is another quorate cluster.

The source has a plain, a compacted and a transactional topic. Its nodes stop one by one while producers write.
"""

import itertools
import logging
import re
import struct
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until
from printed import Health, run_printed

PARTITIONS = range(3)
TOPICS = ("orders", "table", "payments")
CONSUMED = 300  # the number of orders that the group reads before the move
SUCCESSORS = {1: 2, 2: 3, 3: 1}
QUIET = logging.Logger("clients", logging.CRITICAL + 1)
COMMON = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "group.initial.rebalance.delay.ms": 0,
    "log.retention.check.interval.ms": 1000,
    "offsets.topic.num.partitions": 2,
}
SOURCE = COMMON | {
    "log.retention.hours": 24 * 365,
    "message.max.bytes": 2_000_000,
    "log.cleaner.backoff.ms": 500,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
}


def java(main):
    return ["java", "-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=WARN", "-cp",
            f"{sys.argv[2]}/libs/*", main]


class Kafka(Nodes):
    def config(self, node):
        """Only node 3, which stops last, is a controller. Without a quorum, Kafka takes five minutes to stop."""
        config = super().config(node) | {"controller.quorum.voters": f"3@127.0.0.1:{self.controller_ports[3]}"}
        broker = {"process.roles": "broker", "listeners": f"PLAINTEXT://127.0.0.1:{self.broker_ports[node]}"}
        return config if node == 3 else config | broker

    def format(self, *nodes):
        for node in nodes:
            self.run(*java("kafka.tools.StorageTool"), "format", "-c", self.write_config(node), "-t", self.cluster_id)

    def command(self, node):
        return [*java("kafka.Kafka"), str(self.write_config(node))]

    def wait_until_ready(self):
        wait_until("Kafka serves", self.is_healthy, 3 * TIMEOUT_S)

    def stop(self, *nodes):
        for node in nodes:
            self.processes[node].terminate()
            self.processes[node].wait(3 * TIMEOUT_S)  # Java's exit code names the signal
            del self.processes[node]


def producer(nodes, **more):
    settings = {key.replace("_", "."): value for key, value in more.items()}
    return Producer({"bootstrap.servers": nodes.servers, "logger": QUIET, **settings})


def read(nodes, topic):
    """Returns the committed records' keys and values, by partition and offset."""
    client = Consumer({"bootstrap.servers": nodes.servers, "group.id": "check", "enable.auto.commit": False,
                       "enable.partition.eof": True, "fetch.wait.max.ms": 10, "logger": QUIET})
    client.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in PARTITIONS])
    records, ended, deadline = {}, set(), time.monotonic() + TIMEOUT_S
    while len(ended) < len(PARTITIONS):
        require(time.monotonic() < deadline, f"{topic} can't be read to its end")
        for message in client.consume(1000, 0.1):
            if not message.error():
                records[message.partition(), message.offset()] = message.key(), message.value()
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ended.add(message.partition())
    client.close()
    return records


def consume_in_group(nodes, count):
    tool = java("org.apache.kafka.tools.consumer.ConsoleConsumer") if sys.argv[2:] else [nodes.program,
                                                                                         "console-consumer"]
    text = nodes.run(*tool, "--bootstrap-server", nodes.servers, "--topic", "orders", "--group", "billing",
                     "--from-beginning", "--max-messages", count)
    return sorted(line.encode() for line in text.splitlines() if line.startswith("value-"))


def batches(nodes, node, name):
    """Returns the leader epoch, the end offset and the records of each batch of a stopped node's replica."""
    found = []
    for segment in sorted(nodes.data(node).parent.glob(f"*/{name}/*.log")):
        data, at = segment.read_bytes(), 0
        while at < len(data):
            base, length, epoch, last = struct.unpack_from(">qii7xi", data, at)
            found.append((epoch, base + last + 1, data[at + 61:at + 12 + length]))
            at += 12 + length
    return found


class Writers:
    """Writes to all topics, and remembers what was acknowledged."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.plain = producer(nodes, enable_idempotence=True, compression_type="lz4")
        self.numbers = itertools.count()
        self.acknowledged = {topic: {} for topic in TOPICS}
        self.committed = set()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self.write, self.transact)]

    def on_delivery(self, error, message):
        if not error:
            self.acknowledged[message.topic()][message.partition(), message.offset()] = message.key(), message.value()

    def send(self, topic, count, age_s=0):
        for number in itertools.islice(self.numbers, count):
            self.plain.produce(topic, f"value-{number}", str(number % 30), number % len(PARTITIONS),
                               self.on_delivery, timestamp=int(1000 * (time.time() - age_s)))

    def write(self):
        while not self.stopping.wait(0.02):
            if len(self.plain) < 1000:
                self.send("orders", 3)
                self.send("table", 3)
            self.plain.poll(0)

    def begin(self, client, value):
        client.begin_transaction()
        for partition in PARTITIONS:
            client.produce("payments", value, partition=partition)
        client.flush(5)

    def transactional(self, name, timeout_ms=10_000):
        client = producer(self.nodes, transactional_id=name, transaction_timeout_ms=timeout_ms)
        client.init_transactions(TIMEOUT_S)
        client.list_topics("payments", TIMEOUT_S)
        return client

    def transact(self):
        client = self.transactional("cashier")
        try:
            while not self.stopping.wait(0.02):
                value = f"commit-{next(self.numbers)}".encode()
                self.begin(client, value)
                client.commit_transaction(10)
                self.committed.add(value)
                self.begin(client, "abort")
                client.abort_transaction(10)
        except KafkaException:
            return  # the source has too few nodes left

    def await_progress(self):
        before = len(self.acknowledged["orders"])
        wait_until("more orders are acknowledged", lambda: len(self.acknowledged["orders"]) > before + 60)


def fill(source):
    source.create_topic("orders", 3, "min.compaction.lag.ms=5")
    source.create_topic("table", 3, "cleanup.policy=compact", "segment.ms=60000", "min.cleanable.dirty.ratio=0.01")
    source.create_topic("payments", 3)
    source.tool("topics", "--create", "--topic", "unused", "--replica-assignment", "1,2,3")
    source.tool("acls", "--add", "--allow-principal", "User:alice", "--consumer", "--topic", "orders", "--group", "*")
    source.tool("acls", "--add", "--deny-principal", "User:eve", "--topic", "p", "--resource-pattern-type", "prefixed")
    for config in ("producer_byte_rate=1000", "SCRAM-SHA-512=[password=secret]"):
        source.tool("configs", "--alter", "--entity-type", "users", "--entity-name", "alice", "--add-config", config)
    source.wait_until_healthy()
    writers = Writers(source)
    plan = source.folder / "plan.json"
    for days, replicas in ((32, [1, 2, 3]), (31, [2, 3, 1]), (30, [1, 3, 2])):  # each round has a new leader epoch
        plan.write_text(f'{{"version":1,"partitions":[{{"topic":"orders","partition":0,"replicas":{replicas}}}]}}')
        source.tool("reassign-partitions", "--execute", "--reassignment-json-file", plan)
        source.tool("leader-election", "--election-type", "preferred", "--topic", "orders", "--partition", 0)
        for topic in ("orders", "table"):
            writers.send(topic, CONSUMED // 3, days * 86400)
        require(writers.plain.flush(TIMEOUT_S) == 0, "the source doesn't take the records")
    if sys.argv[2:]:
        wait_until("Kafka has compacted the table", lambda: len(read(source, "table")) < CONSUMED)
    return writers


def describe(nodes):
    """Returns what must be the same on both clusters, as sorted lines."""
    settings = [re.findall(r"(?m)^ +(\S+=\S*)", nodes.tool("configs", "--describe", "--all", "--topic", topic))
                for topic in TOPICS]
    offsets = re.findall(r"(?m)^billing +(\S+) +(\d+) +(\d+)",
                         nodes.tool("consumer-groups", "--describe", "--group", "billing"))
    quotas = re.findall(r"\w+_rate=\S+", nodes.tool("configs", "--describe", "--entity-type", "users"))
    require(all(settings) and len(offsets) == len(PARTITIONS) and quotas, "the description is incomplete")
    return settings, sorted(offsets), quotas, nodes.tool("acls", "--list")


def require_refusal(nodes, reason, *arguments):
    result = subprocess.run([nodes.program, *map(str, arguments)], capture_output=True, text=True, timeout=TIMEOUT_S,
                            check=False)
    require(result.returncode == 1 and reason in result.stdout + result.stderr, f"no '{reason}' in {result}")


def repeat_after_deletions(source, target, command):
    """Runs the command while the source has a topic and a group that it then loses."""
    source.create_topic("gone", 1)
    source.wait_until_healthy()
    source.tool("consumer-groups", "--reset-offsets", "--group", "former", "--topic", "orders:0", "--to-offset", 5,
                "--execute")

    def has_offset():
        client = Consumer({"bootstrap.servers": target.servers, "group.id": "former", "logger": QUIET})
        offset = client.committed([TopicPartition("orders", 0)], TIMEOUT_S)[0].offset
        client.close()
        return offset >= 0

    target.run(target.program, *command)
    require(has_offset(), "the offset wasn't copied")
    source.tool("consumer-groups", "--delete", "--group", "former")
    source.tool("topics", "--delete", "--topic", "gone")
    wait_until("the source has lost the topic", lambda: all("gone" not in source.topics(node) for node in IDS))
    require_refusal(target, "now excluded: gone", *command)
    target.tool("topics", "--delete", "--topic", "gone")
    wait_until("the target has lost the topic", lambda: all("gone" not in target.topics(node) for node in IDS))
    target.run(target.program, *command)
    require(not has_offset(), "the target keeps an offset that the source has lost")


def repeat_after_revocation(source, target, command):
    """Runs the command while the source has an ACL that it then loses."""
    acl = ["--allow-principal", "User:mallory", "--operation", "Read", "--topic", "orders"]
    source.tool("acls", "--add", *acl)
    wait_until("the ACL is copied", lambda: bool(target.run(target.program, *command))
               and "mallory" in target.tool("acls", "--list"))
    source.tool("acls", "--remove", "--force", *acl)
    wait_until("the source has lost the ACL", lambda: "mallory" not in source.tool("acls", "--list"))
    require_refusal(target, "User:mallory on orders", *command)
    target.tool("acls", "--remove", "--force", *acl)
    wait_until("the target has lost the ACL", lambda: "mallory" not in target.tool("acls", "--list"))


def copy_metadata(source, target):
    command = ["migrate", "--from", source.servers, "--bootstrap-server", target.servers]
    member = Consumer({"bootstrap.servers": source.servers, "group.id": "forgotten", "enable.auto.commit": False,
                       "logger": QUIET})
    member.subscribe(["unused"])
    wait_until("the consumer has joined", lambda: member.poll(0.1) is None and bool(member.assignment()))
    require_refusal(target, "still have members in Kafka: forgotten", *command)
    target.run(target.program, *command, "--dry-run")
    member.close()
    require_refusal(target, "need broker 7", *command, "--broker-map", "1:7")
    require_refusal(target, "would replace two", *command, "--broker-map", "1:2")
    require_refusal(target, "already in service", *command[:-1], source.servers)
    require_refusal(target, "no topics to move", "migrate", "--from", target.servers, *command[3:])
    require_refusal(target, "no topics to move", "migrate", "--from", target.servers, command[3], source.servers)
    require(not target.topics(1), "a dry or refused run has created topics")
    mapped = [*command, "--broker-map", ",".join(f"{old}:{new}" for old, new in SUCCESSORS.items())]
    target.run(target.program, *mapped, "--exclude-topic", "orders")
    require("orders" not in target.topics(1), "an excluded topic was created")
    repeat_after_deletions(source, target, mapped)
    repeat_after_revocation(source, target, mapped)
    said = target.run(target.program, *mapped)
    print(said, end="")
    require("alice SCRAM-SHA-512" in said, "the SCRAM user isn't listed")
    require_refusal(target, "the same cluster", "migrate", "--from", target.servers, *command[3:])
    require_refusal(target, "other partitions or replicas", *command)
    require_refusal(target, "import_pending", "health", "--bootstrap-server", target.servers)
    require_refusal(target, "until its records are imported", "reassign-partitions", "--bootstrap-server",
                    target.servers, "--execute", "--reassignment-json-file", source.folder / "plan.json")


def add_empty_segments(source):
    """Kafka has a segment for each replica, and quorate only for one that has had records."""
    for node in IDS:
        for name in (f"unused-{node - 1}", *(f"__transaction_state-{partition}" for partition in PARTITIONS)):
            (source.data(node) / name).mkdir(exist_ok=True)
            (source.data(node) / name / f"{0:020}.log").touch()


def import_records(source, target):
    if not isinstance(source, Kafka):
        add_empty_segments(source)
    remedy = Health(target.program, "--bootstrap-server", target.servers).await_problem("import_pending")
    for old, new in SUCCESSORS.items():
        target.stop(new)
        command = ["storage", "import-log-dirs", "-c", target.write_config(new)]
        require_refusal(target, "another broker's", *command, source.data(new))
        print(run_printed(target.program, remedy, known={"FILE": command[-1], "KAFKA_DIR": source.data(old)}), end="")
        target.start(new)
        target.wait_until_ready()
    target.wait_until_healthy()


def check_records(target, writers, consumed):
    orders = read(target, "orders")
    require(writers.acknowledged["orders"].items() <= orders.items(), "an acknowledged order is lost or has moved")
    rest = sorted({value for _, value in orders.values()} - set(consumed))
    require(consume_in_group(target, len(rest)) == rest, "the group doesn't resume where it was")
    newest = {key: place for place, (key, _) in sorted(read(target, "table").items())}
    require(all(newest[key] >= place for place, (key, _) in writers.acknowledged["table"].items()),
            "the table lacks a key's newest value")
    successors = Writers(target)
    successors.transactional("idler")
    client = successors.transactional("cashier")
    successors.begin(client, "commit-last")
    client.commit_transaction(TIMEOUT_S)

    def payments():
        return Counter(value for _, value in read(target, "payments").values())

    wait_until("no old transaction is open", lambda: payments()[b"commit-last"] == len(PARTITIONS))
    seen = payments()
    require(b"abort" not in seen and set(seen.values()) == {len(PARTITIONS)}, f"a transaction is torn: {seen}")
    require(writers.committed <= seen.keys(), "a committed transaction is lost")
    print(f"The group read {len(consumed)} orders before the move and {len(rest)} after it. "
          f"{len(seen)} transactions are whole.")


def check_replicas(source, target):
    for topic, partition in itertools.product(TOPICS, PARTITIONS):
        name = f"{topic}-{partition}"
        theirs = [batches(source, node, name) for node in IDS]
        best = max(theirs, key=lambda log: log[-1][:2])
        ours = [batches(target, node, name) for node in IDS]
        print(f"{name}: epoch and end were {[log[-1][:2] for log in theirs]}, and are {ours[0][-1][:2]}")
        if topic == "table":  # each replica compacts by itself
            require(all(log[-1] == best[-1] for log in ours), f"a replica of {name} has another end")
        else:
            require(ours[0] == ours[1] == ours[2], f"the replicas of {name} differ")
            require(best == (ours[0] if topic == "orders" else ours[0][:len(best)]), f"{name} isn't the source's log")
    for node in IDS:
        for disk in str(target.settings[node]["log.dirs"]).split(","):
            require(any(Path(disk).glob("[opt]*/*.log")), f"{disk} got no records")


def main():
    kind = Kafka if sys.argv[2:] else Nodes
    with three_nodes(sys.argv[1], SOURCE, kind) as source, three_nodes(sys.argv[1], COMMON) as target:
        for node in IDS:
            target.settings[node]["log.dirs"] = f"{target.data(node)},{target.data(node)}-2"
        for nodes in (source, target):
            nodes.format(*IDS)
            nodes.start(*IDS)
            nodes.wait_until_ready()
        writers = fill(source)
        consumed = consume_in_group(source, CONSUMED)
        expected = describe(source)
        for thread in writers.threads:
            thread.start()
        wait_until("transactions commit", lambda: len(writers.committed) >= 3)
        idler = writers.transactional("idler", 900_000)
        writers.begin(idler, "abort")
        copy_metadata(source, target)
        source.stop(1)
        writers.await_progress()
        source.stop(2, 3)
        writers.stopping.set()
        import_records(source, target)
        found = describe(target)
        check_records(target, writers, consumed)
        target.tool("health", "--wait", 100)
        target.stop(*IDS)
        check_replicas(source, target)
        require(found == expected, f"the source had {expected}, and quorate has {found}")
        for thread in writers.threads:
            thread.join()


if __name__ == "__main__":
    main()
