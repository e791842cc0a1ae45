"""Checks that today's examples open the directories which the examples of release 0.4 have written.

    embedded_keepsake.py check|make PROGRAM

PROGRAM is replicated_sqlite, for a member with a database and sessions, or many_groups, for a host's shared log. `make`
needs the program of 0.4, and archives the directory of a sole member after a kill.
"""

import signal
import sys
import tarfile
from pathlib import Path

from nodes import Nodes, require, three_nodes, wait_until
from sqlite_rounds import LOG_BYTES, Client, Members

ROWS = 300
GROUPS = 20


class Database(Members):
    def command(self, node: int) -> list[str]:
        return [self.program, "serve", self.list_of(node), str(node), str(self.data(node)), str(LOG_BYTES)]

    def advance(self, rounds_before: int) -> None:
        client = Client(self, 1)
        require(client.ask("CREATE TABLE IF NOT EXISTS numbers (n)") == [], "the member takes no write")
        for number in range(rounds_before * ROWS, (rounds_before + 1) * ROWS):
            client.ask(f"INSERT INTO numbers VALUES ({number})")
        rows = client.ask("SELECT n FROM numbers ORDER BY rowid")
        require(rows == list(map(str, range((rounds_before + 1) * ROWS))), f"the rows are wrong: {rows}")


class Host(Nodes):
    def command(self, node: int) -> list[str]:
        groups = [] if self.data(node).exists() else [str(GROUPS)]
        members = f"{node}@127.0.0.1:{self.controller_ports[node]}"
        return [self.program, str(node), members, str(self.data(node)), *groups]

    def await_counters(self, value: int) -> None:
        state = f"ready={GROUPS} leading={GROUPS} sum={value * GROUPS} "
        wait_until(f"the host says {state}", lambda: state in self.log(1)[self.log_offsets[1]:])

    def advance(self, rounds_before: int) -> None:
        self.await_counters(rounds_before)
        self.processes[1].send_signal(signal.SIGUSR1)
        self.await_counters(rounds_before + 1)


def main() -> None:
    action, program = sys.argv[1], Path(sys.argv[2])
    path = Path(__file__).resolve().parents[2] / "release/0.4" / f"{program.name}.tar.xz"
    with three_nodes(str(program), {}, {"replicated_sqlite": Database, "many_groups": Host}[program.name]) as nodes:
        if action == "check":
            with tarfile.open(path) as archive:
                archive.extractall(nodes.folder)
        for rounds_before in {"make": (0, 1), "check": (2, 3)}[action]:
            nodes.start(1)
            nodes.advance(rounds_before)
            nodes.kill(1)
        if action == "make":
            with tarfile.open(path, "w:xz") as archive:
                archive.add(nodes.data(1), str(nodes.data(1).relative_to(nodes.folder)))
    print("Every write is there.")


if __name__ == "__main__":
    main()
