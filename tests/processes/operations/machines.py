"""Runs nodes on separate machines: each has its own network namespace, host name and /etc/hosts.

    machines.py PROGRAM [CASE…]
"""

import itertools
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from containers import QUICK
from nodes import IDS, Nodes, require, three_nodes, wait_until
from sole_node import run_cases
from start import PROGRAM, READY, await_line, refusal, running, write

SKIPPED = 77
HOSTS = {node: f"10.250.0.{node}" for node in IDS}
TOPICS = itertools.count()
SPARE = 4
MACHINES = HOSTS | {SPARE: "10.250.0.4"}
NAMED = [f"machine-{node}:9093" for node in IDS]
LISTED = [f"{host}:9093" for host in HOSTS.values()]


class Machines(Nodes):
    """The file is a usual one of Kafka's: voters by IP address, and only the broker's listener advertised."""

    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, QUICK | settings)
        self.servers = ",".join(f"{host}:9092" for host in HOSTS.values())
        self.names = {node: f"machine-{node}" for node in IDS}
        self.known = ""  # the lines that all /etc/hosts share; without them, each machine knows only itself
        self.places = {node: node for node in IDS}  # each node's machine

    def config(self, node: int) -> dict[str, object]:
        return super().config(node) | {
            "controller.quorum.voters": ",".join(f"{voter}@{host}:9093" for voter, host in HOSTS.items()),
            "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
            "advertised.listeners": f"PLAINTEXT://{MACHINES[self.places[node]]}:9092"} | self.settings[node]

    def on(self, node: int) -> list[str]:
        hosts = self.folder / f"hosts-{node}"
        hosts.write_text(f"127.0.0.1 localhost\n{self.known or f'127.0.1.1 {self.names[node]}'}\n")
        return ["nsenter", f"--net=/run/netns/m{self.places[node]}", "unshare", "--mount", "--uts", "sh", "-ec",
                f'hostname {self.names[node]}; mount --bind {hosts} /etc/hosts; exec "$@"', "sh"]

    def command(self, node: int) -> list[str]:
        return self.on(node) + super().command(node)

    def await_voters(self, addresses: list[str]) -> None:
        self.wait_until_ready()
        wait_until(f"the voters are at {addresses}",
                   lambda: re.findall(r'CONTROLLER://([^"]+)', self.quorum_status()["CurrentVoters"]) == addresses)

    def share_names(self) -> None:
        self.known = "\n".join(f"{MACHINES[place]} {self.names[node]}" for node, place in self.places.items())

    def store_names(self) -> None:
        """Leaves stopped nodes whose voter set has their host names, as release 0.5 stored them."""
        self.share_names()
        for node in IDS:
            broker = self.config(node)["advertised.listeners"]
            self.settings[node]["advertised.listeners"] = f"{broker},CONTROLLER://{self.names[node]}:9093"
        self.format(*IDS)
        self.start(*IDS)
        self.await_voters(NAMED)
        self.tool("health", "--wait", 100)
        self.kill(*IDS)
        for node in IDS:
            del self.settings[node]["advertised.listeners"]

    def found_dynamically(self) -> None:
        for node in IDS:
            self.settings[node] |= {"controller.quorum.voters": "",
                                    "controller.quorum.bootstrap.servers": ",".join(LISTED[:2])}
        self.format_options = ["--initial-controllers", ",".join(
            f"{node}@{host}:9093:{self.run(PROGRAM, 'storage', 'random-uuid').strip()}"
            for node, host in HOSTS.items())]
        self.format(*IDS)
        self.start(*IDS)
        self.await_voters(LISTED)

    def serves_as_leader(self, leader: int) -> bool:
        """A transfer also succeeds if the others can't reach that node, and elect one of themselves."""
        self.tool("health", "--wait", 100)
        self.tool("metadata-quorum", "transfer-leadership", "--to", leader)
        for place in self.places.values():
            self.run(PROGRAM, "topics", "--bootstrap-server", f"{MACHINES[place]}:9092", "--create", "--topic",
                     f"topic-{next(TOPICS)}", "--replication-factor", 3)
        return self.leader() == leader

    def let_each_lead(self, addresses: list[str] = LISTED) -> None:
        self.await_voters(addresses)
        for leader in IDS:
            require(any(self.serves_as_leader(leader) for _ in range(3)), f"node {leader} can't lead")
            self.await_voters(addresses)


