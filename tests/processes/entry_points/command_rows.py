"""The rows in which an operator has nothing but the program `quorate`, and does what it prints."""

import json
import re
import shutil
from pathlib import Path

from operator_rows import found_with_snapshots
from printed import Health, attempt, run_printed
from rig import IDS, Answer, Nodes, Service, eventually, require
from rows import NO_DECLARATION, row
from surroundings_rows import found_with_certificates

TOPIC = "ledger"
HAS_CONTROLLERS = ("cluster", "node")


class Operator:
    """Types the same commands for each kind of process."""

    def __init__(self, service: Service) -> None:
        self.service, self.kind, self.nodes = service, service.kind, IDS
        # A host's commands take one group at a time.
        groups = [["--group", f"{TOPIC}-{partition}"] for partition in range(service.partitions)]
        self.quorums = groups if self.kind == "host" else [[]]

    def connection(self) -> list[str]:
        ports = self.service.ports if self.kind in HAS_CONTROLLERS else self.service.peer_ports
        return ["--bootstrap-server", ",".join(f"127.0.0.1:{ports[node]}" for node in self.nodes)]

    def run(self, *words: object) -> str:
        return Nodes.run(self.service.quorate, *words)

    def ask(self, *words: object) -> Answer:
        code, said = attempt(self.service.quorate, *words, *self.connection())
        return Answer("refused" if code else "ok", said)

    def health(self) -> Health:
        return Health(self.service.quorate, *self.connection())

    def health_at(self, node: int) -> Health:
        return Health(self.service.quorate, "--url", f"127.0.0.1:{self.service.http_ports[node]}")

    def config(self, node: int) -> list[object]:
        settings = {"data": self.service.data(node), "members": self.service.members(*IDS), "http": "127.0.0.1:1"}
        path = self.service.folder / f"{node}.properties"
        path.write_text(self.service.properties(node, self.service.settings | settings))
        return ["--config", path]

    def voters(self, quorum: list[str]) -> list[int]:
        listed = json.loads(self.run("member", "list", "--output", "json", *quorum, *self.connection()))["members"]
        return sorted(member["id"] for member in listed if member["role"] != "observer")

    def set_members(self, *nodes: int) -> None:
        for quorum in self.quorums:
            eventually("the voters are set",
                       lambda quorum=quorum: self.ask("member", "set", self.service.members(*nodes), *quorum))
            eventually("they are listed", lambda quorum=quorum: self.voters(quorum) == list(nodes))

    def confirm_recovery(self) -> None:
        run_printed(self.service.quorate, self.health().await_problem("recovery_unconfirmed"))

    def await_health(self) -> None:
        self.health().await_passing()
        self.service.await_service(*self.nodes, rounds=1)

    def back_up(self) -> list[Path]:
        service = self.service
        count = len(IDS) if self.kind == "node" else len(self.quorums)
        backups = [service.folder / f"backup-{number}" for number in range(count)]
        if self.kind == "node":
            code, said = attempt(service.quorate, "backup", "create", backups[0], *self.config(1))
            require(code == 1 and "Stop the node" in said, f"a running node is copied: {said}")
            service.stop(*IDS)
            for node, backup in zip(IDS, backups, strict=True):
                self.run("backup", "create", backup, *self.config(node))
            service.start(*IDS)
        else:
            for quorum, backup in zip(self.quorums, backups, strict=True):
                self.ask("backup", "create", backup, *quorum, *["--topic", TOPIC] * (self.kind == "cluster")).must()
        if self.kind == "node":
            said = attempt(service.quorate, "member", "inspect", backups[0] / "directories" / "0")[1]
            require("a part of a backup" in said, f"a look may change the backup: {said}")
        for backup in backups:
            require("The backup is intact" in self.run("backup", "verify", backup), "no verdict")
        damaged = shutil.copytree(backups[0], service.folder / "damaged", ignore=shutil.ignore_patterns("*journal*"))
        with next(path for path in damaged.rglob("*") if path.name in ("state", "quorum-state")).open("r+b") as file:
            file.write(b"damage")
        require(attempt(service.quorate, "backup", "verify", damaged)[0] == 1, "a damaged backup passes")
        return backups

    def recover(self) -> None:
        """Nodes 2 and 3 run on empty disks."""
        service = self.service
        advice = f"run quorate member recover {service.data(1)}"
        if self.kind != "host":
            line = self.health_at(1).await_problem("no_leader" if self.kind == "member" else "no_quorum", advice)
            require("Start the missing" not in line and "Start a majority" not in line, line)
            advice = line[line.index(advice):]
        service.stop(*IDS)
        for quorum in self.quorums:
            require(str(service.data(1)) in self.run("member", "inspect", service.data(1), *quorum), "no survivor")
            require("Lost data" in run_printed(service.quorate, advice, " ".join(quorum)), "no loss is shown")
            run_printed(service.quorate, advice, " ".join([*quorum, "--execute"]))
        service.start(*IDS)
        if self.kind in HAS_CONTROLLERS:
            self.confirm_recovery()
        if self.kind == "cluster":
            eventually("the partitions are recovered", lambda: "No partition lacks" in self.ask(
                "member", "recover", "--topic", TOPIC, "--execute").text, 60)
        if self.kind == "host":
            line = self.health().await_problem("too_few_voters")
            run_printed(service.quorate, line, known={"LIST": service.members(*IDS)})
            self.set_members(*IDS)

    def restore(self, backups: list[Path]) -> None:
        service = self.service
        if self.kind == "cluster":
            self.ask("topics", "--delete", "--topic", TOPIC).must()
            eventually("it is restored", lambda: self.ask("backup", "restore", backups[0], "--topic", TOPIC))
        elif self.kind == "host":
            service.stop(1)
            for quorum, backup in zip(self.quorums, backups, strict=True):
                restore = ["backup", "restore", backup, "--to", service.data(1), *quorum]
                require("--replace" in attempt(service.quorate, *restore)[1], "a replica is erased unasked")
                self.run(*restore, "--replace")
            service.start(1)
            for partition in range(service.partitions):
                eventually("it serves", lambda partition=partition: service.read(1, partition))
            self.set_members(*IDS)
        elif self.kind == "member":
            for node in IDS:
                service.wipe(node)
            self.run("backup", "restore", backups[0], "--to", service.data(1))
            service.start(*IDS)
        else:
            for node, backup in zip(IDS, backups, strict=True):
                service.wipe(node)
                self.run("backup", "restore", backup, *self.config(node))
            require("only after a recovery" in service.launch(1).text, "a copy starts without a recovery")
            service.kill(1)
            self.run("member", "recover", *map(service.data, IDS), "--execute")
            service.start(*IDS)
            self.confirm_recovery()

    def replace_third(self) -> None:
        service = self.service
        service.settings["members"] = service.members(1, 2, 4)
        service.start(4)
        self.set_members(1, 2, 4)
        if self.kind in HAS_CONTROLLERS:
            eventually("it is emptied", lambda: self.ask("brokers", "decommission", 3), 60)
        service.stop(3)
        self.nodes = (1, 2, 4)
        if self.kind in HAS_CONTROLLERS:
            self.ask("cluster", "unregister", "--id", 3).must()
        for node in (1, 2):
            service.stop(node)
            service.start(node)
            service.await_in_sync(node)


