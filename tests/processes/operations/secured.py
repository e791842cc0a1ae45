"""Tests three nodes in two security styles: Bitnami's chart (SASL everywhere) and Strimzi (mutual TLS everywhere).

    secured.py PROGRAM

In each style, records written with acks=all must survive the kill of one node, and then of all nodes. A client with
invalid credentials must be refused. faults.py injects all its faults into clusters of the same two styles.
"""

import socket
import ssl
import struct
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from bare_calls import call_grpc, connect, serves_kafka
from eager_writer import Connect, connect_openly
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
PROVIDERS = "org.apache.kafka.common.config.provider"
PASSWORD = "correct-horse"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


@dataclass
class Clients:
    """The clients' login settings. `stranger` has invalid credentials. The other fields log in as a super user."""

    user: Path  # the properties file for the admin commands
    stranger: Path
    librdkafka: tuple[str, ...]
    connect: Connect


def write_properties(path: Path, properties: dict[str, object]) -> Path:
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    return path


def secure_listeners(nodes: Nodes, broker: str, controller: str, protocol: str) -> None:
    for node in IDS:
        nodes.settings[node] |= {
            "listeners": f"{broker}://127.0.0.1:{nodes.broker_ports[node]},"
            f"{controller}://127.0.0.1:{nodes.controller_ports[node]}",
            "listener.security.protocol.map": f"{broker}:{protocol},{controller}:{protocol}",
            "inter.broker.listener.name": broker,
            "controller.listener.names": controller,
            "authorizer.class.name": AUTHORIZER,
        }


def connect_with_plain(port: int) -> socket.socket:
    """Logs in with SASL/PLAIN. After SaslHandshake v0, the token and its response have no Kafka headers."""
    with ExitStack() as stack:
        connection = stack.enter_context(connect_openly(port))
        for frame in (struct.pack(">hhihh5s", 17, 0, 0, -1, 5, b"PLAIN"), f"\0inter_broker_user\0{PASSWORD}".encode()):
            connection.sendall(struct.pack(">i", len(frame)) + frame)
            with connection.makefile("rb") as stream:
                stream.read(*struct.unpack(">i", stream.read(4)))
        stack.pop_all()
    return connection


def bitnami(nodes: Nodes) -> Clients:
    """Configures SASL on all listeners. Clients and controllers use SCRAM, and brokers use PLAIN."""
    secure_listeners(nodes, "INTERNAL", "CONTROLLER", "SASL_PLAINTEXT")
    secret = "${file:" + str(write_properties(nodes.folder / "secrets", {"password": PASSWORD})) + ":password}"
    users = ("user1", "inter_broker_user", "controller_user")
    for node in IDS:
        nodes.settings[node] |= {
            "config.providers": "file",
            "config.providers.file.class": f"{PROVIDERS}.FileConfigProvider",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "SCRAM-SHA-512",
            "listener.name.internal.plain.sasl.jaas.config":
                f'{PLAIN} username="inter_broker_user" password="{secret}" user_inter_broker_user="{secret}";',
            "listener.name.controller.scram-sha-512.sasl.jaas.config":
                f'{SCRAM} username="controller_user" password="{secret}";',
            "super.users": ";".join(f"User:{user}" for user in users),
        }
    nodes.format_options = [f"--add-scram=SCRAM-SHA-512=[name={user},password={PASSWORD}]" for user in users]

    def client(password: str) -> Path:
        return write_properties(nodes.folder / f"{len(password)}.properties", {
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": f'{SCRAM} username="user1" password="{password}";',
        })

    librdkafka = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", "sasl.username=user1",
                  f"sasl.password={PASSWORD}")
    return Clients(client(PASSWORD), client("guess"), librdkafka, connect_with_plain)


def issue(folder: Path, name: str, authority: str | None) -> None:
    """Makes NAME.key, NAME.crt and NAME.p12."""
    path = folder / name
    signer = ["-addext", "keyUsage=keyCertSign,digitalSignature"] if authority is None else [
        "-CA", f"{folder / authority}.crt", "-CAkey", f"{folder / authority}.key",
        "-addext", "basicConstraints=CA:FALSE"]
    Nodes.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
              "-subj", f"/O=io.strimzi/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1",
              "-keyout", f"{path}.key", "-out", f"{path}.crt", *signer)
    Nodes.run("openssl", "pkcs12", "-export", "-in", f"{path}.crt", "-inkey", f"{path}.key", "-out", f"{path}.p12",
              "-passout", f"pass:{PASSWORD}")


