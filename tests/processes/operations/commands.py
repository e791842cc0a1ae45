"""Tests what commands find and advise in unusual states of real nodes.

    commands.py PROGRAM [CASE…]
"""

import base64
import json
import re
import struct
import sys

from bare_calls import connect
from key_sets import new_issuer
from nodes import IDS, free_ports, require, three_nodes, wait_until
from sole_node import SoleNode, run_cases, sole_node
from tokens import login_options, run_tool

FEW_PARTITIONS: dict[str, object] = {"offsets.topic.num.partitions": 3,
                                     "share.coordinator.state.topic.num.partitions": 1}


def begin_share_group(node: SoleNode) -> None:
    node.tool("topics", "--create", "--topic", "jobs", "--partitions", 1)
    run_tool(node, [], "console-producer", "--topic", "jobs", stdin="job\n" * 10)
    node.tool("share-groups", "--group", "workers", "--topic", "jobs", "--reset-offsets", "--to-earliest", "--execute")


def lag_of_deleted_records() -> None:
    with sole_node(FEW_PARTITIONS) as node:
        begin_share_group(node)
        node.expect(0, "workers jobs 0 0 10", "share-groups", "--describe", "--group", "workers")
        offsets = node.folder / "offsets.json"
        offsets.write_text(json.dumps({"partitions": [{"topic": "jobs", "partition": 0, "offset": 7}], "version": 1}))
        node.tool("delete-records", "--offset-json-file", offsets)
        node.expect(0, "workers jobs 0 0 3", "share-groups", "--describe", "--group", "workers")


def state_without_group() -> None:
    with sole_node(FEW_PARTITIONS) as node:
        begin_share_group(node)
        (topic,) = re.findall(r"TopicId: (\S+)", node.tool("topics", "--describe", "--topic", "jobs"))
        # ShareFetch 1 of the member "m" of "bare", for partition 0. It waits for half a second.
        request = (struct.pack(">hhih", 78, 1, 0, -1) + b"\0\5bare\2m" + struct.pack(">6i", 0, 500, 1, 1000, 1, 1) +
                   b"\2" + base64.urlsafe_b64decode(topic + "==") + b"\2\0\0\0\0\1\0\0\1\0")

        def is_fetched_and_deleted() -> bool:
            with connect(node.port) as connection:
                connection.sendall(len(request).to_bytes(4) + request)
                require(connection.recv(4) != b"", "the fetch is refused")
            return run_tool(node, [], "share-groups", "--delete", "--group", "bare").returncode == 0

        wait_until("--delete finds the state", is_fetched_and_deleted, 30)
        node.expect(1, "could not be deleted", "share-groups", "--delete", "--group", "nobody")
        node.tool("consumer-groups", "--group", "readers", "--topic", "jobs", "--reset-offsets", "--to-earliest",
                  "--execute")
        node.expect(1, "could not be deleted", "share-groups", "--delete", "--group", "readers")
        node.expect(0, "readers", "consumer-groups", "--list")


def names_stay_text() -> None:
    """Clients choose the names. Python writes the surrogate as the byte 9b, which isn't UTF-8."""
    shown = {"csi\u009b": "csi\\u009b", "flip\u202e": "flip\\u202e", "byte\udc9b": "byte\\x9b"}
    with sole_node(FEW_PARTITIONS) as node:
        node.tool("topics", "--create", "--topic", "jobs", "--partitions", 1)
        for name in shown:
            node.tool("consumer-groups", "--group", name, "--topic", "jobs", "--reset-offsets", "--to-earliest",
                      "--execute")
            node.tool("configs", "--alter", "--user", name, "--add-config", "producer_byte_rate=1000")
        for command in (["consumer-groups", "--list"], ["configs", "--describe", "--entity-type", "groups"]):
            table, document = node.tool(*command), node.tool(*command, "--output", "json")
            require(all(name in table for name in shown.values()), f"a group is missing: {table}")
            require("flip\\u202e" in document and "\u009b" not in document, f"a name isn't escaped: {document}")
        require(all(name in node.log(1) for name in shown.values()), "the log shows the names otherwise")


def issuer_is_down() -> None:
    with new_issuer() as issuer:
        issuer.check_login()
        node, (closed,) = issuer.node, free_ports(1)
        login = login_options(node.folder / "client.properties", {
            "sasl.oauthbearer.token.endpoint.url": f"http://127.0.0.1:{closed}/token",
            "sasl.oauthbearer.client.credentials.client.id": "ann",
            "sasl.oauthbearer.client.credentials.client.secret": "hush"})
        node.servers = f"127.0.0.1:{issuer.login_port}"
        for command in (["topics", "--list"], ["topics", "--create", "--topic", "jobs"], ["cluster", "cluster-id"]):
            said = run_tool(node, login, *command, "--timeout-ms", 2000).stderr
            require("no token from" in said and "node runs" not in said, said)


def hanging_on_one_broker() -> None:
    """The leader can't answer for a follower."""
    with three_nodes(sys.argv[1], {}) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        nodes.tool("topics", "--create", "--topic", "jobs", "--replica-assignment", "1:2:3")
        nodes.tool("transactions", "find-hanging", "--broker-id", 3)
        nodes.stop(3)
        search = run_tool(nodes, [], "transactions", "find-hanging", "--broker-id", 3, "--timeout-ms", 3000)
        require(search.returncode == 1, f"a stopped broker was searched: {search}")


def advice_for_members() -> None:
    """A ClusterMember's quorum words this alike, and has no properties file."""
    with three_nodes(sys.argv[1], {}) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        nodes.wipe(2, 3)
        nodes.format(2, 3)
        nodes.start(2, 3)
        wait_until("a node advises a recovery", lambda: nodes.any_log_has("on a node that has the records"))
        require(nodes.any_log_has("quorate member recover on a node that has"), "a member can't follow it")


if __name__ == "__main__":
    run_cases(lag_of_deleted_records, state_without_group, issuer_is_down, hanging_on_one_broker,
              advice_for_members, names_stay_text)
