"""Checks that this release opens the data directories of an earlier release whole, and reaches the newest level.

    keepsake.py check PROGRAM [RELEASE]
    keepsake.py make PROGRAM [RELEASE]     writes the archive; PROGRAM must be that release

RELEASE is 0.2 (default), 0.3 or 0.4. The archive tests/release/RELEASE/cluster.tar.xz holds the data directories of
three nodes, saved after the nodes were killed. The directories contain a compacted topic, a deleted topic, a raised log
start offset and a group's offsets. They also contain records of every codec, both in segments and in the journal (the
write-ahead log). From 0.3 on, they contain transactions and snapshots of the metadata. From 0.4 on, they contain a
share group's settings and progress.
"""

import json
import sys
import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from levels import await_newest_version
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until
from share_groups import java

RELEASE = sys.argv[3] if len(sys.argv) > 3 else "0.2"
HAS_TRANSACTIONS = RELEASE != "0.2"
HAS_SHARES = RELEASE not in ("0.2", "0.3")
JAVA_LIBRARIES = str(Path(__file__).resolve().parents[3] / "build/clients/java")
ARCHIVE = Path(__file__).resolve().parents[2] / "release" / RELEASE / "cluster.tar.xz"
# These settings turn expiry off, because the test may open the archive years after it was written.
SETTINGS: dict[str, object] = {
    "log.retention.ms": -1,
    "offsets.retention.minutes": 2**31 - 1,
    "offsets.topic.num.partitions": 2,
    "log.cleaner.backoff.ms": 100,
}
if HAS_TRANSACTIONS:
    SETTINGS |= {"transaction.state.log.num.partitions": 2, "metadata.log.max.record.bytes.between.snapshots": 4000}
if HAS_SHARES:
    SETTINGS |= {"share.coordinator.state.topic.num.partitions": 2}
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")  # partition N of "orders" is compressed with CODECS[N]
RECORDS = 1500  # the number of records in each partition of "orders" and "prices"
DELETED = 100  # the number of records that are deleted from the beginning of orders-0
COMMITTED = 700
KEYS = 50


def value(partition: int, offset: int) -> bytes:
    return f"{partition}:{offset}:".encode().ljust(2000, b".")


def write(nodes: Nodes, topic: str, partition: int, offsets: range) -> None:
    producer = Producer({"bootstrap.servers": nodes.servers, "enable.idempotence": True, "batch.num.messages": 100,
                         "compression.type": CODECS[partition]})
    errors: list[object] = []
    for offset in offsets:
        producer.produce(topic, value(partition, offset), str(offset % KEYS), partition,
                         lambda error, _: errors.append(error))
    require(producer.flush(TIMEOUT_S) == 0 and not any(errors), f"can't write to {topic}-{partition}: {set(errors)}")


def consumer_of(nodes: Nodes) -> Consumer:
    return Consumer({"bootstrap.servers": nodes.servers, "group.id": "billing", "enable.auto.commit": False,
                     "enable.partition.eof": True, "check.crcs": True, "fetch.wait.max.ms": 10, "log_level": 0})


def read_offsets(nodes: Nodes, topic: str, partition: int) -> list[int]:
    """Returns the offsets of the partition's records. Each record must still have the value that was written."""
    consumer = consumer_of(nodes)
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
    offsets = []
    while True:
        message = consumer.poll(TIMEOUT_S)
        require(message is not None, f"{topic}-{partition} can't be read to its end")
        if message.error() is None:
            require(message.value() == value(partition, message.offset()),
                    f"{topic}-{partition} has a wrong value at offset {message.offset()}")
            offsets.append(message.offset())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            consumer.close()
            return offsets


def delete_oldest_records(nodes: Nodes) -> None:
    """Deletes the oldest records of orders-0, and writes more meanwhile.

    The writes are needed because a follower of release 0.2 learns the log start offset only along with new records.
    """
    request = nodes.folder / "delete.json"
    partitions = [{"topic": "orders", "partition": 0, "offset": DELETED}]
    request.write_text(json.dumps({"version": 1, "partitions": partitions}))
    with ThreadPoolExecutor() as pool:
        deletion = pool.submit(nodes.tool, "delete-records", "--offset-json-file", request)
        wait_until("the leader has deleted the oldest records", lambda: read_offsets(nodes, "orders", 0)[0] == DELETED)
        for offset in range(RECORDS - 300, RECORDS, 100):
            write(nodes, "orders", 0, range(offset, offset + 100))
        deletion.result()


def finish_jobs(nodes: Nodes, offsets: range) -> None:
    """Writes jobs. A share group must get exactly these, and none that it has finished before."""
    write(nodes, "queue", 0, offsets)
    output = nodes.run(*java(nodes, JAVA_LIBRARIES, "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
                             "--bootstrap-server", nodes.servers, "--group", "workers", "--topic", "queue",
                             "--max-messages", len(offsets)))
    got = [int(line.split(":")[1]) for line in output.splitlines() if line.startswith("0:")]
    require(got == list(offsets), f"the share group got the jobs {got}")


def transactional_producer(server: str) -> Producer:
    producer = Producer({"bootstrap.servers": server, "transactional.id": "payer", "log_level": 0,
                         "transaction.timeout.ms": 900_000, "reconnect.backoff.max.ms": 100})
    producer.init_transactions(TIMEOUT_S)
    return producer


