"""Runs the programs of examples/tickets as three processes each, as the README and the manual show them.

    tickets.py QUORATE TICKETS TICKET_SERVICE PROTO_DIRECTORY
"""

import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

ROOT = Path(__file__).resolve().parents[3]
EXAMPLE = ROOT / "examples/tickets"


class Members(Nodes):
    def address(self, node: int) -> str:
        return f"127.0.0.1:{self.controller_ports[node]}"

    def command(self, node: int) -> list[str]:
        members = ",".join(f"{each}@{self.address(each)}" for each in IDS)
        return [self.programs[node], members, str(node), str(self.data(node))]

    def tickets(self) -> list[int]:
        self.require_running()
        return sorted(int(number) for node in IDS for number in re.findall(r"has ticket (\d+)", self.log(node)))


class Service(Members):
    def command(self, node: int) -> list[str]:
        return [*super().command(node), f"127.0.0.1:{self.broker_ports[node]}", f"{self.folder}/{node}.pem",
                f"{self.folder}/ca.crt"]

    def certify(self, name: object, subject: str, hosts: str = "IP:127.0.0.1") -> None:
        path = f"{self.folder}/{name}"
        signer = [] if name == "ca" else ["-CA", f"{self.folder}/ca.crt", "-CAkey", f"{self.folder}/ca.key",
                                          "-addext", "basicConstraints=CA:FALSE"]
        self.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                 f"/CN={subject}", "-addext", f"subjectAltName={hosts}", "-keyout", f"{path}.key", "-out",
                 f"{path}.crt", *signer)
        Path(f"{path}.new").write_text(Path(f"{path}.crt").read_text() + Path(f"{path}.key").read_text())
        Path(f"{path}.new").replace(f"{path}.pem")
        Path(f"{path}.properties").write_text(
            f"security.protocol=SSL\nssl.keystore.location={path}.pem\nssl.truststore.location={self.folder}/ca.crt\n")

    def get(self, node: int, path: str) -> str:
        """Returns the status code and the body."""
        self.require_running()
        try:
            with closing(http.client.HTTPConnection("127.0.0.1", self.broker_ports[node], timeout=10)) as connection:
                connection.request("GET", path)
                response = connection.getresponse()
                return f"{response.status} {response.read().decode()}"
        except OSError as error:
            return str(error)

    def await_page(self, node: int, path: str, pattern: str) -> None:
        wait_until(f"{path} of {node} matches '{pattern}'", lambda: bool(re.match(pattern, self.get(node, path), re.S)))

    def quorate(self, *arguments: str) -> str:
        """Returns the exit code and the output."""
        result = subprocess.run([self.program, *arguments], capture_output=True, text=True, timeout=TIMEOUT_S,
                                check=False)
        return f"{result.returncode} {result.stdout}{result.stderr}"

    def admin(self, user: str, node: int, *arguments: str) -> str:
        return self.quorate("metadata-quorum", "--bootstrap-controller", self.address(node), "--command-config",
                            f"{self.folder}/{user}.properties", *arguments)

    def health(self, *arguments: str) -> str:
        return self.quorate("health", "--url", self.servers, *arguments)

    def leader(self) -> int:
        """Also waits until all members are well."""
        while True:
            expect(self.health("--wait", "100"), "0 The cluster is healthy")
            if (leader := int(json.loads(self.get(1, "/status.json")[4:])["leader"])) in IDS:
                return leader


def expect(text: str, pattern: str) -> None:
    require(bool(re.match(pattern, text, re.S)), f"expected '{pattern}', but got '{text}'")


def check_texts() -> None:
    program = (EXAMPLE / "tickets.cc").read_text().partition("\n")[2]
    require(program in (ROOT / "README.md").read_text(), "the README lacks a part of its program")
    beside_machine = (EXAMPLE / "ticket_service.cc").read_text().partition("\n};\n")[2]
    require(0 < len(beside_machine.splitlines()) <= 30, "the service has more than 30 lines")
    shown = (ROOT / "docs/manual/running-a-service.md").read_text().split("```python\n")[1].partition("```")[0]
    require(shown in (EXAMPLE / "client.py").read_text(), "the manual shows another Python client")