def static_voters() -> None:
    with three_nodes(PROGRAM, {}, Machines) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.let_each_lead()
        nodes.tool("metadata-quorum", "remove-controller", "--controller-id", 1, "--controller-directory-id",
                   nodes.directory_id(1))
        nodes.run(*nodes.on(1), PROGRAM, "metadata-quorum", "--bootstrap-server", nodes.servers, "--command-config",
                  nodes.write_config(1), "add-controller")
        nodes.await_voters(LISTED)


def initial_controllers_on_clones() -> None:
    with three_nodes(PROGRAM, {"listeners": "PLAINTEXT://:9092,CONTROLLER://0.0.0.0:9093"}, Machines) as nodes:
        nodes.names = dict.fromkeys(IDS, "debian")
        nodes.found_dynamically()
        nodes.let_each_lead()


def founder_loses_disk() -> None:
    with three_nodes(PROGRAM, {"controller.quorum.auto.join.enable": "true"}, Machines) as nodes:
        nodes.found_dynamically()
        nodes.wipe(2)
        nodes.format_options = ["--no-initial-controllers"]
        nodes.format(2)
        nodes.start(2)
        wait_until("the new disk votes", lambda: nodes.votes(2))
        nodes.await_voters(LISTED)


def founder_moves() -> None:
    with three_nodes(PROGRAM, {}, Machines) as nodes:
        nodes.known = f"{MACHINES[SPARE]} machine-3"
        nodes.found_dynamically()
        nodes.settings[3]["listeners"] = "PLAINTEXT://:9092,CONTROLLER://:9095"
        for place, host in ((3, HOSTS[3]), (SPARE, "machine-3")):
            nodes.stop(3)
            nodes.places[3] = place
            nodes.start(3)
            nodes.await_voters([*LISTED[:2], f"{host}:9095"])


def stored_names_unknown() -> None:
    """No other machine resolves what a controller advertises, so each calls the address in its own file."""
    with three_nodes(PROGRAM, {}, Machines) as nodes:
        nodes.store_names()
        nodes.known = ""
        nodes.start(*IDS)
        nodes.let_each_lead(NAMED)
        require(not nodes.any_log_has(" peer=-"), "a log has a negative id")


def broker_on_other_network() -> None:
    """The broker has no route to the address that the controller lists and advertises."""
    with three_nodes(PROGRAM, {"controller.quorum.voters": "1@10.251.0.1:9093"}, Machines) as nodes:
        nodes.run(*nodes.on(1), "ip", "address", "replace", "10.251.0.1/32", "dev", "lo")
        nodes.share_names()
        for node in (2, 3):
            nodes.settings[node] |= {"process.roles": "broker", "listeners": "PLAINTEXT://:9092"}
        nodes.settings[2] |= {"controller.quorum.voters": f"1@{NAMED[0]}"}
        nodes.settings[3] |= {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": NAMED[0]}
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.await_voters(["10.251.0.1:9093"])
        require(nodes.serves_as_leader(1), "the controller doesn't lead")


def outdated_entry() -> None:
    """The stored names stay, whether or not a node's entry leads to its machine."""
    with three_nodes(PROGRAM, {}, Machines) as nodes:
        nodes.store_names()
        nodes.places[3] = SPARE
        nodes.share_names()
        nodes.start(*IDS)
        nodes.let_each_lead(NAMED)


def certificates_for_names() -> None:
    """Each node lists its own address, but only the first one's is in the certificate."""
    with three_nodes(PROGRAM, {}, Machines) as nodes:
        nodes.share_names()
        key, certificate = nodes.folder / "key.pem", nodes.folder / "certificate.pem"
        nodes.run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=node", "-addext",
                  f"subjectAltName=IP:{HOSTS[1]},DNS:machine-1,DNS:machine-2,DNS:machine-3",
                  "-keyout", key, "-out", certificate)
        key.write_text(key.read_text() + certificate.read_text())
        for node in IDS:
            nodes.settings[node] |= {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
                                     "ssl.keystore.type": "PEM", "ssl.keystore.location": key,
                                     "ssl.truststore.type": "PEM", "ssl.truststore.location": certificate}
            nodes.settings[node]["controller.quorum.voters"] = ",".join(
                f"{voter}@{(LISTED if voter in (1, node) else NAMED)[voter - 1]}" for voter in IDS)
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.let_each_lead([LISTED[0], *NAMED[1:]])


