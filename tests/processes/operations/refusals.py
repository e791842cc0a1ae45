"""Provokes each lasting reason for which a node refuses entitled clients, and the other problems that only it knows.

    refusals.py PROGRAM [CASE...]

`quorate health` must name each with a remedy. After that remedy, the client is served and the cluster is healthy.
monitoring.py, probes.py, reporting.py and file_systems.py do the same for lost nodes, replicas, disks and journals.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from bare_calls import connect, serves_kafka
from bare_client import BareClient, call, open_calls, produce_request, sized
from nodes import TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until
from printed import Health
from secured import issue
from tokens import Key, session_ms

BUDGET = "quorate.coordinator.state.bytes"
NOTICE_S = 40  # less than the minute after which a problem lapses by itself
SETTINGS: dict[str, object] = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
                               "group.initial.rebalance.delay.ms": 0, "num.partitions": 2, "quorate.data.flush": "none"}


class Single(Nodes):
    """Node 1 is the only voter, and a broker."""

    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, SETTINGS | settings)
        self.broker_ports, self.controller_ports = {1: self.broker_ports[1]}, {1: self.controller_ports[1]}
        self.servers = f"127.0.0.1:{self.broker_ports[1]}"
        self.http, self.client_port = free_ports(2)
        self.wrapper: list[str] = []

    def config(self, node: int) -> dict[str, object]:
        return super().config(node) | ({"quorate.http.listener": f"127.0.0.1:{self.http}"} if node == 1 else {})

    def command(self, node: int) -> list[str]:
        return [*self.wrapper, *super().command(node)]

    def restart(self, settings: dict[str, object]) -> BareClient:
        """Also serves for the first start. The topic `mail` and the coordinators exist afterwards."""
        self.settings[1] |= settings
        if 1 in self.processes:
            self.stop(1)
        else:
            self.format(1)
        self.start(1)
        self.wait_until_ready()
        client = BareClient(self.broker_ports[1])
        wait_until("the topics exist",
                   lambda: client.look_up("mail") and client.find_coordinator(0) == client.find_coordinator(1) == 0)
        return client

    def client_listener(self, protocol: str) -> dict[str, object]:
        return {"listeners": f"{self.config(1)['listeners']},CLIENT://127.0.0.1:{self.client_port}",
                "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENT:{protocol}"}

    def get(self, path: str) -> tuple[int, str]:
        connection = HTTPConnection("127.0.0.1", self.http, timeout=TIMEOUT_S)
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()

    def await_probes(self, *codes: int) -> None:
        paths = ("/health/ready", "/health/in-sync?scope=node", "/health/in-sync")
        wait_until(f"the probes say {codes}", lambda: tuple(self.get(path)[0] for path in paths) == codes, NOTICE_S)

    def await_problem(self, kind: str, cause: str, remedy: str) -> None:
        def is_named() -> bool:
            command = [self.program, "health", "--bootstrap-server", self.servers, "--output", "json"]
            found = json.loads(subprocess.run(command, capture_output=True, timeout=TIMEOUT_S, check=False).stdout)
            return any(one["kind"] == kind and cause in one["message"] and remedy in one["remedy"]
                       for one in found["problems"] + found["notices"])

        wait_until(f"health names {kind}: {cause}", is_named, NOTICE_S)
        count = re.compile(f'kind="{kind}"}} [1-9]')
        wait_until(f"the metrics have {kind}", lambda: bool(count.search(self.get("/metrics")[1])), NOTICE_S)

    def follow_remedy(self, kind: str, cause: str) -> None:
        """Runs the command that health prints, which must name one partition."""
        self.await_problem(kind, cause, "quorate leader-election")
        command = [self.program, "health", "--bootstrap-server", self.servers]
        printed = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False).stdout
        (words,) = re.findall(rf"^{kind}: .* quorate (leader-election [^,]* --partition \d+)", printed, re.MULTILINE)
        self.tool(*words.split())

    def await_health(self) -> None:
        self.tool("health", "--wait", NOTICE_S)


def first_refused(attempt: Callable[[int], int]) -> int:
    refused = next((number for number in range(1000) if attempt(number) != 0), 0)
    require(refused > 0, "the first client is refused, or none")
    return refused


def a_day_ahead(nodes: Single, switch: Path) -> list[str]:
    """Returns the prefix of a command whose clock is a day ahead while `switch` exists."""
    library = nodes.folder / "clock.so"
    if not library.exists():
        nodes.run(os.environ.get("CXX", "c++"), "-shared", "-fPIC", "-o", library,
                  Path(__file__).with_name("clock_ahead.cc"))
    return ["env", f"LD_PRELOAD={library}", f"CLOCK_AHEAD_WHILE={switch}"]


def limits(nodes: Single) -> None:
    attempts: dict[str, tuple[int, Callable[[BareClient, int], int]]] = {
        "quorate.coordinator.offsets.max": (1, lambda client, number: client.commit("old", "mail", number)),
        "quorate.coordinator.groups.max": (2, lambda client, number: client.commit(f"g{number}", "mail")),
        "quorate.coordinator.members.max": (1, lambda client, number: client.join(f"g{number}")),
        "quorate.partition.producers.max": (1, lambda client, number: client.produce("mail", number)),
        "quorate.producer.state.bytes": (2048, lambda client, number: client.produce("mail", 100 + number)),
        "group.share.max.share.sessions": (1, BareClient.open_share_session),
        BUDGET: (20_000, lambda client, number: client.init_transactions(f"t{number}")),
    }
    for key, (value, attempt) in attempts.items():
        client = nodes.restart({key: value})
        refused = first_refused(partial(attempt, client))
        nodes.await_problem("limit_reached", key, "Raise")
        nodes.await_probes(200, 200, 200)  # the remedy is a rolling restart
        client = nodes.restart({key: 100 * value})
        require(all(attempt(client, number) == 0 for number in range(refused + 1)), f"raising {key} doesn't help")
        nodes.await_health()


def group_sizes(nodes: Single) -> None:
    keys = ("group.max.size", "group.consumer.max.size", "group.share.max.size")

    def join(client: BareClient, member: int) -> set[int]:
        return {client.join("classic"), *(client.join_by_heartbeat(member, shares) for shares in (False, True))}

    client = nodes.restart(dict.fromkeys(keys, 1))
    require(join(client, 1) == {0} and join(client, 2) == {81}, "a group doesn't take exactly one member")
    for key in keys:
        nodes.await_problem("limit_reached", key, "Raise")
    require(join(nodes.restart(dict.fromkeys(keys, 2)), 2) == {0}, "raising the limits doesn't help")
    nodes.await_health()


def large_groups(nodes: Single) -> None:
    limit = partial(nodes.tool, "configs", "--alter", "--topic", "__consumer_offsets", "--add-config")
    client = nodes.restart({})
    require(client.assign("large", 2 << 20) == 10, "an assignment is larger than its batch")
    nodes.await_problem("limit_reached", "max.message.bytes", "quorate configs")
    limit("max.message.bytes=4000000")
    nodes.await_health()
    require(client.assign("as-large", 2 << 20) == 0, "raising the limit doesn't help")
    # With the consumer protocol, the members get no error, only no partitions.
    limit("max.message.bytes=4096")
    nodes.tool("topics", "--alter", "--topic", "mail", "--partitions", 1200)
    client = nodes.restart({})
    require(client.join_by_heartbeat(1, False) == 0 and len(client.last) < 1200, "the member has its partitions")
    nodes.await_problem("limit_reached", "max.message.bytes", "quorate configs")
    limit("max.message.bytes=4000000")
    wait_until("the member has partitions", lambda: client.join_by_heartbeat(1, False) == 0 and len(client.last) > 1200)
    nodes.await_health()


def idle_ids(nodes: Single) -> None:
    client = nodes.restart({BUDGET: 40_000})
    first_refused(lambda number: client.init_transactions(f"sink-{number}"))
    require(client.join("new") == client.commit("other", "mail") == 0, "transactional ids starve the groups")
    require(client.open_share_session(1) == 0, "transactional ids starve the share groups")
    nodes.await_problem("limit_reached", "new transactional ids", "lower quorate.transactional.id.eviction.ms")
    client = nodes.restart({"quorate.transactional.id.eviction.ms": 1})
    wait_until("an idle id is evicted", lambda: client.init_transactions("next") == 0)
    require(all(client.init_transactions(f"next-{number}") == 0 for number in range(200)), "a new id is refused")
    nodes.restart({})  # forgets a refusal from before the clock was confirmed
    nodes.await_health()


def unused_offsets(nodes: Single) -> None:
    client = nodes.restart({BUDGET: 40_000})
    require(client.commit("old", "mail") == 0, "the first commit is refused")
    count = first_refused(lambda number: client.commit(f"g{number}", "mail"))
    first_refused(lambda number: client.commit("g0", "mail", 0, "x" * 50 * number))
    require(client.join("old") == client.init_transactions("t") == 0, "offsets starve members or transactions")
    nodes.await_problem("limit_reached", BUDGET, "delete unused groups")
    nodes.tool("consumer-groups", "--delete", *(f"--group=g{number}" for number in range(count)))
    require(client.commit("new", "mail") == 0, "deleting groups doesn't help")
    nodes.await_health()


def connections(nodes: Single) -> None:
    held = nodes.restart({})
    for key in ("max.connections", "max.connections.per.ip"):
        nodes.tool("configs", "--alter", "--broker", 1, "--add-config", f"{key}=1")
        wait_until("a client is refused", lambda: not serves_kafka(connect(nodes.broker_ports[1])))
        nodes.await_problem("limit_reached", key, "raise that limit with quorate configs")
        nodes.tool("configs", "--alter", "--broker", 1, "--add-config", f"{key}=100")
        nodes.await_health()
        require(serves_kafka(connect(nodes.broker_ports[1])) and held.look_up("mail"), f"raising {key} doesn't help")


def rpc_connections(nodes: Single) -> None:
    nodes.wrapper = ["prlimit", "--nofile=1024"]
    nodes.restart({})
    held = [connect(nodes.controller_ports[1]) for _ in range(1024 // 16 + 1)]
    for each in held:
        each.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")  # the preface, and no settings
    nodes.await_problem("limit_reached", "connections of clients to port", "Close connections")
    for each in held:
        each.close()
    nodes.await_health()
    open_calls(nodes.controller_ports[1]).close()


def auto_creation(nodes: Single) -> None:
    nodes.restart({})
    for key, cause in (("default.replication.factor", "eplication factor"),
                       ("quorate.auto.create.topics.max", "has reached")):
        client = nodes.restart({key: 3})
        require(not client.look_up(key), f"the topic is created despite {key}")
        nodes.await_problem("auto_create_failed", cause, "create the topic")
        nodes.tool("topics", "--create", "--topic", key, "--replication-factor", 1)
        nodes.await_health()
        require(client.look_up(key), "the topic is still unknown")


def missing_listener(nodes: Single) -> None:
    nodes.restart({})
    nodes.add_broker(4)
    nodes.tool("topics", "--create", "--topic", "far", "--replica-assignment", 4)
    nodes.restart(nodes.client_listener("PLAINTEXT"))
    client, led = BareClient(nodes.client_port), bytes(6) + (4).to_bytes(4) + (1).to_bytes(4)
    require(client.look_up("far") and led not in client.last, "a leader without the listener is shown")
    nodes.await_problem("listener_missing", "broker 4", "Add CLIENT")
    nodes.stop(4)
    listeners = f"{nodes.config(4)['listeners']},CLIENT://127.0.0.1:{free_ports(1)[0]}"
    nodes.settings[4] = nodes.settings[1] | {"listeners": listeners}
    nodes.start(4)
    nodes.await_health()
    require(client.look_up("far") and led in client.last, "adding the listener doesn't help")


def issuer(nodes: Single) -> None:
    key = Key(nodes.folder, "first")
    keys, is_down = json.dumps({"keys": [key.published()]}).encode(), threading.Event()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response_only(503 if is_down.is_set() else 200)
            self.send_header("Content-Length", str(len(keys)))
            self.end_headers()
            self.wfile.write(keys)

    server = HTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    endpoint = "sasl.oauthbearer.jwks.endpoint"
    nodes.restart(nodes.client_listener("SASL_PLAINTEXT") | {
        "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.expected.audience": "kafka",
        "sasl.oauthbearer.expected.issuer": "https://issuer", f"{endpoint}.retry.backoff.max.ms": 200,
        f"{endpoint}.url": f"http://127.0.0.1:{server.server_port}/keys", f"{endpoint}.refresh.ms": 200})
    nodes.await_probes(200, 200, 200)
    is_down.set()
    nodes.await_problem("issuer_unreachable", "503", "Restart no other node")
    nodes.await_probes(200, 200, 503)
    require(session_ms(nodes.client_port, key.token("ann")) is not None, "the node hasn't kept its keys")
    nodes.restart({})
    nodes.await_problem("issuer_keys_missing", "503", "Let the issuer publish its keys")
    nodes.await_probes(503, 503, 503)
    is_down.clear()
    nodes.await_health()
    nodes.await_probes(200, 200, 200)
    require(session_ms(nodes.client_port, key.token("ann")) is not None, "the token is still refused")
    nodes.restart({f"{endpoint}.refresh.ms": 3_600_000})
    nodes.await_probes(200, 200, 200)
    key = Key(nodes.folder, key.name)
    keys, token = json.dumps({"keys": [key.published()]}).encode(), key.token("ann")
    wait_until("a new key with the old id works", lambda: session_ms(nodes.client_port, token) is not None, NOTICE_S)


def oauth_listener(nodes: Single, key: Key) -> dict[str, object]:
    (nodes.folder / "keys").write_text(json.dumps({"keys": [key.published()]}))
    return nodes.client_listener("SASL_PLAINTEXT") | {
        "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.expected.audience": "kafka",
        "sasl.oauthbearer.expected.issuer": "https://issuer",
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{nodes.folder}/keys"}


def own_token(nodes: Single) -> None:
    key, token = Key(nodes.folder, "first"), nodes.folder / "token"
    token.write_text(key.token("node", 2))
    nodes.restart(oauth_listener(nodes, key) | {
        "inter.broker.listener.name": "CLIENT", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
        "sasl.oauthbearer.token.endpoint.url": f"file:{token}"})
    token.unlink()
    nodes.await_problem("issuer_unreachable", "no token from", "Bring the issuer back")
    nodes.await_probes(200, 200, 503)
    token.write_text(key.token("node"))
    nodes.await_health()
    nodes.await_probes(200, 200, 200)


def clients_ahead(nodes: Single) -> None:
    """A single node can't tell whether its own clock is behind."""
    key, cleared = Key(nodes.folder, "first"), 'notices{kind="clients_refused"} 0'
    client = nodes.restart(oauth_listener(nodes, key))
    require(session_ms(nodes.client_port, key.token("ann")[:-8] + "A" * 8) is None, "a wrong signature is accepted")
    forged = nodes.get("/metrics")[1]
    require(session_ms(nodes.client_port, key.token("ann", iat=time.time() + 300)) is None, "an early token works")
    nodes.await_problem("clients_refused", "isn't valid yet", "clock")
    require(cleared in forged, "a stranger can raise the notice")
    require(session_ms(nodes.client_port, key.token("ann")) is not None, "a timely token is refused")
    require(cleared in nodes.get("/metrics")[1], "the notice outlasts a login")
    early = partial(client.error, 0, 3, produce_request("mail", ahead_s=7200), -22)
    require(early() == 32, "an early record is accepted")
    nodes.await_problem("clients_refused", "timestamp", "message.timestamp.after.max.ms")
    nodes.tool("configs", "--alter", "--topic", "mail", "--add-config", "message.timestamp.after.max.ms=8000000")
    wait_until("the record is accepted", lambda: early() == 0)
    nodes.await_health()