@row()
def one_set_of_commands(service: Service) -> None:
    """Backs up, loses a majority, recovers, restores, and replaces a member."""
    service.found(admin=1)
    operator = Operator(service)
    require(operator.voters(operator.quorums[0]) == list(IDS), "the voters aren't listed")
    backups = operator.back_up()
    saved = set(service.writes)
    operator.await_health()

    service.await_in_sync()
    service.wipe(2)
    service.wipe(3)
    service.start(2, 3)
    operator.recover()
    operator.await_health()

    service.writes |= dict.fromkeys(set(service.writes) - saved, "refused")  # a read fails if it sees one
    operator.restore(backups)
    operator.await_health()

    operator.replace_third()
    operator.await_health()


@row(host="a host's commands take the addresses at which the hosts have connected")
def newcomer_at_a_wrong_port(service: Service) -> None:
    service.found(admin=1)
    operator = Operator(service)
    service.launch(4, members=service.members(*IDS, 4)).must()
    eventually("it observes", lambda: "observer" in operator.ask("member", "list").text)
    wrong = f"127.0.0.1:{service.peer_ports[5]}"
    mistyped = f"{service.members(*IDS)},4@{wrong}"
    if service.kind == "member":
        require(wrong in (answer := service[1].ask("move", mistyped)).text, f"SetMembers hides the cause: {answer}")
    answer = operator.ask("member", "set", mistyped, "--timeout-ms", 4000)
    require(not answer and wrong in answer.text, f"the command hides the cause: {answer}")
    operator.set_members(*IDS, 4)


