"""Tests how a node in the image finds its volume and its mounted configuration. A folder stands for the image's root.

    mounts.py PROGRAM

tests/install/image.py tests the same with real mounts.
"""

import re
import ssl
import tempfile
from pathlib import Path

from nodes import TIMEOUT_S, Nodes, free_ports, require, wait_until
from start import PROGRAM, await_line, refusal, running

STARTED = "Transitioning from RECOVERY to RUNNING"


class Image:
    def __init__(self, root: Path, *mount_points: str) -> None:
        self.root = root
        self.mount(*mount_points)
        self.broker, controller, self.http = free_ports(3)
        self.variables = {
            "QUORATE_IMAGE_ROOT": str(root), "KAFKA_QUORATE_HTTP_LISTENER": f"127.0.0.1:{self.http}",
            "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{self.broker},CONTROLLER://127.0.0.1:{controller}",
            "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://127.0.0.1:{self.broker}"}

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def mount(self, *points: str) -> None:
        self.write("proc/self/mountinfo", "".join(f"2 1 8:1 / {point} rw - ext4 /dev/sda1 rw\n"
                                                  for point in ("/", "/tmp", "/var/lib/quorate", *points)))

    def start(self, data: str, warning: str = "", **more: str) -> None:
        """Requires that the node keeps its data in `data`, and warns of nothing but `warning`."""
        log = self.root / "log"
        with running(log, "server", "--env", **self.variables | more) as node:
            await_line(node, log, STARTED)
        require(re.search(f"data in (.* )?{self.root / data}[\n,]", log.read_text()) is not None,
                f"the data aren't in {data}: {log.read_text()}")
        warnings = re.findall("^warning.*|WARN.*", log.read_text(), re.MULTILINE)
        require([warning in each for each in warnings] == [True] * bool(warning), f"the warnings are {warnings}")


def check_volumes(folder: Path) -> None:
    Image(folder / "a", "/var/lib/kafka/data").start("var/lib/kafka/data")
    Image(folder / "b", "/bitnami/kafka").start("bitnami/kafka/data")
    image = Image(folder / "c", "/bitnami/kafka/config")
    image.start("var/lib/quorate")
    image.mount("/var/lib/kafka")
    image.start("var/lib/quorate", "/var/lib/kafka/data is on a volume")
    image.start("var/lib/kafka/own", KAFKA_LOG_DIRS=str(image.root / "var/lib/kafka/own"))
    Image(folder / "rootfs").start("data", "isn't on a volume", KAFKA_LOG_DIRS=str(folder / "rootfs/data"))
    Image(folder / "empty", "/bitnami").start("bitnami/kafka/data", KAFKA_LOG_DIRS="")
    image = Image(folder / "memory")
    image.write("proc/self/mountinfo", "2 1 8:1 / /var/lib rw - ext4 /dev/sda1 rw\n"
                                       "3 2 0:9 / /var/lib/quorate rw shared:1 - tmpfs tmpfs rw\n")
    image.start("var/lib/quorate", "is in memory")


def check_data_nearby(folder: Path) -> None:
    """A volume that is mounted a level higher or lower doesn't become an empty cluster."""
    for number, data in enumerate(("var/lib/quorate/data", "var/lib/kafka", "var/lib/kafka/data/one", "bitnami/data")):
        image = Image(folder / f"nearby-{number}", "/var/lib/kafka")
        image.write(f"{data}/meta.properties", "version=1\n")
        require(f"{image.root / data} has a node's data" in refusal("server", "--env", **image.variables), data)


