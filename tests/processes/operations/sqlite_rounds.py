"""Kills members of examples/replicated_sqlite with SIGKILL and wipes their disks, in rounds, while clients write.

No member may exit, and no read may miss an acknowledged write. In the end all tables are equal, and have every
acknowledged write exactly once.
"""

import argparse
import random
import select
import sqlite3
import subprocess
import threading
import time
from contextlib import closing

from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

WRITERS = 4
WRITE_PERIOD_S = 0.01
LOG_BYTES = 8000  # so small that a member which was away often needs a checkpoint
FAULTS = ("kill the leader", "kill a follower", "kill all", "wipe the leader", "wipe a follower",
          "wipe a follower, and kill it while it catches up", "wipe a follower, and kill the leader meanwhile")


class Members(Nodes):
    other_sqlite = ""  # a library for member 3

    def list_of(self, *nodes: int) -> str:
        return ",".join(f"{node}@127.0.0.1:{self.controller_ports[node]}" for node in nodes)

    def command(self, node: int) -> list[str]:
        launcher = ["env", f"LD_PRELOAD={self.other_sqlite}"] if self.other_sqlite and node == 3 else []
        return [*launcher, self.program, "serve", self.list_of(*IDS), str(node), str(self.data(node)), str(LOG_BYTES)]

    def log_size(self, node: int) -> int:
        return (self.folder / f"node-{node}.log").stat().st_size

    def count_events(self, event: str) -> int:
        return sum(self.log(node).count(f"event={event} ") for node in IDS)

    def rows_on_disk(self, node: int) -> list[tuple[int, int, int]]:
        with closing(sqlite3.connect(self.data(node) / "database.sqlite")) as database:
            require(database.execute("PRAGMA integrity_check").fetchall() == [("ok",)], f"{node}'s file is damaged")
            return database.execute("SELECT id, writer, number FROM writes ORDER BY id").fetchall()


