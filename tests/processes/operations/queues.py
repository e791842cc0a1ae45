"""Tests the operation of share groups on one node, and the move of groups to another cluster.

    queues.py PROGRAM [CASE...]
"""

import json
from collections.abc import Iterator
from contextlib import contextmanager

from bare_calls import connect
from confluent_kafka import Producer
from nodes import TIMEOUT_S, require, wait_until
from share_worker import ACCEPT, REJECT, RELEASE, Worker
from sole_node import SoleNode, run_cases, sole_node

SMALL: dict[str, object] = {"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}


def create_jobs(node: SoleNode, count: int) -> None:
    node.tool("topics", "--create", "--topic", "jobs")
    producer = Producer({"bootstrap.servers": node.servers})
    for _ in range(count):
        producer.produce("jobs", b"job")
    require(producer.flush(TIMEOUT_S) == 0, "the node doesn't take the jobs")


@contextmanager
def queue(jobs: int, settings: dict[str, object] | None = None) -> Iterator[tuple[SoleNode, Worker]]:
    with sole_node(SMALL | (settings or {})) as node:
        create_jobs(node, jobs)
        node.tool("configs", "--alter", "--group", "g", "--add-config", "share.auto.offset.reset=earliest")
        yield node, Worker(node, "g", "jobs")


def no_bytes() -> None:
    with queue(2) as (_, worker):
        worker.take(1)
        require(not worker.fetch(1, max_bytes=0) + worker.fetch(1, max_bytes=-1), "a fetch of no bytes has records")
        require(worker.fetch(1, max_bytes=1) == [1], "a fetch of one byte lacks the first batch")


def silent_worker() -> None:
    with queue(1, {"connections.max.idle.ms": 2000, "group.share.record.lock.duration.ms": 60_000}) as (node, worker):
        worker.take(1)
        with connect(node.port) as idle:
            require(idle.recv(1) == b"", "an idle connection gets bytes")
        worker.fetch(0, {0: ACCEPT})


def slow_job() -> None:
    with queue(300) as (node, worker):
        for offset in worker.take(300)[1:]:
            worker.fetch(0, {offset: (ACCEPT, REJECT)[offset % 2]})
        node.stop(1)
        size = sum(path.stat().st_size for path in node.data(1).glob("__share_group_state-0/*.log"))
        print(f"299 acknowledgements took {size} bytes")
        require(0 < size < 300 * 250, "the state grows behind a slow job")
        node.restart()
        worker = Worker(node, "g", "jobs")
        require(worker.take(1) + worker.fetch(300) == [0], "finished jobs have returned")


def given_up() -> None:
    with queue(3, {"group.share.delivery.count.limit": 2}) as (node, worker):
        for count in (1, 1, 2, 2):
            worker.fetch(0, dict.fromkeys(worker.take(count), RELEASE))
        node.stop(1)
        for text in ("records=1 offsets=0", "records=2 offsets=1"):
            require(f'given_up group="g" partition=jobs-0 {text}' in node.log(1), f"the log lacks {text}")


def command() -> None:
    with queue(10) as (node, worker):
        def expect(code: int, text: str, arguments: str) -> None:
            node.expect(code, text, "share-groups", *arguments.split())

        worker.take(4)
        worker.fetch(0, dict.fromkeys((0, 1, 3), ACCEPT))
        worker.commit("readers", 1)
        require(node.tool("share-groups", "--list") == "g\n", "the list is wrong")
        expect(0, "GROUP TOPIC PARTITION START-OFFSET LAG g jobs 0 2 7", "--describe --all-groups")
        expect(0, "w 1 jobs:0", "--describe --group g --members")
        expect(0, "(1) Stable 1", "--describe --group g --state")
        expect(1, "is inactive", "--reset-offsets --group g --all-topics --to-earliest --execute")
        expect(1, "could not be deleted", "--delete --group g")
        worker.leave()
        for action in ("--delete", "--describe", "--reset-offsets --topic jobs --to-latest --execute"):
            expect(1, "not a share group", f"{action} --group readers")
        expect(0, "g jobs 0 10", "--reset-offsets --group g --all-topics --to-latest --dry-run")
        expect(0, "g jobs 0 5", "--reset-offsets --group g --topic jobs --shift-by 3 --execute")
        (group,) = json.loads(node.tool("share-groups", "--describe", "--group", "g", "--output", "json"))["groups"]
        require(group["offsets"] == [{"topic": "jobs", "partition": 0, "startOffset": 5, "lag": 5}], f"{group}")
        expect(1, "whole topics", "--delete-offsets --group g --topic jobs:0")
        expect(0, "jobs Successful", "--delete-offsets --group g --topic jobs")
        expect(0, "no offset information", "--describe --group g")
        expect(0, "share groups ('g') was successful", "--delete --group g")
        expect(1, "not found", "--describe --group g")


def finish_move(source: SoleNode, target: SoleNode) -> None:
    source.stop(1)
    target.stop(1)
    target.expect(0, "", "storage", "import-log-dirs", source.data(1))
    target.restart()


def moved_backlog() -> None:
    with queue(100, {"group.share.delivery.count.limit": 7}) as (source, worker), sole_node(SMALL) as target:
        worker.fetch(0, dict.fromkeys(worker.take(40), ACCEPT))
        source.tool("configs", "--alter", "--group", "later", "--add-config", "share.isolation.level=read_committed")
        target.expect(1, "still have members in Kafka: g", "migrate", "--from", source.servers)
        worker.leave()
        target.tool("migrate", "--from", source.servers)
        finish_move(source, target)
        for group, setting in (("g", "reset=earliest"), ("g", "limit=7"), ("later", "level=read_committed")):
            target.expect(0, setting, "configs", "--describe", "--group", group)
        require(Worker(target, "g", "jobs").take(60) == list(range(40, 100)), "the workers get other jobs")


def recreated_topic() -> None:
    with queue(10) as (source, worker), sole_node(SMALL) as target:
        worker.fetch(0, dict.fromkeys(worker.take(5), ACCEPT))
        worker.leave()
        worker.commit("readers", 5)
        target.tool("migrate", "--from", source.servers)
        source.tool("topics", "--delete", "--topic", "jobs")
        wait_until("the topic is gone", lambda: "jobs" not in source.topics(1))
        create_jobs(source, 20)
        source.stop(1)
        target.stop(1)
        target.expect(1, "repeat quorate migrate", "storage", "import-log-dirs", source.data(1))
        target.expect(1, "--force", "storage", "import-partition", source.data(1) / "jobs-0", "--topic", "jobs",
                      "--partition", 0)
        source.restart()
        target.restart()
        target.tool("migrate", "--from", source.servers)
        finish_move(source, target)
        require(Worker(target, "g", "jobs").take(1) == [0], "the share group skips jobs")
        require("jobs" not in target.tool("consumer-groups", "--describe", "--all-groups"), "an old offset is left")
        require("import" not in target.tool("topics", "--describe"), "the topic shows Kafka's id as a setting")


def dry_run() -> None:
    generous: dict[str, object] = {"offset.metadata.max.bytes": 8000, "group.share.max.delivery.count.limit": 20}
    with queue(1, generous) as (source, worker), sole_node(SMALL) as target:
        migrate = ("migrate", "--from", source.servers, "--dry-run")
        worker.leave()
        worker.commit("readers", 1, "m" * 5000)
        target.expect(1, "Raise offset.metadata.max.bytes", *migrate)
        worker.commit("readers", 1)
        source.tool("configs", "--alter", "--group", "g", "--add-config", "share.delivery.count.limit=20")
        target.expect(0, "the group g loses a setting", *migrate)
        require(not target.topics(1), "a dry run has created topics")
        target.tool("topics", "--create", "--topic", "other")
        namesake = Worker(target, "readers", "other")
        target.expect(1, "has members in this cluster", *migrate)
        namesake.leave()
        target.expect(1, "has another type", *migrate)


if __name__ == "__main__":
    run_cases(no_bytes, silent_worker, slow_job, given_up, command, moved_backlog, recreated_topic, dry_run)
