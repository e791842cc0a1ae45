"""Runs examples/partitioned_workers or examples/sharded_kv through rounds of faults and moves, under load.

Workers: the store, which sees all writes in one order, never gets two nodes with one token. It gets a write from a
former owner only if that process was frozen, and then refuses it by its token.
Key-value store: the clients' history is linearizable.
"""

import argparse
import math
import os
import random
import re
import shutil
import signal
import subprocess
import threading
import time
from collections import Counter, defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from links import LinkedNodes
from nodes import IDS, TIMEOUT_S, free_ports, require, three_nodes, wait_until

PARTITIONS = 12
KEYS = 24
CLIENTS = 3
FAULTS = ("kill", "freeze", "cut links", "wipe", "move", "stop", "kill all")
SETTINGS: dict[str, object] = {"quorate.quorum.founding": "all", "broker.heartbeat.interval.ms": 250,
                               "broker.session.timeout.ms": 2000}


class Instances(LinkedNodes):
    example = ""
    output = -1  # the descriptor of all instances' standard output

    def command(self, node: int) -> list[str]:
        return [self.example, str(self.write_config(node))]

    def start(self, *nodes: int) -> None:
        for node in nodes:
            with (self.folder / f"node-{node}.log").open("ab") as log:
                self.log_offsets[node] = log.tell()
                self.processes[node] = subprocess.Popen(self.command(node), stdout=self.output, stderr=log)

    def has_started(self, node: int) -> bool:
        self.require_running()
        return "to=Running" in self.log(node, self.log_offsets[node])

    def set_cut(self, victim: int, is_cut: bool) -> None:
        """Nobody reaches the victim, and its broker reaches nobody."""
        for relays in (self.broker_relays, self.controller_relays):
            for node, relay in relays.items():
                relay.cut_from = set() if not is_cut else {-1, *IDS} if node == victim else {victim}

    def is_in_sync(self) -> bool:
        self.require_running()
        command = [self.program, "topics", "--bootstrap-server", self.servers, "--describe", "--timeout-ms", "1000"]
        lines = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False).stdout
        lists = [(line.split("Replicas: ")[1].split()[0], line.split("Isr: ")[1].split("\t")[0])
                 for line in lines.splitlines() if "Isr: " in line]
        return len(lists) == PARTITIONS and all(sorted(replicas) == sorted(isr) for replicas, isr in lists)


class KvInstances(Instances):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.kv_ports = dict(zip(IDS, free_ports(len(IDS)), strict=True))

    def command(self, node: int) -> list[str]:
        return [self.example, "serve", str(self.write_config(node)), str(self.kv_ports[node])]


class Writers(Protocol):
    output: int


