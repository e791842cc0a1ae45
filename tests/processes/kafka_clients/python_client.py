"""Writes records with confluent-kafka and checks that each of them is read back once and in order.

    python_client.py HOST:PORT,… TOPIC COUNT
"""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

PATIENCE_S = 60.0


def write(servers: str, topic: str, count: int) -> dict[int, list[str]]:
    """Writes `count` records. Returns a map from each partition to its values, in offset order."""
    acknowledged: list[tuple[int, int, str]] = []

    def on_delivery(error: KafkaError | None, message: Message) -> None:
        if error is not None:
            raise KafkaException(error)
        acknowledged.append((message.partition(), message.offset(), message.value().decode()))

    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    for i in range(count):
        producer.produce(topic, key=f"key-{i % 10}", value=f"value-{i}", on_delivery=on_delivery)
    if producer.flush(PATIENCE_S) > 0:
        sys.exit(f"only {len(acknowledged)} of {count} records were acknowledged within {PATIENCE_S} s")
    written: dict[int, list[str]] = {}
    for partition, _, value in sorted(acknowledged):
        written.setdefault(partition, []).append(value)
    return written


def read(servers: str, topic: str, count: int) -> dict[int, list[str]]:
    # The consumer never joins this group: the partitions are assigned manually, and nothing is committed.
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "python_client", "enable.auto.commit": False})
    partitions = consumer.list_topics(topic, PATIENCE_S).topics[topic].partitions
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in partitions])
    found: dict[int, list[str]] = {}
    deadline = time.monotonic() + PATIENCE_S
    while sum(map(len, found.values())) < count and time.monotonic() < deadline:
        message = consumer.poll(1.0)
        if message is not None and message.error() is None:
            found.setdefault(message.partition(), []).append(message.value().decode())
    consumer.close()
    return found


def main() -> None:
    servers, topic, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
    written, found = write(servers, topic, count), read(servers, topic, count)
    if written != found:
        sys.exit(f"the records read differ from the records written:\nwritten {written}\nread    {found}")
    print(f"ok: {count} records in {len(written)} partitions")


if __name__ == "__main__":
    main()
