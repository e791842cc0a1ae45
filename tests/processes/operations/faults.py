"""Injects faults into a three-node cluster, one node at a time, while an idempotent producer writes to all nodes.

The run fails if an acknowledged record is lost, duplicated or misplaced, or if the cluster doesn't heal afterwards. For
each kind of fault it reports the write gaps of two clients: that producer (librdkafka), and an "eager" client that
retries at once. A write gap is a period in which a partition acknowledges none of the client's writes.

The script needs root and nftables. It runs the nodes in a private network namespace, where a firewall can cut links.
Each data directory is a small tmpfs in a private mount namespace.
"""

import argparse
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka.admin import AdminClient
from eager_writer import EagerWriter, connect_openly, eager_writer
from load import Load, steady_load
from nodes import IDS, TIMEOUT_S, Nodes, three_nodes, wait_until
from secured import STYLES

RATE = 300
SETTINGS: dict[str, object] = {"quorate.data.journal.bytes": 256 << 20, "quorate.data.reserve.bytes": 64 << 20}
# By default, librdkafka waits a minute for a silent broker, even if the metadata names a new leader. These settings
# shorten that wait. librdkafka checks its timeouts only every one or two seconds, so it may still need over 2 s to give
# up on a request.
CLIENT_SETTINGS = ("socket.timeout.ms=500", "socket.connection.setup.timeout.ms=1000", "request.timeout.ms=400",
                   "linger.ms=15")
FIRST_GROUP = 61000
FAILURES = (SystemExit, OSError, subprocess.SubprocessError)

# A fault is a context manager that yields a Hold function, usually time.sleep. That function keeps the fault active for
# the given number of seconds. For example, this code pauses node 2 for five seconds:
#     with paused(nodes, 2) as hold:
#         hold(5)
Hold = Callable[[float], None]
Fault = Callable[[Nodes, int], AbstractContextManager[Hold]]


@contextmanager
def killed(nodes: Nodes, node: int) -> Iterator[Hold]:
    nodes.kill(node)
    yield time.sleep
    nodes.start(node)


@contextmanager
def stopped(nodes: Nodes, node: int) -> Iterator[Hold]:
    nodes.stop(node)
    yield time.sleep
    nodes.start(node)


@contextmanager
def paused(nodes: Nodes, node: int) -> Iterator[Hold]:
    nodes.processes[node].send_signal(signal.SIGSTOP)
    yield time.sleep
    nodes.processes[node].send_signal(signal.SIGCONT)


@contextmanager
def slow(nodes: Nodes, node: int) -> Iterator[Hold]:
    def hold(seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            with paused(nodes, node):
                time.sleep(0.4)
            time.sleep(0.01)

    yield hold


@contextmanager
def firewall(nodes: Nodes, links: list[tuple[int, int]]) -> Iterator[Hold]:
    """For each (source, target) in `links`, drops the packets from the source node to the target's ports."""
    nodes.run("nft", "add table ip cut; add chain ip cut out { type filter hook output priority 0; }")
    rules = [
        f"add rule ip cut out meta skgid {nodes.groups[source]} "
        f"tcp dport {{ {nodes.broker_ports[target]}, {nodes.controller_ports[target]} }} drop"
        for source, target in links
    ]
    try:
        nodes.run("nft", "; ".join(rules))
        yield time.sleep
    finally:
        nodes.run("nft", "delete table ip cut")


def unreachable(nodes: Nodes, node: int) -> AbstractContextManager[Hold]:
    return firewall(nodes, [(other, node) for other in IDS if other != node])


def cut_off(nodes: Nodes, node: int) -> AbstractContextManager[Hold]:
    return firewall(nodes, [link for other in IDS if other != node for link in ((other, node), (node, other))])


@contextmanager
def replaced_disk(nodes: Nodes, node: int) -> Iterator[Hold]:
    """Deletes the node's partitions but keeps its metadata log, so that the node remains a voter."""
    nodes.kill(node)
    shutil.rmtree(nodes.data(node))
    yield time.sleep
    nodes.run(nodes.program, "storage", "format", "-c", nodes.write_config(node), "-t", nodes.cluster_id,
              "--ignore-formatted")
    nodes.start(node)


@contextmanager
def lost_disks(nodes: Nodes, node: int) -> Iterator[Hold]:
    """Deletes the partitions and the metadata log. The reformatted node must get the SCRAM users from its peers."""
    metadata = Path(str(nodes.settings[node]["metadata.log.dir"]))
    nodes.kill(node)
    for directory in (nodes.data(node), metadata):
        shutil.rmtree(directory)
    yield time.sleep
    nodes.run(nodes.program, "storage", "format", "-c", nodes.write_config(node), "-t", nodes.cluster_id)
    nodes.start(node)
    nodes.wait_until_ready()
    (directory_id,) = re.findall(r"^directory\.id=(.+)", (metadata / "meta.properties").read_text(), re.MULTILINE)
    wait_until(f"node {node} is a voter again", lambda: directory_id in nodes.quorum_status()["CurrentVoters"])


@contextmanager
def full_disk(nodes: Nodes, node: int) -> Iterator[Hold]:
    filler = nodes.data(node).parent / "filler"
    with filler.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(filler).free - (16 << 20))
    yield time.sleep
    filler.unlink()