def strimzi(nodes: Nodes) -> Clients:
    secure_listeners(nodes, "REPLICATION-9091", "CONTROLPLANE-9090", "SSL")
    for name, authority in (("ca", None), ("shop-kafka", "ca"), ("operator", "ca"), ("stranger", None)):
        issue(nodes.folder, name, authority)
    settings: dict[str, object] = {
        "config.providers": "strimzidir",
        "config.providers.strimzidir.class": f"{PROVIDERS}.DirectoryConfigProvider",
        "config.providers.strimzidir.param.allowed.paths": nodes.folder,
        "sasl.enabled.mechanisms": "",
        "ssl.endpoint.identification.algorithm": "HTTPS",
        "super.users": "User:CN=shop-kafka,O=io.strimzi;User:CN=operator,O=io.strimzi",
    }
    for listener in ("replication-9091", "controlplane-9090"):
        settings |= {f"listener.name.{listener}.ssl.{key}": value for key, value in {
            "keystore.type": "PEM",
            "keystore.key": f"${{strimzidir:{nodes.folder}:shop-kafka.key}}",
            "keystore.certificate.chain": f"${{strimzidir:{nodes.folder}:shop-kafka.crt}}",
            "truststore.type": "PEM",
            "truststore.certificates": f"${{strimzidir:{nodes.folder}:ca.crt}}",
            "client.auth": "required",
        }.items()}
    for node in IDS:
        nodes.settings[node] |= settings

    def client(name: str) -> Path:
        return write_properties(nodes.folder / f"{name}.properties", {
            "security.protocol": "SSL",
            "ssl.keystore.location": nodes.folder / f"{name}.p12",
            "ssl.keystore.password": PASSWORD,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": nodes.folder / "ca.crt",
        })

    trusted, certificate, key = (nodes.folder / name for name in ("ca.crt", "operator.crt", "operator.key"))
    librdkafka = ("security.protocol=SSL", f"ssl.ca.location={trusted}", f"ssl.certificate.location={certificate}",
                  f"ssl.key.location={key}")
    context = ssl.create_default_context(cafile=trusted)
    context.load_cert_chain(certificate, key)
    return Clients(client("operator"), client("stranger"), librdkafka,
                   lambda port: context.wrap_socket(connect_openly(port), server_hostname="127.0.0.1"))


STYLES = {style.__name__: style for style in (bitnami, strimzi)}


