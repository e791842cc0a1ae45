"""Runs three processes of counter_member, whose clients call Write and Read on every member.

They meet kills, freezes, cuts, wiped disks and SetMembers, and their history must be linearizable without a duplicate.
"""

import argparse
import bisect
import itertools
import signal
import statistics
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from links import Relay
from nodes import IDS, Nodes, require, three_nodes, wait_until

WRITES_PER_STEP = 10
LARGE_RECORD_BYTES = 8_000_000
NO_BROKER = -1  # a relay's name for any other caller


class Counters(Nodes):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.relays: dict[int, Relay] = {}
        self.snapshot_bytes = 0
        self.clients = 0

    def list_of(self, *nodes: int) -> str:
        ports = self.controller_ports | {node: relay.port for node, relay in self.relays.items()}
        return ",".join(f"{node}@127.0.0.1:{ports[node]}" for node in nodes)

    def command(self, node: int) -> list[str]:
        return [self.program, self.list_of(*IDS), str(node), str(self.controller_ports[node]), str(self.data(node)),
                str(self.folder / f"history-{node}"), str(self.snapshot_bytes)]

    def start(self, *nodes: int) -> None:
        for node in nodes:
            with (self.folder / f"node-{node}.log").open("ab") as log:
                self.processes[node] = subprocess.Popen(self.command(node), stdin=subprocess.PIPE,
                                                        stdout=subprocess.PIPE, stderr=log)
            if self.clients:
                self.ask(node, "clients", self.clients)

    def ask(self, node: int, command: str, argument: object = "-") -> str:
        self.require_running(node)
        process = self.processes[node]
        process.stdin.write(f"{command} {argument}\n".encode())
        process.stdin.flush()
        return process.stdout.readline().decode()

    def expect(self, node: int, command: str, wanted: str = "ok ", argument: object = "-") -> None:
        wait_until(f"member {node} answers '{command}' with '{wanted}'",
                   lambda: wanted in self.ask(node, command, argument))

    def leader(self) -> int:
        """Waits until all members are ready. During an election, it returns any of them."""
        for node in IDS:
            self.expect(node, "ready")
        return max(int(self.ask(1, "leader").split()[1]), 1)

    def history(self, kind: str, *nodes: int) -> list[list[str]]:
        lines = (line for node in nodes for line in (self.folder / f"history-{node}").read_text().splitlines())
        return [line.split()[1:-1] for line in lines if line.startswith(kind) and line.endswith(".")]

    def await_writes(self, *nodes: int) -> None:
        def written(node: int) -> int:
            return (self.folder / f"history-{node}").read_bytes().count(b"wrote")

        goals = {node: written(node) + WRITES_PER_STEP for node in nodes}
        wait_until(f"members {nodes} write", lambda: all(written(node) >= goals[node] for node in nodes))


def check_history(members: Counters) -> None:
    """A write returns its place in the log's order, and a read the last place. So real time must respect the places."""
    lines = members.history("applied", *IDS)
    applied = sorted({(int(place), int(time), record) for record, place, time in lines})
    require([place for place, _, _ in applied] == list(range(1, len(applied) + 1)), "the members' records differ")
    require(all(one[1] <= later[1] for one, later in itertools.pairwise(applied)), "the time falls")
    places = {record: place for place, _, record in applied}
    require(len(places) == len(applied), "a write was applied twice")
    for (record,) in members.history("not_applied", *IDS):
        require(record not in places, f"{record} was refused, and is applied")
    calls = sorted(members.history("wrote", *IDS) + members.history("read", *IDS), key=lambda call: int(call[1]))
    ends = [int(call[1]) for call in calls]
    seen = [0, *itertools.accumulate((int(call[2]) for call in calls), max)]
    for began, _, result, *written in calls:
        floor = seen[bisect.bisect_left(ends, int(began))]
        require(int(result) >= floor + len(written), f"a call began after place {floor}, and returned {result}")
        require(not written or places.get(written[0]) == int(result), f"{written} returned another place than its own")
    print(f"{len(calls)} calls are linearizable; {len(members.history('unknown', *IDS))} writes ended as unknown")


def strike(members: Counters, fault: str, victim: int) -> None:
    others = [node for node in IDS if node != victim]
    if fault == "freeze":
        members.processes[victim].send_signal(signal.SIGSTOP)
        members.await_writes(*others)
        members.processes[victim].send_signal(signal.SIGCONT)
    elif fault == "cut":
        members.relays[victim].cut_from = {NO_BROKER}
        members.await_writes(*others)
        members.relays[victim].cut_from = set()
    elif fault == "retire":
        members.expect(others[0], "set", argument=members.list_of(*others))
        members.expect(victim, "ready", "SetMembers")
        members.expect(victim, "set", argument=members.list_of(*IDS))
    else:
        (members.wipe if fault == "wipe" else members.kill)(victim)
        if fault == "restart":
            members.kill(*others)
            members.start(*others)
        members.await_writes(*others)
        members.start(victim)
    members.await_writes(*IDS)


def run_faults(members: Counters, rounds: int) -> None:
    members.relays = {node: Relay(port) for node, port in members.controller_ports.items()}
    members.snapshot_bytes = 20_000
    members.clients = 3
    members.start(*IDS)
    members.await_writes(*IDS)
    for number, fault in itertools.product(range(rounds), ("kill", "freeze", "cut", "wipe", "restart", "retire")):
        leader = members.leader()
        strike(members, fault, leader % len(IDS) + 1 if number % 2 else leader)
    members.expect(1, "compare", "all members agree")
    for node in IDS:
        members.ask(node, "clients", 0)
    check_history(members)
    members.expect(members.leader() % len(IDS) + 1, "write", argument=LARGE_RECORD_BYTES)
    members.expect(1, "nest", "would wait for its own thread")
    members.expect(1, "throw", "threw as asked")
    members.expect(3, "edit")
    members.expect(1, "compare", "node 3 differs")


def measure(members: Counters) -> None:
    def rate(callers: dict[int, int]) -> int:
        with ThreadPoolExecutor(len(callers)) as pool:
            return sum(pool.map(lambda node: int(members.ask(node, "load", callers[node]).split()[1]), callers))

    members.start(*IDS)
    runs = []
    for _ in range(3):
        leader = members.leader()
        loads = ({leader: 1}, {leader % len(IDS) + 1: 1}, {leader: 256}, dict.fromkeys(IDS, 85) | {leader: 86})
        runs.append([rate(callers) for callers in loads])
    near, far, together, spread = map(statistics.median, zip(*runs, strict=True))
    print(f"one caller: {1e6 / near:.0f} us per write at the leader, {1e6 / far:.0f} us at a follower")
    print(f"256 callers: {together} writes/s at the leader, {spread} on all members ({spread / together:.0%})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="counter_member")
    parser.add_argument("--rounds", type=int, default=1, help="of all faults; every second one strikes followers")
    parser.add_argument("--measure", action="store_true", help="instead, compare writes at the leader and elsewhere")
    options = parser.parse_args()
    with three_nodes(options.program, {}, Counters) as members:
        if options.measure:
            measure(members)
        else:
            run_faults(members, options.rounds)


if __name__ == "__main__":
    main()
