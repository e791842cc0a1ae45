"""Runs the image with variables, mounts, commands and health checks like those of public projects. It needs root.

    tests/install/build_image.sh build/packages /tmp/image && python3 tests/install/image.py /tmp/image [CHECK…]
"""

import signal
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from sandbox import Container, Sandbox, Spec, require, run, sandbox

from nodes import wait_until  # isort: skip

KAFKAS_LINE = "Transitioning from RECOVERY to RUNNING"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def variables(prefix: str, **values: object) -> dict[str, str]:
    return {f"{prefix}{name.upper()}": str(value) for name, value in values.items()}


def single_node(controller: str, **more: object) -> dict[str, str]:
    return variables("KAFKA_", node_id=1, process_roles="broker,controller", controller_listener_names="CONTROLLER",
                     controller_quorum_voters=f"1@{controller}", offsets_topic_replication_factor=1,
                     transaction_state_log_replication_factor=1, group_initial_rebalance_delay_ms=0, **more)


def written(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)
    return path


def succeed(container: Container, script: str) -> str:
    result = container.exec(script)
    require(result.returncode == 0, f"{script}: {result.stdout}{result.stderr}")
    return result.stdout


def await_start(container: Container, health_check: str) -> None:
    def is_healthy() -> bool:
        container.require_running()
        return KAFKAS_LINE in container.log() and container.exec(health_check).returncode == 0

    wait_until(f"{container.spec.name} passes '{health_check}'", is_healthy, 60)


def survive(box: Sandbox, specs: list[Spec], health_check: str, server: str = "localhost:9092", login: str = "",
            prepare: Callable[[Container], object] = lambda _: None, stop: signal.Signals = signal.SIGTERM) -> str:
    """Writes a record, and reads it after all containers were replaced. Returns the last log of the first one."""
    for life in ("first", "second"):
        containers = [box.start(spec) for spec in specs]
        for container in containers:
            prepare(container)
        for container in containers:
            await_start(container, health_check)
        succeed(containers[0], f"echo {life} | kafka-console-producer --bootstrap-server {server} --topic mail "
                + (login and f"--producer.config {login}"))
        oldest = succeed(containers[0], f"kafka-console-consumer --bootstrap-server {server} --topic mail --partition 0"
                         " --offset earliest --max-messages 1 " + (login and f"--consumer.config {login}"))
        require(oldest == "first\n", "the first record didn't survive the replacement of its container")
        for container in containers:
            code = container.remove(stop)
            require(code == 0 or stop == signal.SIGKILL, f"{container.spec.name} exited with {code}")
    return containers[0].log()


def confluent(box: Sandbox, name: str, inner: str, more: dict[str, str]) -> Spec:
    """Compose files for Confluent's image patch its scripts before they start it."""
    patch = written(box.folder / "update_run.sh", "#!/bin/sh -e\ncd /etc/confluent/docker\n"
                    "sed -i /ZOOKEEPER/d configure\nsed -i /zk-ready/d ensure\n"
                    'echo "kafka-storage format -t $(kafka-storage random-uuid) -c kafka.properties" >>ensure\n')
    own = single_node(
        f"{name}:29093", broker_id=1, jmx_port=9101, jmx_hostname="localhost", inter_broker_listener_name=inner,
        listeners=f"{inner}://{name}:29092,CONTROLLER://{name}:29093,PLAINTEXT_HOST://0.0.0.0:9092",
        advertised_listeners=f"{inner}://{name}:29092,PLAINTEXT_HOST://localhost:9092",
        listener_security_protocol_map=f"CONTROLLER:PLAINTEXT,{inner}:{inner},PLAINTEXT_HOST:PLAINTEXT",
        log_dirs="/tmp/kraft-combined-logs")
    return Spec(name, own | more, {"/tmp/kraft-combined-logs": box.folder / name}, {"/tmp/update_run.sh": patch},
                ["bash", "-c", "/tmp/update_run.sh && /etc/confluent/docker/run"])


def cp_all_in_one(box: Sandbox) -> None:
    spec = confluent(box, "broker", "PLAINTEXT", {"CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qk"})
    survive(box, [spec], "kafka-topics --bootstrap-server broker:29092 --list")


