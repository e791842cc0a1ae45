"""Measures share groups in quorate and Apache Kafka with the same Java client, and prints one Markdown table."""

import argparse
import itertools
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))
from tests.processes.operations.nodes import IDS, Nodes, require, three_nodes, wait_until

PARTITIONS = range(3)
# As in bench/data, a JVM is warm once its compiler takes less than this share of its other CPU time.
WARM_COMPILER_SHARE = 0.2
# The options of kafka-server-start.sh. The last one keeps the compiler's threads alive, so that their time can be read.
KAFKA_JVM = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
             "-XX:+ExplicitGCInvokesConcurrent", "-XX:-UseDynamicNumberOfCompilerThreads"]
ONE_NODE: dict[str, object] = {"offsets.topic.replication.factor": 1, "share.coordinator.state.topic.min.isr": 1,
                               "share.coordinator.state.topic.replication.factor": 1}
# Around a kill, a worker takes two jobs at a time and holds them for 10 ms, so that a small backlog lasts.
PACED = (10, "max.poll.records=2", "share.acquire.mode=record_limit")


class Kafka(Nodes):
    java: list[str]

    def format(self, *nodes: int) -> None:
        for node in nodes:
            self.run(*self.java, "-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "-c",
                     self.write_config(node), "-t", self.cluster_id)

    def command(self, node: int) -> list[str]:
        return [*self.java, *KAFKA_JVM, "kafka.Kafka", str(self.write_config(node))]

    def wait_until_ready(self) -> None:
        def serves(port: int) -> bool:
            self.require_running()
            command = [self.program, "topics", "--bootstrap-server", f"127.0.0.1:{port}", "--list"]
            return subprocess.run(command, capture_output=True, check=False).returncode == 0

        wait_until("Kafka serves", lambda: all(map(serves, self.broker_ports.values())))


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def cpu_seconds(pid: int) -> tuple[float, float]:
    """Returns the process's user and system time without its JIT compiler, and that of the compiler."""
    def seconds(stat: str) -> float:
        return sum(map(int, stat.rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    compiler = 0.0
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            stat = (thread / "stat").read_text()
            compiler += seconds(stat) if " CompilerThre) " in stat else 0
    return seconds(Path(f"/proc/{pid}/stat").read_text()) - compiler, compiler


class Benchmark:
    def __init__(self, args: argparse.Namespace, client: subprocess.Popen[str]) -> None:
        self.args = args
        self.client = client
        self.groups = (f"workers-{number}" for number in itertools.count())

    def ask(self, *words: object) -> int:
        """Runs a command of ShareLoad.java."""
        assert self.client.stdin and self.client.stdout
        print(*words, file=self.client.stdin, flush=True)
        answer = self.client.stdout.readline()
        require(bool(answer), f"the client ended during '{words[0]}'")
        return int(answer)

    @contextmanager
    def cluster(self, kind: type[Nodes], ids: tuple[int, ...], jobs: int) -> Iterator[Nodes]:
        """Yields new nodes with a backlog."""
        with three_nodes(self.args.program, ONE_NODE if len(ids) == 1 else {}, kind) as nodes:
            nodes.broker_ports = {node: nodes.broker_ports[node] for node in ids}
            nodes.controller_ports = {node: nodes.controller_ports[node] for node in ids}
            nodes.servers = ",".join(f"127.0.0.1:{port}" for port in nodes.broker_ports.values())
            nodes.format(*ids)
            nodes.start(*ids)
            nodes.wait_until_ready()
            nodes.tool("topics", "--create", "--topic", "jobs", "--partitions", len(PARTITIONS),
                       "--replication-factor", len(ids))
            self.ask("fill", nodes.servers, jobs)
            yield nodes

    def join(self, nodes: Nodes, pause_ms: int, *settings: str) -> None:
        """Starts the workers of a new group, which has the whole backlog before it."""
        group = next(self.groups)
        nodes.tool("configs", "--alter", "--group", group, "--add-config", "share.auto.offset.reset=earliest")
        self.ask("join", nodes.servers, group, self.args.workers, pause_ms, *settings, *self.args.client)

    def drain(self, nodes: Nodes) -> tuple[float, float, float, float]:
        """Returns the confirmed jobs, and the seconds that they took: elapsed, of the broker, and of its compiler."""
        self.join(nodes, 0)
        pid = nodes.processes[1].pid
        before, began = cpu_seconds(pid), time.monotonic()
        jobs = self.ask("work", self.args.jobs)
        elapsed, after = time.monotonic() - began, cpu_seconds(pid)
        self.ask("leave")
        cpu, compiler = after[0] - before[0], after[1] - before[1]
        require(cpu > 0, "the round was too short to measure; raise --jobs")
        say(f"  {jobs} jobs in {elapsed:.1f} s; the broker took {cpu:.2f} CPU seconds, its compiler {compiler:.2f}")
        return jobs, elapsed, cpu, compiler

    def throughput(self, kind: type[Nodes]) -> dict[str, float]:
        with self.cluster(kind, (1,), self.args.jobs) as nodes:
            deadline = time.monotonic() + self.args.warm_up
            while time.monotonic() < deadline:
                _, _, cpu, compiler = self.drain(nodes)
                if compiler < WARM_COMPILER_SHARE * cpu:
                    break
            say("  the warm-up is over")
            rounds = [self.drain(nodes) for _ in range(self.args.rounds)]
        jobs, elapsed, cpu, compiler = map(sum, zip(*rounds, strict=True))
        if compiler > WARM_COMPILER_SHARE * cpu:
            say(f"warning: JIT compilation took {compiler:.1f} CPU seconds, other work {cpu:.1f}; raise --warm-up")
        return {"jobs per second of broker CPU": jobs / cpu, "jobs per second": jobs / elapsed}

    def kill(self, nodes: Nodes, victim: int) -> float:
        """Returns the milliseconds from the kill until all partitions that the victim led have confirmed a job."""
        led: list[str] = []

        def leads() -> bool:
            nodes.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions")
            table = nodes.tool("topics", "--describe", "--topic", "jobs")
            led[:] = re.findall(rf"Partition: (\d+)\s+Leader: {victim}\b", table)
            return len(led) == 1

        nodes.wait_until_healthy()
        wait_until(f"node {victim} leads one partition", leads)
        time.sleep(self.args.settle)
        self.ask("await", *PARTITIONS)
        role = ", the active controller" if nodes.leader() == victim else ""
        killed = time.monotonic_ns()
        nodes.kill(victim)
        resumed_ms = (self.ask("await", *led) - killed) / 1e6
        say(f"  {resumed_ms:.0f} ms after the kill of node {victim}{role}")
        return resumed_ms

    def failover(self, kind: type[Nodes], trials: int) -> dict[str, float]:
        with self.cluster(kind, IDS, self.args.failover_jobs) as nodes:
            self.join(nodes, *PACED)
            self.ask("work", 0)
            times = []
            for victim in itertools.islice(itertools.cycle(IDS), trials):
                nodes.start(*set(IDS) - nodes.processes.keys())
                times.append(self.kill(nodes, victim))
            self.ask("leave")
        return {"ms to resume after a kill, median": statistics.median(times),
                "ms to resume, shortest": min(times), "ms to resume, longest": max(times)}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("program", help="the quorate executable")
    parser.add_argument("libraries", help="the folder with Kafka's jars")
    parser.add_argument("--quick", action="store_true", help="small defaults, as a smoke test")
    parser.add_argument("--workers", type=int, default=6, help="consumers in the group, each with a thread")
    parser.add_argument("--jobs", type=int, default=1_000_000, help="the backlog that each round finishes")
    parser.add_argument("--rounds", type=int, default=3, help="measured rounds; 0 leaves out the throughput")
    parser.add_argument("--warm-up", type=float, default=60, help="seconds after which no warm-up round begins")
    parser.add_argument("--trials", type=int, default=6, help="kills of quorate; 0 for none")
    parser.add_argument("--kafka-trials", type=int, default=2, help="kills of Kafka; 0 for none")
    parser.add_argument("--settle", type=float, default=3, help="seconds of healthy work before each kill")
    parser.add_argument("--failover-jobs", type=int, default=200_000, help="the backlog; must outlast all kills")
    parser.add_argument("--client", action="append", default=[], metavar="KEY=VALUE", help="a setting of the workers")
    if parser.parse_args().quick:
        parser.set_defaults(jobs=300_000, rounds=1, warm_up=0, trials=1, kafka_trials=1)
    return parser.parse_args()


def main() -> None:
    args = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    tempfile.tempdir = os.environ.get("QUORATE_BENCH_FOLDER") or None
    Kafka.java = ["java", "-cp", f"{args.libraries}/*"]
    command = [*Kafka.java, "-Xmx1G", "-XX:+UseParallelGC", str(Path(__file__).with_name("ShareLoad.java"))]
    ours: dict[str, float] = {}
    theirs: dict[str, float] = {}
    # Kafka goes first, so that its warm-up also warms the client.
    systems = [("Kafka", Kafka, args.kafka_trials, theirs), ("quorate", Nodes, args.trials, ours)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        try:
            benchmark = Benchmark(args, client)
            for name, kind, trials, figures in systems:
                if args.rounds > 0:
                    say(f"{name}, one node")
                    figures |= benchmark.throughput(kind)
                if trials > 0:
                    say(f"{name}, three nodes")
                    figures |= benchmark.failover(kind, trials)
        finally:
            client.kill()
    print("| share group | quorate | Kafka | quorate / Kafka |\n|---|--:|--:|--:|")
    for row in ours | theirs:
        cells = [f"{figures[row]:,.0f}" if row in figures else "" for figures in (ours, theirs)]
        ratio = f"{ours[row] / theirs[row]:.3g}" if all(cells) else ""
        print(f"| {row} | {' | '.join(cells)} | {ratio} |")


if __name__ == "__main__":
    main()
