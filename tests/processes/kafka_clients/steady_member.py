"""A member of a consumer group: processes each record, then commits, until SIGTERM.

    steady_member.py HOST:PORT,… GROUP TOPIC [KEY=VALUE…]

The KEY=VALUE pairs are client settings.
Prints each action with its time on the monotonic clock, which all processes of a machine share:

    processed PARTITION OFFSET TIME
    committed PARTITION OFFSET TIME     all records before OFFSET are committed; TIME is when the response arrived

The member reads records one by one. Before it gives up a partition, it commits the offsets of the processed records, so
that the partition's next owner doesn't process them again.
"""

import os
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition

COMMIT_S = 0.1


def say(*words: object) -> None:
    """Prints a line with a single write, so that librdkafka's log output to the same file can't split the line."""
    os.write(1, ("\n" + " ".join(map(str, words)) + "\n").encode())


class Member:
    def __init__(self, servers: str, group: str, topic: str, settings: dict[str, str]) -> None:
        self.topic = topic
        self.processed: dict[int, int] = {}  # the offset to commit for each partition
        self.last_commit = 0.0
        self.consumer = Consumer({"bootstrap.servers": servers, "group.id": group, "enable.auto.commit": False,
                                  "auto.offset.reset": "earliest"} | settings)
        self.consumer.subscribe([topic], on_assign=self.on_assign, on_revoke=self.on_revoke, on_lost=self.on_lost)

    def on_assign(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        say("assigned", sorted(partition.partition for partition in partitions), time.monotonic())

    def on_revoke(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        self.commit()
        self.on_lost(_, partitions)

    def on_lost(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        say("revoked", sorted(partition.partition for partition in partitions), time.monotonic())
        for partition in partitions:
            self.processed.pop(partition.partition, None)

    def commit(self) -> None:
        self.last_commit = time.monotonic()
        if not self.processed:
            return
        offsets = [TopicPartition(self.topic, partition, offset) for partition, offset in self.processed.items()]
        try:
            answers = self.consumer.commit(offsets=offsets, asynchronous=False)
        except KafkaException as error:  # this member or the next owner commits these offsets later
            say("refused", error, time.monotonic())
            return
        now = time.monotonic()
        for answer in answers:
            if answer.error is None:
                say("committed", answer.partition, answer.offset, now)
                self.processed.pop(answer.partition, None)

    def run(self) -> None:
        stopped: list[int] = []
        signal.signal(signal.SIGTERM, lambda number, frame: stopped.append(number))
        while not stopped:
            message = self.consumer.poll(COMMIT_S)
            if message is not None and message.error() is None:
                say("processed", message.partition(), message.offset(), time.monotonic())
                self.processed[message.partition()] = message.offset() + 1
            if time.monotonic() - self.last_commit >= COMMIT_S:
                self.commit()
        self.commit()
        self.consumer.close()


if __name__ == "__main__":
    Member(*sys.argv[1:4], dict(pair.split("=", 1) for pair in sys.argv[4:])).run()
