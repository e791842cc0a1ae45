"""Backs up, destroys and restores three real members in rounds, with SIGKILL at every step, while clients write.

Each restore must have all writes that were acknowledged before its backup began. The clients outlive it, and each of
their later writes must apply exactly once; a member that applies one twice exits. Half of the rounds use a plain state
machine, and half a database. Each half ends with a recovery through the program.
"""

import argparse
import itertools
import random
import shutil
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

WRITERS = 3


def tell(process: Any, line: object) -> None:
    process.stdin.write(f"{line}\n".encode())
    process.stdin.flush()


def ask(process: Any, line: object) -> str:
    tell(process, line)
    return str(process.stdout.readline().decode().strip())


def pause(longest_s: float) -> None:
    """Waits for a time whose order of magnitude is random too, so that kills hit short and long steps."""
    time.sleep(longest_s / 2 ** random.uniform(0, 6))


class Members(Nodes):
    member = ""
    kind = ""

    def listed(self) -> str:
        return ",".join(f"{node}@127.0.0.1:{port}" for node, port in self.controller_ports.items())

    def start(self, *nodes: int) -> None:
        for node in nodes:
            with (self.folder / f"node-{node}.log").open("ab") as log:
                command = [self.member, self.listed(), str(node), str(self.data(node)), self.kind]
                self.processes[node] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                        stderr=log)

    def crash(self, *nodes: int) -> None:
        self.require_running()
        self.kill(*nodes)
        self.start(*nodes)

    def require_writes(self, writes: set[int]) -> None:
        for node in IDS:
            word, _, marks = ask(self.processes[node], "state").partition(" ")
            require(word == "ok", f"member {node} doesn't serve: {marks}")
            missing = sorted(write for write in writes if marks[write:write + 1] != "1")
            require(not missing, f"member {node} lacks the writes {missing}")

    def restore_command(self, backup: Path, node: int, name: str = "rounds") -> list[str]:
        return [self.program, "backup", "restore", str(backup), "--to", str(self.data(node) / "quorum"),
                "--cluster-name", name]


class Writers:
    def __init__(self, members: Members) -> None:
        self.numbers = itertools.count()
        self.acknowledged: list[int] = []
        self.wrong: list[str] = []
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(members,), daemon=True) for _ in range(WRITERS)]
        for thread in self.threads:
            thread.start()

    def write(self, members: Members) -> None:
        with subprocess.Popen([members.member, members.listed()], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as client:
            while not self.stopped.wait(0.02):
                number = next(self.numbers)
                answer = ask(client, number)
                if answer == f"ok {number}":
                    self.acknowledged.append(number)
                elif not answer.startswith("error"):
                    self.wrong.append(f"write {number} got '{answer}'")

    def since(self, first: int) -> set[int]:
        return {number for number in list(self.acknowledged) if number >= first}

    def await_writes(self) -> None:
        first = next(self.numbers)
        wait_until("writes succeed", lambda: len(self.since(first)) >= 10)
        require(not self.wrong, str(self.wrong))

    def stop(self) -> None:
        self.stopped.set()
        for thread in self.threads:
            thread.join()


def back_up(members: Members, backup: Path) -> None:
    """Kills a member during its backup. What it leaves is used if it passes the check."""
    shutil.rmtree(backup, ignore_errors=True)
    node = random.choice(IDS)
    tell(members.processes[node], backup)
    pause(0.05)
    members.crash(node)
    if subprocess.run([members.program, "backup", "verify", backup], capture_output=True, check=False).returncode != 0:
        shutil.rmtree(backup, ignore_errors=True)
        answer = ask(members.processes[random.choice(IDS)], backup)
        require(answer == "ok", f"the backup fails: {answer}")


def check_refusals(members: Members, backup: Path) -> None:
    state = backup / "state"
    whole = state.read_bytes()
    damaged = bytearray(whole)
    damaged[len(whole) // 2] ^= 1
    for content, name, cause in ((whole[:-1], "rounds", "truncated"), (bytes(damaged), "rounds", "damaged"),
                                 (whole, "other", "another cluster")):
        state.write_bytes(content)
        result = subprocess.run(members.restore_command(backup, IDS[0], name), capture_output=True, text=True,
                                check=False, timeout=TIMEOUT_S)
        require(result.returncode == 1 and cause in result.stderr, f"expected '{cause}', and got {result}")
        require(not members.data(IDS[0]).exists(), "a refused restore has left files")


def restore(members: Members, backup: Path) -> None:
    for node in random.sample(IDS, random.randint(1, len(IDS))):
        with subprocess.Popen(members.restore_command(backup, node), stdout=subprocess.DEVNULL) as first:
            pause(0.2)
            first.kill()
        members.run(*members.restore_command(backup, node))
    members.start(*IDS)
    for _ in range(3):
        pause(1)
        members.crash(*random.sample(IDS, random.choice((1, 1, len(IDS)))))


def recover(members: Members) -> None:
    members.kill(*IDS)
    members.wipe(IDS[0])
    survivors = [members.data(node) / "quorum" for node in IDS[1:]]
    require("Cluster: rounds" in members.run(members.program, "member", "inspect", *survivors), "no cluster is shown")
    members.run(members.program, "member", "recover", *survivors, "--execute")
    members.start(*IDS)


def run_rounds(members: Members, rounds: int) -> None:
    backup = members.folder / "backup"
    members.start(*IDS)
    writers = Writers(members)
    writers.await_writes()
    members.require_writes(set())
    promised: set[int] = set()
    first = 0  # of the writes that only the present quorum can have acknowledged
    for number in range(rounds):
        promised |= writers.since(first)
        back_up(members, backup)
        members.require_running()
        members.wipe(*IDS)
        first = next(writers.numbers)
        check_refusals(members, backup)
        restore(members, backup)
        writers.await_writes()
        members.require_writes(promised | writers.since(first))
        print(f"{members.kind}, round {number + 1}: {len(promised)} writes restored", flush=True)
    writers.stop()
    recover(members)
    members.require_writes(promised | writers.since(first))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("restore_member")
    parser.add_argument("--rounds", type=int, default=2)
    arguments = parser.parse_args()
    for kind in ("plain", "database"):
        with three_nodes(arguments.quorate, {}, Members) as members:
            members.member, members.kind = arguments.restore_member, kind
            run_rounds(members, (arguments.rounds + 1) // 2)


if __name__ == "__main__":
    main()
