"""Puts one node of three at a time through faults, while an idempotent producer writes to all of them.

It fails if an acknowledged record is lost, duplicated or misplaced, or if the cluster doesn't heal after a fault. It
reports the longest write gap for each kind of fault. It needs root and nftables: the nodes run in network and mount
namespaces of their own, where a firewall cuts links and each data directory is a small tmpfs.
"""

import argparse
import os
import random
import shutil
import signal
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager

from load import Load, steady_load
from nodes import IDS, Nodes, three_nodes

RATE = 600
SETTINGS: dict[str, object] = {"quorate.data.journal.bytes": 256 << 20, "quorate.data.reserve.bytes": 64 << 20}
# librdkafka waits a minute by default for a broker that is silent, whatever the metadata say.
CLIENT_SETTINGS = ("socket.timeout.ms=1000", "socket.connection.setup.timeout.ms=1000", "request.timeout.ms=1000")
FIRST_GROUP = 61000

# A fault lasts until its context ends. The time passes inside `hold`, which a fault may replace.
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
    """Drops the packets that the first node of a link sends to the ports of the second."""
    nodes.run("nft", "add table ip cut; add chain ip cut out { type filter hook output priority 0; }")
    for source, target in links:
        ports = f"{{ {nodes.broker_ports[target]}, {nodes.controller_ports[target]} }}"
        nodes.run("nft", f"add rule ip cut out meta skgid {nodes.groups[source]} tcp dport {ports} drop")
    yield time.sleep
    nodes.run("nft", "delete table ip cut")


def unreachable(nodes: Nodes, node: int) -> AbstractContextManager[Hold]:
    return firewall(nodes, [(other, node) for other in IDS if other != node])


def cut_off(nodes: Nodes, node: int) -> AbstractContextManager[Hold]:
    return firewall(nodes, [link for other in IDS if other != node for link in ((other, node), (node, other))])


@contextmanager
def replaced_disk(nodes: Nodes, node: int) -> Iterator[Hold]:
    """The metadata log stays, so that the node remains a voter."""
    nodes.kill(node)
    shutil.rmtree(nodes.data(node))
    yield time.sleep
    nodes.run(nodes.program, "storage", "format", "-c", nodes.write_config(node), "-t", nodes.cluster_id,
              "--ignore-formatted")
    nodes.start(node)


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
    for fault in (killed, stopped, paused, slow, unreachable, cut_off, replaced_disk, full_disk, corrupted_disk)
}


def mount_disks(nodes: Nodes, mounts: ExitStack) -> None:
    for node in IDS:
        disk = nodes.data(node).parent
        disk.mkdir()
        nodes.run("mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", disk)
        mounts.callback(nodes.run, "umount", "--lazy", disk)
        nodes.settings[node]["metadata.log.dir"] = nodes.folder / f"metadata-{node}"
        nodes.groups[node] = FIRST_GROUP + node


def run_round(nodes: Nodes, load: Load, name: str, hold_s: float) -> float:
    """Returns the longest write gap from the fault's beginning until the cluster has healed, in seconds."""
    node = random.choice(IDS)
    began = time.monotonic()
    with FAULTS[name](nodes, node) as hold:
        hold(hold_s)
    nodes.wait_until_healthy()
    load.wait_for(2 * RATE)
    gap = max((end - begin for begin, end in load.gaps() if end > began), default=0.0)
    print(f"{name} node {node}: gap {gap * 1000:.0f} ms, healed after {time.monotonic() - began:.1f} s", flush=True)
    nodes.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    load.wait_for(RATE)
    return gap


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--minutes", type=float, default=0, help="repeat for so long [each fault once]")
    parser.add_argument("--hold", type=float, default=5, metavar="SECONDS", help="how long a fault lasts [5]")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="only this kind; once for each")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--in-namespaces", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if not arguments.in_namespaces:
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv, "--in-namespaces"])
    Nodes.run("ip", "link", "set", "lo", "up")
    random.seed(arguments.seed)
    gaps: dict[str, list[float]] = defaultdict(list)
    with three_nodes(arguments.program, SETTINGS) as nodes, ExitStack() as mounts:
        mount_disks(nodes, mounts)
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        nodes.create_topic("orders", 6, "segment.bytes=1048576")
        nodes.wait_until_healthy()
        with steady_load(nodes, "orders", RATE, CLIENT_SETTINGS) as load:
            load.wait_for(RATE)
            end = time.monotonic() + 60 * arguments.minutes
            while not gaps or time.monotonic() < end:
                for name in arguments.fault or FAULTS:
                    gaps[name].append(run_round(nodes, load, name, arguments.hold))
            print(load.finish())
    print("fault            rounds   longest write gap (0: under 50 ms)")
    for name, each in gaps.items():
        print(f"{name:16} {len(each):6} {max(each) * 1000:8.0f} ms")


if __name__ == "__main__":
    main()