def node_login(nodes: Single) -> None:
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";'
    nodes.restart({"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                   "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
                   "listener.name.controller.plain.sasl.jaas.config": login})
    with connect(nodes.controller_ports[1]) as connection:
        connection.sendall(b"\x89QUORUMC" + sized(b"\1\1\0"))  # lib/transport/tcp_frames.h
        nodes.await_problem("node_login_failed", "CONTROLLER", "correct its credentials")
    nodes.await_health()  # a stranger can't fail the check


def certificates(nodes: Single) -> None:
    folder = nodes.folder
    for name in ("others", "clients", "node"):
        issue(folder, name, None)

    def store(name: str, first: str, certificate: str, days: int, *prefix: str) -> None:
        signed = nodes.run(*prefix, "openssl", "x509", "-in", folder / f"{certificate}.crt", "-days", days,
                           "-signkey", folder / f"{certificate}.key")
        (folder / "next").write_text((folder / first).read_text() + signed)
        (folder / "next").replace(folder / name)

    store_key = partial(store, "key.pem", "node.key", "node")
    store_trust = partial(store, "trust.pem", "others.crt", "clients")
    store_key(0)
    store_trust(0)
    nodes.restart(nodes.client_listener("SSL") | {
        "ssl.keystore.type": "PEM", "ssl.keystore.location": folder / "key.pem", "ssl.client.auth": "required",
        "ssl.truststore.type": "PEM", "ssl.truststore.location": folder / "trust.pem"})
    nodes.await_problem("certificate_expiring", "the certificate of listener CLIENT", "Replace the key store")
    nodes.await_probes(503, 503, 503)
    store_key(20)
    nodes.await_probes(200, 200, 503)
    nodes.await_problem("certificate_expiring", "the CA certificate of listener CLIENT", "trust store")
    store_trust(20)
    nodes.await_health()
    store_key(20, *a_day_ahead(nodes, folder))
    nodes.restart({})
    nodes.await_problem("certificate_expiring", "isn't valid until", "Replace the key store")
    nodes.await_probes(503, 503, 503)
    store_key(20)
    nodes.await_health()


