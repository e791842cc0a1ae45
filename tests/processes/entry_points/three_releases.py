"""three_releases.py QUORATE ENTRY_POINT [KIND…]: takes the application in releases.cc through its three releases.

It runs as one quorum and as sharded state, while a client writes. Each read checks that every acknowledged write is
there once, so a migration that loses rows shows.
"""

import itertools
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager

from rig import CLIENT, IDS, Answer, Nodes, Service, eventually, require, service


@contextmanager
def load(s: Service) -> Iterator[None]:
    ended = threading.Event()

    def write(partition: int) -> None:
        while not ended.wait(0.02):
            s.write(CLIENT, partition)

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, number % s.partitions) for number in range(3)]
        try:
            yield
        finally:
            ended.set()
    for writer in writers:
        writer.result()


def roll(s: Service, *nodes: int, **settings: object) -> None:
    for node in nodes:
        if node in s.processes:
            s.stop(node)
        s.launch(node, **settings).must()
        s.await_in_sync(node)


def await_schema(s: Service, number: int) -> None:
    for node, partition in itertools.product(IDS, range(s.partitions)):
        eventually(f"{node} has schema {number}",
                   lambda node=node, partition=partition: s[node].ask("read", partition, "schema").text == str(number))
    s.await_service(*IDS, rounds=1)


def compare(s: Service) -> Answer:
    if s.kind == "cluster":
        return s.try_tool("partitions", "compare", "--topic", "ledger")
    text = s[1].ask("compare").text
    return Answer("ok" if "all members agree" in text else "refused", text)


def require_equal(s: Service) -> None:
    s.await_in_sync()
    eventually("the replicas agree", lambda: compare(s))
    for node in (1, CLIENT):
        answer = s[node].ask("write", 0, "forbidden", 0)
        require(answer.outcome == "refused" and "CHECK" in answer.text, f"the forbidden write ends with {answer}")
    require("NONE" not in s.read(1).must(), "an order lacks its item")
    for alarm in ("replica_differs", "replica_unsound", "an unknown record"):
        require(alarm not in s.logs(), f"a process has logged {alarm}")


def require_too_late(s: Service, release: int, why: str) -> None:
    s.stop(3)
    opened = s.launch(3, release=release)
    if s.kind == "member":
        require(not opened and why in opened.text, f"the rollback ends with {opened}")
    else:
        eventually("the replicas are refused", lambda: why in s.get(3, "/health/in-sync").text)
    s.await_service(1, 2, rounds=1)
    s.kill(3)


def second_release(s: Service) -> None:
    roll(s, 1, 2, release=2)
    roll(s, 3, release=2, hold=1)
    await_schema(s, 1)
    roll(s, 3, release=1)
    for partition in range(s.partitions):
        early = s[1].ask("write", partition, "rush:early", 0)
        require(early.outcome == "refused" and "version 2" in early.text, f"the new record ends with {early}")
    s.wipe(3)  # the only one that lacks the migration
    roll(s, 3, release=1)
    await_schema(s, 1)
    roll(s, 3, release=2, hold=1)
    for partition in range(s.partitions):
        s[1].ask("write", partition, "rush:timely", 0).must()
    s.await_service(*IDS, rounds=1)
    require_equal(s)
    require_too_late(s, 1, "needs host_version 2")


def third_release(s: Service) -> None:
    roll(s, 3, release=3, broken=1)  # which ends the hold
    await_schema(s, 2)
    roll(s, 1, 2, release=3, broken=1)
    eventually("all report the failure", lambda: all("migration_failed" in s.problems(node) for node in IDS))
    await_schema(s, 2)
    roll(s, 1, 2, release=3)
    s.stop(3)
    s.fault(2, "migration_hangs")
    s.launch(3, "migration_hangs", release=3).must()
    eventually("two are in the migration", lambda: all(s.has_struck(node, "migration_hangs") for node in (2, 3)))
    s.kill(*IDS)
    s.settings["release"] = 3
    s.start(*IDS)
    await_schema(s, 3)
    require_equal(s)
    require_too_late(s, 2, "migration 3")
    roll(s, 3)
    require(all("migration_failed" not in s.problems(node) for node in IDS), "the failure is still reported")


def restore(s: Service) -> None:
    if s.kind == "cluster":
        s.tool("topics", "--delete", "--topic", "ledger")
        s.tool("partitions", "restore", "--topic", "ledger", "--from", s.folder / "backup")
        return
    for node in IDS:
        s.wipe(node)
    Nodes.run(s.quorate, "backup", "restore", s.folder / "backup", "--to", s.data(1), "--cluster-name", "entry-points")
    s.start(*IDS)


def run(kind: str) -> None:
    began = time.monotonic()
    with service(kind, sys.argv[1], sys.argv[2]) as s:
        s.found(release=1, log_bytes=8000)  # so that a new disk needs a checkpoint
        s.start_client()
        if kind == "cluster":
            s.tool("partitions", "backup", "--topic", "ledger", "--to", s.folder / "backup")
        else:
            s[1].ask("backup", s.folder / "backup").must()
        saved = s.writes.copy()
        with load(s):
            second_release(s)
            third_release(s)
        s.await_service(*IDS, rounds=1)
        require_equal(s)
        acknowledged = list(s.writes.values()).count("ok")

        restore(s)
        s.writes = dict.fromkeys(s.writes, "refused") | saved
        await_schema(s, 3)
        require_equal(s)

        s.fault(2, "forgets")
        s.write(1).must()
        eventually("a difference shows", lambda: "node 2 differs" in compare(s).text)
    print(f"{kind}: ok after {time.monotonic() - began:.0f} s and {acknowledged} acknowledged writes", flush=True)


if __name__ == "__main__":
    with ProcessPoolExecutor(2) as processes:
        list(processes.map(run, sys.argv[3:] or ["member", "cluster"]))
