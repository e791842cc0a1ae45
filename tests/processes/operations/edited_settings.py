"""Edits one node's settings. What would lose records or admit strangers must stop its start; the rest must show.

    edited_settings.py PROGRAM
"""

import os
import subprocess
import sys
from pathlib import Path

from nodes import TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until

TOPICS = ("left", "right")


class OneNode(Nodes):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.broker_ports = {1: self.broker_ports[1]}
        self.controller_ports = {1: self.controller_ports[1]}
        self.servers = f"127.0.0.1:{self.broker_ports[1]}"
        self.format_options = ["--ignore-formatted"]

    def use(self, *names: str) -> None:
        self.settings[1]["metadata.log.dir"] = self.folder / "meta"
        self.settings[1]["log.dirs"] = ",".join(str(self.folder / name) for name in names)
        self.format(1)

    def serve(self) -> None:
        self.start(1)
        self.wait_until_ready()

    def last_log(self) -> str:
        return self.log(1, self.log_offsets[1])

    def require_refusal(self, text: str) -> None:
        self.start(1)
        process = self.processes[1]
        wait_until("the start has ended", lambda: process.poll() is not None or "ready after" in self.last_log())
        require(process.poll() not in (None, 0) and text in self.last_log(), f"no refusal says '{text}'")
        self.kill(1)

    def fill(self) -> None:
        for topic in TOPICS:
            self.tool("topics", "--create", "--topic", topic, "--partitions", 1)
            subprocess.run([self.program, "console-producer", "--bootstrap-server", self.servers, "--topic", topic],
                           input=b"kept\n", timeout=TIMEOUT_S, check=True)

    def elect_uncleanly(self) -> None:
        wait_until("one partition is offline", lambda: "left" in self.offline() or "right" in self.offline())
        self.tool("leader-election", "--election-type", "unclean", "--all-topic-partitions")

    def offline(self) -> str:
        return self.tool("topics", "--describe", "--unavailable-partitions")

    def count_records(self) -> int:
        return sum(int(self.tool("get-offsets", "--topic", topic).rpartition(":")[2]) for topic in TOPICS)

    def add_sasl_listener(self, mechanism: str, module: str) -> None:
        """The new listener comes first."""
        self.settings[1] |= {
            "listeners": f"SASL_PLAINTEXT://127.0.0.1:{free_ports(1)[0]},{self.config(1)['listeners']}",
            "sasl.enabled.mechanisms": mechanism,
            f"listener.name.sasl_plaintext.{mechanism.lower()}.sasl.jaas.config":
                f"org.apache.kafka.common.security.{module};"}


def check_directory_with_records(before: tuple[str, ...], after: str) -> None:
    with three_nodes(sys.argv[1], {}, OneNode) as node:
        node.use(*before)
        node.serve()
        node.fill()
        node.kill(1)  # the records are only in the journals
        node.use(after)
        for _ in range(2):
            node.require_refusal(f"{node.folder / before[0]} has left log.dirs")
        node.use(*before)
        node.serve()
        require(node.count_records() == len(TOPICS), "a refused start has lost records")


def check_ways_out() -> None:
    with three_nodes(sys.argv[1], {"broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 200},
                     OneNode) as node:
        def restart_with(*names: str, has_lost_one: bool = False) -> int:
            node.use(*names)
            node.serve()
            if has_lost_one:
                node.elect_uncleanly()
            records = node.count_records()
            node.stop(1)
            return records

        node.use("a", "b", "kept", "empty")
        node.serve()
        node.fill()
        node.stop(1)
        (node.folder / "a").rename(node.folder / "moved")
        require(restart_with("moved", "b", "kept") == len(TOPICS), "a moved or an empty directory has cost records")
        require("directory_given_up" not in node.last_log(), "a moved or an empty directory counts as given up")
        (node.folder / "moved").rename(node.folder / "unmounted")
        require(restart_with("b", "kept", has_lost_one=True) == 1, "the other directory's record is gone")
        require("event=directory_given_up" in node.last_log(), "a vanished directory is given up silently")
        node.use("kept")
        node.require_refusal(f"delete the file {node.folder}/meta/log-dirs")
        (node.folder / "meta/log-dirs").unlink()
        require(restart_with("kept") == 0, "the directory is still in use")


def check_unread_restrictions() -> None:
    with three_nodes(sys.argv[1], {}, OneNode) as node:
        node.add_sasl_listener("OAUTHBEARER", 'oauthbearer.OAuthBearerLoginModule required oauth.check.issuer="false" '
                               f'oauth.jwks.endpoint.uri="file:{node.folder}/keys.json"')
        node.format(1)
        for variable, value in (("KAFKA_OPTS", "-Xmx1g -Doauth.check.audience=true"), ("OAUTH_CHECK_ISSUER", "true"),
                                ("oauth.custom.claim.check", "@.team == 'mail'")):
            os.environ[variable] = value
            node.require_refusal(f"{variable}, which isn't read")
            del os.environ[variable]


def check_future_group(node: OneNode) -> None:
    node.tool("configs", "--alter", "--group", "tomorrow", "--add-config", "consumer.session.timeout.ms=50000")
    require("tomorrow" in node.tool("configs", "--describe", "--entity-type", "groups"), "a group isn't listed")


def check_added_listener() -> None:
    """A command stays on its bootstrap server's listener, because another one may need another login."""
    with three_nodes(sys.argv[1], {}, OneNode) as node:
        node.add_sasl_listener("PLAIN", 'plain.PlainLoginModule required user_ann="secret"')
        node.format(1)
        node.serve()
        require("log.dirs=" in node.tool("configs", "--describe", "--all", "--broker", 1), "the settings are missing")
        check_future_group(node)


def main() -> None:
    check_directory_with_records(("a", "b"), "b")
    check_directory_with_records(("a",), "typo")
    check_directory_with_records(("meta", "b"), "b")
    check_ways_out()
    check_unread_restrictions()
    check_added_listener()


if __name__ == "__main__":
    main()
