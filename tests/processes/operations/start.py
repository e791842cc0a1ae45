"""Tests the ways to start a node: quorate dev, containers' environment variables, sample files, and the systemd unit.

    start.py PROGRAM
"""

import os
import re
import shlex
import socket
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import yaml
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from nodes import TIMEOUT_S, Nodes, free_ports, require, wait_until

PACKAGING = Path(__file__).resolve().parents[3] / "cmake/packaging"
PROGRAM = sys.argv[1]
READY = r"\] ready after"  # without the bracket, this would also match the warning "not ready after"


@contextmanager
def running(log: Path, *arguments: object, **variables: str) -> Iterator[subprocess.Popen[bytes]]:
    """Runs the program while the context lasts. Then sends it SIGTERM, and requires exit code 0.

    The program gets `variables` in its environment, and inherits no KAFKA_* variables."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("KAFKA_")} | variables
    with log.open("wb") as output:
        if "JOURNAL_STREAM" in variables:
            environment["JOURNAL_STREAM"] = f"{log.stat().st_dev}:{log.stat().st_ino}"
        process = subprocess.Popen([PROGRAM, *map(str, arguments)], stdout=output, stderr=output, env=environment)
    try:
        yield process
        process.terminate()
        require(process.wait(TIMEOUT_S) == 0, f"{arguments} exited with {process.returncode}")
    except BaseException:
        print(log.read_text(), file=sys.stderr)
        raise
    finally:
        process.kill()
        process.wait()


def await_line(process: subprocess.Popen[bytes], log: Path, pattern: str) -> re.Match[str]:
    wait_until(f"{log} has '{pattern}'",
               lambda: bool(re.search(pattern, log.read_text())) or process.poll() is not None)
    match = re.search(pattern, log.read_text())
    if match is None:
        sys.exit(f"FAILED: the program exited before it printed '{pattern}'")
    return match


def refusal(*arguments: object, **variables: str) -> str:
    result = subprocess.run([PROGRAM, *map(str, arguments)], capture_output=True, text=True, timeout=TIMEOUT_S,
                            env=os.environ | variables, check=False)
    require(result.returncode == 1, f"{arguments} exited with {result.returncode}: {result.stderr}")
    return result.stderr


def write(servers: str, value: bytes) -> None:
    errors = []
    producer = Producer({"bootstrap.servers": servers, "linger.ms": 0, "topic.metadata.refresh.interval.ms": 100})
    producer.produce("mail", value, partition=0, on_delivery=lambda error, _: errors.append(error))
    require(producer.flush(TIMEOUT_S) == 0 and errors == [None], f"no record was written: {errors}")


def read_first(servers: str) -> bytes:
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "reader", "enable.auto.commit": False,
                         "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition("mail", 0, 0)])
    value = consumer.poll(TIMEOUT_S).value()
    consumer.close()
    return value


def advertised(server: str) -> set[str]:
    client = AdminClient({"bootstrap.servers": server})
    return {f"{broker.host}:{broker.port}" for broker in client.list_topics(timeout=TIMEOUT_S).brokers.values()}


def check_dev(folder: Path) -> None:
    log, temporary = folder / "dev.log", folder / "temporary"
    temporary.mkdir()
    [port] = free_ports(1)
    with running(log, "dev", "--port", port, TMPDIR=str(temporary)) as dev:
        page = await_line(dev, log, r"status page +(\S+)\n")[1]
        require(f"127.0.0.1:{port}\n" in log.read_text(), "dev doesn't print its address")
        write(f"127.0.0.1:{port}", b"hello")
        with urllib.request.urlopen(page, timeout=TIMEOUT_S) as response:
            require(b"<title>quorate" in response.read(), "there is no status page")
        require("--port" in refusal("dev", "--port", port, TMPDIR=str(temporary)),
                "the error for a port in use doesn't suggest --port")
    require(not list(temporary.iterdir()), "dev leaves its temporary data behind")
    require("WARN" not in log.read_text(), f"dev logs an unexpected warning: {log.read_text()}")

    for value in (b"first", b"second"):
        with running(log, "dev", "--nodes", 3, "--port", 0, "--dir", folder / "kept") as dev:
            servers = await_line(dev, log, r"bootstrap servers +(\S+)\n")[1]
            write(servers, value)
            require(read_first(servers) == b"first", "dev with --dir loses the first record")
    require("a cluster of 3 nodes" in refusal("dev", "--port", 0, "--dir", folder / "kept"),
            "a 3-node cluster was restarted without --nodes 3, and the error doesn't mention its 3 nodes")
    with running(log, "dev", "--secure", "--port", 0, "--dir", folder / "secured") as dev:
        await_line(dev, log, "kcat -F")
    require("Add --secure" in refusal("dev", "--port", 0, "--dir", folder / "secured"),
            "a secured cluster was restarted without --secure, and the error lacks the hint 'Add --secure'")


def check_dev_options(folder: Path) -> None:
    log = folder / "dev.log"
    overrides = [f"--override={each}" for each in ("num.partitions=4", "log.retention.ms=12345", "num.io.threads=2")]
    with running(log, "dev", "--port", 0, "--nodes", 2, "--host", "127.0.0.2", "--secure", *overrides) as dev:
        servers, login = await_line(dev, log, r"(?s)servers +(127.0.0.2:\S+).*--command-config +(\S+)\n").groups()
        topics = (PROGRAM, "topics", "--bootstrap-server", servers, "--command-config", login, "--topic", "mail")
        Nodes.run(*topics, "--create")
        described = Nodes.run(*topics, "--describe")
        require("PartitionCount: 4\tReplicationFactor: 2" in described and "retention.ms=12345" in described, described)
    require("'num.io.threads' has no effect" in log.read_text(), "dev doesn't warn of a key without effect")
    for override, problem in (("listeners=A://:1", "can't be overridden"), ("num.partitions=0", "must be"),
                              ("num.partitions", "isn't KEY=VALUE")):
        require(problem in refusal("dev", "--port", 0, "--override", override), f"dev doesn't explain {override}")
    require("without a port" in refusal("dev", "--port", 0, "--host", "127.0.0.1:9092"), "dev takes a port as its host")


def check_env_outside_the_image(folder: Path) -> None:
    log = folder / "env.log"
    [port, controller] = free_ports(2)
    variables = {"KAFKA_NODE_ID": "1", "KAFKA_PROCESS_ROLES": "broker,controller",
                 "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
                 "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}",
                 "KAFKA_CONTROLLER_QUORUM_VOTERS": f"1@127.0.0.1:{controller}"}
    with running(log, "server", "--env", KAFKA_LOG_DIRS=str(folder / "env"), **variables) as server:
        await_line(server, log, READY)
        with socket.socket() as elsewhere:
            require(elsewhere.connect_ex(("127.0.0.2", port)) != 0, "the node listens where it isn't advertised")
    require("log.dirs" in refusal("server", "--env", **variables), "the node doesn't demand a directory")


def check_chart_version(_folder: Path) -> None:
    chart = yaml.safe_load((PACKAGING / "helm/quorate/Chart.yaml").read_text())
    version = Nodes.run(PROGRAM, "--version").split()[-1]
    require(chart["version"] == chart["appVersion"] == version, f"Chart.yaml doesn't have the version {version}")


def check_compose(folder: Path) -> None:
    """Runs the services of compose.yaml as local processes. Each host name and port is mapped to a loopback port."""
    dockerfile = (PACKAGING / "Dockerfile").read_text()
    image = dict(word.split("=") for word in re.findall(r"^ENV (.*)", dockerfile, re.MULTILINE)[0].split())
    image["KAFKA_QUORATE_HTTP_LISTENER"] = ":9404"  # the default in the image, which must move to a free port
    command = yaml.safe_load(re.findall(r"^CMD (.*)", dockerfile, re.MULTILINE)[0])[1:]
    services = yaml.safe_load((PACKAGING / "compose.yaml").read_text())["services"]
    free = iter(free_ports(4 * len(services)))
    ports = {f"{name}:{port}": next(free) for name in services for port in (19092, 9092, 9093, 9404)}
    for name, service in services.items():
        for mapping in service["ports"]:
            _, outside, inside = mapping.split(":")
            ports[f"localhost:{outside}"] = ports[f"{name}:{inside}"]

    def on_loopback(name: str, value: str) -> str:
        def replace(address: re.Match[str]) -> str:
            host = "localhost" if address[1] == "localhost" else "127.0.0.1"
            return f"{host}:{ports[f'{address[1] or name}:{address[2]}']}"

        return re.sub(r"([a-z0-9-]*):(\d+)", replace, value)

    with ExitStack() as stack:
        processes = {}
        for name, service in services.items():
            variables = {key: on_loopback(name, value) for key, value in (image | service["environment"]).items()}
            variables["QUORATE_IMAGE_ROOT"] = str(folder / name)
            processes[name] = stack.enter_context(
                running(folder / f"{name}.log", *command, "--shutdown-timeout-ms", 0, **variables))
        for name, process in processes.items():
            await_line(process, folder / f"{name}.log", READY)
        for host, port in (("127.0.0.1", 19092), ("localhost", 9092)):
            wanted = {f"{host}:{ports[f'{name}:{port}']}" for name in services}
            wait_until(f"the brokers advertise {wanted}", lambda wanted=wanted: advertised(min(wanted)) == wanted)
        write(f"localhost:{ports['localhost:9092']}", b"hello")
        for name in services:
            log = (folder / f"{name}.log").read_text()
            require("warning" not in log, f"the configuration of {name} causes a warning")


def check_containers(folder: Path) -> None:
    """Runs one node with an internal and an external listener, like most compose files for Kafka."""
    inner, outer, controller, peer = free_ports(4)
    log = folder / "container.log"
    apache = {
        "KAFKA_NODE_ID": "1",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{inner},CONTROLLER://127.0.0.1:{controller},"
        f"PLAINTEXT_HOST://127.0.0.1:{outer}",
        "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://127.0.0.1:{inner},PLAINTEXT_HOST://localhost:{outer}",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": f"1@127.0.0.1:{controller}",
        "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
        "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
        "KAFKA_LOG_DIRS": str(folder / "container"),
    }
    noise = {"KAFKA_PORT": "tcp://10.0.0.1:9092", "KAFKA_SERVICE_HOST": "10.0.0.1", "KAFKA_HEAP_OPTS": "-Xmx1G"}
    with running(log, "server", "--env", CLUSTER_ID="shop", **apache, **noise) as node:
        await_line(node, log, f"(?s)cluster shop.*{READY}")
        require(advertised(f"127.0.0.1:{inner}") == {f"127.0.0.1:{inner}"}, "the inner listener has a wrong address")
        require(advertised(f"127.0.0.1:{outer}") == {f"localhost:{outer}"}, "the outer listener has a wrong address")
        require(not re.search("WARN|warning", log.read_text()), "the node logs a warning during a normal start")
        write(f"localhost:{outer}", b"first")
    bitnami = {name.replace("KAFKA_", "KAFKA_CFG_"): value for name, value in apache.items()}
    with running(log, "server", "--env", **bitnami) as node:
        await_line(node, log, f"(?s)cluster shop.*{READY}")
        require(read_first(f"localhost:{outer}") == b"first",
                "the first record is lost after a restart; the directory may have been formatted again")
    require("belong to cluster shop" in refusal("server", "--env", CLUSTER_ID="other", **apache),
            "the error for a changed CLUSTER_ID doesn't name the stored cluster id")
    require("Java classes" in refusal("server", "--env", KAFKA_AUTHORIZER_CLASS_NAME="A", **apache),
            "the error for a custom authorizer doesn't mention 'Java classes'")
    require("\n  KAFKA_PROCESS_ROLES=" in refusal("server", "--env", KAFKA_ZOOKEEPER_CONNECT="127.0.0.1:1"),
            "the error for a ZooKeeper configuration doesn't suggest process.roles")

    dynamic = apache | {"KAFKA_CONTROLLER_QUORUM_VOTERS": "", "KAFKA_LOG_DIRS": str(folder / "dynamic"),
                        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": f"127.0.0.1:{controller},127.0.0.1:{peer}"}
    require("first voters" in refusal("server", "--env", **dynamic),
            "a new controller was started without initial voters, and the error doesn't mention 'first voters'")
    voter = f"1@127.0.0.1:{controller}:{Nodes.run(PROGRAM, 'storage', 'random-uuid').strip()}"
    with running(log, "server", "--env", KAFKA_INITIAL_CONTROLLERS=voter, **dynamic) as node:
        await_line(node, log, READY)


def check_replaced_password(folder: Path) -> None:
    """The directory has a SCRAM credential for the controllers' PLAIN user, as if release 0.3 had formatted it."""
    log, config, client = folder / "bitnami.log", folder / "bitnami.properties", folder / "client.properties"
    outer, inner, controller = (f"127.0.0.1:{port}" for port in free_ports(3))
    keys = {"node.id": "1", "process.roles": "broker,controller", "controller.quorum.voters": f"1@{controller}",
            "listeners": f"CLIENT://{outer},PLAINTEXT://{inner},CONTROLLER://{controller}",
            "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "controller.listener.names": "CONTROLLER", "sasl.mechanism.controller.protocol": "PLAIN",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "log.dirs": str(folder / "bitnami")}
    config.write_text("".join(f"{key}={value}\n" for key, value in keys.items()))
    Nodes.run(PROGRAM, "storage", "format", "-c", config, "-t", "shop",
              *(f"--add-scram=SCRAM-SHA-512=[name={name},password=first]" for name in ("app", "quorum")))

    def logs_in(name: str) -> bool:
        client.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
                          f"sasl.username={name}\nsasl.password=first\n")
        command = [PROGRAM, "topics", "--list", "--bootstrap-server", outer, "--command-config", str(client)]
        return subprocess.run(command, capture_output=True, timeout=TIMEOUT_S, check=False).returncode == 0

    with running(log, "server", "--env", config, KAFKA_CLIENT_USERS="app", KAFKA_CLIENT_PASSWORDS="first",
                 KAFKA_CONTROLLER_USER="quorum", KAFKA_CONTROLLER_PASSWORD="second") as node:
        await_line(node, log, READY)
        require(logs_in("app"), "a client's user can't log in with SCRAM")
        require(not logs_in("quorum"), "the controllers' replaced password logs in with SCRAM")


