"""Runs one application as three real processes behind one entry point, and keeps the books of its writes."""

import http.client
import itertools
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))
from links import NarrowRelay  # noqa: E402
from nodes import IDS, Nodes, free_ports, require, wait_until  # noqa: E402

KINDS = ("member", "host", "cluster", "node")
CLIENT = 9
BEHIND_RELAY = "127.0.0.2"
PATIENCE_S = 30.0  # the faults that the table guards against last far longer
Item = TypeVar("Item")
Result = TypeVar("Result")


def relay_narrowly(port: int, bytes_per_s: int) -> None:
    """Listens at the port in place of a process that binds BEHIND_RELAY."""
    NarrowRelay(port, BEHIND_RELAY, port).bytes_per_s = bytes_per_s


def each(call: Callable[[Item], Result], items: Iterable[Item]) -> list[Result]:
    with ThreadPoolExecutor(16) as pool:
        return list(pool.map(call, items))


@dataclass
class Answer:
    outcome: str  # ok, refused or unknown
    text: str

    def __bool__(self) -> bool:
        return self.outcome == "ok"

    def must(self) -> str:
        require(bool(self), str(self))
        return self.text


def eventually(what: str, attempt: Callable[[], object], patience_s: float = PATIENCE_S) -> None:
    last: list[object] = []

    def holds() -> bool:
        last[:] = [attempt()]
        return bool(last[0])

    try:
        wait_until(what, holds, patience_s)
    except SystemExit as failure:
        sys.exit(f"{failure}: {last}")


class Process:
    """main.cc has the commands."""

    def __init__(self, command: list[str], log: Path) -> None:
        with log.open("ab") as errors:
            self.child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        self.calls: list[Future[Answer]] = []
        self.lock = threading.Lock()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.child.stdout:
            tag, outcome, text = line.decode(errors="replace").split(" ", 2)
            self.calls[int(tag)].set_result(Answer(outcome, text.strip()))

    def send(self, *words: object) -> Future[Answer]:
        require(self.child.poll() is None, f"a process has ended with {self.child.returncode}")
        with self.lock:
            self.calls.append(Future())
            self.child.stdin.write(" ".join(map(str, (len(self.calls) - 1, *words))).encode() + b"\n")
            self.child.stdin.flush()
            return self.calls[-1]

    def ask(self, *words: object) -> Answer:
        try:
            return self.send(*words).result(PATIENCE_S)
        except TimeoutError:
            sys.exit(f"FAILED: the call {words} outlives its deadline; exit code {self.child.poll()}")