def check_metadata_directory(folder: Path) -> None:
    """A directory that is only for the metadata never takes the partitions' place."""
    image = Image(folder / "apart", "/var/lib/kafka/data")
    metadata = {"KAFKA_METADATA_LOG_DIR": str(image.root / "var/lib/quorate")}
    for _ in range(2):
        image.start("var/lib/kafka/data", **metadata)
        require(not list(image.root.glob("var/lib/quorate/quorate-journal.*")), "the partitions have moved")
    image = Image(folder / "together")
    metadata = {"KAFKA_METADATA_LOG_DIR": str(image.root / "var/lib/quorate")}
    image.start("var/lib/quorate", **metadata)
    image.mount("/var/lib/kafka/data")
    image.start("var/lib/quorate", "/var/lib/kafka/data is on a volume", **metadata)


def check_ignored_settings(folder: Path) -> None:
    """A setting may restrict access, so none is dropped in silence."""
    image = Image(folder / "ignored")
    image.start("var/lib/quorate", "upper case", kafka_ssl_client_auth="required")
    image.start("var/lib/quorate", "KAFKA_NUM_PARTITIONS is ignored", KAFKA_NUM_PARTITIONS="2",
                KAFKA_CFG_NUM_PARTITIONS="3")
    for path in ("mnt/shared/config", "bitnami/kafka/config"):
        image.write(f"{path}/server.properties", "num.partitions=2\n")
    require("two configurations" in refusal("server", "--env", **image.variables), "a configuration is dropped")
    (image.root / "mnt/shared/config/server.properties").unlink()
    link = image.root / "bitnami/kafka/config/server.properties"
    for target in ("absent", link.name):  # a loop fails like a folder without permission
        link.unlink()
        link.symlink_to(target)
        require(str(link) in refusal("server", "--env", **image.variables), f"a link to {target} is skipped")


def check_configuration(folder: Path) -> None:
    for name, path in (("d", "mnt/shared/config"), ("e", "bitnami/kafka/config")):
        image = Image(folder / name, "/chosen")
        image.write(f"{path}/server.properties", f"\ufefflog.dirs = {image.root}/chosen\r\n")
        image.start("chosen")
    image.write(f"{path}/server.properties", "num.partitions=1\nnum.partitions.typo\nlog.retention.ms=never\n")
    require("server.properties:3" in refusal("server", "--env", **image.variables), "an error doesn't name its line")
    image.write(f"{path}/server.properties", "")
    image.start("var/lib/quorate")
    image.write(f"{path}/server.properties", f"log.dirs={image.root}/later\n")
    image.start("var/lib/quorate", "the configured directories stay unused")


def check_unread_configuration(folder: Path) -> None:
    """A file at another image's path may ask for logins, so the node doesn't start without it."""
    folders = ("opt/kafka/config", "opt/kafka/config/kraft", "etc/kafka", "bitnami/kafka/config/kraft", "etc/quorate")
    for number, path in enumerate((*(f"{each}/server.properties" for each in folders), "etc/kafka/kafka.properties")):
        image = Image(folder / f"unread-{number}", f"/{path}")
        image.write(path, "sasl.enabled.mechanisms=PLAIN\n")
        require(path in refusal("server", "--env", **image.variables), f"{path} isn't named")
        image.write("mnt/shared/config/server.properties", "num.partitions=2\n")
        require(path in refusal("server", "--env", **image.variables), f"another file hides {path}")
    image = Image(folder / "samples")
    for path in ("etc/quorate/server", "mnt/shared/config/server", "mnt/shared/config/broker", "etc/kafka/client"):
        image.write(f"{path}.properties", f"# {path}\n")
    image.write("mnt/shared/config/broker.properties", "listener.security.protocol.map=SSL:SSL,SASL_SSL:SASL_SSL\n")
    image.start("var/lib/quorate", "broker.properties")
    for line in ("sasl.enabled.mechanisms=PLAIN", "listeners=SSL://:9092"):
        image.write("mnt/shared/config/kraft/server.properties", line)
        require("kraft/server" in refusal("server", "--env", **image.variables), f"an open sample hides {line}")