class Client:
    def __init__(self, members: Members, *nodes: int) -> None:
        self.process = subprocess.Popen([members.program, "client", members.list_of(*nodes)], text=True, bufsize=1,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        members.commands.append(self.process)

    def ask(self, line: str) -> list[str]:
        """Returns the rows. If the request fails, the last one says why."""
        self.process.stdin.write(line + "\n")
        rows = []
        while (row := self.process.stdout.readline()) != "ok\n":
            rows.append(row.rstrip("\n") or "error: no answer")
            if rows[-1].startswith("error: "):
                break
        return rows


class Writer(threading.Thread):
    """Each write returns the writer's total, so the answer shows a lost or repeated write, and a lost result."""

    def __init__(self, members: Members, number: int) -> None:
        super().__init__(daemon=True)
        self.client, self.number = Client(members, *IDS), number
        self.acknowledged = 0
        self.failure = ""
        self.stopping = threading.Event()

    def run(self) -> None:
        while not self.stopping.wait(WRITE_PERIOD_S):
            answer = self.client.ask(
                f"INSERT INTO writes VALUES (NULL, {self.number}, {self.acknowledged}, zeroblob(200));"
                f"UPDATE totals SET total = total + 1 WHERE writer = {self.number} RETURNING total")
            if answer != [str(self.acknowledged + 1)]:
                self.failure = f"write {self.acknowledged + 1} of writer {self.number} got the answer {answer}"
                return
            self.acknowledged += 1


class Rounds:
    def __init__(self, members: Members, chance: random.Random) -> None:
        self.members, self.chance = members, chance
        self.readers = {node: Client(members, node) for node in IDS}
        self.writers = [Writer(members, number) for number in range(WRITERS)]

    def await_ready(self) -> int:
        """Returns the leader."""
        for node in IDS:
            (leader,) = self.readers[node].ask(".leader")
            self.members.require_running()
            require(leader.isdigit(), f"member {node} isn't ready: {leader}")
        return int(leader)

    def await_writes(self, count: int) -> None:
        goals = {writer: writer.acknowledged + count for writer in self.writers}

        def are_done() -> bool:
            self.members.require_running()
            for writer in self.writers:
                require(writer.is_alive(), writer.failure)
            return all(writer.acknowledged >= goal for writer, goal in goals.items())

        wait_until(f"each writer has made {count} more writes", are_done)

    def check_reads(self) -> None:
        for node in IDS:
            least = [writer.acknowledged for writer in self.writers]
            totals = self.readers[node].ask("SELECT total FROM totals ORDER BY writer")
            most = [writer.acknowledged + 1 for writer in self.writers]
            bounds = zip(least, totals, most, strict=True)
            require(len(totals) == WRITERS and all(low <= int(total) <= high for low, total, high in bounds),
                    f"member {node} reads {totals}, but the totals were between {least} and {most}")

    def inject(self, fault: str, leader: int) -> None:
        members = self.members
        follower = self.chance.choice([node for node in IDS if node != leader])
        victims = IDS if fault == "kill all" else (follower,) if "a follower" in fault else (leader,)
        (members.wipe if fault.startswith("wipe") else members.kill)(*victims)
        if victims != IDS and self.chance.random() < 0.5:
            self.await_writes(self.chance.randrange(1, 30))
        logged = {node: members.log_size(node) for node in IDS}
        members.start(*victims)
        if ", and kill" in fault:
            # The aim is a moment in the transfer or the install, but any moment is a fair test.
            deadline = time.monotonic() + 1.5
            while time.monotonic() < deadline:
                if any("event=checkpoint_made " in members.log(node, logged[node]) for node in IDS):
                    break
                time.sleep(0.002)
            time.sleep(self.chance.uniform(0, 0.04))
            members.require_running()
            second = leader if "the leader" in fault else follower
            members.kill(second)
            members.start(second)

    def check_disks(self) -> int:
        self.members.stop(*IDS)
        first, *others = map(self.members.rows_on_disk, IDS)
        require(all(rows == first for rows in others), "the members' tables differ")
        for writer in self.writers:
            numbers = [number for _, owner, number in first if owner == writer.number]
            require(numbers == list(range(writer.acknowledged)), f"writer {writer.number} has lost or repeated rows")
        return len(first)

    def start_writing(self) -> None:
        self.await_ready()
        answer = Client(self.members, *IDS).ask(
            "CREATE TABLE writes (id INTEGER PRIMARY KEY, writer, number, padding);"
            "CREATE TABLE totals (writer, total);"
            + "".join(f"INSERT INTO totals VALUES ({writer.number}, 0);" for writer in self.writers))
        require(not answer, f"creating the tables gives {answer}")
        for writer in self.writers:
            writer.start()
        self.await_writes(40)  # the log no longer begins at 0

    def stop_writing(self) -> int:
        for writer in self.writers:
            writer.stopping.set()
            writer.join(TIMEOUT_S)
            require(not writer.failure and not writer.is_alive(), writer.failure or "a writer hangs")
        self.check_reads()  # every member has then applied every write
        return self.check_disks()

    def run(self, count: int) -> None:
        began = time.monotonic()
        self.start_writing()
        faults: list[str] = []
        for number in range(count):
            faults = faults or self.chance.sample(FAULTS, len(FAULTS))
            print(f"{time.monotonic() - began:.0f} s, round {number + 1}: {faults[-1]}", flush=True)
            self.inject(faults.pop(), self.await_ready())
            self.check_reads()
            self.await_ready()
            self.await_writes(5)
        rows = self.stop_writing()
        installs = self.members.count_events("checkpoint_installed")
        require(installs > 0 or count < len(FAULTS), "no member has installed a checkpoint")
        for event in ("halt", "history_conflict"):
            require(self.members.count_events(event) == 0, f"a member logged event={event}")
        print(f"{count} rounds, {installs} checkpoints installed: {rows} acknowledged, and every member has each once")


def overflow_the_stack(members: Members) -> None:
    """SQLite before 3.43 crashes on this search. That may end each leader that tries it, but no member replays it."""
    members.start(*IDS)
    answer = Client(members, *IDS).ask("CREATE VIRTUAL TABLE words USING fts5 (a); INSERT INTO words VALUES ('a')")
    require(not answer, f"creating the index gives {answer}")
    searcher = Client(members, *IDS).process
    searcher.stdin.write(f"DELETE FROM words WHERE words MATCH 'a{' NOT b' * 200_000}'\n")

    def has_ended() -> bool:
        has_answer = bool(select.select([searcher.stdout], [], [], 0)[0])
        return has_answer or any(process.poll() is not None for process in members.processes.values())

    wait_until("the search ends", has_ended)
    searcher.kill()
    searcher.wait()
    members.kill(*IDS)
    members.start(*IDS)
    answer = Client(members, *IDS).ask("INSERT INTO words VALUES ('c'); SELECT count(*) FROM words")
    require(answer == ["2"], f"the next write gives {answer}")
    members.require_running()
    members.stop(*IDS)


def mix_sqlite(members: Members, library: str) -> None:
    members.other_sqlite = library
    members.start(*IDS)
    wait_until("the other release is reported", lambda: "releases_differ" in members.log(1))
    Client(members, *IDS).ask("INSERT INTO totals VALUES (-1, json('{unquoted: 1}'))")
    wait_until("member 3 is unsound", lambda: "kind=replica_unsound" in members.log(3))
    print("The member on another release of SQLite is noticed.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("example", help="the program replicated_sqlite")
    parser.add_argument("--rounds", type=int, default=len(FAULTS))
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--other-sqlite", help="a libsqlite3.so; only it or only the system's must take JSON5")
    options = parser.parse_args()
    with three_nodes(options.example, {}, Members) as members:
        members.start(*IDS)
        Rounds(members, random.Random(options.seed)).run(options.rounds)
        overflow_the_stack(members)
        if options.other_sqlite:
            mix_sqlite(members, options.other_sqlite)


if __name__ == "__main__":
    main()
