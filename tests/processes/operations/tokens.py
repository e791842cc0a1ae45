"""Runs three nodes whose every connection logs in with OAUTHBEARER. The keys and the tokens come from files.

    tokens.py PROGRAM
"""

import base64
import json
import struct
import subprocess
import sys
import time
from pathlib import Path
from typing import BinaryIO

from bare_calls import connect
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

INVALID_TOKEN = b'{"status":"invalid_token"}'


def encoded(data: bytes | dict[str, object]) -> str:
    raw = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


def openssl(*arguments: object, stdin: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *map(str, arguments)], input=stdin, capture_output=True, check=True).stdout


class Key:
    def __init__(self, folder: Path, name: str) -> None:
        self.name = name
        self.path = folder / f"{name}.pem"
        openssl("genrsa", "-out", self.path, 2048)

    def published(self) -> dict[str, str]:
        modulus = openssl("rsa", "-in", self.path, "-noout", "-modulus").decode().partition("=")[2]
        return {"kid": self.name, "kty": "RSA", "e": "AQAB", "n": encoded(bytes.fromhex(modulus))}

    def token(self, user: str, lifetime_s: int = 3600, kid: str = "", **claims: object) -> str:
        now = int(time.time())
        claims = {"iss": "https://issuer", "aud": "kafka", "sub": user, "iat": now, "exp": now + lifetime_s} | claims
        text = encoded({"alg": "RS256", "kid": kid or self.name}) + "." + encoded(claims)
        return text + "." + encoded(openssl("dgst", "-sha256", "-sign", self.path, stdin=text.encode()))


def exchange(stream: BinaryIO, api: int, body: bytes) -> bytes:
    request = struct.pack(">hhih", api, 1, 0, -1) + body
    stream.write(len(request).to_bytes(4) + request)
    stream.flush()
    return stream.read(int.from_bytes(stream.read(4)))[4:]


def session_ms(port: int, token: str) -> int | None:
    """Logs in, and returns the session's lifetime. Returns None for a refusal, which must have Kafka's two steps."""
    message = f"n,,\1auth=Bearer {token}\1\1".encode()
    with connect(port) as connection, connection.makefile("rwb") as stream:
        exchange(stream, 17, b"\0\13OAUTHBEARER")
        response = exchange(stream, 36, len(message).to_bytes(4) + message)
        require(response[:2] == b"\0\0", f"the first response to a token is {response!r}")
        if INVALID_TOKEN not in response:
            return int.from_bytes(response[-8:])
        require(exchange(stream, 36, b"\0\0\0\1\1")[:2] == (58).to_bytes(2), "the refusal lacks error 58")
        return None


def secure(nodes: Nodes, settings: dict[str, object]) -> None:
    for node in IDS:
        nodes.settings[node] |= {
            "listeners": f"CLIENT://127.0.0.1:{nodes.broker_ports[node]},"
                         f"CONTROLLER://127.0.0.1:{nodes.controller_ports[node]}",
            "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "inter.broker.listener.name": "CLIENT",
            "sasl.enabled.mechanisms": "OAUTHBEARER",
            "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
            "sasl.mechanism.controller.protocol": "OAUTHBEARER",
            "sasl.oauthbearer.expected.audience": "kafka",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node;User:admin",
        } | settings


def login_options(path: Path, settings: dict[str, object]) -> list[str]:
    settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"} | settings
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return ["--command-config", str(path)]


def run_tool(nodes: Nodes, login: list[str], *arguments: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
    command = [nodes.program, *map(str, arguments), "--bootstrap-server", nodes.servers, *login]
    return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def check_console(nodes: Nodes, topic: str) -> None:
    written = run_tool(nodes, nodes.login, "console-producer", "--topic", topic, stdin="hello\n")
    require(written.returncode == 0 and not written.stderr, f"the console producer says {written.stderr}")
    read = run_tool(nodes, nodes.login, "console-consumer", "--topic", topic, "--partition", 0, "--offset", 0,
                    "--max-messages", 1)
    require(read.stdout == "hello\n", f"the console consumer says {read.stdout}{read.stderr}")


def main() -> None:
    with three_nodes(sys.argv[1], {}) as nodes:
        signatures = []

        def store(name: str, text: str) -> str:
            path = nodes.folder / name
            (nodes.folder / "next").write_text(text + "\n")
            (nodes.folder / "next").rename(path)
            signatures.append(text[-40:])
            return f"file:{path}"

        def login_as(name: str, token: str) -> list[str]:
            settings: dict[str, object] = {"sasl.oauthbearer.token.endpoint.url": store(name, token)}
            return login_options(nodes.folder / f"{name}.properties", settings)

        old, new = Key(nodes.folder, "old"), Key(nodes.folder, "new")
        secure(nodes, {
            "sasl.oauthbearer.jwks.endpoint.url": store("keys", json.dumps({"keys": [old.published()]})),
            # The token is larger than the first frames between nodes may otherwise be.
            "sasl.oauthbearer.token.endpoint.url": store("node", old.token("node", groups="g" * 30_000)),
            "sasl.oauthbearer.expected.issuer": "https://issuer",
        })
        nodes.login = login_as("admin", old.token("admin"))
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        nodes.create_topic("jobs", 1)
        check_console(nodes, "jobs")
        for action in (["--describe"], ["--alter", "--add-config", "audit=FATAL"]):
            denied = run_tool(nodes, login_as("ann", old.token("ann")), "configs", "--broker-logger", 1, *action)
            require("authorization failed" in denied.stderr.lower(), f"ann is told {denied.stdout}{denied.stderr}")
        require(nodes.any_log_has('principal="User:ann"'), "ann has another principal")
        expired = run_tool(nodes, login_as("late", old.token("admin", -60)), "topics", "--list")
        require(expired.returncode == 1 and "invalid_token" in expired.stderr, f"an expired token: {expired.stderr}")

        # A node and a client come back with tokens of a key that the others haven't read yet.
        nodes.stop(3)
        store("keys", json.dumps({"keys": [new.published()]}))
        store("node", new.token("node"))
        require(session_ms(nodes.broker_ports[1], new.token("ann", 60)) in range(1, 60_001), "a new key's first token")
        nodes.login = login_as("admin", new.token("admin"))
        nodes.start(3)
        nodes.wait_until_healthy()
        wait_until("the old key is refused", lambda: session_ms(nodes.broker_ports[2], old.token("admin")) is None)
        shown = "".join(map(nodes.log, IDS)) + nodes.tool("configs", "--describe", "--broker", 1, "--all")
        require(not any(signature in shown for signature in signatures), "a token is in a log")
        nodes.stop(*IDS)


if __name__ == "__main__":
    main()
