"""Tests the audit lines of real nodes, and that gRPC's messages go through their log.

    audit.py PROGRAM [SCENARIO...]
"""

import os
import re
import signal
import socket
import subprocess
import sys
from unittest import mock

from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until
from reporting import PATIENCE_S, PLAIN, create, start


def logs(nodes: Nodes) -> str:
    return "".join(map(nodes.log, IDS))


def attempt(nodes: Nodes, *arguments: object) -> int:
    command = [nodes.program, *map(str, arguments)]
    return subprocess.run(command, capture_output=True, timeout=TIMEOUT_S, check=False).returncode


def timed_out(nodes: Nodes) -> None:
    """The leader can't commit a change in time, and loses its leadership. The change may commit all the same."""
    start(nodes)
    for name in (f"late{i}" for i in range(10)):
        leader = nodes.leader()
        followers = [nodes.processes[node] for node in IDS if node != leader]
        offset = len(nodes.log(leader))
        for process in followers:
            process.send_signal(signal.SIGSTOP)
        code = attempt(nodes, "topics", "--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[leader]}", "--create",
                       "--topic", name, "--replica-assignment", leader, "--timeout-ms", 1000)
        require(code == 1, "a change succeeded without a majority")
        wait_until("the leader resigns", lambda at=(leader, offset): "controller_renounced" in nodes.log(*at))
        followers[0].send_signal(signal.SIGCONT)  # it can't win an election against a longer log
        wait_until("a change commits again", lambda name=name, leader=leader: attempt(
            nodes, "topics", "--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[leader]}", "--create",
            "--if-not-exists", "--topic", f"after-{name}", "--replica-assignment", leader) == 0)
        followers[1].send_signal(signal.SIGCONT)
        lines = re.findall(rf"event=topic_created topic={name} .* principal=.* address=127", logs(nodes))
        require(len(lines) == (name in nodes.topics(leader)), f"{name} has the lines {lines}")
        if lines:
            require(f"event=change_in_doubt change=topic_created topic={name} " in logs(nodes), "no doubt was logged")
            return
    require(False, "no change reached the log")


def many_names(nodes: Nodes) -> None:
    start(nodes)
    names = [f"t{i}" for i in range(1200)]
    create(nodes, names, [[1]])
    wait_until("each topic is logged once", lambda: sorted(re.findall(r"event=topic_created topic=(\S+)", logs(nodes)))
               == sorted(names), PATIENCE_S)
    nodes.stop(3)
    nodes.run(nodes.program, "cluster", "unregister", "--id", 3, "--bootstrap-server", nodes.servers)
    require("event=broker_unregistered broker=3 principal=" in logs(nodes), "an unregistration isn't logged")


def refusals(nodes: Nodes) -> None:
    """Each user's failed logins and refusals add up, although most lines are dropped."""
    for node in IDS:
        nodes.settings[node] |= {
            "listeners": f"CLIENT://127.0.0.1:{nodes.broker_ports[node]},"
                         f"CONTROLLER://127.0.0.1:{nodes.controller_ports[node]}",
            "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "CLIENT",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.name.client.plain.sasl.jaas.config":
                f'{PLAIN} username="admin" password="right" user_admin="right" user_ann="right" user_bob="right";',
            "connection.failed.authentication.delay.ms": 0,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:admin;User:ANONYMOUS",
        }
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_ready()
    tries = {"ann": 4, "bob": 2}
    for password in ("wrong", "right"):
        for user, count in tries.items():
            login = nodes.folder / "client.properties"
            login.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                             f'sasl.jaas.config={PLAIN} username="{user}" password="{password}";\n')
            for _ in range(count):
                code = attempt(nodes, "topics", "--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[1]}",
                               "--command-config", login, "--create", "--topic", "t")
                require(code == 1, f"{user} has created a topic")
    nodes.stop(1)  # which writes the counts before their period ends
    for start_of_line in ('event=login_failed user="{}"', 'event=access_denied principal="User:{}"'):
        counts = {user: sum(int(omitted or 1) for omitted in re.findall(
            start_of_line.format(user) + r" (?:omitted=(\d+))?", nodes.log(1))) for user in tries}
        require(counts["ann"] == 2 * counts["bob"] >= tries["ann"], f"{start_of_line}: {counts}")


def grpc_lines(nodes: Nodes) -> None:
    nodes.format(*IDS)
    with mock.patch.dict(os.environ, GRPC_VERBOSITY="info", GRPC_TRACE="api"):
        nodes.start(*IDS)
    nodes.wait_until_ready()
    with socket.create_connection(("127.0.0.1", nodes.controller_ports[1]), TIMEOUT_S) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")  # gRPC starts with its first connection
        require(connection.recv(1) != b"", "the port doesn't serve HTTP/2")
    wait_until("gRPC's messages are in the log", lambda: "INFO [grpc] event=grpc_message source=" in nodes.log(1))
    foreign = [line for line in nodes.log(1).splitlines()[:-1] if not line.startswith("[20")]
    require(not foreign, f"these lines bypass the log: {foreign[:3]}")


SCENARIOS = {each.__name__: each for each in (timed_out, many_names, refusals, grpc_lines)}

if __name__ == "__main__":
    for scenario in sys.argv[2:] or SCENARIOS:
        print(scenario, flush=True)
        with three_nodes(sys.argv[1], {}) as cluster:
            SCENARIOS[scenario](cluster)
