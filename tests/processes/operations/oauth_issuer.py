"""Three nodes, Java's client and librdkafka log in through a real issuer, across its outage and a key rotation.

    oauth_issuer.py PROGRAM KAFKA_LIBS

KAFKA_LIBS is a directory with the jars of Kafka's client and tools. The script needs Node.js and Java. It installs
npm's oidc-provider into build/oauth, and PyPI's confluent-kafka, because Debian's librdkafka can't ask an issuer.
"""

import json
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from nodes import IDS, Nodes, free_ports, require, three_nodes, wait_until
from tokens import Key, check_console, encoded, login_options, openssl, run_tool, secure, session_ms

HERE = Path(__file__).resolve().parent
TOOLS = HERE.parents[2] / "build" / "oauth"
LIFETIME_S = 40
MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"


def install() -> None:
    if not (TOOLS / "node_modules").exists():
        Nodes.run("npm", "install", "--no-audit", "--no-fund", "--prefix", TOOLS, "oidc-provider@8.8.1")
    if not (TOOLS / "python").exists():
        Nodes.run(sys.executable, "-m", "pip", "install", "--target", TOOLS / "python", "confluent-kafka==2.16.2")
    shutil.copy(HERE / "oauth_issuer.mjs", TOOLS)
    sys.path.insert(0, str(TOOLS / "python"))


class Issuer:
    def __init__(self, nodes: Nodes) -> None:
        self.nodes = nodes
        (self.port,) = free_ports(1)
        self.url = f"https://localhost:{self.port}"
        self.certificate = nodes.folder / "tls.crt"
        self.process: subprocess.Popen[str] | None = None
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=issuer", "-days", 2, "-addext",
                "subjectAltName=DNS:localhost", "-keyout", nodes.folder / "tls.key", "-out", self.certificate)

    def serve(self, *keys: Key) -> None:
        """Publishes the keys, and signs with the first."""
        (self.nodes.folder / "key-names").write_text(" ".join(key.name for key in keys))
        if self.process is None:
            command = ["node", TOOLS / "oauth_issuer.mjs", self.nodes.folder, self.port, LIFETIME_S]
            self.process = subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True,
                                            stderr=subprocess.DEVNULL)
            self.nodes.commands.append(self.process)
        else:
            self.process.send_signal(signal.SIGHUP)
        require("ready\n" in self.process.stdout, "the issuer doesn't start")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.process = None

    def login(self, user: str, secret: str = "") -> dict[str, object]:
        return {
            "sasl.oauthbearer.token.endpoint.url": f"{self.url}/token",
            "sasl.oauthbearer.client.credentials.client.id": user,
            "sasl.oauthbearer.client.credentials.client.secret": secret or f"{user}-secret",
        }

    def jaas(self) -> str:
        return f'{MODULE} ssl.truststore.type="PEM" ssl.truststore.location="{self.certificate}";'


class Writers:
    """Java's client and librdkafka each write ten records a second with acks=all, and count the outcomes."""

    def __init__(self, nodes: Nodes, issuer: Issuer, libs: str) -> None:
        self.acknowledged = {"java": 0, "librdkafka": 0}
        self.failures: list[str] = []
        login = login_options(nodes.folder / "java.properties", issuer.login("java") | {
            "sasl.jaas.config": issuer.jaas(),
            "sasl.login.callback.handler.class":
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
        })
        java = subprocess.Popen(
            ["java", "-XX:TieredStopAtLevel=1", f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={issuer.url}/token",
             "-cp", f"{libs}/*", "org.apache.kafka.tools.VerifiableProducer", "--bootstrap-server", nodes.servers,
             "--topic", "jobs", "--throughput", "10", "--acks", "-1", *login], stdout=subprocess.PIPE, text=True)
        nodes.commands.append(java)
        self.java = java
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.follow_java, daemon=True),
                        threading.Thread(target=self.write, args=(nodes, issuer), daemon=True)]
        for thread in self.threads:
            thread.start()

    def follow_java(self) -> None:
        for line in self.java.stdout:
            name = json.loads(line)["name"] if line.startswith("{") else ""
            self.acknowledged["java"] += name == "producer_send_success"
            if name == "producer_send_error":
                self.failures.append(line)

    def write(self, nodes: Nodes, issuer: Issuer) -> None:
        from confluent_kafka import Producer  # noqa: PLC0415 - install() has only just provided it

        def count(error: object, _: object) -> None:
            self.acknowledged["librdkafka"] += error is None
            if error is not None:
                self.failures.append(str(error))

        producer = Producer({
            "bootstrap.servers": nodes.servers, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.token.endpoint.url": f"{issuer.url}/token",
            "sasl.oauthbearer.client.id": "librdkafka", "sasl.oauthbearer.client.secret": "librdkafka-secret",
            "https.ca.location": str(issuer.certificate), "acks": "all", "retries": 0, "log_level": 4})
        while not self.stopping.wait(0.1):
            producer.produce("jobs", b"job", on_delivery=count)
            producer.poll(0)
        producer.flush(10)

    def advance(self, stage: str, records: int) -> None:
        before = dict(self.acknowledged)
        wait_until(f"both clients write {stage}", lambda: bool(self.failures) or all(
            count >= before[client] + records for client, count in self.acknowledged.items()))
        require(not self.failures, f"{stage}: {self.failures[:3]}")
        print(f"{stage}: {self.acknowledged}", flush=True)

    def stop(self) -> None:
        self.stopping.set()
        self.java.kill()
        for thread in self.threads:
            thread.join()


