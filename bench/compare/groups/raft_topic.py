"""Measures a Raft topic beside a bare QuorumHost, with three processes of each on loopback. Prints medians.

Both write to the groups that the calling process leads. For the topic, a second load writes to all partitions from
every instance. A failover lasts from a SIGKILL until every group has taken a write: from its new leader on the bare
host, and from a remote ProposalClient for the topic.
"""

import argparse
import os
import re
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from hosts import IDS, Hosts, Unfinished

PATIENCE_S = 240
COLUMNS = ("commits/s", "commits/s, any key", "failed writes", "failover, ms", "idle bytes/s", "idle CPU, %")


def bytes_sent(hosts: Hosts) -> int:
    """Counts what the processes' open TCP connections have sent."""
    lines = subprocess.run(["ss", "-tinpHO"], capture_output=True, text=True, check=True).stdout
    pids = "|".join(str(process.pid) for process in hosts.processes.values())
    return sum(map(int, re.findall(rf"pid=(?:{pids}),.*bytes_sent:(\d+)", lines)))


def await_balance(hosts: Hosts, deadline: float) -> None:
    before = None
    while (leaders := {id: each[0] for id, each in hosts.ask("describe", "described", deadline).items()}) != before:
        if time.monotonic() > deadline:
            raise Unfinished(f"the leaders keep moving: {leaders}")
        before = leaders
        time.sleep(1.5)


def measure(hosts: Hosts, writer: Hosts, victim: int, arguments: argparse.Namespace) -> dict[str, float]:
    deadline = time.monotonic() + PATIENCE_S
    for id in IDS:
        hosts.start(id, create=True)
    hosts.ask("describe", "described", deadline)
    loads = {"commits/s": "load"}
    if writer is not hosts:
        writer.members = hosts.members
        writer.start(0, create=False)
        loads["commits/s, any key"] = "spread"
    writer.write_to_all(deadline)
    await_balance(hosts, deadline)
    row = {"failed writes": 0.0}
    for column, command in loads.items():
        hosts.ask(command, "loaded", deadline, arguments.seconds / 3, arguments.callers)  # opens the sessions
        answers = hosts.ask(command, "loaded", deadline, arguments.seconds, arguments.callers).values()
        row[column] = sum(sum(each[1:]) for each in answers) / arguments.seconds
        row["failed writes"] += sum(each[0] for each in answers)
    writer.write_to_all(deadline)
    if arguments.idle:
        time.sleep(arguments.idle)  # the groups fall asleep
        sent, cpu = bytes_sent(hosts), hosts.cpu_seconds()
        time.sleep(arguments.idle)
        row["idle bytes/s"] = (bytes_sent(hosts) - sent) / arguments.idle
        row["idle CPU, %"] = 100 * (hosts.cpu_seconds() - cpu) / arguments.idle
    began = time.monotonic()
    hosts.kill(victim)
    writer.write_to_all(deadline)
    return row | {"failover, ms": 1000 * (time.monotonic() - began)}


def run_trial(program: str, groups: int, trial: int, arguments: argparse.Namespace) -> dict[str, float]:
    with tempfile.TemporaryDirectory(dir=os.environ.get("QUORATE_BENCH_FOLDER")) as folder:
        hosts = Hosts([program], Path(folder), groups)
        writer = Hosts([program], Path(folder), groups) if program == arguments.topic_host else hosts
        try:
            return measure(hosts, writer, IDS[trial % len(IDS)], arguments)
        finally:
            writer.kill_all()
            hosts.kill_all()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("groups_host")
    parser.add_argument("topic_host")
    parser.add_argument("--groups", type=int, nargs="+", default=[10, 1000])
    parser.add_argument("--callers", type=int, default=256, help="in each process")
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--idle", type=float, default=5, help="seconds; needs the program ss")
    parser.add_argument("--trials", type=int, default=3)
    arguments = parser.parse_args()
    print("| groups | system |", " | ".join(COLUMNS), "|\n" + "|---" * (len(COLUMNS) + 2) + "|")
    systems = {"`QuorumHost`": arguments.groups_host, "Raft topic": arguments.topic_host}
    for groups in arguments.groups:
        trials = [{name: run_trial(program, groups, trial, arguments) for name, program in systems.items()}
                  for trial in range(arguments.trials)]
        for name in systems:
            cells = [f"{statistics.median(each[name][column] for each in trials):,.{int('%' in column)}f}"
                     if column in trials[0][name] else "" for column in COLUMNS]
            print(f"| {groups:,} | {name} |", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
