"""Runs nodes as containers run: `quorate server --env` formats an empty volume by itself, and probes ask over HTTP."""

import re
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

from nodes import IDS, TIMEOUT_S, Nodes, free_ports, wait_until

# A wiped broker registers only after its old session has ended.
QUICK: dict[str, object] = {"broker.heartbeat.interval.ms": 200, "broker.session.timeout.ms": 2000}
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Containers(Nodes):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, QUICK | settings)
        self.options: list[str] = []  # of `quorate server`
        self.http_ports = dict(zip(IDS, free_ports(len(IDS)), strict=True))
        self.addresses = {node: f"127.0.0.1:{port}" for node, port in self.controller_ports.items()}

    def command(self, node: int) -> list[str]:
        config = self.config(node) | {"quorate.http.listener": f"127.0.0.1:{self.http_ports[node]}"}
        variables = [f"KAFKA_{key.upper().replace('.', '_')}={value}" for key, value in config.items()]
        return ["env", f"CLUSTER_ID={self.cluster_id}", *variables, self.programs[node], "server", "--env",
                *self.options]

    def configure(self, settings: dict[str, object], nodes: tuple[int, ...] = IDS) -> None:
        for node in nodes:
            self.settings[node] |= settings

    def use_bootstrap_servers(self) -> None:
        self.configure({"controller.quorum.voters": "",
                        "controller.quorum.bootstrap.servers": ",".join(self.addresses.values())})

    def use_initial_controllers(self) -> None:
        """Sets KAFKA_INITIAL_CONTROLLERS, which gives an empty volume the directory id of the lost one."""
        self.use_bootstrap_servers()
        voters = [f"{node}@{address}:{self.run(self.program, 'storage', 'random-uuid').strip()}"
                  for node, address in self.addresses.items()]
        self.configure({"initial.controllers": ",".join(voters)})

    def restart_exited(self) -> None:
        """Does what a supervisor does."""
        self.start(*[node for node, process in self.processes.items() if process.poll() is not None])

    def get(self, node: int, path: str) -> tuple[int, str]:
        """Returns the response's status and body. The status is 0 if the node doesn't listen."""
        try:
            with HTTP.open(f"http://127.0.0.1:{self.http_ports[node]}{path}", timeout=TIMEOUT_S) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError:
            return 0, ""

    def is_ready(self, node: int) -> bool:
        return self.get(node, "/health/ready")[0] == 200

    def await_ready(self, *nodes: int) -> None:
        def are_ready() -> bool:
            self.require_running(*nodes)
            return all(map(self.is_ready, nodes))

        wait_until(f"nodes {nodes} are ready", are_ready)

    def metric(self, node: int, name: str) -> float | None:
        found = re.search(rf"^quorate_{name}(?:{{.*}})? (\S+)$", self.get(node, "/metrics")[1], re.MULTILINE)
        return float(found[1]) if found else None

    def health(self, node: int) -> subprocess.CompletedProcess[str]:
        command = [self.program, "health", "--bootstrap-server", f"127.0.0.1:{self.broker_ports[node]}"]
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