@contextmanager
def corrupted_disk(nodes: Nodes, node: int) -> Iterator[Hold]:
    nodes.stop(node)
    segment = random.choice([path for path in nodes.data(node).glob("orders-*/*.log") if path.stat().st_size > 0])
    contents = bytearray(segment.read_bytes())
    contents[random.randrange(len(contents))] ^= 1 << random.randrange(8)
    segment.write_bytes(contents)
    nodes.start(node)
    yield time.sleep


FAULTS: dict[str, Fault] = {
    fault.__name__: fault
    for fault in (killed, stopped, paused, slow, unreachable, cut_off, replaced_disk, lost_disks, full_disk,
                  corrupted_disk)
}


def mount_disks(nodes: Nodes, mounts: ExitStack) -> None:
    for node in IDS:
        disk = nodes.data(node).parent
        disk.mkdir()
        nodes.run("mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", disk)
        mounts.callback(nodes.run, "umount", "--lazy", disk)
        nodes.settings[node]["metadata.log.dir"] = nodes.folder / f"metadata-{node}"
        nodes.groups[node] = FIRST_GROUP + node


@contextmanager
def loaded_cluster(program: str, settings: dict[str, object],
                   style: str | None = None) -> Iterator[tuple[Nodes, Load, EagerWriter]]:
    with three_nodes(program, SETTINGS | settings) as nodes, ExitStack() as mounts:
        mount_disks(nodes, mounts)
        client_settings, connect = CLIENT_SETTINGS, connect_openly
        if style is not None:
            clients = STYLES[style](nodes)
            nodes.login = ["--command-config", str(clients.user)]
            client_settings, connect = CLIENT_SETTINGS + clients.librdkafka, clients.connect
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        nodes.create_topic("orders", len(IDS), "segment.bytes=1048576")
        nodes.create_topic("pings", len(IDS), "segment.bytes=1048576")
        nodes.wait_until_healthy()
        with (
            steady_load(nodes, "orders", RATE, client_settings) as load,
            eager_writer(list(nodes.broker_ports.values()), "pings", connect) as eager,
        ):
            load.wait_for(RATE)
            yield nodes, load, eager


@dataclass
class Round:
    """One fault and the recovery from it. A record counts toward the round in which it was sent."""

    kind: str
    began: float
    acknowledged: int = 0
    lost: int = 0
    duplicated: int = 0
    gap: float = 0.0  # librdkafka's longest write gap, in seconds
    eager_gap: float = 0.0
    failed: bool = True


def longest_gap(gaps: list[tuple[float, float]], since: float) -> tuple[float, float]:
    """Finds the longest write gap that ends after `since`. Returns (length, seconds from `since` to its start)."""
    return max(((end - begin, max(begin - since, 0)) for begin, end in gaps if end > since), default=(0, 0))


def run_round(nodes: Nodes, load: Load, eager: EagerWriter, this: Round, hold_s: float) -> None:
    node = random.choice(IDS)
    role = "controller" if node == int(nodes.quorum_status()["LeaderId"]) else "broker"
    print(f"{time.strftime('%T')} {this.kind} node {node} ({role}): ", end="", flush=True)
    before = load.acknowledged()
    began = time.monotonic()
    with FAULTS[this.kind](nodes, node) as hold:
        hold(hold_s)
    nodes.wait_until_healthy()
    healed = time.monotonic()
    nodes.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    load.wait_for(2 * RATE)
    wait_until("each partition accepts a write again", lambda: eager.has_written_since(healed))
    this.gap, at = longest_gap(load.gaps(), began)
    this.eager_gap, eager_at = longest_gap(eager.gaps, began)
    this.acknowledged = load.acknowledged() - before
    this.failed = False
    print(f"eager gap {this.eager_gap * 1000:.0f} ms at {eager_at:.1f} s, librdkafka gap {this.gap * 1000:.0f} ms at "
          f"{at:.1f} s, healed after {healed - began:.1f} s", flush=True)


def check_records(load: Load, rounds: list[Round]) -> None:
    def round_at(sent: float) -> Round:
        return next((each for each in reversed(rounds) if each.began <= sent), rounds[0])

    try:
        print(load.finish(), flush=True)
    finally:
        for sent in load.sent_times("lost"):
            round_at(sent).lost += 1
        for sent in load.sent_times("twice"):
            round_at(sent).duplicated += 1