def kafka_ui_sasl(box: Sandbox) -> None:
    jaas = written(box.folder / "jaas/server.conf",
                   f'KafkaServer {{\n  {PLAIN}\n  username="admin"\n  password="hush"\n'
                   f'  user_admin="hush";\n}};\nKafkaClient {{\n  {PLAIN}\n  user_admin="hush";\n}};\nClient {{}};')
    written(jaas.with_name("admin"), "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
            f'sasl.jaas.config={PLAIN} username="admin" password="hush";\n')
    spec = confluent(box, "ui", "SASL_PLAINTEXT", variables(
        "KAFKA_", opts="-Djava.security.auth.login.config=/etc/kafka/jaas/server.conf", sasl_enabled_mechanisms="PLAIN",
        sasl_mechanism_inter_broker_protocol="PLAIN", security_protocol="SASL_PLAINTEXT",
        super_users="User:admin,User:guest"))
    spec.files["/etc/kafka/jaas"] = jaas.parent
    survive(box, [spec], "kafka-broker-api-versions --bootstrap-server localhost:9092", "ui:29092",
            "/etc/kafka/jaas/admin")


def opentelemetry_demo(box: Sandbox) -> None:
    own = single_node("0.0.0.0:9093", listeners="PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093",
                      advertised_listeners="PLAINTEXT://kafka:9092", metadata_log_segment_ms=15000,
                      metadata_max_retention_ms=60000, metadata_log_max_record_bytes_between_snapshots=2800,
                      listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
                      opts="-javaagent:/tmp/agent.jar -Dotel.jmx.target.system=kafka-broker", heap_opts="-Xmx400m")
    survive(box, [Spec("kafka", own, {"/var/lib/kafka/data": box.folder / "demo"}, user="appuser")],
            "nc -z kafka 9092 && /opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server kafka:9092")


def bitnami_cluster(box: Sandbox) -> None:
    shared = {"KAFKA_KRAFT_CLUSTER_ID": "abcdefghijklmnopqrstuv"} | variables(
        "KAFKA_CFG_", process_roles="controller,broker", listeners="PLAINTEXT://:9092,CONTROLLER://:9093",
        controller_quorum_voters=",".join(f"{node}@kafka-{node}:9093" for node in range(3)),
        advertised_listeners="PLAINTEXT://:9092", controller_listener_names="CONTROLLER",
        listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        inter_broker_listener_name="PLAINTEXT", offsets_topic_replication_factor=3, transaction_state_log_min_isr=2)
    specs = [Spec(f"kafka-{node}", shared | {"KAFKA_CFG_NODE_ID": str(node)},
                  {"/bitnami/kafka": box.folder / f"bitnami-{node}"}, user="1001:0") for node in range(3)]
    survive(box, specs, "kafka-topics.sh --bootstrap-server localhost:9092 --list")


def testcontainers_java(box: Sandbox) -> None:
    """The library copies a start script into the running container, waits for a log line, and ends with SIGKILL."""
    own = single_node("localhost:9094", listeners="PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093, CONTROLLER://:9094",
                      listener_security_protocol_map="BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
                      inter_broker_listener_name="BROKER", log_flush_interval_messages=2**63 - 1,
                      log4j_root_loglevel="WARN")
    command = ["sh", "-c", "until [ -f /tmp/start.sh ]; do sleep 0.1; done; /tmp/start.sh"]
    for vendor in ("kafka", "confluent"):
        def copy_script(container: Container, vendor: str = vendor) -> None:
            listeners = f"PLAINTEXT://localhost:9092,BROKER://{container.id}:9093"
            script = f"#!/bin/bash\nexport KAFKA_ADVERTISED_LISTENERS={listeners}\n/etc/{vendor}/docker/run\n"
            written(container.root / "tmp/next.sh", script).rename(container.root / "tmp/start.sh")

        spec = Spec("tested", own, {"/var/lib/kafka/data": box.folder / f"tested-{vendor}"}, command=command)
        survive(box, [spec], "true", prepare=copy_script, stop=signal.SIGKILL)


def aspire(box: Sandbox) -> None:
    """Aspire sets only the listeners, and relies on the defaults of the image confluent-local."""
    own = variables(
        "KAFKA_", listeners="PLAINTEXT://localhost:29092,CONTROLLER://localhost:29093,PLAINTEXT_HOST://0.0.0.0:9092,"
        "PLAINTEXT_INTERNAL://0.0.0.0:9093", listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
        "PLAINTEXT_HOST:PLAINTEXT,PLAINTEXT_INTERNAL:PLAINTEXT", advertised_listeners="PLAINTEXT://localhost:29092,"
        "PLAINTEXT_HOST://localhost:9092,PLAINTEXT_INTERNAL://messaging:9093")
    spec = Spec("messaging", own, {"/var/lib/kafka/data": box.folder / "aspire"})
    log = survive(box, [spec], "true", "messaging:9093")
    require("controller.quorum.voters" not in log, f"the default voter isn't the node's own listener: {log}")


