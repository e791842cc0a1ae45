"""Kills, freezes, wipes, adds and loses instances of a Raft topic on 30 ms links, while a client writes and reads.

The only thing that happens between two rounds is a wait for `quorate health`. No write may be lost or repeated, and no
read may be stale. The three controllers hold replicas too, and suffer every fault but a permanent loss.
"""

import argparse
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from ledger import Client, Instances, ledger
from links import FarRelay
from nodes import IDS, require, wait_until

ABSENCE_S = 5  # after which an instance's replicas are rebuilt
INSTANCES_MAX = 6


def outage() -> None:
    """Ends before, during or after a rebuild."""
    time.sleep(4 * ABSENCE_S / 2 ** random.uniform(0, 6))


def kill(instances: Instances, node: int) -> None:
    instances.kill(node)
    outage()
    instances.start(node)


def freeze(instances: Instances, node: int) -> None:
    instances.processes[node].send_signal(signal.SIGSTOP)
    outage()
    instances.processes[node].send_signal(signal.SIGCONT)


def wipe(instances: Instances, node: int) -> None:
    instances.wipe(node)
    outage()
    instances.start(node)


def join(instances: Instances, node: int) -> None:
    instances.start(node)
    wait_until("the new instance gets a share", lambda: instances.votes_somewhere(node))


def lose(instances: Instances, node: int) -> None:
    instances.wipe(node)


def run_round(instances: Instances, number: int) -> str:
    faults = [join, kill, freeze, wipe, lose]
    fault = faults[number] if number < len(faults) else random.choice(faults)
    others = sorted(instances.processes.keys() - IDS)
    if not others:
        fault = join
    elif fault is join and len(instances.processes) == INSTANCES_MAX:
        fault = lose
    node = random.choice(others if fault is lose else [*others, random.choice(IDS)])
    if fault is join:
        node = max(instances.settings) + 1
    fault(instances, node)
    instances.wait_until_healthy()
    require(fault is not lose or not instances.votes_somewhere(node), f"health passes while instance {node} votes")
    return f"{fault.__name__} {node}"


def keep_calling(client: Client, stopped: threading.Event) -> None:
    while not stopped.wait(0.2):
        client.call("add")
        client.call("get")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("ledger_member")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--partitions", type=int, default=4)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    random.seed(arguments.seed)
    FarRelay.round_trip_s = 0.03
    with (ledger(arguments.quorate, arguments.ledger_member, arguments.partitions, ABSENCE_S) as (instances, client),
          ThreadPoolExecutor() as pool):
        for number in range(arguments.rounds):
            began, stopped = time.monotonic(), threading.Event()
            calls = pool.submit(keep_calling, client, stopped)
            try:
                fault = run_round(instances, number)
            finally:
                stopped.set()
            calls.result()
            client.check()
            print(f"round {number + 1}: {fault}, {time.monotonic() - began:.0f} s, {dict(client.outcomes)}", flush=True)


if __name__ == "__main__":
    main()