class Service:
    def __init__(self, kind: str, quorate: str, program: str, folder: Path) -> None:
        self.kind, self.quorate, self.program, self.folder = kind, quorate, program, folder
        self.partitions = 1 if kind == "member" else 3
        self.settings: dict[str, object] = {"bind": "127.0.0.1"}
        self.own_settings: dict[int, dict[str, object]] = {}  # by node
        self.wrapper: list[str] = []  # a command that runs the program
        self.processes: dict[int, Process] = {}
        self.peer_ports, self.ports, self.http_ports = (dict(enumerate(free_ports(CLIENT), 1)) for _ in range(3))
        self.numbers = itertools.count()
        self.writes: dict[tuple[int, str], str] = {}  # the outcome, by partition and word

    def __getitem__(self, node: int) -> Process:
        return self.processes[node]

    def members(self, *nodes: int) -> str:
        return ",".join(f"{node}@127.0.0.1:{self.peer_ports[node]}" for node in nodes)

    def data(self, node: int) -> Path:
        return self.folder / f"data-{node}"

    def logs(self) -> str:
        return "".join(path.read_text(errors="replace") for path in self.folder.glob("*.log"))

    def try_tool(self, *arguments: object) -> Answer:
        servers = ",".join(f"127.0.0.1:{self.ports[node]}" for node in IDS)
        try:
            return Answer("ok", Nodes.run(self.quorate, *arguments, "--bootstrap-server", servers))
        except SystemExit as failure:
            return Answer("unknown", str(failure))

    def tool(self, *arguments: object) -> str:
        return self.try_tool(*arguments).must()

    def properties(self, node: int, settings: dict[str, object]) -> str:
        def listeners(host: object) -> str:
            return f"BROKER://{host}:{self.ports[node]},CONTROLLER://{host}:{self.peer_ports[node]}"

        protocol = "SSL" if "key" in settings else "PLAINTEXT"
        properties = {
            "process.roles": "broker,controller", "node.id": node, "log.dirs": settings["data"],
            "controller.quorum.voters": settings["members"], "quorate.http.listener": settings["http"],
            "listeners": listeners(settings["bind"]),
            "advertised.listeners": listeners(settings.get("host", "127.0.0.1")),
            "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "BROKER",
            "listener.security.protocol.map": f"BROKER:{protocol},CONTROLLER:{protocol}",
            "log.retention.ms": -1,  # keepsake.py opens old records
        }
        if "key" in settings:
            properties |= {"ssl.keystore.location": settings["key"], "ssl.truststore.location": settings["trust"],
                           "ssl.client.auth": "required"}
        if "never_founds" in settings:
            properties["quorate.quorum.founding"] = "never"
        if "version" in settings:
            properties["quorate.version.max"] = settings["version"]
        return "".join(f"{key}={value}\n" for key, value in properties.items())

    # ---- The processes

    def launch(self, node: int, *faults: str, program: str = "", **own: object) -> Answer:
        """Returns the result of Open."""
        settings = {"kind": self.kind, "id": node, "members": self.members(*IDS), "data": self.data(node),
                    "partitions": self.partitions, "port": self.ports[node],
                    "http": f"127.0.0.1:{self.http_ports[node]}"}
        settings |= self.settings | self.own_settings.get(node, {}) | own
        if settings["kind"] == "node":
            settings["properties"] = self.properties(node, settings)
        command = [*self.wrapper, program or self.program, *(f"{key}={value}" for key, value in settings.items())]
        self.processes[node] = Process(command, self.folder / f"{node}.log")
        for fault in faults:
            self.fault(node, fault)
        return self[node].ask("open")

    def start(self, *nodes: int) -> None:
        for node in nodes:
            self.launch(node).must()

    def start_client(self, node: int = CLIENT, program: str = "", first: int = 1) -> None:
        order = enumerate(sorted(IDS, key=lambda server: server != first))
        servers = ",".join(f"{place}@127.0.0.1:{self.peer_ports[server]}" for place, server in order)
        topic = {"topic": 1} if self.kind == "cluster" else {}
        self.launch(node, program=program, kind="client", members=servers, **topic).must()

    def found(self, **settings: object) -> None:
        self.settings |= settings
        self.start(*IDS)
        for node in IDS:
            eventually("the partitions are created", lambda node=node: self[node].ask("create"))
        self.await_in_sync()
        self.await_service(*IDS, rounds=1)
        self.await_in_sync()

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            child = self.processes.pop(node).child
            child.kill()
            child.wait()

    def stop(self, *nodes: int) -> None:
        each(lambda node: self[node].ask("shutdown"), nodes)
        self.kill(*nodes)

    def wipe(self, node: int) -> None:
        self.stop(node)
        for folder in self.folder.glob(f"data-{node}*"):  # with its databases
            shutil.rmtree(folder)

    def fault(self, node: int, name: str, value: int = 1) -> None:
        self[node].ask("fault", name, value).must()

    def has_struck(self, node: int, name: str) -> bool:
        return self[node].ask("strikes", name).must() != "0"

    def leader_first(self) -> list[int]:
        """Returns the first partition's leader, and then its followers."""
        named: list[int] = []

        def agree() -> bool:
            named[:] = {int(self[node].ask("leader", 0).must()) for node in IDS}
            return len(named) == 1 and named[0] in IDS

        eventually("all name one leader", agree)
        return sorted(IDS, key=lambda node: node != named[0])

    # ---- The operator's view

    def get(self, node: int, path: str) -> Answer:
        connection = http.client.HTTPConnection("127.0.0.1", self.http_ports[node], timeout=10)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return Answer("ok" if response.status == 200 else "refused", response.read().decode().strip())
        except (OSError, http.client.HTTPException) as error:
            return Answer("unknown", repr(error))
        finally:
            connection.close()

    def passes(self, node: int, probe: str) -> Answer:
        """Asks both the route, where the process has a status server, and the call."""
        return (self.kind == "votes" or self.get(node, f"/health/{probe}")) and self[node].ask(probe)

    def problems(self, node: int) -> set[str]:
        lines = self.get(node, "/metrics").text.splitlines()
        return {line.partition('kind="')[2].partition('"')[0] for line in lines
                if line.startswith("quorate_health_problems{") and float(line.split()[-1]) > 0}

    def await_in_sync(self, *nodes: int) -> None:
        for node in nodes or IDS:
            eventually(f"{node} is in sync", lambda node=node: self.passes(node, "in-sync"), 2 * PATIENCE_S)

    def await_alarm(self, probe: str, *nodes: int) -> None:
        for node in nodes:
            eventually(f"/health/{probe} fails on {node}", lambda node=node: not self.get(node, f"/health/{probe}"),
                       2 * PATIENCE_S)

    # ---- The caller's view

    def write(self, node: int, partition: int = 0, padding: int = 0) -> Answer:
        word = f"w{next(self.numbers)}"
        self.writes[partition, word] = "unknown"
        answer = self[node].ask("write", partition, word, padding)
        require(not answer or answer.text == word, f"the write {word} has the result {answer.text}")
        self.writes[partition, word] = answer.outcome
        return answer

    def read(self, node: int, partition: int = 0) -> Answer:
        """Succeeds if the state has each acknowledged write once, and no refused one."""
        outcomes = {word: outcome for (at, word), outcome in self.writes.copy().items() if at == partition}
        answer = self[node].ask("read", partition, "all")
        if not answer:
            return answer
        words = set(answer.text.split())
        require(len(words) == len(answer.text.split()), f"{node} has applied a write twice: {answer.text}")
        require(all(outcomes.get(word) != "refused" for word in words), f"{node} has applied a refused write")
        lost = [word for word, outcome in outcomes.items() if outcome == "ok" and word not in words]
        # A Consumer reads its own node's replica, which may lag.
        require(not lost or self.kind == "node", f"{node} lacks the writes {lost} in partition {partition}")
        return Answer("refused", f"{node} lacks {lost}") if lost else answer

    def on_all(self, call: Callable[[int, int], Answer], *nodes: int) -> Answer:
        return min(each(lambda pair: call(*pair), itertools.product(nodes, range(self.partitions))), key=bool)

    def await_service(self, *nodes: int, rounds: int = 3) -> None:
        """Waits until each of the nodes writes to each partition, several times in a row, and reads it."""
        def write_rounds() -> object:
            answers = (self.on_all(self.write, *nodes) for _ in range(rounds))
            return next((answer for answer in answers if not answer), True)

        eventually(f"the writes of {nodes} succeed", write_rounds)
        eventually(f"the reads of {nodes} succeed", lambda: self.on_all(self.read, *nodes))

    def await_recovery(self) -> None:
        self.await_in_sync()
        self.await_service(*IDS)


@contextmanager
def service(kind: str, quorate: str, program: str) -> Iterator[Service]:
    """Kills the processes afterwards. After a failure, their directories and logs stay on disk."""
    made = Service(kind, quorate, program, Path(tempfile.mkdtemp(prefix=f"quorate-{kind}-")))
    try:
        yield made
    except SystemExit as failure:
        sys.exit(f"{failure}\n  Data and logs are in {made.folder}")
    finally:
        made.kill(*list(made.processes))
    shutil.rmtree(made.folder)