def kafka_go(box: Sandbox) -> None:
    own = variables(
        "KAFKA_CFG_", node_id=1, broker_id=1, process_roles="broker,controller", advertised_host_name="localhost",
        controller_listener_names="CONTROLLER", listeners="CONTROLLER://:9094,PLAIN://:9092,SASL://:9093",
        listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAIN:PLAINTEXT,SASL:SASL_PLAINTEXT",
        advertised_listeners="PLAIN://localhost:9092,SASL://localhost:9093", inter_broker_listener_name="PLAIN",
        sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", controller_quorum_voters="1@localhost:9094",
        allow_everyone_if_no_acl_found="true", super_users="User:one;User:two", message_max_bytes=20000000,
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        sasl_mechanism_inter_broker_protocol="SCRAM-SHA-512")
    own |= {"ALLOW_PLAINTEXT_LISTENER": "yes"} | variables(
        "KAFKA_", opts="-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf",
        client_users="one,two", client_passwords="first,second", client_sasl_mechanisms="SCRAM-SHA-512,PLAIN",
        inter_broker_user="two", inter_broker_password="second", jvm_opts="-XX:+UseG1GC")
    login = written(box.folder / "go.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
                    "sasl.username=one\nsasl.password=first\n")
    spec = Spec("go", own, {"/bitnami": box.folder / "go"}, {"/login": login}, ["/entrypoint.sh", "/run.sh"], "1001:0")
    survive(box, [spec], "/opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list",
            "localhost:9093", "/login")


def any_user(box: Sandbox) -> None:
    for number, path in enumerate(("/var/lib/quorate", "/var/lib/kafka", "/bitnami/kafka/data", "/tmp/kafka-logs")):
        spec = Spec("anyone", {}, {path: box.folder / f"anyone-{number}"}, user="54321:54321", read_only=True)
        survive(box, [spec], "nc -z localhost 9404")


def mounted_configuration(box: Sandbox) -> None:
    config = written(box.folder / "config/server.properties", "broker.rack=mounted\n")
    for number, (path, source) in enumerate((("/mnt/shared/config", config.parent),
                                             ("/bitnami/kafka/config/server.properties", config),
                                             ("/opt/bitnami/kafka/config/server.properties", config))):
        spec = Spec("configured", {}, {"/bitnami/kafka": box.folder / f"configured-{number}"}, {path: source})
        survive(box, [spec], "kafka-broker-api-versions --bootstrap-server localhost:9092 | grep -q mounted")


def existing_data_win(box: Sandbox) -> None:
    first = Spec("upgraded", {}, {"/var/lib/quorate": box.folder / "old"})
    survive(box, [first], "true")
    container = box.start(replace(first, volumes=first.volumes | {"/var/lib/kafka/data": box.folder / "unused"}))
    await_start(container, "kafka-topics --bootstrap-server localhost:9092 --describe --topic mail")
    container.remove()
    require("/var/lib/kafka/data is on a volume" in container.log(), "the node doesn't warn of the unused volume")


def kafkas_volume(box: Sandbox) -> None:
    volume = box.folder / "kafkas"
    written(volume / "data/meta.properties", "version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qk\n")
    written(volume / "data/__cluster_metadata-0/00000000000000000000.log", "")
    run("chmod", "-R", "a+w", volume)
    before = run("ls", "-lR", "--full-time", volume)
    container = box.start(Spec("moved", {}, {"/bitnami/kafka": volume}))
    wait_until("the node refuses Kafka's data", lambda: container.process.poll() is not None, 10)
    require(container.remove() == 1 and "quorate migrate" in container.log(), container.log())
    require(run("ls", "-lR", "--full-time", volume) == before, "the node has changed Kafka's volume")


def public_authorities(box: Sandbox) -> None:
    require((box.image / "etc/ssl/certs/ca-certificates.crt").exists(), "the image can't verify a public issuer")


CHECKS = (cp_all_in_one, opentelemetry_demo, bitnami_cluster, testcontainers_java, aspire, kafka_go, kafka_ui_sasl,
          any_user, mounted_configuration, existing_data_win, kafkas_volume, public_authorities)

if __name__ == "__main__":
    with sandbox(Path(sys.argv[1])) as shared_box:
        for check in [globals()[name] for name in sys.argv[2:]] or CHECKS:
            check(shared_box)
            print(f"{check.__name__} passed", flush=True)
