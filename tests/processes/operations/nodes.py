"""Starts, stops and administers three real nodes on loopback. Each node is both a controller and a broker."""

import fcntl
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import TypeVar

IDS = (1, 2, 3)
TIMEOUT_S = 120.0


def require(holds: bool, failure: str) -> None:
    if not holds:
        sys.exit(f"FAILED: {failure}")


def wait_until(what: str, condition: Callable[[], bool], timeout_s: float = TIMEOUT_S) -> None:
    deadline = time.monotonic() + timeout_s
    backoff_s = 0.05
    while not condition():
        require(time.monotonic() < deadline, f"timed out after {timeout_s:.0f} s while waiting until {what}")
        time.sleep(backoff_s)
        backoff_s = min(1.5 * backoff_s, 1.0)


def reserve_ports() -> Iterator[int]:
    """Yields free ports below the ephemeral range. A file lock reserves each port until this test ends."""
    first, span = 12_000, 18_000
    locks = os.open(Path(tempfile.gettempdir()) / "quorate-test-ports", os.O_RDWR | os.O_CREAT, 0o666)
    for step in range(span):
        port = first + (os.getpid() * 61 + step) % span
        try:
            fcntl.lockf(locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            continue
        yield port


PORTS = reserve_ports()


def free_ports(count: int) -> list[int]:
    return [next(PORTS) for _ in range(count)]


class Nodes:
    """Runs the nodes. The voters' addresses come from the configuration, so old data directories work on new ports."""

    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        self.program = program  # the executable that runs the admin commands
        self.folder = folder
        self.programs = dict.fromkeys(IDS, program)
        self.settings = {node: dict(settings) for node in IDS}
        self.groups: dict[int, int] = {}  # each node's Unix group id; firewall rules match on it
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.commands: list[subprocess.Popen[str]] = []  # operator commands that run in the background
        self.login: list[str] = []  # the options that the admin commands use to log in
        self.format_options: list[str] = []
        self.log_offsets: dict[int, int] = {}  # for each node, the size of its log file when it last started
        ports = free_ports(2 * len(IDS))
        self.broker_ports = dict(zip(IDS, ports[::2], strict=True))
        self.controller_ports = dict(zip(IDS, ports[1::2], strict=True))
        self.servers = ",".join(f"127.0.0.1:{port}" for port in self.broker_ports.values())

    @cached_property
    def cluster_id(self) -> str:
        return self.run(self.program, "storage", "random-uuid").strip()

    @staticmethod
    def run(*command: object) -> str:
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        require(result.returncode == 0, f"{command}: {result.stdout}{result.stderr}")
        return result.stdout

    def tool(self, name: str, *arguments: object) -> str:
        return self.run(self.program, name, "--bootstrap-server", self.servers, *self.login, *arguments)

    def quorum_status(self) -> dict[str, str]:
        lines = self.tool("metadata-quorum", "describe", "--status").splitlines()
        return {key: value.strip() for key, _, value in (line.partition(":") for line in lines)}

    def leader(self) -> int:
        leader = -1

        def is_known() -> bool:
            nonlocal leader
            leader = int(self.quorum_status()["LeaderId"])
            return leader >= 0

        wait_until("the quorum has a leader", is_known)
        return leader

    def directory_id(self, node: int) -> str:
        return (self.data(node) / "meta.properties").read_text().partition("directory.id=")[2].split()[0]

    def votes(self, node: int) -> bool:
        """Returns whether the voter set names the node's present directory."""
        return self.directory_id(node) in self.quorum_status()["CurrentVoters"]

    def topics(self, node: int) -> set[str]:
        server = f"127.0.0.1:{self.broker_ports[node]}"
        return set(self.run(self.program, "topics", "--bootstrap-server", server, *self.login, "--list").split())

    def data(self, node: int) -> Path:
        return self.folder / f"disk-{node}" / "data"

    def log(self, node: int, offset: int = 0) -> str:
        return (self.folder / f"node-{node}.log").read_bytes()[offset:].decode(errors="replace")

    def any_log_has(self, text: str) -> bool:
        return any(text in self.log(node) for node in self.broker_ports)

    def config(self, node: int) -> dict[str, object]:
        voters = ",".join(f"{voter}@127.0.0.1:{port}" for voter, port in self.controller_ports.items())
        listeners = f"PLAINTEXT://127.0.0.1:{self.broker_ports[node]}"
        if node in IDS:
            listeners += f",CONTROLLER://127.0.0.1:{self.controller_ports[node]}"
        return {
            "process.roles": "broker,controller" if node in IDS else "broker",
            "node.id": node,
            "controller.quorum.voters": voters,
            "controller.listener.names": "CONTROLLER",
            "listeners": listeners,
            "log.dirs": self.data(node),
        } | self.settings[node]

    def write_config(self, node: int) -> Path:
        path = self.folder / f"node-{node}.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in self.config(node).items()))
        return path

    def format(self, *nodes: int) -> None:
        for node in nodes:
            self.run(self.programs[node], "storage", "format", "-c", self.write_config(node), "-t", self.cluster_id,
                     *self.format_options)

    def command(self, node: int) -> list[str]:
        return [self.programs[node], "server", str(self.write_config(node))]

    def start(self, *nodes: int) -> None:
        for node in nodes:
            with (self.folder / f"node-{node}.log").open("ab") as log:
                self.log_offsets[node] = log.tell()
                command = self.command(node)
                self.processes[node] = subprocess.Popen(command, stdout=log, stderr=log, group=self.groups.get(node))

    def add_broker(self, node: int) -> None:
        """Formats and starts a node that isn't a controller."""
        (self.broker_ports[node],) = free_ports(1)
        self.programs[node] = self.program
        self.settings[node] = dict(self.settings[IDS[0]])
        self.format(node)
        self.start(node)
        self.wait_until_ready()

    def stop(self, *nodes: int) -> None:
        """Shuts the nodes down gracefully, one after the other."""
        for node in nodes:
            self.processes[node].terminate()
            code = self.processes[node].wait(TIMEOUT_S)
            del self.processes[node]
            require(code == 0, f"node {node} exited with {code}")

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self.processes[node].send_signal(signal.SIGKILL)
        for node in nodes:
            self.processes.pop(node).wait()

    def wipe(self, *nodes: int) -> None:
        """Kills those of the nodes that run, and empties the disks of all."""
        self.kill(*self.processes.keys() & nodes)
        for node in nodes:
            shutil.rmtree(self.data(node))

    def require_running(self, *nodes: int) -> None:
        """Checks the given nodes, or else all that were started."""
        for node in nodes or self.processes:
            process = self.processes[node]
            require(process.poll() is None, f"node {node} exited with {process.returncode}")

    def create_topic(self, name: str, partitions: int, *configs: str) -> None:
        settings = [word for config in ("min.insync.replicas=2", *configs) for word in ("--config", config)]
        self.tool("topics", "--create", "--topic", name, "--partitions", partitions, "--replication-factor", 3,
                  *settings)

    def is_healthy(self) -> bool:
        """Returns whether all brokers respond, and every partition has a leader and a full ISR."""
        self.require_running()
        for port in self.broker_ports.values():
            command = [self.program, "topics", "--bootstrap-server", f"127.0.0.1:{port}", *self.login, "--describe"]
            for problem in ("--under-replicated-partitions", "--unavailable-partitions"):
                result = subprocess.run([*command, problem], capture_output=True, timeout=TIMEOUT_S, check=False)
                if result.returncode != 0 or result.stdout or result.stderr:
                    return False
        return self.tool("broker-api-versions").count("(id: ") == len(IDS)

    def wait_until_ready(self) -> None:
        def has_started(node: int) -> bool:
            require(self.processes[node].poll() is None, f"node {node} exited with {self.processes[node].returncode}")
            return "[server] ready after" in self.log(node, self.log_offsets[node])

        wait_until("all nodes are ready", lambda: all(map(has_started, self.broker_ports)))

    def wait_until_healthy(self) -> None:
        self.wait_until_ready()
        wait_until("all replicas are in sync", self.is_healthy)


Kind = TypeVar("Kind", bound=Nodes)


@contextmanager
def three_nodes(program: str, settings: dict[str, object],
                kind: type[Kind] = Nodes) -> Iterator[Kind]:  # type: ignore[assignment]
    """Yields the nodes and kills them afterwards. If the test fails, their directories and logs stay on disk."""
    nodes = kind(program, Path(tempfile.mkdtemp(prefix="quorate-operations-")), settings)
    try:
        yield nodes
    except BaseException:
        print(f"Data and logs are in {nodes.folder}", file=sys.stderr)
        raise
    finally:
        nodes.kill(*list(nodes.processes))
        for command in nodes.commands:
            command.kill()
            command.communicate()
    shutil.rmtree(nodes.folder, ignore_errors=True)