class TokenStore:
    topic, replicas = "jobs", 1

    def __init__(self, instances: Writers) -> None:
        reading, instances.output = os.pipe()
        self.owners: dict[int, tuple[int, int]] = {}  # each partition's highest token, with its node
        self.accepted: Counter[int] = Counter()
        self.refused = 0
        self.moves = 0
        self.frozen = 0  # the node that was frozen last
        self.failure = ""
        threading.Thread(target=self.serve, args=(reading,), daemon=True).start()

    def serve(self, reading: int) -> None:
        for line in os.fdopen(reading):
            partition, token, node = map(int, line.split())
            newest, owner = self.owners.get(partition, (token, node))
            if node != owner if token == newest else token < newest and node != self.frozen:
                self.failure = f"node {node} writes to {partition} with token {token}, after {owner} with {newest}"
            if token < newest:
                self.refused += 1
            else:
                self.moves += node != owner
                self.owners[partition] = (token, node)
                self.accepted[partition] += 1

    def begin(self) -> None:
        wait_until("the shares are even", lambda: Counter(node for _, node in list(self.owners.values()))
                   == dict.fromkeys(IDS, PARTITIONS // len(IDS)))

    def await_service(self) -> None:
        goals = {partition: self.accepted[partition] + 2 for partition in range(PARTITIONS)}
        wait_until("each partition has a worker", lambda: all(self.accepted[p] >= goal for p, goal in goals.items()))
        require(not self.failure, self.failure)

    def finish(self) -> str:
        return f"{self.accepted.total()} writes accepted, {self.refused} refused, and none of an owner without a lease"


@dataclass
class Call:
    began: float
    ended: float  # infinite if the outcome is unknown
    value: str
    is_write: bool


def is_linearizable(calls: list[Call]) -> bool:
    """Gibbons and Korach's test for a register whose writes all differ. Its first value is the empty text."""
    writes = {call.value: call for call in calls if call.is_write} | {"": Call(-math.inf, -math.inf, "", True)}
    clusters = {value: [write] for value, write in writes.items()}
    for read in (call for call in calls if not call.is_write):
        if read.value not in writes or read.ended < writes[read.value].began:
            return False
        clusters[read.value].append(read)
    zones = [(min(call.ended for call in group), max(call.began for call in group)) for group in clusters.values()]
    # A value must be the register's throughout its forward zone, and at some moment of its backward zone.
    forward = sorted(zone for zone in zones if zone[0] < zone[1])
    backward = [(began, ended) for ended, began in zones if began <= ended]
    return (all(one[1] <= later[0] for one, later in zip(forward, forward[1:], strict=False))
            and not any(low < began and ended < high for began, ended in backward for low, high in forward))


class KvClients:
    topic, replicas = "kv", 3

    def __init__(self, instances: Instances) -> None:
        self.instances = instances
        instances.output = subprocess.DEVNULL
        self.history: dict[int, list[Call]] = defaultdict(list)
        self.completed: Counter[int] = Counter()
        self.frozen = 0
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(number,), daemon=True) for number in range(CLIENTS)]

    def run(self, number: int) -> None:
        client = subprocess.Popen([self.instances.example, "client", self.instances.servers], text=True, bufsize=1,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.instances.commands.append(client)
        chance, count = random.Random(number), 0
        while not self.stopping.wait(0.01):
            count += 1
            key, value = (count + number) % KEYS, f"{number}-{count}" if chance.random() < 0.5 else None
            began = time.monotonic()
            client.stdin.write(f"put {key} {value}\n" if value else f"get {key}\n")
            outcome, _, result = client.stdout.readline().rstrip("\n").partition(" ")
            if outcome == "ok":
                self.history[key].append(Call(began, time.monotonic(), result, value is not None))
                self.completed[key] += 1
            elif value and outcome != "refused":
                self.history[key].append(Call(began, math.inf, value, True))

    def begin(self) -> None:
        for thread in self.threads:
            thread.start()

    def await_service(self) -> None:
        goals = {key: self.completed[key] + 1 for key in range(KEYS)}
        wait_until("each key is served", lambda: all(self.completed[key] >= goal for key, goal in goals.items()))

    def finish(self) -> str:
        self.stopping.set()
        for thread in self.threads:
            thread.join(TIMEOUT_S)
        for key, calls in self.history.items():
            require(is_linearizable(calls), f"the history of key {key} isn't linearizable")
        first = next(call for call in self.history[0] if call.is_write and call.ended < math.inf)
        stale = Call(time.monotonic(), time.monotonic(), first.value, False)
        require(not is_linearizable([*self.history[0], stale]), "the checker overlooks a stale read")
        total = sum(map(len, self.history.values()))
        return f"{total} calls, {total - self.completed.total()} with an unknown outcome, and all linearizable"


def move(instances: Instances, service: TokenStore | KvClients, chance: random.Random) -> None:
    """Takes a replica from each partition of the key-value store, and then gives it back."""
    for count in sorted({max(1, service.replicas - 1), service.replicas}):
        rows = ",".join(f'{{"topic":"{service.topic}","partition":{partition},"replicas":{chance.sample(IDS, count)}}}'
                        for partition in range(PARTITIONS))
        plan = instances.folder / "move.json"
        plan.write_text(f'{{"version":1,"partitions":[{rows}]}}')
        instances.tool("reassign-partitions", "--execute", "--reassignment-json-file", plan)
        wait_until("the moves have ended", lambda: "No partition" in instances.tool("reassign-partitions", "--list"))


def inject(fault: str, instances: Instances, service: TokenStore | KvClients, chance: random.Random) -> None:
    victim = chance.choice(IDS)

    def lasts() -> None:
        service.await_service() if chance.random() < 0.6 else time.sleep(chance.uniform(0, 1.2))

    if fault == "move":
        move(instances, service, chance)
    elif fault == "freeze":
        service.frozen = victim
        instances.processes[victim].send_signal(signal.SIGSTOP)
        lasts()
        instances.processes[victim].send_signal(signal.SIGCONT)
    elif fault == "cut links":
        instances.set_cut(victim, True)
        time.sleep(chance.uniform(0.2, 3))
        instances.set_cut(victim, False)
    elif fault == "kill all":
        instances.kill(*IDS)
        instances.start(*IDS)
    else:
        instances.stop(victim) if fault == "stop" else instances.kill(victim)
        if fault == "wipe":
            shutil.rmtree(instances.data(victim).parent)
        lasts()
        instances.start(victim)
        wait_until(f"node {victim} runs again", lambda: instances.has_started(victim))


def check_recovery_plan(instances: Instances, topic: str, has_records: bool) -> None:
    """An ownership topic has no records, so recover-quorum's report counts none of its partitions."""
    instances.kill(*list(instances.processes))
    plan = instances.run(instances.program, "storage", "recover-quorum", "-c", instances.write_config(1))
    counts = re.findall(r"^Partitions .*?: (\d+)(?:\.| \()", plan, re.MULTILINE)
    require(bool(counts) and sum(map(int, counts)) == (PARTITIONS if has_records else 0), f"{topic}: {plan}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("example", help="the program partitioned_workers or sharded_kv")
    parser.add_argument("--rounds", type=int, default=len(FAULTS))
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    is_kv = Path(options.example).name == "sharded_kv"
    chance = random.Random(options.seed)
    with three_nodes(options.quorate, SETTINGS, KvInstances if is_kv else Instances) as instances:
        instances.example = options.example
        service = KvClients(instances) if is_kv else TokenStore(instances)
        instances.start(*IDS)
        wait_until("the topic is in sync", instances.is_in_sync)
        service.begin()
        began = time.monotonic()
        faults: list[str] = []
        for number in range(options.rounds):
            faults = faults or chance.sample(FAULTS, len(FAULTS))
            print(f"{time.monotonic() - began:.0f} s, round {number + 1}: {faults[-1]}", flush=True)
            inject(faults.pop(), instances, service, chance)
            service.await_service()
            wait_until("the topic is in sync", instances.is_in_sync)
            service.frozen = 0
        print(f"{options.rounds} rounds: {service.finish()}")
        check_recovery_plan(instances, service.topic, has_records=is_kv)


if __name__ == "__main__":
    main()
