"""Upgrades three members of replicated_kv from the last release, rolls them back, and upgrades them again.

The mixed quorum replaces disks of both releases under a leader of each. A client writes throughout, and every member
must end with each acknowledged write.
"""

import argparse
import re
from pathlib import Path

from kv_members import Members, Writer, steady_writer
from nodes import IDS, require, three_nodes, wait_until

OLD_LEVEL = 1
HEADER = Path(__file__).resolve().parents[3] / "include/quorate/quorum_level.h"
NEW_LEVEL = int(re.findall(r"kQuorumLevelMax = (\d+)", HEADER.read_text())[0])
WRITES_PER_STEP = 10
WRITES_BEYOND_A_RISE = 400  # they take over 4 s, and a leader raises the level after 3 s


class MixedMembers(Members):
    holds_level = True

    def command(self, node: int) -> list[str]:
        return ["env", *([f"KV_LEVEL_MAX={OLD_LEVEL}"] if self.holds_level else []), *super().command(node)]

    def leader(self) -> int:
        """Waits until all three members are ready, vote, and name one leader."""
        views: list[dict[str, int]] = []

        def agree() -> bool:
            self.require_running()
            views[:] = map(self.status, IDS)
            return all(view.get("voters") == len(IDS) and view["leader"] == views[0]["leader"] for view in views)

        wait_until("all members vote", agree)
        return views[0]["leader"]

    def are_at(self, level: int) -> bool:
        return all(self.status(node).get("level") == level for node in IDS)


def roll(members: MixedMembers, writer: Writer, program: str, *nodes: int) -> None:
    for node in nodes:
        members.stop(node)
        members.programs[node] = program
        members.start(node)
        members.leader()
        writer.wait_for(WRITES_PER_STEP)


def replace_disks(members: MixedMembers, writer: Writer, leading: str) -> None:
    """Two members run `leading`, so its leader has one follower of each release."""
    pending = set(members.programs.values())

    def replace_next() -> bool:
        leader = members.leader()
        if members.programs[leader] != leading:
            roll(members, writer, members.programs[leader], leader)
            return False
        victim = next(node for node in IDS if node != leader and members.programs[node] in pending)
        members.wipe(victim)
        members.start(victim)
        if members.leader() == leader:
            pending.remove(members.programs[victim])
        writer.wait_for(WRITES_PER_STEP)
        return not pending

    wait_until(f"a leader of {leading} has replaced a disk of each release", replace_next)


def take_snapshots(members: MixedMembers, writer: Writer) -> None:
    """The second snapshot trims the log, so that restarts and new disks depend on snapshots."""
    for node in (*IDS, *IDS):
        writer.wait_for(2)
        answer = members.client.ask(f"snapshot {node}")
        require(answer.startswith("snapshot at"), f"member {node} takes no snapshot: {answer}")


def refuses_its_directory(members: MixedMembers, new: str, old: str) -> None:
    members.stop(3)
    members.programs[3] = old
    members.start(3)
    wait_until("the old release exits", lambda: members.processes[3].poll() is not None)
    require("type 50" in members.log(3, members.log_offsets[3]), "the old release doesn't name the record")
    del members.processes[3]
    members.programs[3] = new
    members.start(3)
    members.leader()


def run(members: MixedMembers, writer: Writer, new: str, old: str) -> None:
    roll(members, writer, new, 1)
    replace_disks(members, writer, old)
    print("an old leader has replaced disks of both releases", flush=True)
    roll(members, writer, new, 2)
    take_snapshots(members, writer)
    replace_disks(members, writer, new)
    print("a new leader has replaced disks of both releases", flush=True)

    roll(members, writer, new, 3)
    writer.wait_for(WRITES_BEYOND_A_RISE)
    wait_until("all members report the held level", lambda: members.are_at(OLD_LEVEL))
    take_snapshots(members, writer)
    roll(members, writer, old, *IDS)
    print("all members have rolled back", flush=True)

    members.holds_level = False
    roll(members, writer, new, *IDS)
    wait_until("the level rises", lambda: members.are_at(NEW_LEVEL))
    refuses_its_directory(members, new, old)
    take_snapshots(members, writer)
    refuses_its_directory(members, new, old)
    members.wipe(3)
    members.programs[3] = old
    members.start(3)
    refusal = f"this quorum is at level {NEW_LEVEL}"
    wait_until("the old release logs its refusal", lambda: refusal in members.log(3, members.log_offsets[3]))
    require(not members.is_ready(3), "the old release is ready at the new level")
    roll(members, writer, new, 3)
    print("the level has risen, and shuts the old release out", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("new", help="the program replicated_kv")
    parser.add_argument("old", help="that of release 0.4")
    options = parser.parse_args()
    with three_nodes(options.old, {"quorate.quorum.scrub.interval.ms": 600_000}, MixedMembers) as members:
        members.start(*IDS)
        members.leader()
        with steady_writer(members) as writer:
            run(members, writer, options.new, options.old)
            print(writer.finish())
        for event in ("halt", "history_conflict"):
            require(not members.any_log_has(f"event={event} "), f"a member logged event={event}")


if __name__ == "__main__":
    main()