def names_that_stay() -> None:
    """Brokers keep their short names. So does a controller whose own entry is of no use to other machines."""
    with three_nodes(PROGRAM, {"advertised.listeners": "PLAINTEXT://:9092"}, Machines) as nodes:
        nodes.known = f"{HOSTS[1]} machine-1.example machine-1\n{HOSTS[2]} machine-2\n{HOSTS[3]} machine-3"
        nodes.settings[1]["controller.quorum.voters"] = "1@localhost:9093"
        for node in (2, 3):
            nodes.settings[node] |= {"process.roles": "broker", "listeners": "PLAINTEXT://:9092",
                                     "controller.quorum.voters": f"1@{LISTED[0]}"}
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        brokers = nodes.run(*nodes.on(2), PROGRAM, "broker-api-versions", "--bootstrap-server", nodes.servers)
        require("machine-1:9092" in brokers, brokers)
        require("advertised=machine-1 canonical=machine-1.example" in nodes.log(1), "the canonical name isn't logged")
        require("canonical" not in nodes.log(2), "an equal name is logged")


def only_listener_variables() -> None:
    """The image's controller listener has a fixed port, which is free only in this namespace."""
    with tempfile.TemporaryDirectory() as folder:
        log, listeners = Path(folder) / "log", "INNER://127.0.0.1:9093,OUTER://127.0.0.1:9092"
        variables = {"QUORATE_IMAGE_ROOT": folder, "KAFKA_LISTENERS": listeners,
                     "KAFKA_ADVERTISED_LISTENERS": listeners, "KAFKA_INTER_BROKER_LISTENER_NAME": "INNER",
                     "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INNER:PLAINTEXT,OUTER:PLAINTEXT"}
        with running(log, "server", "--env", **variables) as node:
            await_line(node, log, f"(?s)CONTROLLER://localhost:9094.*{READY}")
            write("127.0.0.1:9092", b"hello")
        for more, remedy in (({"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INNER:SSL,OUTER:SASL_SSL"}, "are secured"),
                             ({"KAFKA_CONTROLLER_QUORUM_VOTERS": f"2@{LISTED[1]}"}, "set KAFKA_PROCESS_ROLES")):
            require(remedy in refusal("server", "--env", **variables | more), f"{more} isn't explained")


def variables_outside_the_image() -> None:
    """The default ports are free only in this namespace."""
    def listening() -> set[str]:
        return {line.split()[3].rpartition(":")[0] for line in Nodes.run("ss", "-Hltn").splitlines()}

    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder) / "log"
        with running(log, "server", "--env", KAFKA_LOG_DIRS=f"{folder}/data") as node:
            await_line(node, log, READY)
            require(listening() <= {"127.0.0.1", "[::1]"}, f"the node listens at {listening()}")
            write("localhost:9092", b"hello")
        require("log.dirs" in refusal("server", "--env"), "the node chooses a directory by itself")
        with running(log, "server", "--env", QUORATE_IMAGE_ROOT=folder) as node:
            await_line(node, log, READY)
            require(bool(listening() & {"*", "0.0.0.0", "[::]"}), f"the image listens only at {listening()}")


def make_network() -> None:
    script = ["mount -t tmpfs tmpfs /run", "ip link set lo up",
              "ip link add lan up address 02:00:00:00:00:01 type bridge",
              "ip address add 10.250.0.254/24 dev lan",
              "echo 'hosts: files' >/run/nsswitch.conf", "mount --bind /run/nsswitch.conf /etc/nsswitch.conf"]
    for node, host in MACHINES.items():
        inside = f"nsenter --net=/run/netns/m{node} ip"
        script += [f"ip netns add m{node}", f"ip link add v{node} up master lan type veth peer eth0 netns m{node}",
                   f"{inside} address add {host}/24 dev eth0", f"{inside} link set eth0 up", f"{inside} link set lo up"]
    Nodes.run("sh", "-ec", "\n".join(script))


if __name__ == "__main__":
    if "QUORATE_OWN_NETWORK" not in os.environ:
        private = ["unshare", "-nm" if os.geteuid() == 0 else "-rnm", "env", "QUORATE_OWN_NETWORK=1"]
        if subprocess.call([*private, "true"]) != 0:
            sys.exit(SKIPPED)
        os.execvp(private[0], [*private, sys.executable, "-B", *sys.argv])
    make_network()
    run_cases(static_voters, initial_controllers_on_clones, founder_loses_disk, founder_moves, stored_names_unknown,
              broker_on_other_network, outdated_entry, certificates_for_names, names_that_stay,
              only_listener_variables, variables_outside_the_image)
