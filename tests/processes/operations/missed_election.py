"""Checks that a replica which missed an unclean election under release 0.2 gives up the records that the winner lacks.

    missed_election.py check|make PROGRAM

That release didn't mark such an election in the metadata, and today's replicas cut committed records only after a
marked one. `make` needs the program of 0.2. It archives three nodes twice: all stopped, and all killed.
"""

import itertools
import sys
import tarfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from levels import await_newest_version
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

ARCHIVE = Path(__file__).resolve().parents[2] / "release/0.2/missed_election.tar.xz"
SETTINGS: dict[str, object] = {"log.retention.ms": -1, "broker.heartbeat.interval.ms": 200,
                               "broker.session.timeout.ms": 3000, "offsets.topic.num.partitions": 1,
                               "offsets.topic.replication.factor": 1}
LOSER, WINNER, BYSTANDER = IDS
ENDINGS = {"stopped": Nodes.stop, "killed": Nodes.kill}
SHARED, LOST, KEPT, NEW = ([f"{name}-{number}" for number in range(count)]
                           for name, count in (("shared", 10), ("lost", 10), ("kept", 15), ("new", 5)))


def write(nodes: Nodes, values: list[str]) -> None:
    producer = Producer({"bootstrap.servers": nodes.servers, "enable.idempotence": True, "log_level": 0})
    errors: list[object] = []
    for value in values:
        producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
    require(producer.flush(TIMEOUT_S) == 0 and not any(errors), f"can't write {values}: {set(errors)}")


def require_records(nodes: Nodes, expected: list[str]) -> None:
    consumer = Consumer({"bootstrap.servers": nodes.servers, "group.id": "unused", "enable.auto.commit": False,
                         "fetch.wait.max.ms": 10, "log_level": 0})
    consumer.assign([TopicPartition("orders", 0, OFFSET_BEGINNING)])
    values: list[str] = []

    def has_enough() -> bool:
        values.extend(message.value().decode() for message in consumer.consume(100, 0.1) if not message.error())
        return len(values) >= len(expected)

    wait_until("the records are read", has_enough)
    consumer.close()
    require(values == expected, f"the partition has {values}")


def await_partition(nodes: Nodes, leader: int | str, *isr: int) -> None:
    def is_reached() -> bool:
        nodes.require_running()
        line = nodes.tool("topics", "--describe", "--topic", "orders").splitlines()[1]
        fields = dict(field.partition(": ")[::2] for field in line.split("\t"))
        return fields["Leader"] == str(leader) and set(fields["Isr"].split(",")) == set(map(str, isr))

    wait_until(f"the leader is {leader}, and the ISR is {isr}", is_reached, 30)


def await_start(nodes: Nodes, *started: int) -> None:
    nodes.start(*started)
    wait_until(f"{started} are ready",
               lambda: all("[server] ready after" in nodes.log(node, nodes.log_offsets[node]) for node in started))


def make(ending: str, archive: tarfile.TarFile) -> None:
    end = ENDINGS[ending]
    with three_nodes(sys.argv[2], SETTINGS) as nodes:
        nodes.format(*IDS)
        await_start(nodes, *IDS)
        nodes.tool("topics", "--create", "--topic", "orders", "--replica-assignment", f"{LOSER}:{WINNER}", "--config",
                   "min.insync.replicas=1")
        write(nodes, SHARED)
        await_partition(nodes, LOSER, LOSER, WINNER)
        nodes.stop(WINNER)
        await_partition(nodes, LOSER, LOSER)
        for value in LOST:  # a batch stores the high watermark, and so that the earlier ones are committed
            write(nodes, [value])
        require_records(nodes, SHARED + LOST)
        end(nodes, LOSER)
        await_start(nodes, WINNER)
        await_partition(nodes, "none", LOSER)
        nodes.tool("leader-election", "--election-type", "unclean", "--topic", "orders", "--partition", 0)
        write(nodes, KEPT)
        require_records(nodes, SHARED + KEPT)
        end(nodes, WINNER, BYSTANDER)
        for node in IDS:
            archive.add(nodes.data(node), f"{ending}/{nodes.data(node).relative_to(nodes.folder)}")


def check(ending: str, away: int) -> None:
    """The replicas first run in turns, so that the level rises while one of them is away."""
    with three_nodes(sys.argv[2], SETTINGS) as nodes:
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall(nodes.folder, [entry for entry in archive if entry.name.startswith(ending)])
        for disk in (nodes.folder / ending).iterdir():
            disk.rename(nodes.folder / disk.name)
        await_start(nodes, away, BYSTANDER)
        require(any("event=quorate_version_raised level=12" in nodes.log(node) for node in (away, BYSTANDER)),
                "a broker serves below level 12")
        nodes.stop(away)
        await_start(nodes, WINNER if away == LOSER else LOSER)
        await_start(nodes, away)
        await_partition(nodes, WINNER, LOSER, WINNER)
        await_newest_version(nodes)
        write(nodes, NEW)
        require_records(nodes, SHARED + KEPT + NEW)
        nodes.stop(WINNER)
        await_partition(nodes, LOSER, LOSER)
        require_records(nodes, SHARED + KEPT + NEW)
        require(not nodes.any_log_has("event=halt "), "a node halted")
    print(f"{ending}, and node {away} is away meanwhile: both replicas have the winner's records", flush=True)


def main() -> None:
    if {"check": False, "make": True}[sys.argv[1]]:
        with tarfile.open(ARCHIVE, "w:xz") as archive:
            for ending in ENDINGS:
                make(ending, archive)
        return
    with ProcessPoolExecutor(4) as processes:
        for run in [processes.submit(check, *case) for case in itertools.product(ENDINGS, (LOSER, WINNER))]:
            run.result()


if __name__ == "__main__":
    main()
