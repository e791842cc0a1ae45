"""Commits and aborts transactions, and fences a producer.

The client is confluent-kafka. It uses the older transaction protocol, in which the client sends AddPartitionsToTxn.

transaction_client.py HOST:PORT,… TOPIC
"""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

TIMEOUT_S = 60.0
PARTITIONS = 3


def start(servers: str, topic: str) -> Producer:
    producer = Producer({"bootstrap.servers": servers, "transactional.id": topic})
    producer.init_transactions(TIMEOUT_S)
    return producer


def write(producer: Producer, consumer: Consumer, topic: str, value: str, offset: int) -> None:
    producer.begin_transaction()
    for partition in range(PARTITIONS):
        producer.produce(topic, value=value, partition=partition)
    offsets = [TopicPartition(topic, 0, offset)]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), TIMEOUT_S)
    producer.flush(TIMEOUT_S)


def read(consumer: Consumer, topic: str, last: str) -> list[str]:
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
    values: list[str] = []
    deadline = time.monotonic() + TIMEOUT_S
    while values.count(last) < PARTITIONS and time.monotonic() < deadline:
        message = consumer.poll(1.0)
        if message is not None and message.error() is None:
            values.append(message.value().decode())
    return sorted(values)


def main() -> None:
    servers, topic = sys.argv[1:]
    consumer = Consumer({"bootstrap.servers": servers, "group.id": topic, "enable.auto.commit": False})
    zombie = start(servers, topic)
    write(zombie, consumer, topic, "first", 1)
    zombie.commit_transaction(TIMEOUT_S)
    write(zombie, consumer, topic, "aborted", 2)
    zombie.abort_transaction(TIMEOUT_S)
    write(zombie, consumer, topic, "fenced", 3)

    successor = start(servers, topic)
    try:
        zombie.commit_transaction(TIMEOUT_S)
        sys.exit("the fenced producer was wrongly allowed to commit its transaction")
    except KafkaException as fenced:
        if not fenced.args[0].fatal():
            raise
    offsets = [consumer.committed([TopicPartition(topic, 0)], TIMEOUT_S)[0].offset]
    write(successor, consumer, topic, "last", 4)
    successor.commit_transaction(TIMEOUT_S)
    offsets.append(consumer.committed([TopicPartition(topic, 0)], TIMEOUT_S)[0].offset)
    print(f"offsets {offsets}, values {' '.join(read(consumer, topic, 'last'))}")
    consumer.close()


if __name__ == "__main__":
    main()
