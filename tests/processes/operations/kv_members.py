"""Runs three members of tests/processes/replicated_kv, and a client that writes to them."""

import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property

from nodes import IDS, TIMEOUT_S, Nodes, require, wait_until

APPENDS_PER_KEY = 100
WRITE_PERIOD_S = 0.01


class Client:
    def __init__(self, members: "Members", *nodes: int) -> None:
        self.process = subprocess.Popen([members.programs[1], "client", members.list_of(*nodes)], text=True, bufsize=1,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        members.commands.append(self.process)

    def ask(self, request: str) -> str:
        self.process.stdin.write(request + "\n")
        return self.process.stdout.readline().rstrip("\n")


class Members(Nodes):
    """Set `programs` to the example before the first start."""

    def list_of(self, *nodes: int) -> str:
        return ",".join(f"{node}@127.0.0.1:{self.controller_ports[node]}" for node in nodes)

    def command(self, node: int) -> list[str]:
        scrub_interval = f"{self.settings[node]['quorate.quorum.scrub.interval.ms']}ms"
        return [self.programs[node], "serve", self.list_of(*IDS), str(node), str(self.data(node)), scrub_interval]

    @cached_property
    def client(self) -> Client:
        return Client(self, *IDS)

    def status(self, node: int) -> dict[str, int]:
        """Returns nothing unless the member is ready."""
        first, *pairs = self.client.ask(f"status {node}").split()
        return {key: int(value) for key, value in (pair.split("=") for pair in pairs)} if first == "ready" else {}

    def is_ready(self, node: int) -> bool:
        return bool(self.status(node))

    def metric(self, node: int, name: str) -> float | None:
        return self.status(node).get({"quorum_damaged": "damaged", "quorum_repairs_total": "repairs"}[name])

    def tool(self, name: str, *arguments: object) -> str:
        servers = ",".join(f"127.0.0.1:{port}" for port in self.controller_ports.values())
        return self.run(self.program, name, "--bootstrap-controller", servers, *arguments)


class Writer(threading.Thread):
    """Appends consecutive numbers. Each answer is the key's whole value, so it shows a lost or repeated write."""

    def __init__(self, members: Members) -> None:
        super().__init__(daemon=True)
        self.members = members
        self.client = Client(members, *IDS)
        self.values: dict[str, str] = {}
        self.acknowledged = 0
        self.failure = ""
        self.stopping = threading.Event()

    def run(self) -> None:
        while not self.stopping.wait(WRITE_PERIOD_S):
            key = f"key-{self.acknowledged // APPENDS_PER_KEY}"
            expected = f"{self.values.get(key, '')}{self.acknowledged};"
            if (answer := self.client.ask(f"append {key} {self.acknowledged};")) != expected:
                self.failure = f"{key} should be '{expected}', but the answer is '{answer}'"
                return
            self.values[key] = expected
            self.acknowledged += 1

    def wait_for(self, records: int) -> None:
        enough = self.acknowledged + records
        wait_until(f"{records} more writes succeed", lambda: self.acknowledged >= enough or not self.is_alive())
        require(self.is_alive(), self.failure)

    def finish(self) -> str:
        """Stops writing, and reads every value from every member."""
        self.stopping.set()
        self.join(TIMEOUT_S)
        require(not self.failure, self.failure)
        for node in IDS:
            reader = Client(self.members, node)
            for key, value in self.values.items():
                require((found := reader.ask(f"get {key}")) == value, f"{key} is '{found}' on {node}, not '{value}'")
        return f"{self.acknowledged} acknowledged, and every member has each once"


@contextmanager
def steady_writer(members: Members) -> Iterator[Writer]:
    writer = Writer(members)
    writer.start()
    try:
        yield writer
    finally:
        writer.stopping.set()
        writer.client.process.kill()
        writer.join()
