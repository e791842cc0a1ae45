"""Changes log levels, connection limits and ignored keys of running nodes.

    live_settings.py PROGRAM
"""

import subprocess
import sys
from contextlib import suppress

from bare_calls import connect, serves_kafka
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until


def configs(nodes: Nodes, *arguments: object, controller: bool = False) -> str:
    """Returns the output, which begins with "failed" after an error. Controller ports have no limits for clients."""
    server = ["--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[2]}"]
    if controller:
        server = ["--bootstrap-controller", f"127.0.0.1:{nodes.controller_ports[2]}"]
    command = [nodes.program, "configs", *server, *map(str, arguments)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    return ("failed " if result.returncode else "") + result.stdout + result.stderr


def expect(output: str, part: str) -> None:
    require(part in output, f"'{part}' is missing in: {output}")


class QuietNodes(Nodes):
    def command(self, node: int) -> list[str]:
        return [*super().command(node), "--log-level", "warning"]


def log_levels(nodes: Nodes) -> None:
    leader = nodes.leader()
    own = ("--broker-logger", leader)
    expect(configs(nodes, "--describe", *own), f"for broker-logger {leader} are:\n  admin=WARN sensitive=false")
    nodes.create_topic("unlogged", 1)
    expect(configs(nodes, "--alter", *own, "--add-config", "admin=DEBUG,raft=FATAL"), "Completed updating config")
    nodes.create_topic("logged", 1)
    wait_until("the change is logged", lambda: nodes.any_log_has("event=topic_created topic=logged"))
    require(not nodes.any_log_has("topic=unlogged"), "a line below the level was written")
    expect(nodes.log(leader), "event=log_level_changed logger=raft level=FATAL principal=")
    other = leader % len(IDS) + 1
    expect(configs(nodes, "--describe", "--entity-type", "broker-loggers", "--entity-name", other), "admin=WARN")
    expect(configs(nodes, "--alter", *own, "--add-config", "root=ERROR", "--delete-config", "raft", controller=True),
           "Completed")
    for change, error in (("--add-config=root=INFO,kafka.log=INFO", "Logger kafka.log does not exist!"),
                          ("--add-config=root=LOUD", "not a supported log level"),
                          ("--delete-config=root", "root logger is not allowed")):
        expect(configs(nodes, "--alter", *own, change), error)
    levels = configs(nodes, "--describe", *own)
    for level in ("root=ERROR", "raft=ERROR", "admin=DEBUG"):
        expect(levels, level)
    expect(configs(nodes, "--describe", "--broker-logger", 9), "there is no broker '9'")


def connection_limits(nodes: Nodes) -> None:
    def alter(*arguments: object) -> None:
        expect(configs(nodes, "--alter", *arguments, controller=True), "Completed")

    def has_room(node: int) -> bool:
        """Returns whether the broker serves a client beside two idle ones."""
        with connect(nodes.broker_ports[node]) as first, connect(nodes.broker_ports[node]) as second:
            for held in (first, second):
                serves_kafka(held.dup())
            return serves_kafka(connect(nodes.broker_ports[node]))

    for key in ("max.connections", "max.connections.per.ip", "listener.name.plaintext.max.connections"):
        alter("--broker", 2, "--add-config", f"{key}=100")
        alter("--broker-defaults", "--add-config", f"{key}=2")
        wait_until(f"{key} applies", lambda: not has_room(1))
        require(has_room(2), f"a broker's own {key} doesn't win")
        expect(configs(nodes, "--describe", "--broker", 2), f"{key}=100 sensitive=false synonyms={{DYNAMIC_BROKER")
        nodes.create_topic(key, 1)  # the brokers still reach each other
        alter("--broker-defaults", "--delete-config", key)
        wait_until(f"{key} is lifted", lambda: has_room(1))
    expect(configs(nodes, "--alter", "--broker", 1, "--add-config", "max.connections=0"), "at least 1")
    expect(configs(nodes, "--alter", "--broker", 1, "--add-config", "max.connections.per.ip.overrides=a:0"), "failed")

    for target in (("--broker", 1), ("--broker-defaults",)):
        expect(configs(nodes, "--alter", *target, "--add-config", "listener.name.plain.max.connections=5"),
               "names no listener; there are: CONTROLLER, PLAINTEXT")

    def refuses_a_burst() -> bool:
        for _ in range(30):
            with connect(nodes.broker_ports[1]) as connection:
                connection.sendall(b"\0\0\0\n\0\x12\0\0\0\0\0\0\xff\xff")  # ApiVersions
        return "reason=connection_creation_rate" in nodes.log(1)

    expect(configs(nodes, "--alter", "--broker-logger", 1, "--add-config", "kafka=WARN"), "Completed")
    require(not refuses_a_burst(), "a rate applies that wasn't set")
    alter("--broker", 1, "--add-config", "max.connection.creation.rate=1")
    wait_until("the rate applies", refuses_a_burst)
    alter("--broker", 1, "--delete-config", "max.connection.creation.rate")
    wait_until("the rate is lifted", lambda: all(serves_kafka(connect(nodes.broker_ports[1])) for _ in range(30)))


def grpc_limits(nodes: Nodes) -> None:
    def serves(port: int) -> bool:
        """Returns whether a second gRPC client stays. Beyond the limit, it has 2 s to show that it is a node."""
        with connect(port) as first, connect(port) as second, suppress(ConnectionError):
            for client in (first, second):
                client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
                client.recv(1)
            second.settimeout(4)
            try:
                while second.recv(4096):
                    pass
            except TimeoutError:
                return True
        return False

    for key in ("max.connections", "max.connections.per.ip", "listener.name.plaintext.max.connections"):
        expect(configs(nodes, "--alter", "--broker", 3, "--add-config", f"{key}=1", controller=True), "Completed")
        wait_until(f"{key} applies to gRPC", lambda: not serves(nodes.broker_ports[3]), 30)
        require(serves(nodes.controller_ports[3]), f"{key} applies to a controller's port")
        expect(configs(nodes, "--alter", "--broker", 3, "--delete-config", key, controller=True), "Completed")
        wait_until(f"{key} is lifted", lambda: serves(nodes.broker_ports[3]))


def own_lines(nodes: Nodes) -> None:
    """The program's lines follow the levels too. This stops a node."""
    expect(configs(nodes, "--alter", "--broker-logger", 3, "--add-config", "root=INFO"), "Completed")
    nodes.stop(3)
    expect(nodes.log(3), "[server] stopped in order")


def ignored_keys(nodes: Nodes) -> None:
    key = "sasl.kerberos.min.time.before.relogin"
    expect(configs(nodes, "--alter", "--broker", 2, "--add-config", f"{key}=58000"), "Completed")
    expect(configs(nodes, "--describe", "--broker", 2), f"{key}=58000")
    expect(configs(nodes, "--alter", "--broker", 2, "--delete-config", key), "Completed")
    require(key not in configs(nodes, "--describe", "--broker", 2, "--all"), "a deleted key is shown")


def main() -> None:
    with three_nodes(sys.argv[1], {}, QuietNodes) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        wait_until("all brokers serve", lambda: not any(
            configs(nodes, "--describe", "--broker", node, "--timeout-ms", 1000).startswith("failed") for node in IDS))
        for scenario in (log_levels, connection_limits, grpc_limits, ignored_keys, own_lines):
            scenario(nodes)


if __name__ == "__main__":
    main()