def check(nodes: Nodes, user: Path, stranger: Path) -> None:
    def command(properties: Path, *words: object, text: str = "") -> subprocess.CompletedProcess[str]:
        line = [nodes.program, *map(str, words), "--bootstrap-server", nodes.servers, "--command-config", properties]
        return subprocess.run(line, input=text, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def succeed(*words: object, text: str = "") -> str:
        result = command(user, *words, text=text)
        require(result.returncode == 0, f"{words}: {result.stderr}")
        return result.stdout

    def is_in_sync() -> bool:
        result = command(user, "topics", "--describe", "--under-replicated-partitions")
        return result.returncode == 0 and not result.stdout

    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_ready()
    wait_until("the topic is created", lambda: command(
        user, "topics", "--create", "--if-not-exists", "--topic", "t", "--replication-factor", 3,
        "--config", "min.insync.replicas=2").returncode == 0)
    # This producer has no security settings, so it must fail with a hint about TLS or SASL. It takes a second to fail,
    # so it runs in the background. Its output is checked below.
    careless = write_properties(nodes.folder / "careless.properties", {"max.block.ms": 3_600_000, PASSWORD: ""})
    nodes.commands.append(subprocess.Popen(
        [nodes.program, "console-producer", "--topic", "t", "--bootstrap-server", nodes.servers, "--command-config",
         careless], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))
    for value, victims in (("one", IDS[:1]), ("two", IDS)):
        succeed("console-producer", "--topic", "t", "--command-property", "enable.idempotence=true", text=f"{value}\n")
        nodes.kill(*victims)
        nodes.start(*victims)
        nodes.wait_until_ready()
        wait_until("all replicas are in sync", is_in_sync)
    read = succeed("console-consumer", "--topic", "t", "--partition", 0, "--offset", "earliest", "--max-messages", 2)
    require(read == "one\ntwo\n", f"the topic has the wrong records after the kills: {read!r}")

    refused = command(stranger, "topics", "--list", "--timeout-ms", 3_600_000)
    require(refused.returncode == 1, "listing topics with invalid credentials doesn't exit with 1")
    require("login as 'user1'" in refused.stderr or "certificate" in refused.stderr, refused.stderr)
    for complaint in (nodes.commands[0].communicate(timeout=TIMEOUT_S)[1],
                      command(careless, "topics", "--list", "--timeout-ms", 3_600_000).stderr):
        require("expects TLS" in complaint or "requires a SASL login" in complaint, complaint)
        require(PASSWORD not in complaint, "an error message leaks a password from the client's properties file")
    nodes.commands.clear()
    described = succeed("configs", "--describe", "--all", "--entity-type", "brokers", "--entity-name", 1)
    for secret in (PASSWORD, "PRIVATE KEY"):
        require(secret not in described and not nodes.any_log_has(secret),
                "a secret leaks into a log or into the output of `configs --describe`")
    require(not nodes.any_log_has("no effect"), "a log wrongly says that a security setting has no effect")


def enter_without_certificate(nodes: Nodes) -> None:
    """A TLS port refuses plaintext clients, and TLS clients without a certificate."""
    context = ssl.create_default_context(cafile=nodes.folder / "ca.crt")
    for port in (*nodes.broker_ports.values(), *nodes.controller_ports.values()):
        require(not serves_kafka(connect(port)), "a TLS port wrongly serves a plaintext Kafka client")
        require(call_grpc(port, "Admin/DescribeCluster") is None, "a TLS port wrongly serves a plaintext gRPC client")
        require(not serves_kafka(context.wrap_socket(connect(port), server_hostname="127.0.0.1")),
                "a TLS port wrongly serves a client without a certificate")


def replace_a_node(nodes: Nodes) -> None:
    """Runs two checks on node 3.

    First, node 3 is replaced by a server with an untrusted certificate. Nodes 1 and 2 must refuse that server, and must
    not fall back to plaintext.
    Second, node 3 must refuse to start with an unsupported or misspelled security setting."""
    nodes.kill(3)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(nodes.folder / "stranger.crt", nodes.folder / "stranger.key")
    with socket.create_server(("127.0.0.1", nodes.controller_ports[3])) as server:
        server.settimeout(TIMEOUT_S)
        refusals = 0
        while refusals < 3:
            try:
                context.wrap_socket(server.accept()[0], server_side=True).close()
                require(False, "a node wrongly accepts an untrusted certificate")
            except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError):
                pass  # the node gave up on this connection attempt
            except ssl.SSLError as error:
                require("ALERT_UNKNOWN_CA" in str(error), f"a node's handshake fails with an unexpected error: {error}")
                refusals += 1
    for key in ("create.topic.policy.class.name", "listener.name.replication-9091.ssl.client.auht"):
        result = subprocess.run([nodes.program, "server", nodes.write_config(3), "--override", f"{key}=required"],
                                capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        require(result.returncode == 1 and key in result.stderr, f"{key}: {result.stderr}")


def forget_the_authorizer(nodes: Nodes) -> None:
    warning = "event=scram_without_authorizer listener=CONTROLLER"
    require(not nodes.any_log_has(warning), "a node that has an authorizer wrongly warns that it has none")
    nodes.kill(3)
    del nodes.settings[3]["authorizer.class.name"]
    nodes.start(3)
    wait_until("node 3 warns that it uses SCRAM without an authorizer", lambda: warning in nodes.log(3))


def main() -> None:
    for name, style in STYLES.items():
        with three_nodes(sys.argv[1], {"broker.heartbeat.interval.ms": 100}) as nodes:
            clients = style(nodes)
            check(nodes, clients.user, clients.stranger)
            if style is strimzi:
                enter_without_certificate(nodes)
                replace_a_node(nodes)
            else:
                forget_the_authorizer(nodes)
        print(f"{name}: ok")


if __name__ == "__main__":
    main()
