"""Runs a cluster of one node, for tests that need no replication."""

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from nodes import TIMEOUT_S, Nodes, require, three_nodes


class SoleNode(Nodes):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.port = self.broker_ports[1]
        self.broker_ports, self.controller_ports = {1: self.port}, {1: self.controller_ports[1]}
        self.servers = f"127.0.0.1:{self.port}"

    def restart(self) -> None:
        self.stop(*self.processes)
        if not self.data(1).exists():
            self.format(1)
        self.start(1)
        self.wait_until_ready()

    def expect(self, code: int, text: str, *arguments: object) -> None:
        """Runs a command, and checks its exit code and a part of its output."""
        target = ["-c", self.write_config(1)] if arguments[0] == "storage" else ["--bootstrap-server", self.servers]
        result = subprocess.run([self.program, *map(str, [*arguments, *target])], capture_output=True, text=True,
                                timeout=TIMEOUT_S, check=False)
        words = " ".join((result.stdout + result.stderr).split())
        require(result.returncode == code and text in words, f"expected {code} and '{text}': {result}")


@contextmanager
def sole_node(settings: dict[str, object]) -> Iterator[SoleNode]:
    """Yields a running node of the program that the script's first argument names."""
    with three_nodes(sys.argv[1], settings, SoleNode) as node:
        node.restart()
        yield node


def run_cases(*cases: Callable[[], None]) -> None:
    """Runs the cases that the script's further arguments name, or else all."""
    by_name = {case.__name__: case for case in cases}
    for name in sys.argv[2:] or by_name:
        by_name[name]()
        print(f"{name}: passed", flush=True)
