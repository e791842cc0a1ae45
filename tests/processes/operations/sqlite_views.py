"""Runs three processes of view_member, which write beside a long query, a comparison and a small migration.

The writes must go on, the query must see one state throughout, and the leader must stay. A shutdown must end a query.
The script prints the longest write of each step, and judges no time.
"""

import argparse
import subprocess
import time
from pathlib import Path

from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

HOLDER = 3  # holds the second migration, until it restarts
WRITERS = (1, 2)
WRITES_PER_STEP = 50


class Members(Nodes):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.migrations_max = {node: 1 if node == HOLDER else 2 for node in IDS}

    def start(self, *nodes: int) -> None:
        members = ",".join(f"{node}@127.0.0.1:{port}" for node, port in self.controller_ports.items())
        for node in nodes:
            command = [self.program, members, str(node), str(self.data(node)), str(self.migrations_max[node])]
            with (self.folder / f"node-{node}.log").open("ab") as log:
                self.processes[node] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                        stderr=log)

    def restart(self, node: int) -> None:
        self.processes.pop(node).communicate(timeout=TIMEOUT_S)
        self.start(node)

    def try_to(self, node: int, command: str) -> str:
        self.require_running(node)
        process = self.processes[node]
        assert process.stdin and process.stdout
        process.stdin.write(f"{command}\n".encode())
        process.stdin.flush()
        return process.stdout.readline().decode()

    def ask(self, node: int, command: str) -> list[str]:
        answer = self.try_to(node, command)
        require(answer.startswith("ok "), f"member {node} answers '{command}' with '{answer}'")
        return answer.split()[1:]

    def await_all(self, command: str, answer: str) -> None:
        wait_until(f"all members answer '{command}' with '{answer}'",
                   lambda: all(self.try_to(node, command).strip() == answer for node in IDS))

    def leadership(self) -> tuple[int, int]:
        """Returns the leader and its epoch."""
        self.await_all("ready", "ok")
        leader, epoch = self.ask(1, "leader")
        return int(leader), int(epoch)


def await_writes(members: Members, step: str, began: float, least_s: float = 0) -> None:
    """Waits for further writes on each writer, and prints the figures since the last call."""
    figures = [members.ask(node, "writes") for node in WRITERS]
    missing = dict.fromkeys(WRITERS, WRITES_PER_STEP)

    def are_done() -> bool:
        for node in WRITERS:
            figures.append(members.ask(node, "writes"))
            missing[node] -= int(figures[-1][0])
        return max(missing.values()) <= 0 and time.monotonic() >= began + least_s

    wait_until(f"writes go on beside {step}", are_done, TIMEOUT_S + least_s)
    print(f"{step}: {time.monotonic() - began:.1f} s, {sum(int(count) for count, _ in figures)} writes, "
          f"the longest {max(int(longest) for _, longest in figures)} ms", flush=True)


def run(members: Members, megabytes: int, query_s: float) -> None:
    members.start(*IDS)
    members.await_all("schema", "ok 1")
    for _ in range(megabytes):
        members.ask(1, "fill")
    while (before := members.leadership())[0] not in WRITERS:
        members.restart(HOLDER)
    for node in WRITERS:
        members.ask(node, "write")
    await_writes(members, "nothing else", time.monotonic(), query_s / 4)

    def finish_report(node: int) -> None:
        result = members.ask(node, "finish")
        require(result == ["results=1", f"megabytes={megabytes}"], f"the query on member {node} gives {result}")

    for node in WRITERS:
        members.ask(node, "report")
    await_writes(members, "a query on the leader and on a follower", time.monotonic(), query_s)
    for node in WRITERS:
        finish_report(node)

    began = time.monotonic()
    members.ask(1, "compare")
    await_writes(members, "a comparison", began)

    began = time.monotonic()
    members.ask(1, "report")
    members.migrations_max[HOLDER] = 2
    members.restart(HOLDER)
    members.await_all("schema", "ok 2")
    await_writes(members, "a migration and a query", began)
    finish_report(1)

    after = members.leadership()
    require(after == before, f"the leader and its epoch have changed from {before} to {after}")
    print("no hand-over")
    members.ask(1, "report")
    answer = members.try_to(1, "stop")
    require(answer.startswith("error "), f"after a shutdown, the query gives '{answer}'")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="view_member")
    parser.add_argument("--megabytes", type=int, default=8)
    parser.add_argument("--query-seconds", type=float, default=0)
    options = parser.parse_args()
    with three_nodes(options.program, {}, Members) as members:
        run(members, options.megabytes, options.query_seconds)


if __name__ == "__main__":
    main()