def check_kafkas_data(folder: Path) -> None:
    image = Image(folder / "f", "/var/lib/kafka/data")
    image.write("var/lib/kafka/data/meta.properties", "version=0\nbroker.id=1\n")
    image.write("var/lib/kafka/data/recovery-point-offset-checkpoint", "0\n0\n")
    before = sorted(image.root.rglob("*"))
    for more in ({}, {"KAFKA_LOG_DIRS": f"{image.root}/new,{image.root}/var/lib/kafka/data"}):
        require("quorate migrate" in refusal("server", "--env", **image.variables | more), "Kafka's data aren't named")
        require(sorted(image.root.rglob("*")) == before, "the node has written beside Kafka's data")


def check_other_commands(folder: Path) -> None:
    """Commands find the stopped node's volume as the server does."""
    image = Image(folder / "commands", "/bitnami")
    image.write("mnt/shared/config/server.properties", "node.id=7\n")
    storage = ("env", *(f"{name}={value}" for name, value in image.variables.items()), PROGRAM, "storage")
    Nodes.run(*storage, "format", "--env", "-t", "shop")
    image.start("bitnami/kafka/data")
    require("cluster.id=shop" in Nodes.run(*storage, "info", "--env"), "info finds another directory")
    (image.root / "kafka").mkdir()
    for command in ("import-partition", "export-partition"):
        error = refusal("storage", command, image.root / "kafka", "--env", "--topic=absent", "--partition=0",
                        **image.variables)
        require("absent" in error, error)
    error = refusal("storage", "import-log-dirs", image.root / "none", "--env", **image.variables)
    require("quorate migrate" in error or str(image.root / "none") in error, error)
    require("Node 7 is the only voter" in Nodes.run(*storage, "recover-quorum", "--env", "--execute"), "no recovery")
    require("--config is required" in refusal("storage", "recover-quorum"), "a recovery needs no configuration")


def check_sole_voter_on_any_address(folder: Path) -> None:
    image = Image(folder / "g")
    port = image.variables["KAFKA_LISTENERS"].rpartition(":")[2]
    log = image.root / "log"
    with running(log, "server", "--env", KAFKA_CONTROLLER_QUORUM_VOTERS=f"1@0.0.0.0:{port}",
                 KAFKA_LOG4J_ROOT_LOGLEVEL="ERROR", **image.variables) as node:
        await_line(node, log, STARTED)


def check_tls_secret(folder: Path) -> None:
    """The key and the certificate are separate files, which Kubernetes replaces by retargeting a link."""
    image = Image(folder / "h")
    for version in ("old", "new"):
        (image.root / version).mkdir()
        Nodes.run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=node",
                  "-keyout", image.root / version / "tls.key", "-out", image.root / version / "tls.crt")
    secret, log = image.root / "secret", image.root / "log"
    secret.symlink_to("old")

    def serves(version: str) -> bool:
        served = ssl.get_server_certificate(("127.0.0.1", image.http), timeout=TIMEOUT_S)
        return served == (image.root / version / "tls.crt").read_text()

    image.variables |= {"KAFKA_QUORATE_HTTP_LISTENER": f"https://127.0.0.1:{image.http}",
                        "KAFKA_SSL_KEY_LOCATION": f"{secret}/tls.key",
                        "KAFKA_SSL_CERTIFICATE_LOCATION": f"{secret}/tls.crt"}
    with running(log, "server", "--env", **image.variables) as node:
        await_line(node, log, STARTED)
        require(serves("old"), "the node doesn't serve the secret's certificate")
        (image.root / "next").symlink_to("new")
        (image.root / "next").replace(secret)
        wait_until("the node serves the new certificate", lambda: serves("new"))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="quorate-mounts-") as directory:
        for check in (check_volumes, check_data_nearby, check_metadata_directory, check_ignored_settings,
                      check_configuration, check_unread_configuration, check_kafkas_data, check_other_commands,
                      check_sole_voter_on_any_address, check_tls_secret):
            check(Path(directory))
            print(f"{check.__name__} passed")