def run_faults(program: str, style: str | None, kinds: list[str], minutes: float, hold_s: float) -> bool:
    """Runs the rounds. After a failed round it stops the cluster, keeps the logs, and goes on with a new cluster."""
    end = time.monotonic() + 60 * minutes
    rounds: list[Round] = []
    failures = 0

    def is_over() -> bool:
        return len(rounds) >= len(kinds) and time.monotonic() >= end

    while not is_over():
        first = len(rounds)
        try:
            with loaded_cluster(program, {}, style) as (nodes, load, eager):
                try:
                    while len(rounds) == first or not is_over():
                        rounds.append(Round(kinds[len(rounds) % len(kinds)], time.monotonic()))
                        run_round(nodes, load, eager, rounds[-1], hold_s)
                except FAILURES as failure:
                    print(failure, flush=True)
                    raise
                finally:
                    check_records(load, rounds[first:])
        except FAILURES as failure:
            print(f"abandoning this cluster after a failure: {failure}", flush=True)
            failures += 1
            if len(rounds) == first:
                break  # the cluster didn't even start
    print_table(rounds)
    return failures == 0


def print_table(rounds: list[Round]) -> None:
    def spread(gaps: list[float]) -> str:
        return f"{statistics.median(gaps) * 1000:.0f} / {max(gaps) * 1000:.0f}"

    print("The last two columns show the median / longest write gap in ms. A gap under 50 ms counts as 0.")
    print("fault            rounds  failed  acknowledged  lost  duplicated  eager client    librdkafka")
    for kind in dict.fromkeys(each.kind for each in rounds):
        own = [each for each in rounds if each.kind == kind]
        print(f"{kind:16} {len(own):6} {sum(each.failed for each in own):7} "
              f"{sum(each.acknowledged for each in own):13} {sum(each.lost for each in own):5} "
              f"{sum(each.duplicated for each in own):11} {spread([each.eager_gap for each in own]):>13} "
              f"{spread([each.gap for each in own]):>13}")


def cpu_ticks() -> tuple[int, int]:
    """Returns the machine's idle CPU ticks and its total CPU ticks."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def run_without_faults(program: str, minutes: float, burners: int) -> bool:
    """Counts leader and ISR changes. No-op records are turned off, so each metadata record is a real change."""
    with loaded_cluster(program, {"metadata.max.idle.interval.ms": 0}) as (nodes, load, _), ExitStack() as stack:
        for _ in range(burners):
            burner = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
            stack.callback(burner.kill)
        client = AdminClient({"bootstrap.servers": nodes.servers, "log_level": 0})

        def placement() -> list[tuple[int, list[int]]]:
            partitions = client.list_topics("orders", TIMEOUT_S).topics["orders"].partitions
            return [(partitions[index].leader, sorted(partitions[index].isrs)) for index in sorted(partitions)]

        quorum_before, (idle_before, ticks_before) = nodes.quorum_status(), cpu_ticks()
        last, changes = placement(), 0
        end = time.monotonic() + 60 * minutes
        while time.monotonic() < end:
            time.sleep(0.2)
            now = placement()
            changes += sum(old != new for old, new in zip(last, now, strict=True))
            last = now
        quorum, (idle, ticks) = nodes.quorum_status(), cpu_ticks()
        records, epochs = (int(quorum[key]) - int(quorum_before[key]) for key in ("HighWatermark", "LeaderEpoch"))
        print(f"{changes} changes of a leader or an ISR, {records} metadata records, {epochs} new quorum epochs, "
              f"{os.cpu_count()} cores {100 * (idle - idle_before) / (ticks - ticks_before):.1f} % idle")
        print(load.finish())
    return changes == 0


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--minutes", type=float, default=0, help="how long to run [until each fault has run once]")
    parser.add_argument("--hold", type=float, default=5, metavar="SECONDS", help="how long a fault lasts [5]")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="inject only this kind of fault; repeatable")
    parser.add_argument("--secured", choices=STYLES, help="SASL everywhere, or mutual TLS everywhere [open]")
    parser.add_argument("--no-faults", action="store_true", help="inject no faults; fail if a leader or ISR changes")
    parser.add_argument("--burners", type=int, default=0,
                        help="with --no-faults: the number of CPU-burning processes [0]")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of every node")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--in-namespaces", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.no_faults and (arguments.fault or arguments.secured or arguments.minutes <= 0):
        parser.error("--no-faults needs --minutes, and takes neither --fault nor --secured")
    if arguments.burners and not arguments.no_faults:
        parser.error("--burners needs --no-faults")
    for setting in arguments.set:
        key, separator, value = setting.partition("=")
        if not separator:
            parser.error(f"--set needs KEY=VALUE, not {setting!r}")
        SETTINGS[key] = value
    if not arguments.in_namespaces:
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv, "--in-namespaces"])
    Nodes.run("ip", "link", "set", "lo", "up")
    random.seed(arguments.seed)
    if arguments.no_faults:
        passed = run_without_faults(arguments.program, arguments.minutes, arguments.burners)
    else:
        kinds = arguments.fault or list(FAULTS)
        passed = run_faults(arguments.program, arguments.secured, kinds, arguments.minutes, arguments.hold)
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    main()