def check_samples(folder: Path) -> None:
    for sample in (PACKAGING / "config").iterdir():
        copy = folder / sample.name
        copy.write_text(sample.read_text().replace("/var/lib/quorate", str(folder / sample.stem)))
        flags = ["--standalone"] if "--standalone" in sample.read_text() else []
        result = subprocess.run([PROGRAM, "storage", "format", "-c", copy, "-t", "sample", *flags], capture_output=True,
                                text=True, check=False)
        require(result.returncode == 0 and not result.stderr, f"{sample.name}: {result.stderr}")


def check_unit(folder: Path) -> None:
    """Runs the systemd unit's ExecStart command. A socket receives the notifications that are meant for systemd.

    Run check_samples first: it writes server.properties and formats the data directory."""
    config, log = folder / "server.properties", folder / "unit.log"
    broker, controller = free_ports(2)
    config.write_text(config.read_text().replace(":9092", f":{broker}").replace(":9093", f":{controller}"))
    line = re.findall(r"^ExecStart=(.*)", (PACKAGING / "quorate.service").read_text(), re.MULTILINE)[0]
    command = shlex.split(line.replace("/etc/quorate", str(folder)))[1:]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(folder / "notify"))
        systemd.settimeout(TIMEOUT_S)

        def await_message(wanted: bytes) -> None:
            while wanted not in systemd.recv(4096).split(b"\n"):
                pass

        with running(log, *command, NOTIFY_SOCKET=str(folder / "notify"), WATCHDOG_USEC="300000", JOURNAL_STREAM="",
                     KAFKA_NUM_PARTITIONS="5", KAFKA_OPTS="-Dx") as node:
            await_message(b"READY=1")
            require("] ready after" in log.read_text(), "the node sends READY=1 too early, before it is ready")
            configs = Nodes.run(PROGRAM, "configs", "--bootstrap-server", f"127.0.0.1:{broker}", "--describe", "--all",
                                "--entity-type", "brokers", "--entity-name", "1")
            require("registration.timeout.ms=2147483647" in configs, "the node gives up sooner than its unit")
            await_message(b"WATCHDOG=1")
            await_message(b"WATCHDOG=1")
            node.terminate()
            await_message(b"STOPPING=1")
            node.wait(TIMEOUT_S)
    first, *rest = log.read_text().splitlines()
    require(first == "warning: without --env these variables are ignored: KAFKA_NUM_PARTITIONS.", first)
    require(all(each.startswith("<6>INFO [") for each in rest), f"a log line lacks the prefix '<6>INFO [': {rest}")
    require("systemd" in refusal("server", "-daemon", config), "the error for -daemon doesn't suggest systemd")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="quorate-start-") as directory:
        for check in (check_dev, check_dev_options, check_env_outside_the_image, check_chart_version, check_compose,
                      check_containers, check_replaced_password, check_samples, check_unit):
            check(Path(directory))
            print(f"{check.__name__} passed")