def await_transactions(nodes: Nodes) -> Producer:
    """Retries until a transactional producer starts. Brokers learn of the new feature level with a delay."""
    started: list[Producer] = []

    def starts() -> bool:
        with suppress(KafkaException):
            started.append(transactional_producer(nodes.servers))
        return bool(started)

    wait_until("a transactional producer starts", starts)
    return started[0]


def pay(producer: Producer, value: str) -> None:
    producer.begin_transaction()
    producer.produce("payments", value)
    require(producer.flush(TIMEOUT_S) == 0, f"{value} isn't delivered")


def payments(nodes: Nodes) -> list[str]:
    """Returns the committed values, up to and including the value "last"."""
    consumer = Consumer({"bootstrap.servers": nodes.servers, "group.id": "auditor", "enable.auto.commit": False})
    consumer.assign([TopicPartition("payments", 0, OFFSET_BEGINNING)])
    values: list[str] = []

    def has_last() -> bool:
        values.extend(message.value().decode() for message in consumer.consume(10, 0.1) if not message.error())
        return "last" in values

    wait_until("the last payment is read", has_last)
    consumer.close()
    return values


def make(nodes: Nodes) -> None:
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    nodes.create_topic("orders", len(CODECS), "segment.bytes=1048576")
    nodes.create_topic("prices", 1, "segment.bytes=1048576", "cleanup.policy=compact")
    nodes.create_topic("gone", 1)
    nodes.wait_until_healthy()
    write(nodes, "gone", 0, range(10))
    nodes.tool("topics", "--delete", "--topic", "gone")
    write(nodes, "prices", 0, range(RECORDS))
    for partition in range(len(CODECS)):
        write(nodes, "orders", partition, range(RECORDS - 300))
    # A graceful shutdown moves the records from the journal into segments.
    nodes.stop(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    wait_until("the topic 'prices' is compacted", lambda: len(read_offsets(nodes, "prices", 0)) < RECORDS)
    delete_oldest_records(nodes)
    consumer = consumer_of(nodes)
    offsets = [TopicPartition("orders", partition, COMMITTED + partition) for partition in range(len(CODECS))]
    consumer.commit(offsets=offsets, asynchronous=False)
    consumer.close()
    for partition in range(1, len(CODECS)):
        write(nodes, "orders", partition, range(RECORDS - 300, RECORDS))
    if HAS_SHARES:
        nodes.create_topic("queue", 1)
        nodes.tool("configs", "--alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest")
        finish_jobs(nodes, range(10))
    if HAS_TRANSACTIONS:
        nodes.create_topic("payments", 1)
        producer = await_transactions(nodes)
        pay(producer, "committed")
        producer.commit_transaction(TIMEOUT_S)
        pay(producer, "aborted")
        producer.abort_transaction(TIMEOUT_S)
        pay(producer, "open")
    nodes.kill(*IDS)
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        for node in IDS:
            archive.add(nodes.data(node), str(nodes.data(node).relative_to(nodes.folder)))


def check_contents(nodes: Nodes, end: int) -> None:
    for partition in range(len(CODECS)):
        expected = list(range(DELETED if partition == 0 else 0, end))
        require(read_offsets(nodes, "orders", partition) == expected, f"orders-{partition} lacks records")
    require(read_offsets(nodes, "prices", 0)[-KEYS:] == list(range(RECORDS - KEYS, RECORDS)),
            "the topic 'prices' has lost the latest record of a key")
    consumer = consumer_of(nodes)
    committed = consumer.committed([TopicPartition("orders", p) for p in range(len(CODECS))], TIMEOUT_S)
    consumer.close()
    require([each.offset - each.partition for each in committed] == [COMMITTED] * len(CODECS),
            f"the group's committed offsets are wrong: {committed}")


def check(nodes: Nodes) -> None:
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(nodes.folder)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    topics = ["orders", "payments", "prices"] if HAS_TRANSACTIONS else ["orders", "prices"]
    if HAS_SHARES:
        topics.append("queue")
        require("reset=earliest" in nodes.tool("configs", "--describe", "--group", "workers"), "a setting is lost")
        finish_jobs(nodes, range(10, 20))
    require(nodes.tool("topics", "--list", "--exclude-internal").split() == topics, f"the topics aren't {topics}")
    if HAS_TRANSACTIONS:
        producer = await_transactions(nodes)  # aborts the open transaction
        pay(producer, "last")
        producer.commit_transaction(TIMEOUT_S)
        require((paid := payments(nodes)) == ["committed", "last"], f"the consumer read the wrong payments: {paid}")
    check_contents(nodes, RECORDS)
    for partition in range(len(CODECS)):
        write(nodes, "orders", partition, range(RECORDS, RECORDS + 10))
    # Stop each node in turn, so that every partition is also read from a second replica.
    for node in IDS:
        nodes.stop(node)
        check_contents(nodes, RECORDS + 10)
        nodes.start(node)
        nodes.wait_until_healthy()
    await_newest_version(nodes)
    check_contents(nodes, RECORDS + 10)
    print("Every record, topic and committed offset is there.")


def main() -> None:
    action = {"make": make, "check": check}[sys.argv[1]]
    with three_nodes(sys.argv[2], SETTINGS) as nodes:
        action(nodes)


if __name__ == "__main__":
    main()