def unusable_directory(nodes: Single) -> None:
    client = nodes.restart({})
    wait_until("the topic exists", lambda: client.look_up("blocked"))
    (nodes.data(1) / "blocked-0").write_text("a file in the directory's place")
    wait_until("records are refused", lambda: client.produce("blocked") == 56)
    nodes.await_problem("records_refused", "blocked-0", "Correct that directory")
    require('topic="blocked" partition=0 cause="the partition\'s disk' in nodes.log(1), "the log names no cause")
    (nodes.data(1) / "blocked-0").unlink()
    nodes.await_health()
    wait_until("records are accepted", lambda: client.produce("blocked") == 0)


def lost_directory(nodes: Single) -> None:
    """Broker 4 has both topics, but only `alone` has no other replica."""
    first, second = nodes.folder / "first", nodes.folder / "second"
    nodes.restart({"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 200})
    nodes.format_options = ["--ignore-formatted"]
    nodes.settings[1] |= {"log.dirs": f"{first},{second}"}
    nodes.add_broker(4)
    nodes.tool("configs", "--alter", "--broker", 4, "--add-config", f"cordoned.log.dirs={first}")
    client = BareClient(nodes.broker_ports[4])
    for topic, replicas in (("alone", "4"), ("copied", "4:1")):
        nodes.tool("topics", "--create", "--topic", topic, "--replica-assignment", replicas)
    wait_until("records are accepted", lambda: client.produce("alone") == client.produce("copied") == 0)
    for lost in ([second], [first, second]):
        for directories in (lost, []):  # the problem outlasts a restart
            nodes.stop(4)
            for directory in directories:
                shutil.rmtree(directory)
            nodes.format(4)
            nodes.start(4)
            nodes.wait_until_ready()
            nodes.await_problem("replicas_lost", "of alone-0 has", f"delete the list {first}/lost-replicas")
        nodes.follow_remedy("partitions_offline", "alone-0")
        nodes.follow_remedy("lossy_election", "alone-0")
        (first / "lost-replicas").unlink()
        nodes.await_health()


def metadata_gone(nodes: Single) -> None:
    """Only one file moves, because a write into a missing directory would halt the node."""
    marker, moved = nodes.folder / "metadata" / "meta.properties", nodes.folder / "moved"
    nodes.restart({"metadata.log.dir": marker.parent})
    marker.rename(moved)
    nodes.await_problem("directory_gone", str(marker.parent), "Put it back")
    moved.rename(marker)
    nodes.await_health()


def failed_move(nodes: Single) -> None:
    source, target, plan = nodes.data(1), nodes.folder / "second", nodes.folder / "plan.json"
    client = nodes.restart({"log.dirs": f"{source},{target}"})
    wait_until("a record is accepted", lambda: client.produce("mail") == 0)
    client = nodes.restart({"quorate.data.reserve.bytes": 2 * shutil.disk_usage(target).total})
    require(client.produce("mail") != 0, "a full disk takes records")
    if (target / "mail-0").exists():
        source, target = target, source
    nodes.await_problem("disk_full", "is refusing records", "Enlarge the disk")
    plan.write_text(json.dumps({"partitions": [
        {"topic": "mail", "partition": 0, "replicas": [1], "log_dirs": [str(target)]}]}))
    move = partial(nodes.tool, "reassign-partitions", "--reassignment-json-file", plan, "--execute")
    move()
    nodes.await_problem("move_failed", "mail-0", "present directory")
    plan.write_text(plan.read_text().replace(str(target), str(source)))
    Health(nodes.program, "--bootstrap-server", nodes.servers).follow("move_failed", known={"FILE": plan})
    require('{kind="move_failed"} 0' in nodes.get("/metrics")[1], "the problem outlasts its remedy")
    require(nodes.restart({"quorate.data.reserve.bytes": 0}).produce("mail") == 0, "free space doesn't help")
    nodes.await_health()


def wrong_clock(nodes: Single) -> None:
    switch = nodes.folder / "ahead"
    nodes.wrapper = a_day_ahead(nodes, switch)
    client = nodes.restart({"log.retention.check.interval.ms": 500, "producer.id.expiration.ms": 600_000})
    nodes.tool("topics", "--create", "--topic", "brief", "--partitions", 1, "--config", "retention.ms=1")
    nodes.wrapper = a_day_ahead(nodes, nodes.folder)
    nodes.add_broker(4)
    nodes.await_problem("clock_wrong", "s behind", "Synchronize")
    nodes.await_problem("clock_wrong", "s ahead", "Synchronize")
    # Only the clock's correction lets this record expire within the test.
    require(client.produce("mail", 7) == client.produce("brief", ahead_s=1800) == 0, "a slow clock refuses records")
    switch.touch()
    nodes.await_health()
    wait_until("a day has passed", lambda: "brief:0:1" in nodes.tool("get-offsets", "--topic", "brief", "--time", -2))
    require(client.produce("mail", 7) == 0 and "mail:0:1" in nodes.tool("get-offsets", "--topic", "mail"),
            "correcting the clock has expired a producer, so its retry is stored twice")


def dedicated_controller(nodes: Single) -> None:
    """Only node 2 knows that it should vote."""
    nodes.controller_ports[2] = nodes.client_port
    servers = ",".join(f"127.0.0.1:{port}" for port in nodes.controller_ports.values())
    nodes.settings[2] = {"process.roles": "controller", "listeners": f"CONTROLLER://127.0.0.1:{nodes.client_port}"}
    nodes.format_options = ["--standalone"]
    nodes.restart({"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": servers})
    nodes.broker_ports[2], nodes.format_options = 0, []
    nodes.format(2)
    nodes.start(2)
    nodes.await_problem("voter_lost", "add it (quorate member set", "Replace no other disk")
    nodes.tool("metadata-quorum", "--command-config", nodes.write_config(2), "add-controller")
    nodes.await_health()


def sick_controller(nodes: Single) -> None:
    """The problems of a dedicated controller's quorum reach the health check at a broker."""
    hang, ahead, library = nodes.folder / "hang", nodes.folder / "ahead", nodes.folder / "sync.so"
    nodes.run(os.environ.get("CXX", "c++"), "-shared", "-fPIC", "-o", library,
              Path(__file__).with_name("sync_hangs.cc"))
    nodes.wrapper = [*a_day_ahead(nodes, ahead), f"SYNC_HANGS_WHILE={hang}"]
    nodes.wrapper[1] += f":{library}"
    common = dict(nodes.settings[1])
    nodes.settings[1] |= {"process.roles": "controller",
                          "listeners": f"CONTROLLER://127.0.0.1:{nodes.controller_ports[1]}"}
    nodes.format(1)
    nodes.start(1)
    nodes.wrapper, nodes.settings[1] = [], common
    nodes.add_broker(4)
    nodes.servers = f"127.0.0.1:{nodes.broker_ports[4]}"
    nodes.await_health()
    hang.touch()
    nodes.await_problem("slow_disk", "on node 1", "Check the disk")
    nodes.await_probes(200, 200, 503)
    hang.unlink()
    nodes.await_probes(200, 200, 200)
    ahead.touch()
    nodes.await_problem("clock_wrong", "on node 4, the clock is 86400 s behind", "Synchronize")
    nodes.kill(1)
    command = [nodes.program, "health", "--bootstrap-server", nodes.servers]
    found = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False).stdout
    require("reaches 0 of 1 voters" in found and "on node 1, the controller doesn't answer" in found, found)


def controller_rights(nodes: Single) -> None:
    """A dedicated controller tells its problems only to callers that have CLUSTER_ACTION."""
    port = nodes.controller_ports[1]
    nodes.settings[1] |= {"process.roles": "controller", "listeners": f"CONTROLLER://127.0.0.1:{port}",
                          "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                          "allow.everyone.if.no.acl.found": "true"}
    nodes.format(1)
    nodes.start(1)
    nodes.wait_until_ready()

    def is_denied() -> bool:
        with open_calls(port) as connection:
            connection.sendall(call("DescribeProblems", nodes.cluster_id.encode(), "Controller"))
            return b"authorization failed" in connection.recv(1000).lower()

    grant = partial(nodes.run, nodes.program, "acls", "--bootstrap-controller", f"127.0.0.1:{port}", "--add",
                    "--cluster", "--allow-principal", "User:ANONYMOUS")
    grant("--operation", "Alter", "--operation", "AlterConfigs")
    wait_until("an admin is refused", is_denied, NOTICE_S)
    grant("--operation", "ClusterAction")
    wait_until("a node is answered", lambda: not is_denied(), NOTICE_S)


def run_cases(program: str, cases: list[Callable[[Single], None]], chosen: list[str]) -> None:
    by_name = {case.__name__: case for case in cases}
    for name in chosen or by_name:
        with three_nodes(program, {}, Single) as nodes:
            by_name[name](nodes)
        print(f"ok: {name}", flush=True)


if __name__ == "__main__":
    run_cases(sys.argv[1], [limits, group_sizes, large_groups, idle_ids, unused_offsets, connections, auto_creation,
                            missing_listener, node_login, issuer, own_token, clients_ahead, certificates,
                            unusable_directory, lost_directory, metadata_gone, failed_move, wrong_clock,
                            dedicated_controller, sick_controller, controller_rights, rpc_connections], sys.argv[2:])
