"""Runs the commands from a manual page in one shell, and compares their output with the output that the page shows.

    type_page.py PAGE PROGRAM PORT=PORT…

In a ```console block, each line that begins with "$ " is a command. The lines below a command are its expected
output. The command must print them in order, and may print other lines in between. In an expected line, "…" matches
any text, and whitespace matches any whitespace.
The script creates each kafka-*.sh tool that the page uses as a symbolic link to PROGRAM. In each PORT=PORT pair, the
first port appears in the page, and the second is a free port that replaces it.

If a command fails or doesn't print an expected line, the script retries the command for up to a minute.
Exits with 0 if all commands succeed.
"""

import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass, field

PATIENCE_S = 60.0
ALL_S = 240.0
END = "end of command"


@dataclass
class Command:
    text: str
    expected: list[str] = field(default_factory=list)


def read_page(text: str) -> list[Command]:
    """Returns the commands of all console blocks of the page."""
    commands: list[Command] = []
    is_inside, ends_with = False, None
    for line in text.splitlines():
        if line.startswith("```"):
            is_inside = line == "```console"
        elif not is_inside:
            continue
        elif ends_with is not None or (commands and not commands[-1].expected and commands[-1].text.endswith("\\")):
            commands[-1].text += "\n" + line
            ends_with = None if line == ends_with else ends_with
        elif line.startswith("$ "):
            commands.append(Command(line[2:]))
            document = re.search(r"<<'(\w+)'", line)
            ends_with = document[1] if document else None
        else:
            commands[-1].expected.append(line)
    return commands


def first_missing(expected: list[str], printed: list[str]) -> str | None:
    lines = iter(" ".join(line.split()) for line in printed)
    for wanted in expected:
        pattern = re.escape(" ".join(wanted.split())).replace("…", ".*")
        if not any(re.fullmatch(pattern, line) for line in lines):
            return wanted
    return None


class Shell:
    def __init__(self, directory: str) -> None:
        environment = os.environ | {"PATH": directory + ":" + os.environ["PATH"]}
        self.process = subprocess.Popen(["bash"], cwd=directory, env=environment, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                        start_new_session=True)

    def type(self, text: str) -> tuple[int, list[str]]:
        self.process.stdin.write(f"{{ {text}\n}} </dev/null\nprintf '\\n{END} %s\\n' $?\n")
        self.process.stdin.flush()
        printed: list[str] = []
        for line in self.process.stdout:
            if line.startswith(END):
                return int(line[len(END):]), printed
            printed.append(line.rstrip("\n"))
        sys.exit(f"the shell exited or was killed while it ran this command: {text}\n" + "\n".join(printed))

    def kill(self) -> None:
        """Kills the shell and all processes that it started."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)

    def stop(self) -> None:
        try:
            self.process.communicate("kill $(jobs -p)\nwait\n", PATIENCE_S)
        except subprocess.TimeoutExpired:
            self.kill()
            sys.exit(f"the page's background processes didn't stop within {PATIENCE_S} s after SIGTERM")


def type_all(shell: Shell, commands: list[Command]) -> None:
    for command in commands:
        deadline = time.monotonic() + PATIENCE_S
        while True:
            code, printed = shell.type(command.text)
            missing = first_missing(command.expected, printed)
            if code == 0 and missing is None:
                break
            if time.monotonic() > deadline:
                sys.exit("\n".join([f"$ {command.text}", *printed, f"exit code {code}; first missing line: {missing}"]))
            time.sleep(0.2)


def main() -> None:
    page, program, *ports = sys.argv[1:]
    replaced = dict(pair.split("=") for pair in ports)
    with open(page, encoding="utf-8") as file:
        text = re.sub(r"(?<=:)\d{4}\b", lambda match: replaced.get(match[0], match[0]), file.read())
    commands = read_page(text)
    with tempfile.TemporaryDirectory(prefix="quorate-page-") as directory:
        for name in set(re.findall(r"kafka-[a-z-]+\.sh", text)):
            os.symlink(program, os.path.join(directory, name))
        shell = Shell(directory)
        watchdog = threading.Timer(ALL_S, shell.kill)
        watchdog.start()
        try:
            type_all(shell, commands)
        finally:
            watchdog.cancel()
            shell.stop()
    print(f"ok: {len(commands)} commands")


if __name__ == "__main__":
    main()
