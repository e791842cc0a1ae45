"""Reads what `quorate health` prints for people, and runs the commands in it as a shell does."""

import os
import re
import subprocess
from pathlib import Path

from nodes import TIMEOUT_S, require, wait_until

PATIENCE_S = 60


def attempt(*command: object) -> tuple[int, str]:
    """Returns the exit code, and all output."""
    result = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            timeout=TIMEOUT_S, check=False)
    return result.returncode, result.stdout


def run_printed(program: str, text: str, appended: str = "", known: dict[str, object] | None = None) -> str:
    """Runs each command that `text` asks for. A command ends at a punctuation mark.

    `known` has what only the operator knows, by its placeholder.
    """
    for placeholder, value in (known or {}).items():
        text = text.replace(placeholder, str(value))
    commands = re.findall(r"(?:[Rr]un|then):? (quorate .*?)(?:[,;.](?: |$)|$)", text, re.MULTILINE)
    require(bool(commands), f"there is no command in: {text}")
    environment = os.environ | {"PATH": f"{Path(program).resolve().parent}:{os.environ['PATH']}"}
    said = ""
    for command in commands:
        result = subprocess.run(["sh", "-c", f"{command} {appended}"], capture_output=True, text=True, env=environment,
                                timeout=TIMEOUT_S, check=False)
        require(result.returncode == 0, f"{command}: {result.stdout}{result.stderr}")
        said += result.stdout + result.stderr
    return said


class Health:
    def __init__(self, program: str, *connection: object) -> None:
        self.program = program
        self.command = [program, "health", *connection]
        self.last = ""

    def report(self) -> str:
        self.last = attempt(*self.command)[1]
        return self.last

    def await_problem(self, kind: str, words: str = "") -> str:
        """Returns the problem's line."""
        def find() -> str:
            return next((line for line in self.last.splitlines() if line.startswith(f"{kind}: ") and words in line), "")

        try:
            wait_until(f"health reports {kind} {words}", lambda: bool(self.report() and find()), PATIENCE_S)
        except SystemExit as failure:
            raise SystemExit(f"{failure}: {self.last}") from None
        return find()

    def await_end(self, kind: str) -> None:
        """Also for a notice, with which the check passes."""
        try:
            wait_until(f"{kind} ends", lambda: f"{kind}: " not in self.report(), PATIENCE_S)
        except SystemExit as failure:
            raise SystemExit(f"{failure}: {self.last}") from None

    def follow(self, kind: str, words: str = "", known: dict[str, object] | None = None) -> None:
        run_printed(self.program, self.await_problem(kind, words), known=known)
        self.await_end(kind)

    def await_passing(self) -> None:
        code, said = attempt(*self.command, "--wait", PATIENCE_S)
        require(code == 0, said)
