"""Rolls examples/replicated_sqlite from release 0.5 to this one, with a rollback and new disks, while clients write."""

import argparse
import random

from nodes import IDS, require, three_nodes, wait_until
from sqlite_rounds import Client, Members, Rounds

FAILING = ("INSERT INTO marks VALUES (0)", "INSERT OR ROLLBACK INTO marks VALUES (0)", "SELECT json('{')", "no SQL")
NEEDS_MIGRATION = "INSERT INTO marks VALUES (random() || CURRENT_TIMESTAMP)"


class MixedMembers(Members):
    launchers: dict[int, list[str]]

    def command(self, node: int) -> list[str]:
        return [*self.launchers[node], *super().command(node)[1:]]


class Upgrade(Rounds):
    def restart(self, node: int, *launcher: str, wipes: bool = False) -> None:
        (self.members.wipe if wipes else self.members.stop)(node)
        self.members.launchers[node] = list(launcher)
        self.members.start(node)
        self.await_ready()
        self.await_writes(20)
        self.check_reads()

    def check_refused(self, *statements: str) -> None:
        for statement in statements:
            answer = self.client.ask(f"INSERT INTO marks VALUES ('part'); {statement}")
            require(len(answer) == 1 and answer != ["error: no answer"], f"{statement} gives {answer}")
        marks = [reader.ask("SELECT mark FROM marks") for reader in self.readers.values()]
        require(marks == [marks[0]] * len(IDS) and "part" not in marks[0], f"the members have {marks}")

    def roll(self, old: str, new: str) -> None:
        self.client = Client(self.members, *IDS)
        self.start_writing()
        self.client.ask("CREATE TABLE marks (mark UNIQUE); INSERT INTO marks VALUES (0)")
        for node, program, wipes in (1, new, False), (1, old, False), (1, new, True), (2, new, False), (3, old, True):
            self.restart(node, program, wipes=wipes)
            self.check_refused(*FAILING, NEEDS_MIGRATION)
        self.restart(3, new)
        wait_until("the migration is applied", lambda: not self.client.ask(NEEDS_MIGRATION))
        self.restart(2, new, wipes=True)
        self.check_refused(*FAILING)
        print(f"{self.stop_writing()} acknowledged, and every member has each once")
        require(self.members.count_events("halt") == 0, "a member has halted")

    def mix_sqlite(self, library: str) -> None:
        members = self.members
        members.launchers[3] = ["env", f"LD_PRELOAD={library}", members.program]
        members.start(*IDS)
        wait_until("the other release is reported", lambda: "releases_differ" in members.log(1))
        self.client.ask("INSERT INTO marks VALUES (json('{unquoted: 1}'))")
        wait_until("member 3 is unsound", lambda: "kind=replica_unsound" in members.log(3))
        print("The member on another release of SQLite is noticed.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", help="the program replicated_sqlite of release 0.5")
    parser.add_argument("new", help="that of this release")
    parser.add_argument("--other-sqlite", help="a libsqlite3.so; only it or only the system's must take JSON5")
    options = parser.parse_args()
    with three_nodes(options.new, {}, MixedMembers) as members:
        members.launchers = {node: [options.old] for node in IDS}
        members.start(*IDS)
        upgrade = Upgrade(members, random.Random(1))
        upgrade.roll(options.old, options.new)
        if options.other_sqlite:
            upgrade.mix_sqlite(options.other_sqlite)


if __name__ == "__main__":
    main()
