"""Runs instances of ledger_member, which keep a Raft topic in RocksDB behind mutual TLS, and a client."""

import json
import subprocess
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from links import FarRelay
from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until
from secured import PASSWORD, issue, write_properties

TOPIC = ("--topic", "ledger")


class Instances(Nodes):
    """If FarRelay has a round trip, every connection passes through one."""

    member = ""

    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.common = settings
        self.settings = {}
        self.members = ",".join(f"{node}@127.0.0.1:{self.far(port)}" for node, port in self.controller_ports.items())
        self.servers = ",".join(f"127.0.0.1:{self.config(node)['port']}" for node in IDS)
        issue(folder, "ca", None)
        issue(folder, "node", "ca")
        self.login = ["--command-config", str(write_properties(folder / "login", {
            "security.protocol": "SSL", "ssl.truststore.location": folder / "ca.crt",
            "ssl.keystore.location": folder / "node.p12", "ssl.keystore.password": PASSWORD}))]

    @staticmethod
    def far(port: int) -> int:
        return FarRelay(port).port if FarRelay.round_trip_s else port

    def config(self, node: int) -> dict[str, object]:
        if node not in self.settings:
            port, http = free_ports(2)
            self.settings[node] = self.common | {"id": node, "port": port, "advertised": self.far(port), "http": http,
                                                 "controller": self.controller_ports.get(node, 0)}
        return self.settings[node]

    def command(self, node: int) -> list[str]:
        return [self.member, self.members, str(self.folder), *(f"{k}={v}" for k, v in self.config(node).items())]

    def attempt(self, *words: object) -> subprocess.CompletedProcess[str]:
        line = [self.program, *map(str, words), "--bootstrap-server", self.servers, *self.login]
        return subprocess.run(line, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def expect(self, code: int, text: str, *words: object) -> None:
        result = self.attempt(*words)
        require(result.returncode == code and text in result.stdout + result.stderr, f"expected '{text}': {result}")

    def get(self, node: int, path: str) -> tuple[int, str]:
        self.require_running()
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.config(node)['http']}{path}", timeout=30) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)

    def problems(self) -> dict[str, dict[str, str]]:
        self.require_running()
        report = json.loads(self.attempt("health", "--output", "json").stdout)
        return {each["kind"]: each for each in report["problems"]}

    def partitions(self) -> Any:
        result = self.attempt("partitions", "describe", *TOPIC, "--output", "json")
        return json.loads(result.stdout)["partitions"] if result.returncode == 0 else []

    def votes_somewhere(self, node: int) -> bool:
        return any(node in replica["voters"] for each in self.partitions() for replica in each["replicas"])

    def wait_until_healthy(self, copies: int = 3) -> None:
        """With fewer `copies` than the three that the instances declare, exactly that must be reported."""
        expected = {"too_few_replicas"} if copies < 3 else set()
        try:
            wait_until("all instances are ready",
                       lambda: all(self.get(node, "/health/ready")[0] == 200 for node in self.processes))
            wait_until("the cluster is healthy", lambda: set(self.problems()) == expected)
        except SystemExit:
            print({node: self.get(node, "/health/ready") for node in self.processes}, self.attempt("health").stdout,
                  self.attempt("topics", "--describe").stdout, self.attempt("partitions", "describe", *TOPIC).stdout)
            raise


class Client:
    """Has one call under way for each key, so a lost, repeated or stale count is outside the key's known bounds."""

    def __init__(self, instances: Instances, keys: int) -> None:
        self.process: Any = subprocess.Popen([instances.member, instances.members, instances.folder],
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        instances.commands.append(self.process)
        self.least = {f"key-{number}": 0 for number in range(keys)}
        self.most = dict(self.least)
        self.outcomes: Counter[str] = Counter()

    def call(self, verb: str) -> bool:
        """Returns whether the call succeeded for every key."""
        self.process.stdin.write("".join(f"{verb} {key}\n" for key in self.least))
        self.process.stdin.flush()
        answers = [self.process.stdout.readline().split(maxsplit=2) for _ in self.least]
        for key, outcome, text in answers:
            self.outcomes[f"{verb} {outcome}"] += 1
            self.most[key] += verb == "add" and outcome != "refused"
            if outcome == "ok":
                least, most = self.least[key] + (verb == "add"), self.most[key]
                require(least <= int(text) <= most, f"{verb} {key} gave {int(text)}, and not {least} to {most}")
                self.least[key] = int(text)
        return all(answer[1] == "ok" for answer in answers)

    def check(self) -> None:
        wait_until("all keys are read and written", lambda: self.call("get") and self.call("add"))


@contextmanager
def ledger(quorate: str, member: str, partitions: int, absence_s: int) -> Iterator[tuple[Instances, Client]]:
    with three_nodes(quorate, {"partitions": partitions, "absence_s": absence_s}, Instances) as instances:
        instances.member = member
        instances.start(*IDS)
        instances.wait_until_healthy()
        client = Client(instances, 4 * partitions)
        client.check()
        yield instances, client
