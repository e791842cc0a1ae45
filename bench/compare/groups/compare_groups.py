#!/usr/bin/env python3
"""Measures hosts of many Raft groups, and prints a Markdown table. See docs/internals/benchmark-method.md."""

import argparse
import os
import shlex
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from hosts import BUCKET_RATIO, IDS, Hosts, Unfinished

ROW_SECONDS_MAX = 300
CALLERS = 256
COLUMNS = [
    "creation",
    "commits/s",
    "CPU/commit",
    "p99",
    "idle CPU",
    "memory",
    "threads",
    "descriptors",
    "failover",
    "restart",
]


def timed(step: Callable[[], None]) -> str:
    began = time.monotonic()
    step()
    return f"{time.monotonic() - began:.2f} s"


def percentile(buckets: list[int], share: float) -> float:
    """In milliseconds."""
    left = share * sum(buckets)
    for index, count in enumerate(buckets):
        left -= count
        if left <= 0:
            return BUCKET_RATIO ** (index + 1) / 1000
    return float("inf")


def await_settled(hosts: Hosts, deadline: float) -> None:
    """Waits until the leaders stay where they are, but for at most ten seconds."""
    before = None
    for _ in range(20):
        leaders = {id: answer[0] for id, answer in hosts.ask("describe", "described", deadline).items()}
        if leaders == before:
            return
        before = leaders
        time.sleep(0.5)


def measure(hosts: Hosts, seconds: float, idle_seconds: float, row: dict[str, str]) -> None:
    deadline = time.monotonic() + ROW_SECONDS_MAX

    def start_all(create: bool) -> None:
        for id in IDS:
            hosts.start(id, create)
        hosts.write_to_all(deadline)

    row["creation"] = timed(lambda: start_all(True))
    await_settled(hosts, deadline)
    before = hosts.cpu_seconds()
    loads = hosts.ask("load", "loaded", deadline, seconds, CALLERS).values()
    failures, *buckets = (sum(counts) for counts in zip(*loads, strict=True))
    row["commits/s"] = f"{sum(buckets) / seconds:,.0f}" + (f" ({failures:,} failed)" if failures else "")
    row["CPU/commit"] = f"{(hosts.cpu_seconds() - before) / max(sum(buckets), 1) * 1e6:,.0f} µs"
    row["p99"] = f"{percentile(buckets, 0.99):.1f} ms"

    time.sleep(idle_seconds)
    before = hosts.cpu_seconds()
    time.sleep(seconds)
    row["idle CPU"] = f"{(hosts.cpu_seconds() - before) / seconds / len(IDS):.2%}".replace("%", " %")
    row["memory"] = f"{hosts.largest('VmRSS') // 1024:,} MiB"
    row["threads"] = str(hosts.largest("Threads"))
    row["descriptors"] = str(hosts.descriptors())

    described = hosts.ask("describe", "described", deadline)
    busiest = max(described, key=lambda id: described[id][0])

    def fail_over() -> None:
        hosts.kill(busiest)
        hosts.write_to_all(deadline)

    row["failover"] = timed(fail_over)
    hosts.kill_all()
    row["restart"] = timed(lambda: start_all(False))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("systems", nargs="+", metavar="NAME=PROGRAM", help="the program may be followed by its flags")
    parser.add_argument("--groups", default="1,100,1000,10000", help="one row for each number")
    parser.add_argument("--seconds", type=float, default=5, help="of load, and of measuring idle hosts")
    parser.add_argument("--idle", type=float, default=25, help="seconds without load before that; dragonboat needs 20")
    arguments = parser.parse_args()
    print("| " + " | ".join(["groups", "", *COLUMNS]) + " |\n" + "|---" * (len(COLUMNS) + 2) + "|", flush=True)
    status = 0
    for groups in map(int, arguments.groups.split(",")):
        for name, program in (system.split("=", 1) for system in arguments.systems):
            row: dict[str, str] = {}
            with tempfile.TemporaryDirectory(dir=os.environ.get("QUORATE_BENCH_FOLDER")) as directory:
                hosts = Hosts(shlex.split(program), Path(directory), groups)
                try:
                    measure(hosts, arguments.seconds, arguments.idle, row)
                except Unfinished as cause:
                    print(f"{name} with {groups} groups is unfinished: {cause}", file=sys.stderr)
                    status = status or int(name == "quorate")
                finally:
                    hosts.kill_all()
            cells = [f"{groups:,}", name, *(row.get(column, "unfinished") for column in COLUMNS)]
            print("| " + " | ".join(cells) + " |", flush=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