def check_refusals(port: int, key: Key, stranger: Key, issuer: str) -> None:
    now = int(time.time())
    valid = key.token("ann", iss=issuer)
    require(session_ms(port, valid) in range(3_590_000, 3_600_001), "a session doesn't end with its token")
    for name, token in {
        "expired": key.token("ann", -60, iss=issuer),
        "early": key.token("ann", iss=issuer, nbf=now + 600),
        "of another issuer": key.token("ann"),
        "for another audience": key.token("ann", iss=issuer, aud="mail"),
        "of an unknown key": stranger.token("ann", iss=issuer),
        "of a stranger who names the issuer's key": stranger.token("ann", kid=key.name, iss=issuer),
        "unsigned": encoded({"alg": "none", "kid": key.name}) + "." + valid.split(".")[1] + ".",
    }.items():
        require(session_ms(port, token) is None, f"a token is accepted: {name}")
        print(f"refused: {name}")


def main() -> None:
    install()
    with three_nodes(sys.argv[1], {}) as nodes:
        old, new, stranger = (Key(nodes.folder, name) for name in ("old", "new", "stranger"))
        issuer = Issuer(nodes)
        issuer.serve(old)
        secure(nodes, issuer.login("node") | {
            "sasl.oauthbearer.jwks.endpoint.url": f"{issuer.url}/jwks",
            "sasl.oauthbearer.expected.issuer": issuer.url,
            "listener.name.client.oauthbearer.sasl.jaas.config": issuer.jaas(),
            "listener.name.controller.oauthbearer.sasl.jaas.config": issuer.jaas(),
        })
        trust = {"sasl.jaas.config": issuer.jaas()}
        nodes.login = login_options(nodes.folder / "admin.properties", issuer.login("admin") | trust)
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        for topic in ("jobs", "console"):
            nodes.create_topic(topic, 1)
        nodes.tool("acls", "--add", "--allow-principal", "User:java", "--allow-principal", "User:librdkafka",
                   "--producer", "--topic", "jobs")
        epoch = nodes.quorum_status()["LeaderEpoch"]
        writers = Writers(nodes, issuer, sys.argv[2])
        writers.advance("at the start", 10)

        issuer.kill()
        wait_until("a node fails to renew its token", lambda: nodes.any_log_has("event=oauth_token_failed"))
        writers.advance("during the outage", 10)
        require(bool(session_ms(nodes.broker_ports[1], old.token("ann", iss=issuer.url))), "no login in the outage")
        failed = run_tool(nodes, nodes.login, "topics", "--list", "--timeout-ms", 1000)
        require(f"no token from {issuer.url}/token" in failed.stderr, f"a command says {failed.stderr}")

        issuer.serve(new, old)
        writers.advance("until every token is of the new key", 11 * LIFETIME_S)
        issuer.serve(new)
        for port in nodes.broker_ports.values():
            check_refusals(port, new, stranger, issuer.url)  # its unknown key makes the node fetch the keys
            require(session_ms(port, old.token("ann", iss=issuer.url)) is None, "a withdrawn key is accepted")
        writers.advance("after the old key is withdrawn", 11 * LIFETIME_S)
        writers.stop()

        check_console(nodes, "console")
        wrong = login_options(nodes.folder / "wrong.properties", issuer.login("admin", "wrong-secret") | trust)
        untrusting = login_options(nodes.folder / "untrusting.properties", issuer.login("admin"))
        for login, error in ((wrong, "invalid_client"), (untrusting, "certificate")):
            failed = run_tool(nodes, login, "topics", "--list", "--timeout-ms", 2000)
            require(error in failed.stderr and "-secret" not in failed.stderr, f"a command says {failed.stderr}")
        require(nodes.quorum_status()["LeaderEpoch"] == epoch, "the quorum had an election")
        for text in ("eyJ", "node-secret", "session has expired", "state=fenced"):
            require(not nodes.any_log_has(text), f"a log has '{text}'")
        nodes.stop(*IDS)


if __name__ == "__main__":
    main()
