"""Scales the workers of examples/partitioned_workers up and down, and replaces them one by one, under load.

The lease is ten minutes long, so a step that waits for one runs into the test's timeout. The controllers are Kafka
brokers, which own none of the partitions. The script prints how many partitions each kind of step has moved.
"""

import argparse
import re
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from urllib.request import urlopen

from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until
from shard_rounds import TokenStore

FEWEST = 3


class Fleet(Nodes):
    example = ""
    output = -1  # the descriptor of all workers' standard output
    cluster_id = "partitioned-workers"

    def start_worker(self, *flags: str) -> int:
        """Returns the number of the worker's process and log, which is not its id."""
        number = max(*IDS, *self.log_offsets) + 1
        self.log_offsets[number] = 0
        command = [self.example, "--members", str(self.config(1)["controller.quorum.voters"]), *flags]
        with (self.folder / f"node-{number}.log").open("ab") as log:
            self.processes[number] = subprocess.Popen(command, stdout=self.output, stderr=log, cwd=self.folder / "cwd")
        return number

    def workers(self) -> list[int]:
        return sorted(self.processes.keys() - set(IDS))

    def id_of(self, worker: int) -> int:
        """Waits until the worker runs."""
        def runs() -> bool:
            self.require_running()
            return "to=Running" in self.log(worker)

        wait_until(f"worker {worker} runs", runs)
        return int(re.findall(r"event=worker_id_assigned id=(\d+)", self.log(worker))[0])


class Steps:
    def __init__(self, fleet: Fleet, partitions: int) -> None:
        self.fleet = fleet
        self.partitions = partitions
        self.store = TokenStore(fleet)

    def shares(self) -> Counter[int]:
        return Counter(node for _, node in list(self.store.owners.values()))

    def await_owners(self, *, even: bool) -> None:
        ids = [self.fleet.id_of(worker) for worker in self.fleet.workers()]

        def has_settled() -> bool:
            shares = self.shares()
            counts = [shares[node] for node in ids]
            return sum(counts) == self.partitions and (not even or max(counts) - min(counts) <= 1)

        wait_until(f"{len(ids)} workers own all partitions", has_settled)
        require(not self.store.failure, self.store.failure)

    def measure(self, name: str, steps: list[Callable[[], object]]) -> None:
        """A step's necessary moves are the partitions by which the workers' shares have grown."""
        moves, necessary, began = self.store.moves, 0, time.monotonic()
        for step in steps:
            before = self.shares()
            step()
            self.await_owners(even=True)
            necessary += (self.shares() - before).total()
        moves = self.store.moves - moves
        print(f"{name}: {moves} moves for {necessary} necessary, {moves / necessary:.2f} times; "
              f"{time.monotonic() - began:.1f} s", flush=True)
        self.fleet.tool("health", "--wait", 60)

    def start(self, count: int) -> None:
        for _ in range(count):
            self.fleet.start_worker()

    def stop(self, count: int) -> None:
        leaving = self.fleet.workers()[-count:]
        for worker in leaving:
            self.fleet.processes[worker].terminate()
        for worker in leaving:
            code = self.fleet.processes[worker].wait(TIMEOUT_S)
            del self.fleet.processes[worker]
            require(code == 0, f"worker {worker} exited with {code}")

    def update(self, *, starts_first: bool) -> None:
        for old in self.fleet.workers():
            if starts_first:
                self.fleet.id_of(self.fleet.start_worker())
            self.fleet.stop(old)
            if not starts_first:
                self.fleet.start_worker()
            self.await_owners(even=False)


def begin(fleet: Fleet, steps: Steps) -> None:
    """Also checks that a worker waits for the controllers, and reports a topic that an operator has changed."""
    (fleet.folder / "cwd").mkdir()
    fleet.format(*IDS)
    fleet.start(IDS[0])
    http = f"127.0.0.1:{free_ports(1)[0]}"
    first = fleet.start_worker("--http", http)
    fleet.start(*IDS[1:])
    fleet.wait_until_ready()
    steps.store.await_service()
    fleet.tool("configs", "--alter", "--topic", "jobs", "--add-config", "quorate.lease.ms=600000")
    fleet.tool("topics", "--alter", "--topic", "jobs", "--partitions", steps.partitions)
    steps.await_owners(even=True)
    health = fleet.tool("health", "--wait", 60, "--output", "json")
    require("partitions instead of 12" in health, f"health doesn't report the difference: {health}")
    with urlopen(f"http://{http}/metrics", timeout=TIMEOUT_S) as page:
        metrics = page.read().decode()
    require(fleet.cluster_id in metrics and 'notices{kind="topic_differs"} 1' in metrics, metrics)
    fleet.stop(first)  # a sole worker, whose successor mustn't wait for it
    steps.start(FEWEST)
    steps.await_owners(even=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("example", help="the program partitioned_workers")
    parser.add_argument("--most", type=int, default=20, help="the largest number of workers, at least 5")
    options = parser.parse_args()
    more = options.most - FEWEST
    with three_nodes(options.quorate, {}, Fleet) as fleet:
        fleet.example = options.example
        steps = Steps(fleet, partitions=FEWEST * options.most)
        begin(fleet, steps)
        steps.measure(f"{FEWEST} to {options.most} workers, one by one", [lambda: steps.start(1)] * more)
        steps.measure("rolling update, each new worker first", [lambda: steps.update(starts_first=True)])
        steps.measure(f"{options.most} to {FEWEST} workers, at once", [lambda: steps.stop(more)])
        steps.measure("rolling update, each old worker first", [lambda: steps.update(starts_first=False)])
        steps.measure(f"{FEWEST} to {options.most} workers, at once", [lambda: steps.start(more)])
        steps.measure(f"{options.most} to {FEWEST} workers, one by one", [lambda: steps.stop(1)] * more)
        ids = [fleet.id_of(worker) for worker in fleet.log_offsets.keys() - set(IDS)]
        require(len(set(ids)) == len(ids), f"an id was assigned twice: {ids}")
        require(not any((fleet.folder / "cwd").iterdir()), "a worker has written a file")
        print(steps.store.finish())


if __name__ == "__main__":
    main()
