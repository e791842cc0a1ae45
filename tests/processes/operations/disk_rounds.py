"""Wipes one volume, or flips a bit in one member's batches, waits until the member is ready and repaired, and repeats.

A client writes all the time. No acknowledged write may be lost, no member may exit, and no operator helps. The members
are `quorate server --env` with static voters (static) or KAFKA_INITIAL_CONTROLLERS (initial), or replicated_kv (kv).
"""

import argparse
import itertools
import random
import time
from collections.abc import Callable
from contextlib import suppress

from containers import Containers
from kv_members import Members, Writer, steady_writer
from load import Load, steady_load
from nodes import IDS, require, three_nodes, wait_until
from quorum_files import Batch, log_batches, snapshot_ends, whole_snapshots

SETTINGS: dict[str, object] = {
    "quorate.quorum.founding": "all",
    "quorate.quorum.scrub.interval.ms": 300,
    "metadata.max.idle.interval.ms": 50,  # keeps the quorum's log growing
    "metadata.log.max.record.bytes.between.snapshots": 20_000,
}
# Every six rounds have each fault once on the leader and once on a follower.
FAULTS = list(itertools.product(("wipe", "flip while running", "flip while stopped"), ("leader", "follower")))


class Rounds:
    def __init__(self, nodes: Containers | Members, writer: Load | Writer, chance: random.Random) -> None:
        self.nodes, self.writer, self.chance = nodes, writer, chance
        self.repairs = 0

    def await_sound(self) -> None:
        def are_sound() -> bool:
            self.nodes.require_running()
            return all(self.nodes.is_ready(node) and self.nodes.metric(node, "quorum_damaged") == 0 for node in IDS)

        wait_until("all members are ready and undamaged", are_sound)

    def log_start(self, node: int) -> int:
        """A member keeps its log from its older snapshot on. Earlier batches may linger, but nothing reads them."""
        return min(snapshot_ends(self.nodes.data(node)), default=0)

    def flip(self, node: int) -> Batch:
        while True:
            start = self.log_start(node)
            batches = [batch for batch in log_batches(self.nodes.data(node)) if batch.offset >= start]
            if node in self.nodes.processes:
                del batches[-1:]  # it may be half written
            snapshots = list(whole_snapshots(self.nodes.data(node)))
            places = [place for place in (batches, batches, batches[-1:], snapshots) if place]
            batch = self.chance.choice(self.chance.choice(places))
            with suppress(FileNotFoundError):  # a running member deletes old files
                return batch.flip(self.chance.randrange(8 * len(batch.content)))

    def await_repair(self, node: int, damaged: Batch, counted: float) -> None:
        def is_repaired() -> bool:
            self.nodes.require_running()
            if not damaged.is_on_disk():
                return True
            if damaged.path.suffix != ".log":
                return False
            # The member may drop a batch that a snapshot covers, and leave its bytes in the segment.
            is_covered = damaged.offset < max(snapshot_ends(self.nodes.data(node)), default=0)
            return damaged.offset < self.log_start(node) or (is_covered and self.counted_repairs(node) > counted)

        wait_until(f"the batch at byte {damaged.position} of {damaged.path} is repaired", is_repaired)
        self.await_sound()
        self.repairs += self.counted_repairs(node) > counted

    def counted_repairs(self, node: int) -> float:
        return self.nodes.metric(node, "quorum_repairs_total") or 0

    def inject(self, fault: str, node: int) -> None:
        if fault == "wipe":
            self.nodes.wipe(node)
            self.nodes.start(node)
            self.await_sound()
        elif fault == "flip while running":
            counted = self.counted_repairs(node)
            self.await_repair(node, self.flip(node), counted)
        else:
            self.chance.choice((self.nodes.stop, self.nodes.kill))(node)
            damaged = self.flip(node)
            self.nodes.start(node)
            self.await_repair(node, damaged, 0)

    def run(self, count: int, between: Callable[[int], None]) -> None:
        began = time.monotonic()
        self.await_sound()
        faults: list[tuple[str, str]] = []
        for number in range(count):
            between(number)
            self.writer.wait_for(10)
            faults = faults or self.chance.sample(FAULTS, len(FAULTS))
            fault, role = faults.pop()
            leader = self.nodes.leader()
            node = leader if role == "leader" else self.chance.choice([node for node in IDS if node != leader])
            print(f"{time.monotonic() - began:.0f} s, round {number + 1}: {fault}, {role} {node}", flush=True)
            self.inject(fault, node)
        # The last checks must see what the disks hold, not what the processes remember.
        self.nodes.kill(*IDS)
        self.nodes.start(*IDS)
        self.await_sound()
        self.writer.wait_for(10)
        print(f"{count} rounds, {self.repairs} counted repairs: {self.writer.finish()}")
        require(self.repairs > 0 or count < len(FAULTS), "the metrics count no repair")
        for event in ("halt", "history_conflict"):
            require(not self.nodes.any_log_has(f"event={event} "), f"a member logged event={event}")


def run_servers(options: argparse.Namespace, chance: random.Random) -> None:
    with three_nodes(options.program, SETTINGS, Containers) as nodes:
        if options.members == "initial":
            nodes.use_initial_controllers()
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        nodes.create_topic("orders", 3)

        def write_metadata(number: int) -> None:
            nodes.tool("health", "--wait", 100)  # a wiped broker also copies its partitions
            nodes.create_topic(f"round-{number}", 1)

        with steady_load(nodes, "orders", 100) as load:
            Rounds(nodes, load, chance).run(options.rounds, write_metadata)
        for node in IDS:
            lost = {f"round-{number}" for number in range(options.rounds)} - nodes.topics(node)
            require(not lost, f"node {node} lacks the topics {lost}")


def run_example(options: argparse.Namespace, chance: random.Random) -> None:
    with three_nodes(options.program, SETTINGS, Members) as members:
        members.programs = dict.fromkeys(IDS, options.example)
        members.start(*IDS)

        def take_snapshot(number: int) -> None:
            if number % 2 == 1:
                answer = members.client.ask(f"snapshot {chance.choice(IDS)}")
                require(answer.startswith("snapshot at"), answer)

        with steady_writer(members) as writer:
            Rounds(members, writer, chance).run(options.rounds, take_snapshot)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="the program quorate")
    parser.add_argument("members", choices=("static", "initial", "kv"))
    parser.add_argument("--example", help="the program replicated_kv")
    parser.add_argument("--rounds", type=int, default=len(FAULTS))
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if options.members == "kv" and not options.example:
        parser.error("kv needs --example")
    (run_example if options.members == "kv" else run_servers)(options, random.Random(options.seed))


if __name__ == "__main__":
    main()