def check_readme(members: Members, quorate: str) -> None:
    needed = members.run("ldd", members.program)
    require(not re.search("grpc|sqlite|rocksdb|jansson|curl", needed), f"OpenTcp needs too many libraries: {needed}")
    members.start(1, 2)
    wait_until("a member says whom it waits for", lambda: f"no answer from {members.address(3)}" in members.log(1), 50)
    members.start(3)
    wait_until("each member has a ticket of its own", lambda: members.tickets() == [1, 2, 3])
    listed = subprocess.run([quorate, "member", "list", "--bootstrap-server", members.address(1)], capture_output=True,
                            text=True, timeout=TIMEOUT_S, check=False)
    expect(listed.stderr, "error: .*sets the option admin")
    members.kill(*IDS)
    members.start(1, 3)
    wait_until("two restarted members have the next tickets", lambda: members.tickets() == [1, 2, 3, 4, 5])


def check_commands(service: Service) -> None:
    follower = service.leader() % 3 + 1
    service.await_page(follower, "/metrics", "200 .*quorate_quorum_voters 3.*quorate_node_ready 1")
    expect(service.get(follower, "/"), "200 <!doctype html>.*</style>")
    expect(service.get(follower, "/health"), "404 The paths are")
    expect(service.admin("alice", follower, "describe", "--status"), "0 .*LeaderId")
    for command in ("transfer-leadership", "compare"):
        expect(service.admin("alice", follower, command), "1 .*may not")
    wait_until("the replicas are found equal", lambda: service.admin("operator", follower, "compare").startswith("0 "))
    wait_until("the operator moves the leadership", lambda: service.admin(
        "operator", follower, "transfer-leadership", "--to", str(follower)).startswith("0 "))


def check_python_client(service: Service, protos: str) -> None:
    service.run("protoc", f"-I{protos}", f"--python_out={service.folder}", f"--grpc_out={service.folder}",
                f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}", "quorate/v1/proposals.proto")
    command = [sys.executable, str(EXAMPLE / "client.py"), ",".join(map(service.address, IDS)),
               f"{service.folder}/alice.pem", f"{service.folder}/ca.crt"]
    client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1,
                              env=os.environ | {"PYTHONPATH": str(service.folder), "no_grpc_proxy": "127.0.0.1"})
    service.commands.append(client)
    client.stdin.write("cheat\n")
    expect(client.stdout.readline(), "UNIMPLEMENTED: the only command")
    log_end = re.findall(r"\nquorate_quorum_log_end_offset (\d+)", service.get(service.leader(), "/metrics"))[0]
    require(int(log_end) < 100, "the client has repeated a refused record")
    drawn = 0
    for fault in (signal.SIGTERM, signal.SIGKILL, signal.SIGSTOP):
        leader = service.leader()
        client.stdin.write("draw\ncount\n" * 40)
        for step in range(40):
            if step == 3:
                service.processes[leader].send_signal(fault)
            drawn += 1
            expect(client.stdout.readline() + client.stdout.readline(), f"{drawn}\n{drawn}\n")
        require(fault != signal.SIGTERM or service.processes[leader].wait(TIMEOUT_S) == 0, "the stop wasn't orderly")
        service.kill(leader)
        service.await_page(leader % 3 + 1, "/health/in-sync", f"503 .*no connection to voter {leader}")
        service.await_page(leader % 3 + 1, "/health/ready", "200 ok")
        expect(service.health(), "1 .*unreachable: .*voter_unreachable: ")
        service.start(leader)


def check_certificates(service: Service) -> None:
    service.leader()
    service.stop(1)
    service.certify(1, "alice")
    service.start(1)
    wait_until("a client's certificate is refused for a member", lambda: service.any_log_has("alice may not join"))
    service.kill(1)
    service.certify(1, "member", "DNS:elsewhere")
    service.start(1)
    service.await_page(1, "/health/ready", "503 the certificate .* doesn't name the host 127.0.0.1")
    expect(service.get(1, "/health/live"), "200 ok")
    expect(service.health(), "1 .*certificate_refused: member 1")
    service.certify(1, "member", "DNS:elsewhere,IP:127.0.0.1")
    service.leader()


def main() -> None:
    quorate, tickets, ticket_service, protos = sys.argv[1:]
    check_texts()
    with three_nodes(tickets, {}, Members) as members:
        check_readme(members, quorate)
    with three_nodes(quorate, {}, Service) as service:
        service.programs = dict.fromkeys(IDS, ticket_service)
        for name in ("ca", "alice", "operator", *IDS):
            service.certify(name, "member" if name in IDS else str(name))
        service.start(*IDS)
        check_commands(service)
        check_python_client(service, protos)
        check_certificates(service)
        service.stop(*IDS)
    print("Both programs work as documented.")


if __name__ == "__main__":
    main()
