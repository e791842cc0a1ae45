"""Runs three hosts of many groups as processes, and talks to them through their standard streams.

A command is a word and three numbers. The answers are lines:

    write ROUND INDEX HOSTS     "wrote ROUND GROUP" for each group, from one of the hosts
    load SECONDS CALLERS TELL   "loaded FAILURES BUCKET..."; bucket i counts commits of about 1.05**i microseconds
    describe 0 0 0              "described LEADERS"; quorate adds "EPOCHS ASLEEP LOG_BYTES SYNCS MESSAGES"

Only quorate knows these. With TELL, a load prints "acknowledged GROUP COUNT HASH" for each commit.

    states ROUND 0 0            "state ROUND GROUP COUNT HASH" for each ready replica, by a linearizable read
    snapshots FIRST STEP 0      takes snapshots of these groups
"""

import os
import queue
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

IDS = (1, 2, 3)
BUCKET_RATIO = 1.05


class Unfinished(Exception):
    """The hosts didn't answer in time, or one of them ended."""


def free_ports(count: int) -> list[int]:
    """Returns ports below those of outgoing connections, so that a restart finds them free."""
    ports: list[int] = []
    with ExitStack() as stack:
        for port in range(20000 + os.getpid() % 1000 * 10, 32000):
            try:
                stack.enter_context(socket.create_server(("127.0.0.1", port)))
            except OSError:
                continue
            ports.append(port)
            if len(ports) == count:
                return ports
    raise Unfinished("no free ports")


class Hosts:
    def __init__(self, program: list[str], directory: Path, groups: int) -> None:
        """`program` is the executable, and the arguments that follow the common ones."""
        self.program = program
        self.directory = directory
        self.groups = groups
        self.members = ",".join(f"{id}@127.0.0.1:{port}" for id, port in zip(IDS, free_ports(3), strict=True))
        self.processes: dict[int, subprocess.Popen[str]] = {}
        self.lines: queue.SimpleQueue[tuple[int, list[str]]] = queue.SimpleQueue()
        self.readers: dict[int, threading.Thread] = {}
        self.round = 0

    def start(self, id: int, create: bool) -> None:
        arguments = [str(id), self.members, str(self.directory / str(id)), str(self.groups)]
        with open(self.directory / f"{id}.log", "a") as log:
            process = subprocess.Popen(
                [self.program[0], *arguments, "create" if create else "open", *self.program[1:]],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )
        self.processes[id] = process

        def read() -> None:
            for line in process.stdout or ():
                if line.endswith("\n"):  # a kill may cut the last one
                    self.lines.put((id, line.split()))

        self.readers[id] = threading.Thread(target=read, daemon=True)
        self.readers[id].start()

    def kill(self, *ids: int) -> None:
        for id in ids:
            self.processes[id].kill()
        for id in ids:
            self.processes.pop(id).wait()
            self.readers.pop(id).join()

    def kill_all(self) -> None:
        self.kill(*self.processes)

    def send(self, id: int, command: str, first: float = 0, second: int = 0, third: int = 0) -> None:
        stream = self.processes[id].stdin
        assert stream is not None
        try:
            stream.write(f"{command} {first} {second} {third}\n")
            stream.flush()
        except BrokenPipeError:
            self.check_alive()

    def check_alive(self) -> None:
        for id, process in self.processes.items():
            if process.poll() is not None:
                raise Unfinished(f"host {id} ended: {(self.directory / f'{id}.log').read_text()[-500:].strip()}")

    def answers(self, deadline: float) -> Iterator[tuple[int, list[str]]]:
        """Yields the hosts' lines until `deadline`, on time.monotonic()."""
        while (left := deadline - time.monotonic()) > 0:
            try:
                yield self.lines.get(timeout=min(left, 0.2))
            except queue.Empty:
                self.check_alive()

    def ask(
        self, command: str, answer: str, deadline: float, first: float = 0, second: int = 0
    ) -> dict[int, list[int]]:
        for id in self.processes:
            self.send(id, command, first, second)
        found = {}
        for id, words in self.answers(deadline):
            if words[0] == answer:
                found[id] = [int(word) for word in words[1:]]
                if len(found) == len(self.processes):
                    return found
        raise Unfinished(f"no answer to {command}")

    def write_to_all(self, deadline: float) -> None:
        self.round += 1
        for index, id in enumerate(self.processes):
            self.send(id, "write", self.round, index, len(self.processes))
        written = set()
        for _, words in self.answers(deadline):
            if words[:2] == ["wrote", str(self.round)]:
                written.add(words[2])
                if len(written) == self.groups:
                    return
        raise Unfinished(f"{len(written)} groups took a write")

    def cpu_seconds(self) -> float:
        """Of all hosts' threads, to the nanosecond."""
        total = 0.0
        for process in self.processes.values():
            total += time.clock_gettime((~process.pid << 3) | 2)  # clock_getcpuclockid(3)
        return total

    def largest(self, field: str) -> int:
        """The largest value of a field of /proc/PID/status."""
        texts = [Path(f"/proc/{process.pid}/status").read_text() for process in self.processes.values()]
        lines = "".join(texts).splitlines()
        return max(int(line.split()[1]) for line in lines if line.startswith(f"{field}:"))

    def descriptors(self) -> int:
        return max(len(os.listdir(f"/proc/{process.pid}/fd")) for process in self.processes.values())
