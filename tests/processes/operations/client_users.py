"""Tests that SCRAM credentials follow the edits of KAFKA_CLIENT_USERS, and that no login reveals who exists.

    client_users.py PROGRAM
"""

import base64
import hashlib
import re
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bare_calls import connect
from nodes import TIMEOUT_S, Nodes, free_ports, require, wait_until
from start import PROGRAM, READY, await_line, refusal, running
from tokens import exchange

SCRAM = ("SCRAM-SHA-256", "SCRAM-SHA-512")


class Node:
    """The controller of a new cluster, or a plain broker beside `first`."""

    def __init__(self, folder: Path, first: "Node | None" = None) -> None:
        folder.mkdir()
        self.folder = folder
        self.outer, self.inner, controller = (f"127.0.0.1:{port}" for port in free_ports(3))
        listeners = f"PLAINTEXT://{self.inner},CLIENT://{self.outer}"
        self.voters: str = first.voters if first else f"1@{controller}"
        self.variables = {
            "KAFKA_NODE_ID": "2" if first else "1", "KAFKA_PROCESS_ROLES": "broker" if first else "broker,controller",
            "KAFKA_LISTENERS": listeners if first else f"{listeners},CONTROLLER://{controller}",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": self.voters, "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "KAFKA_SASL_ENABLED_MECHANISMS": ",".join(SCRAM), "KAFKA_LOG_DIRS": str(folder / "data")}

    @contextmanager
    def serving(self, users: str, passwords: str) -> Iterator[None]:
        """Enters once the node has applied the list, which ends with replacing its notes."""
        log, notes = self.folder / "log", self.folder / "data/scram-listed"
        before = notes.stat().st_ino if notes.exists() else None
        listed = {"KAFKA_CLIENT_USERS": users, "KAFKA_CLIENT_PASSWORDS": passwords} if users else {}
        with running(log, "server", "--env", **self.variables | listed) as node:
            await_line(node, log, READY)
            wait_until("the node has noted its users", lambda: notes.exists() and notes.stat().st_ino != before)
            yield

    def expect(self, name: str, password: str, *, admitted: bool) -> None:
        client = self.folder / "client.properties"
        for mechanism in SCRAM:
            client.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n"
                              f"sasl.username={name}\nsasl.password={password}\n")
            result = subprocess.run(
                [PROGRAM, "topics", "--list", "--bootstrap-server", self.outer, "--command-config", client],
                capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
            require((result.returncode == 0) == admitted, f"{name}/{password} with {mechanism}: {result}")

    def salts(self, names: list[str]) -> list[bytes]:
        """Returns what the first step of a login reveals of each name."""
        found = []
        for name in names:
            message = f"n,,n={name},r=nonce".encode()
            with connect(int(self.outer.partition(":")[2])) as connection, connection.makefile("rwb") as stream:
                exchange(stream, 17, b"\0\15SCRAM-SHA-256")
                (salt,) = re.findall(b",s=([^,]+),i=", exchange(stream, 36, len(message).to_bytes(4) + message))
                found.append(salt)
        return found

    def configs(self, *arguments: str) -> str:
        return Nodes.run(PROGRAM, "configs", "--bootstrap-server", self.inner, *arguments)


def check_edits(folder: Path) -> None:
    node = Node(folder / "edits")
    with node.serving("kept,gone,changed,taken", "hush,b,c,d"):
        node.expect("gone", "b", admitted=True)
        for name in ("own", "taken"):
            for mechanism in SCRAM:
                node.configs("--alter", "--user", name, "--add-config", f"{mechanism}=[password=d]")
        require("hush" not in node.configs("--describe", "--all", "--broker", "1"), "a password is shown")
    with node.serving("kept,changed,added", "hush,new,e"):
        for login in (("gone", "b"), ("changed", "c")):
            node.expect(*login, admitted=False)
        for login in (("kept", "hush"), ("changed", "new"), ("added", "e"), ("own", "d"), ("taken", "d")):
            node.expect(*login, admitted=True)
    with node.serving("", ""):
        stored = node.configs("--describe", "--entity-type", "users")
        require("own" in stored and not any(name in stored for name in ("kept", "gone", "changed", "added")), stored)
    with node.serving("gone", "back"):
        node.expect("gone", "back", admitted=True)


def check_rolling_restart(folder: Path) -> None:
    """A broker's edit holds for the cluster, and a node that restarts with the old list doesn't undo it."""
    first = Node(folder / "first")
    second = Node(folder / "second", first)
    with first.serving("app,gone", "old,b"):
        with second.serving("app,gone", "old,b"):
            second.expect("gone", "b", admitted=True)
        with second.serving("app", "new"):
            first.expect("gone", "b", admitted=False)
    with first.serving("app,gone", "old,b"):
        first.expect("gone", "b", admitted=False)
        first.expect("app", "new", admitted=True)


def check_line_ends(folder: Path) -> None:
    """A secret that was made with `echo` ends in a line end."""
    node = Node(folder / "ends")
    with node.serving("app\n", "hush\r\n"):
        node.expect("app", "hush", admitted=True)


def check_stored_line_end(folder: Path) -> None:
    """Release 0.4 stored a password with its line end, and kept no notes."""
    node = Node(folder / "stored-end")
    users = []
    for mechanism in SCRAM:
        salted = base64.b64encode(hashlib.pbkdf2_hmac(f"sha{mechanism[-3:]}", b"hush\n", b"salt", 4096)).decode()
        users.append(f'--add-scram={mechanism}=[name=app,salt="c2FsdA==",saltedpassword="{salted}",iterations=4096]')
    Nodes.run("env", *map("=".join, node.variables.items()), PROGRAM, "storage", "format", "--env", "-tshop", *users)
    with running(node.folder / "log", "server", "--env", **node.variables) as process:
        await_line(process, node.folder / "log", READY)
        node.expect("app", r"hush\n", admitted=True)
    with node.serving("app", "hush\n"):
        node.expect("app", "hush", admitted=True)
    with node.serving("", ""):
        node.expect("app", "hush", admitted=False)


def check_edit_before_the_quorum(folder: Path) -> None:
    """The first start formats the users, but lacks a voter."""
    node, other = Node(folder / "early"), Node(folder / "late")
    voters = {"KAFKA_CONTROLLER_QUORUM_VOTERS": f"{node.voters},2{other.voters[1:]}"}
    node.variables |= voters
    other.variables |= voters | {"KAFKA_NODE_ID": "2"}
    for each in (node, other):
        with running(each.folder / "log", "server", "--env", KAFKA_CLIENT_USERS="app,sample",
                     KAFKA_CLIENT_PASSWORDS="a,b", **each.variables):
            wait_until("the node is formatted", (each.folder / "data/meta.properties").exists)
    with (running(other.folder / "log", "server", "--env", KAFKA_CLIENT_USERS="app", KAFKA_CLIENT_PASSWORDS="a",
                  **other.variables), node.serving("app", "a")):
        wait_until("the user is gone", lambda: "sample" not in node.configs("--describe", "--entity-type", "users"), 30)
        node.expect("app", "a", admitted=True)


def check_edit_after_the_format(folder: Path) -> None:
    node = Node(folder / "formatted")
    Nodes.run("env", *map("=".join, node.variables.items()), "KAFKA_CLIENT_USERS=app,sample",
              "KAFKA_CLIENT_PASSWORDS=a,b", PROGRAM, "storage", "format", "--env", "-tshop",
              "--add-scram=SCRAM-SHA-256=[name=own,password=c]", "--add-scram=SCRAM-SHA-512=[name=own,password=c]")
    with node.serving("app", "new"):
        for name, password, admitted in (("sample", "b", False), ("app", "a", False), ("app", "new", True),
                                         ("own", "c", True)):
            node.expect(name, password, admitted=admitted)


def check_edit_after_a_failed_start(folder: Path) -> None:
    """The first start formats the users, and then finds its port taken."""
    node = Node(folder / "failed")
    with socket.create_server(("127.0.0.1", int(node.outer.partition(":")[2]))):
        refusal("server", "--env", KAFKA_CLIENT_USERS="app,sample", KAFKA_CLIENT_PASSWORDS="a,b", **node.variables)
    with node.serving("app", "a"):
        node.expect("sample", "b", admitted=False)


def check_decoys(folder: Path) -> None:
    """Whoever runs a twin, which has the same cluster id, learns nothing by comparing its salts."""
    node, twin = Node(folder / "real"), Node(folder / "twin")
    broker = Node(folder / "broker", node)
    names = [f"nobody-{number}" for number in range(40)]
    with node.serving("app", "a"), broker.serving("app", "a"), twin.serving("app", "b"):
        decoys = node.salts(names)
        require(not set(decoys) & set(twin.salts(names)), "the cluster id reveals the unknown users")
        require(broker.salts(names) == decoys, "the nodes of one cluster differ")
    with node.serving("app", "a"):
        require(node.salts(names) == decoys, "a restart changes the decoys")
    with node.serving("app,added", "a,c"), twin.serving("app,added", "b,c"):
        require(node.salts(["added"]) == twin.salts(["added"]), "nodes may disagree on an added user's salt")
        require(bool(set(node.salts(names)) & set(twin.salts(names))), "the cluster id reveals the added users")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="quorate-users-") as directory:
        for check in (check_edits, check_rolling_restart, check_line_ends, check_stored_line_end,
                      check_edit_before_the_quorum, check_edit_after_the_format, check_edit_after_a_failed_start,
                      check_decoys):
            check(Path(directory))
            print(f"{check.__name__} passed")
