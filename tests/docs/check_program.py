"""Checks that the manual lists the Kafka APIs that the program advertises, and that each documented flag exists.

    check_program.py PROGRAM
"""

import re
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from check_cli import OPTIONAL_COMMANDS, help_of
from pages import MANUAL, ROOT, differences, finish, read, rows

TIMEOUT_S = 60
API_VERSIONS = 18
# A call after a prompt, or one that begins its line and has a flag. It ends where the shell goes on with another.
CALL = re.compile(r"^ *(?:\$ (?:sudo -u \w+ )?|(?=[^`\n]* --))quorate ([a-z][a-z-]+)([^|&;#`\n]*)", re.MULTILINE)
QUOTED_CALL = re.compile(r"`quorate ([a-z][a-z-]+)([^|&;#`\n]*)")


def advertised(port: int) -> dict[int, str]:
    """Sends an ApiVersions v0 request, and returns the supported version range for each API key."""
    with socket.create_connection(("127.0.0.1", port), TIMEOUT_S) as connection:
        request = struct.pack(">hhih", API_VERSIONS, 0, 1, -1)
        connection.sendall(struct.pack(">i", len(request)) + request)
        with connection.makefile("rb") as stream:
            response = stream.read(struct.unpack(">i", stream.read(4))[0])
    _, error, count = struct.unpack_from(">ihi", response)
    if error != 0:
        sys.exit(f"ApiVersions failed with error {error}")
    ranges = struct.iter_unpack(">hhh", response[10:10 + 6 * count])
    return {key: str(oldest) if oldest == newest else f"{oldest}-{newest}" for key, oldest, newest in ranges}


def advertised_by_node(program: str, directory: Path) -> list[dict[int, str]]:
    """Starts a node, and returns the APIs that its broker listener and its controller listener advertise."""
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        broker, controller = first.getsockname()[1], second.getsockname()[1]
    properties, log = directory / "server.properties", directory / "log"
    properties.write_text(f"process.roles=broker,controller\nnode.id=1\nlog.dirs={directory}/data\n"
                          f"listeners=PLAINTEXT://127.0.0.1:{broker},CONTROLLER://127.0.0.1:{controller}\n"
                          f"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@127.0.0.1:{controller}\n")
    subprocess.run([program, "storage", "format", "-c", properties, "-t", "manual"], check=True)
    with log.open("w") as output, subprocess.Popen([program, "server", properties], stderr=output) as node:
        try:
            deadline = time.monotonic() + TIMEOUT_S
            while "ready after" not in read(log):
                if node.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"the node didn't become ready:\n{read(log)}")
                time.sleep(0.02)
            return [advertised(broker), advertised(controller)]
        finally:
            node.terminate()


def check_apis(program: str) -> Iterator[str]:
    with tempfile.TemporaryDirectory(prefix="quorate-manual-") as directory:
        broker, controller = advertised_by_node(program, Path(directory))
    table = rows(MANUAL / "kafka-compatibility.md", "key", "API", "versions", "controller")
    yield from differences("APIs of a broker", {int(key): versions for key, _, versions, _ in table}, broker)
    yield from differences("APIs of a controller", {int(key): versions for key, _, versions, mark in table if mark},
                           controller)
    definitions = "".join(read(path) for path in (ROOT / "lib/wire/messages").glob("*.def"))
    keys = dict(re.findall(r"^api (\w+) key (\d+)", definitions, re.MULTILINE))
    yield from (f"the manual says that API key {key} is {name}, but its definition disagrees"
                for key, name, *_ in table if keys.get(name) != key)


def documented_commands() -> Iterator[tuple[str, str, str]]:
    """Yields the page, the command and the arguments of each call in the manual. cli.md is generated from the help."""
    for page in sorted(set(MANUAL.glob("*.md")) - {MANUAL / "cli.md"}):
        text = read(page).replace("\\\n", "")
        for command, arguments in CALL.findall(text) + QUOTED_CALL.findall(text):
            yield page.name, command, arguments


def check_flags(program: str) -> Iterator[str]:
    overview = help_of(program)
    for page, command, arguments in documented_commands():
        if not re.search(rf"^  {command} ", overview, re.MULTILINE):
            if command not in OPTIONAL_COMMANDS:
                yield f"{page} documents the command {command}, but the program's --help doesn't list it"
            continue
        text = help_of(program, command)
        for word in re.findall(r"(?<= )[a-z][a-z-]+\b", arguments):
            if re.search(rf"^  {word}\b", text, re.MULTILINE):
                text += help_of(program, command, word)
        for flag in re.findall(r"(?<![\w-])--[a-z][a-z-]*", arguments):
            if not re.search(rf"^ +(?:-[\w.-]+, *)*{flag}(?![a-z-])", text, re.MULTILINE):
                yield f"{page} documents {flag} for quorate {command}, but the command's --help doesn't list it"


if __name__ == "__main__":
    finish([*check_apis(sys.argv[1]), *check_flags(sys.argv[1])])
