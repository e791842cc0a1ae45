"""Tests share groups on three real nodes, with Kafka's Java clients and tools.

    share_groups.py PROGRAM LIBRARIES [--jobs N] [--processes N] [--kills N]

LIBRARIES has Kafka's jars. Each process runs five workers. The kills alternate between a broker and such a process.
"""

import argparse
import random
import subprocess
from pathlib import Path

from nodes import IDS, Nodes, require, three_nodes, wait_until

SOURCES = Path(__file__).parent.parent / "kafka_clients/java"
SETTINGS: dict[str, object] = {
    "group.share.min.record.lock.duration.ms": 1000, "group.share.delivery.count.limit": 10,
    "group.share.heartbeat.interval.ms": 500, "offsets.topic.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3}
# A consumer may hand out a record that it has fetched this long before.
PREFETCH_NANOS = 10 * 10**9


def java(nodes: Nodes, libraries: str, *arguments: object) -> list[str]:
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp", f"{libraries}/*:{nodes.folder}",
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", *map(str, arguments)]


class Workers:
    """Runs the workers' processes, and reads what they print."""

    def __init__(self, nodes: Nodes, libraries: str) -> None:
        self.nodes = nodes
        self.command = java(nodes, libraries, "ShareWorkers", nodes.servers, 5, 200)
        self.running: list[subprocess.Popen[str]] = []
        self.read_until: dict[Path, int] = {}
        self.got: dict[int, int] = {}  # the last time, by job
        self.accepted: dict[int, int] = {}  # the first time
        self.deliveries = 0

    def start(self) -> None:
        path = self.nodes.folder / f"workers-{len(self.read_until)}.log"
        self.read_until[path] = 0
        with path.open("w") as output:
            self.running.append(subprocess.Popen(self.command, stdout=output, text=True))
        self.nodes.commands.append(self.running[-1])

    def kill(self) -> None:
        self.running.pop(0).kill()

    def done(self) -> int:
        require(all(process.poll() is None for process in self.running), "a worker has failed")
        for path, offset in self.read_until.items():
            with path.open() as output:
                output.seek(offset)
                lines = output.read().split("\n")[:-1]
            self.read_until[path] += sum(len(line) + 1 for line in lines)
            for line in lines:
                self.note(*line.split())
        return len(self.got)

    def note(self, event: str, nanos: str, *jobs: str) -> None:
        for job in map(int, jobs):
            if event == "got":
                self.deliveries += 1
                self.got[job] = max(self.got.get(job, 0), int(nanos))
            else:
                self.accepted[job] = min(self.accepted.get(job, int(nanos)), int(nanos))


def finish_jobs(nodes: Nodes, args: argparse.Namespace) -> None:
    nodes.create_topic("jobs", 3)
    nodes.tool("configs", "--alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest")
    workers, rng = Workers(nodes, args.libraries), random.Random(1)
    for _ in range(args.processes):
        workers.start()
    part = args.jobs // args.kills
    for step in range(args.kills):
        jobs = nodes.folder / "jobs"
        jobs.write_text("".join(f"{job}\n" for job in range(step * part, (step + 1) * part)))
        nodes.run("kcat", "-P", "-l", "-b", nodes.servers, "-t", "jobs", "-X", "enable.idempotence=true",
                  "-X", "sticky.partitioning.linger.ms=0", "-X", "batch.num.messages=100", jobs)
        wait_until("the workers are busy", lambda step=step: workers.done() > step * part)
        if step % 2 == 0:
            victim = rng.choice(IDS)
            nodes.kill(victim)
            wait_until("the others deliver", lambda step=step: workers.done() >= (step + 0.9) * part)
            nodes.start(victim)
            nodes.wait_until_healthy()
        else:
            workers.kill()
            workers.start()
    wait_until("each job is done", lambda: workers.done() == part * args.kills)

    def has_no_lag() -> bool:
        table = nodes.run(*java(nodes, args.libraries, "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
                                "--bootstrap-server", nodes.servers, "--describe", "--group", "workers"))
        return [line.split()[-1] for line in table.splitlines() if line.startswith("workers")] == ["0"] * 3

    wait_until("Kafka's tool shows no lag", has_no_lag)
    workers.done()
    returned = [job for job, nanos in workers.accepted.items() if workers.got[job] > nanos + PREFETCH_NANOS]
    require(not returned, f"accepted jobs have returned: {returned[:10]}")
    print(f"{5 * args.processes} workers finished {len(workers.got)} jobs in {workers.deliveries} deliveries, "
          f"through {args.kills} kills")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("libraries")
    parser.add_argument("--jobs", type=int, default=4000)
    parser.add_argument("--processes", type=int, default=1)
    parser.add_argument("--kills", type=int, default=2)
    args = parser.parse_args()
    with three_nodes(args.program, SETTINGS) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.run("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", f"{args.libraries}/*", "-d", nodes.folder,
                  SOURCES / "ShareClient.java", SOURCES / "ShareWorkers.java")
        nodes.wait_until_ready()
        print(nodes.run(*java(nodes, args.libraries, "ShareClient", nodes.servers, "check-")), end="", flush=True)
        finish_jobs(nodes, args)


if __name__ == "__main__":
    main()