@row()
def peer_of_another_authority(service: Service) -> None:
    """A node runs, and its peers refuse it: here for the authority of its certificate."""
    certify = found_with_certificates(service)
    stranger = service.folder / "stranger"
    service.stop(3)
    service.launch(7, kind="client")
    service[7].ask("certify", f"{stranger}.crt", f"{stranger}.key", 3600).must()
    service.launch(3, key=f"{stranger}.key", trust=f"{stranger}.crt").must()
    kinds = {"member": "voter_unreachable", "host": "host_down"}
    line = Operator(service).health_at(1).await_problem(kinds.get(service.kind, "voter_lost"), " is refused: ")
    require("Correct the certificate" in line and "Start " not in line, line)
    service.stop(3)
    certify(3, 3600)
    service.start(3)
    service.await_recovery()


@row(**dict.fromkeys(HAS_CONTROLLERS, "their ports speak Kafka's protocol, whose errors name the cause"))
def operator_without_a_certificate(service: Service) -> None:
    service.settings["admin"] = 1
    found_with_certificates(service)
    (login := service.folder / "login").write_text(
        f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={service.folder / 'trust'}\n")
    said = Operator(service).ask("health", "--command-config", login).text
    require("certificate" in said and "--url" not in said, said)


@row(host="duplicate_host reports it (tests/multiraft)")
def second_process_with_one_id(service: Service) -> None:
    service.found()
    operator = Operator(service)
    leader = service.leader_first()[0] if service.kind == "member" else int(
        re.findall(r"LeaderId:\s+(\d+)", operator.ask("metadata-quorum", "describe", "--status").must())[0])
    follower = min(set(IDS) - {leader})
    others = [node for node in IDS if node != follower]
    members = f"{service.members(*others)},{follower}@127.0.0.1:{service.peer_ports[4]}"
    own = {"id": follower, "members": members}
    if service.kind == "node":
        settings = service.settings | own | {"data": service.data(4), "http": f"127.0.0.1:{service.http_ports[4]}"}
        text = service.properties(4, settings).replace("id=4", f"id={follower}")
        service.properties = lambda *_: text
    service.launch(4, **own).must()
    operator.health_at(leader).await_problem("id_shared", f"the id {follower}")
    service.kill(4)
    operator.health_at(leader).await_passing()


@row(host="a host's list has no voters", cluster="its list only finds the controllers", node="it has no such list")
def outdated_list(service: Service) -> None:
    service.found(admin=1)
    operator = Operator(service)
    operator.set_members(1, 2)
    operator.health().follow("members_outdated")
    require(operator.voters([]) == list(IDS), "the list isn't set")


@row(**dict.fromkeys(("member", "cluster", "node"), "one_set_of_commands lets their survivors rejoin"))
def rejoin_keeps_the_old_log(service: Service) -> None:
    """The operator recovers from the worse of two survivors."""
    found_with_snapshots(service)
    operator, group = Operator(service), ["--group", f"{TOPIC}-0"]
    service.stop(1)
    service.await_service(2, 3)
    service.stop(2, 3)

    def log_end(*arguments: object) -> str:
        header, first = re.search(r"^(.*LOG-END.*)\n(.*)", operator.run("member", "inspect", *arguments), re.M).groups()
        return first.split()[header.split().index("LOG-END")]

    newer = log_end(service.data(2), *group)
    require(attempt(service.quorate, "member", "recover", service.data(2), *group, "--rejoin", 9)[0] == 1,
            "a replica goes without a recovery")
    formed = operator.run("member", "recover", service.data(1), *group, "--execute")
    (kept,) = re.findall(r"old log is in (\S+)\.", run_printed(service.quorate, formed.partition("Then")[0],
                                                              known={"DIR": service.data(2)}))
    require(log_end(kept) == newer, "the newer writes are gone")
    require(any(Path(kept).glob("*.checkpoint")), "the snapshots are gone")


@row(**dict.fromkeys(("member", "cluster", "node"), "only a host restores beside replicas that it doesn't know"))
def restore_on_a_new_disk(service: Service) -> None:
    service.found(admin=1)
    operator = Operator(service)
    restore = ["backup", "restore", operator.back_up()[0], "--to", service.data(4)]
    operator.run(*restore)
    service.own_settings[4] = {"members": service.members(*IDS, 4)}
    refusal = service.launch(4).text
    require("with --group" in refusal, f"a host ignores a restore: {refusal}")
    service.kill(4)
    shutil.rmtree(service.data(4))
    service.start(4)
    service.stop(4)
    restore += operator.quorums[0]
    require("--generation" in attempt(service.quorate, *restore)[1], "the running group is replaced unasked")
    operator.run(*restore, "--generation", 1)


@row(**NO_DECLARATION)
def retired_instance(service: Service) -> None:
    service.found()
    operator = Operator(service)
    for kind in ("instance_absent", "host_down"):
        service.start(4)
        eventually("it is ready", lambda: service.passes(4, "ready"))
        eventually("it is emptied", lambda: operator.ask("brokers", "decommission", 4), 60)
        service.wipe(4)
        operator.health().follow(kind)


@row(**NO_DECLARATION)
def topics_against_the_declaration(service: Service) -> None:
    service.found(second_topic="added")
    operator = Operator(service)
    operator.ask("topics", "--alter", "--topic", "added", "--replication-factor", 2).must()
    operator.health().follow("too_few_replicas", "with only 2 of 3")
    operator.ask("topics", "--delete", "--topic", "added").must()
    operator.health().follow("topic_missing", "was deleted")
    service.await_in_sync()
    del service.settings["second_topic"]
    service.stop(1)
    service.start(1)
    line = operator.health_at(1).await_problem("raft_replica_failed", "no longer declares")
    run_printed(service.quorate, line, " ".join(operator.connection()))
    operator.health_at(1).await_end("raft_replica_failed")


@row(**NO_DECLARATION)
def undelivered_messages(service: Service) -> None:
    service.found(second_topic="added", sends=1)
    operator = Operator(service)
    for node in IDS:
        service.fault(node, "refuses_messages")
    service[1].ask("write", 0, "to-a", 0).must()
    operator.health().await_problem("dead_letters")
    for node in IDS:
        eventually("each replica has refused it", lambda node=node: service.has_struck(node, "refuses_messages"))
        service.fault(node, "refuses_messages", 0)
    operator.health().follow("dead_letters")

    backup = service.folder / "backup"
    operator.ask("backup", "create", backup, "--topic", "added", "--alone").must()
    service[1].ask("write", 0, "to-b", 0).must()
    eventually("it is delivered", lambda: not re.search(r'"queued_messages": *[1-9]', operator.ask(
        "partitions", "describe", "--topic", TOPIC, "--output", "json").must()))
    operator.ask("topics", "--delete", "--topic", "added").must()
    eventually("it is restored", lambda: operator.ask("backup", "restore", backup, "--topic", "added"))
    service[1].ask("write", 0, "to-c", 0).must()
    operator.health().follow("messages_stuck", "disagree")


@row(**NO_DECLARATION)
def recovery_without_an_instance(service: Service) -> None:
    service.found()
    operator = Operator(service)
    service.stop(*IDS)
    operator.run("member", "recover", service.data(1), service.data(2), "--execute")
    service.start(1, 2)
    operator.health().follow("raft_recovery_waits", "unregister --id 3")
    service.await_service(1, 2)


@row(**NO_DECLARATION)
def bad_record_on_all_replicas(service: Service) -> None:
    service.found()
    for node in IDS:
        service.fault(node, "apply_throws")
    service[1].send("write", 0, "bad", 0)
    Operator(service).health().await_problem("partitions_without_majority", "recover nothing")
