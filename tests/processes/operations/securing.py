"""Secures a plaintext cluster with three rolling restarts under load, and then renews its certificates.

    securing.py PROGRAM [SSL | SASL_SSL]

The steps follow docs/manual/security.md. The second argument is the protocol of the controllers' new listener. No
acknowledged record may be lost.
"""

import ssl
import subprocess
import sys
from pathlib import Path

from bare_calls import call_grpc
from load import Load, steady_load
from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until
from secured import issue

RATE = 200
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
ACCOUNTS = f'{PLAIN} username="node" password="n-secret" user_node="n-secret" user_app="a-secret";'


def make_key_store(folder: Path, name: str, authority: str | None) -> Path:
    """Writes the key store that all nodes share. It is renamed into place, so no node reads a half-written file."""
    issue(folder, "node", authority)
    (folder / "next.pem").write_text((folder / "node.key").read_text() + (folder / "node.crt").read_text())
    return (folder / "next.pem").rename(folder / name)


def renew(nodes: Nodes, ports: list[int], *login: object) -> None:
    foreign = make_key_store(nodes.folder, "foreign.pem", None)
    command = [nodes.program, "configs", "--bootstrap-server", nodes.servers, *login, "--alter", "--broker", 1,
               "--add-config", f"listener.name.secure.ssl.keystore.location={foreign}"]
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    require("refuse its own certificate" in result.stderr,
            f"switching to an untrusted certificate isn't refused with the expected error: {result.stderr}")
    make_key_store(nodes.folder, "node.pem", "ca")
    renewed = (nodes.folder / "node.crt").read_text()
    wait_until("all nodes present the new certificate",
               lambda: all(ssl.get_server_certificate(("127.0.0.1", port)) == renewed for port in ports))


def client_config(folder: Path, trust: Path, user: str, password: str) -> Path:
    path = folder / f"{user}.properties"
    jaas = f'{PLAIN} username="{user}" password="{password}";'
    path.write_text("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.type=PEM\n"
                    f"ssl.truststore.location={trust}\nsasl.jaas.config={jaas}\n")
    return path


def topics(nodes: Nodes, *arguments: object) -> subprocess.CompletedProcess[str]:
    command = [nodes.program, "topics", "--bootstrap-server", nodes.servers, *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def roll(nodes: Nodes, load: Load, changes: dict[int, dict[str, object]], *login: object) -> None:
    def is_in_sync() -> bool:
        result = topics(nodes, *login, "--describe", "--under-replicated-partitions")
        return result.returncode == 0 and not result.stdout

    for node in IDS:
        nodes.stop(node)
        nodes.settings[node] |= changes[node]
        nodes.start(node)
        nodes.wait_until_ready()
        wait_until("all replicas are in sync", is_in_sync)
        load.wait_for(RATE // 10)


def main() -> None:
    protocol = sys.argv[2] if len(sys.argv) > 2 else "SSL"
    with three_nodes(sys.argv[1], {}) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        for topic in ("before", "after"):
            nodes.create_topic(topic, 3)
        for method in ("Admin/CreateAcls", "Admin/DeleteAcls"):
            trailers = call_grpc(nodes.broker_ports[1], method, b"\x78\x01")  # the payload marks the call as forwarded
            require(b"No Authorizer" in (trailers or b""),
                    f"{method} doesn't fail with 'No Authorizer' although the cluster has no authorizer")
        issue(nodes.folder, "ca", None)
        store, trust = make_key_store(nodes.folder, "node.pem", "ca"), nodes.folder / "ca.crt"
        ports = free_ports(2 * len(IDS))
        clients = dict(zip(IDS, ports[::2], strict=True))
        quorum = dict(zip(IDS, ports[1::2], strict=True))
        new = {node: f"SECURE://127.0.0.1:{clients[node]},QUORUM://127.0.0.1:{quorum[node]}" for node in IDS}
        old = {node: f"PLAINTEXT://127.0.0.1:{nodes.broker_ports[node]},"
                     f"CONTROLLER://127.0.0.1:{nodes.controller_ports[node]}" for node in IDS}

        add_listeners: dict[str, object] = {
            "controller.listener.names": "CONTROLLER,QUORUM",
            "listener.security.protocol.map":
                f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL,QUORUM:{protocol}",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": store,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": trust,
            "listener.name.quorum.ssl.client.auth": "required",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "listener.name.secure.plain.sasl.jaas.config": ACCOUNTS,
            "listener.name.quorum.plain.sasl.jaas.config": ACCOUNTS,
        }
        use_them: dict[str, object] = {
            "controller.listener.names": "QUORUM,CONTROLLER",
            "controller.quorum.voters": ",".join(f"{node}@127.0.0.1:{port}" for node, port in quorum.items()),
            "inter.broker.listener.name": "SECURE",
        }
        with steady_load(nodes, "before", RATE) as load:
            load.wait_for(RATE // 10)
            roll(nodes, load, {node: add_listeners | {"listeners": f"{old[node]},{new[node]}"} for node in IDS})
            roll(nodes, load, dict.fromkeys(IDS, use_them))
            print(load.finish())

        close_the_old: dict[str, object] = {
            "controller.listener.names": "QUORUM",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node;User:CN=node,O=io.strimzi",
        }
        nodes.servers = ",".join(f"127.0.0.1:{port}" for port in clients.values())
        as_node = ("--command-config", client_config(nodes.folder, trust, "node", "n-secret"))
        login = ("security.protocol=SASL_SSL", f"ssl.ca.location={trust}", "sasl.mechanism=PLAIN", "sasl.username=node",
                 "sasl.password=n-secret")
        with steady_load(nodes, "after", RATE, login) as load:
            load.wait_for(RATE // 10)
            renew(nodes, ports, *as_node)
            roll(nodes, load, {node: close_the_old | {"listeners": new[node]} for node in IDS}, *as_node)
            print(load.finish())

        as_app = ("--command-config", client_config(nodes.folder, trust, "app", "a-secret"))
        require(topics(nodes, *as_app, "--create", "--topic", "denied").returncode != 0,
                "a user without ACLs is wrongly allowed to create a topic")
        created = topics(nodes, *as_node, "--create", "--topic", "allowed")
        require(created.returncode == 0, created.stderr)
        require(not nodes.any_log_has("event=halt "), "a node halted")
        require(not nodes.any_log_has("n-secret"), "a log leaks a password")


if __name__ == "__main__":
    main()
