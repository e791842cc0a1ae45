"""Sends records at a steady rate, whatever happens to the cluster, until SIGTERM; then reads all of them back.

    steady_producer.py HOST:PORT,… TOPIC RECORDS_PER_SECOND [KEY=VALUE…]

The KEY=VALUE pairs are client settings.
Within each partition, the record values are consecutive numbers. The script prints these lines:

    acknowledged N    the number of acknowledged records so far, several times a second
    gap BEGAN ENDED   a period longer than GAP_S between two acknowledgements for the same partition
    lost SENT         at the end, for each lost record; SENT is when the record was due to be sent
    twice SENT        at the end, for each duplicated record

Times are in seconds of the monotonic clock. The last line is a summary with the counts and the longest gap. The exit
code is 0 if the client delivered every record, and no record was lost, duplicated or reordered.
"""

import itertools
import signal
import sys
import time
from collections import Counter
from dataclasses import dataclass, field

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

PATIENCE_S = 60.0
REPORT_S = 0.1
GAP_S = 0.05


@dataclass
class Partition:
    """Tracks the records that were sent to one partition, and their acknowledgements."""

    sent: int = 0
    acknowledged: set[int] = field(default_factory=set)
    last: float = 0.0
    longest_gap: float = 0.0


class Sender:
    def __init__(self, servers: str, topic: str, settings: dict[str, str]) -> None:
        self.topic = topic
        self.failed = 0
        self.acknowledged = 0
        self.began = 0.0
        self.producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True, "linger.ms": 1} | settings)
        found = self.producer.list_topics(topic, PATIENCE_S).topics[topic].partitions
        self.partitions = [Partition() for _ in found]

    def on_delivery(self, error: KafkaError | None, message: Message) -> None:
        if error is not None:
            self.failed += 1
            print(f"record {message.value()!r} of partition {message.partition()}: {error}", flush=True)
            return
        now = time.monotonic()
        partition = self.partitions[message.partition()]
        partition.acknowledged.add(int(message.value()))
        if partition.last > 0:
            partition.longest_gap = max(partition.longest_gap, now - partition.last)
            if now - partition.last > GAP_S:
                print(f"gap {partition.last:.4f} {now:.4f}", flush=True)
        partition.last = now
        self.acknowledged += 1

    def send(self, index: int) -> None:
        number = index % len(self.partitions)
        partition = self.partitions[number]
        self.producer.produce(self.topic, str(partition.sent), partition=number, on_delivery=self.on_delivery)
        partition.sent += 1

    def run(self, rate: float) -> None:
        """Sends `rate` records a second until SIGTERM."""
        stopped: list[int] = []
        signal.signal(signal.SIGTERM, lambda number, frame: stopped.append(number))
        self.began = reported = time.monotonic()
        index = 0
        while not stopped:
            now = time.monotonic()
            while index < (now - self.began) * rate:
                self.send(index)
                index += 1
            if now - reported >= REPORT_S:
                print(f"acknowledged {self.acknowledged}", flush=True)
                reported = now
            self.producer.poll(1 / rate)
        left = self.producer.flush(PATIENCE_S)
        if left > 0:
            self.failed += left
            print(f"{left} records weren't acknowledged within {PATIENCE_S} s after SIGTERM", flush=True)


def read_back(servers: str, topic: str, partitions: int, settings: dict[str, str]) -> list[list[int]]:
    """Reads the topic, and returns one list per partition with the record values in offset order."""
    # The consumer has a group.id, but never joins the group. It assigns the partitions manually and commits nothing.
    security = {key: value for key, value in settings.items() if key.startswith(("security.", "ssl.", "sasl."))}
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "steady_producer", "enable.auto.commit": False,
                         "enable.partition.eof": True} | security)
    consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in range(partitions)])
    found: list[list[int]] = [[] for _ in range(partitions)]
    ended: set[int] = set()
    deadline = time.monotonic() + PATIENCE_S
    while len(ended) < partitions:
        if time.monotonic() > deadline:
            sys.exit(f"the consumer didn't reach the end of {topic}: no record arrived for {PATIENCE_S} s")
        for message in consumer.consume(10000, 0.2):
            if message.error() is None:
                found[message.partition()].append(int(message.value()))
                deadline = time.monotonic() + PATIENCE_S
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ended.add(message.partition())
    consumer.close()
    return found


def main() -> None:
    servers, topic, rate = sys.argv[1], sys.argv[2], float(sys.argv[3])
    settings = dict(pair.split("=", 1) for pair in sys.argv[4:])
    sender = Sender(servers, topic, settings)
    try:
        sender.run(rate)
    except (KafkaException, BufferError, SystemError) as error:  # the producer gave up; check the topic anyway
        sender.failed += 1
        print(f"fatal {error.__cause__ or error}", flush=True)
    lost = twice = misplaced = 0
    count = len(sender.partitions)
    for index, numbers in enumerate(read_back(servers, topic, count, settings)):
        missing = sender.partitions[index].acknowledged - set(numbers)
        repeated = [number for number, copies in Counter(numbers).items() for _ in range(copies - 1)]
        for word, wrong in (("lost", missing), ("twice", repeated)):
            for number in wrong:
                print(f"{word} {sender.began + (number * count + index) / rate:.4f}")
        lost += len(missing)
        twice += len(repeated)
        misplaced += sum(after < before for before, after in itertools.pairwise(numbers))
    gap = max(partition.longest_gap for partition in sender.partitions)
    print(f"{sender.acknowledged} acknowledged, {lost} lost, {twice} twice, {misplaced} out of order, "
          f"{sender.failed} given up, longest gap {gap * 1000:.0f} ms", flush=True)
    sys.exit(0 if lost + twice + misplaced + sender.failed == 0 else 1)


if __name__ == "__main__":
    main()
