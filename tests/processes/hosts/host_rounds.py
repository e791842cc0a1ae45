#!/usr/bin/env python3
"""Kills and wipes real hosts of many groups under load, and checks that no acknowledged write is lost.

Each commit answers with its group's count of records. So a write that was acknowledged and lost shows as a count that
is acknowledged twice, or that a later linearizable read doesn't reach. All replicas must also agree on a hash.
"""

import argparse
import random
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "bench/compare/groups"))
from hosts import IDS, Hosts, Unfinished  # noqa: E402


class Ledger:
    def __init__(self, hosts):
        self.hosts = hosts
        self.floor = [0] * hosts.groups  # what the last round's reads saw
        self.acknowledged = {}  # (group, count) to hash, in this round
        self.total = 0
        self.reads = 0

    def note(self, words):
        if words[0] != "acknowledged":
            return
        group, count, digest = map(int, words[1:])
        assert count > self.floor[group], f"group {group} went back to {count} from {self.floor[group]}"
        assert (group, count) not in self.acknowledged, f"group {group} acknowledged record {count} twice"
        self.acknowledged[group, count] = digest
        self.total += 1

    def listen(self, seconds):
        for _, words in self.hosts.answers(time.monotonic() + seconds):
            self.note(words)

    def read_all(self, number):
        """Returns the states of all replicas, or None if some aren't ready."""
        for id in IDS:
            self.hosts.send(id, "states", number)
            self.hosts.send(id, "describe")  # its answer follows the host's load
        states = {}
        described = 0
        while described < len(IDS):
            for id, words in self.hosts.answers(time.monotonic() + 0.3):
                self.note(words)
                described += words[0] == "described"
                if words[:2] == ["state", str(number)]:
                    states[id, int(words[2])] = (int(words[3]), int(words[4]))
        return states if len(states) == len(IDS) * self.hosts.groups else None

    def check(self):
        deadline = time.monotonic() + 180
        while True:
            self.reads += 1
            states = self.read_all(self.reads)
            # A write whose leader died may still commit between two hosts' reads.
            if states and all(state == states[1, group] for (_, group), state in states.items()):
                break
            assert time.monotonic() < deadline, "the replicas " + ("differ" if states else "aren't ready")
        for (group, count), digest in self.acknowledged.items():
            state = states[1, group]
            assert count < state[0] or (count, digest) == state, f"group {group} has lost record {count}"
        for group in range(self.hosts.groups):
            assert states[1, group][0] >= self.floor[group], f"group {group} has lost records"
            self.floor[group] = states[1, group][0]
        self.acknowledged.clear()


def strike(hosts, ledger, kind, rng):
    victims = rng.sample(IDS, {"kill two": 2, "kill all": 3, "wipe and kill": 2}.get(kind, 1))
    if kind == "freeze":
        hosts.processes[victims[0]].send_signal(signal.SIGSTOP)
        ledger.listen(1.5)
        hosts.processes[victims[0]].send_signal(signal.SIGCONT)
        return
    hosts.kill(*victims)
    if kind.startswith("wipe"):
        shutil.rmtree(hosts.directory / str(victims[0]))
    ledger.listen(rng.uniform(0, 0.2))
    for id in victims:
        hosts.start(id, create=rng.random() < 0.5)  # harmless while the voters are the same
    if kind == "wipe, kill again":
        ledger.listen(rng.uniform(0, 0.5))
        hosts.kill(victims[0])
        hosts.start(victims[0], create=False)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="bench/compare/groups_host")
    parser.add_argument("--groups", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=100)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    rng = random.Random(arguments.seed)
    kinds = ["kill", "wipe", "kill all", "wipe and kill", "freeze", "kill two", "wipe, kill again"]
    with tempfile.TemporaryDirectory() as directory:
        hosts = Hosts([arguments.program], Path(directory), arguments.groups)
        ledger = Ledger(hosts)
        try:
            for id in IDS:
                hosts.start(id, create=True)
            ledger.check()
            for number in range(1, arguments.rounds + 1):
                began = time.monotonic()
                kind = kinds[(number - 1) % len(kinds)]
                for id in IDS:
                    hosts.send(id, "snapshots", rng.randrange(20), 20)
                    hosts.send(id, "load", 0.4, 8, 1)
                ledger.listen(rng.uniform(0.05, 0.3))
                strike(hosts, ledger, kind, rng)
                ledger.check()
                print(f"round {number}: {kind}, {time.monotonic() - began:.1f} s", flush=True)
        except Unfinished as cause:
            sys.exit(str(cause))
        finally:
            hosts.kill_all()
    assert ledger.total > 0, "no write was acknowledged"
    print(f"{arguments.rounds} rounds with {arguments.groups} groups lose none of {ledger.total} acknowledged writes")


if __name__ == "__main__":
    main()
