"""Secures quorate and Apache Kafka with the same server.properties, and compares what each user may do.

    acls_as_kafka.py PROGRAM KAFKA_LIBS

KAFKA_LIBS is the folder with Kafka's jars. The script runs a quorate node and then a Kafka node, on loopback.
Every user tries every operation before and after a restart. The script prints each difference between the two servers,
and exits with 1 if it finds any.
"""

import re
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from nodes import TIMEOUT_S, free_ports, require, wait_until
from same_as_kafka import MASKS

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
USERS = ("nobody", "reader", "writer", "operator")

# The super user runs these commands first.
SETUP = """
topics --create --topic shop.orders
topics --create --topic shop.cards
topics --create --topic payroll
console-producer --topic shop.orders --sync
console-producer --topic payroll --sync
console-consumer --topic payroll --group audit --from-beginning --max-messages 1
acls --add --allow-principal User:reader --consumer --topic shop. --group shop. --resource-pattern-type prefixed
acls --add --deny-principal User:reader --operation Read --topic shop.cards
acls --add --allow-principal User:writer --producer --topic shop. --transactional-id shop. \
    --resource-pattern-type prefixed
acls --add --deny-principal User:writer --deny-host 127.0.0.1 --operation All --topic shop.cards
acls --add --allow-principal User:nobody --allow-host 192.0.2.1 --operation All --topic *
acls --add --allow-principal User:operator --operation Alter --operation DescribeConfigs --cluster
acls --add --allow-principal User:operator --operation Delete --operation Alter --operation AlterConfigs --topic *
acls --add --allow-principal User:operator --operation Delete --group *
""".strip().splitlines()

OPERATIONS = """
cluster cluster-id
cluster unregister --id 7
metadata-quorum describe --status
log-dirs --describe --topic-list nosuch
topics --create --topic shop.{user}
topics --create --topic other
topics --list --exclude-internal
topics --alter --topic payroll --partitions 1
get-offsets --topic shop.cards
get-offsets --topic payroll
get-offsets --topic nosuch
configs --describe --topic payroll
configs --describe --broker 1
configs --alter --topic payroll --delete-config retention.ms
configs --alter --broker 1 --delete-config log.retention.ms
configs --describe --entity-type users
configs --alter --entity-type users --entity-name x --delete-config producer_byte_rate
leader-election --election-type preferred --topic payroll --partition 0
reassign-partitions --list
console-producer --topic shop.orders --sync
console-producer --topic shop.cards --sync
console-producer --topic nosuch --sync
console-consumer --topic shop.orders --group shop.{user} --from-beginning --max-messages 1
console-consumer --topic shop.orders --group audit --from-beginning --max-messages 1
console-consumer --topic shop.cards --partition 0 --offset 0 --max-messages 1
consumer-groups --list
consumer-groups --describe --group audit
consumer-groups --delete-offsets --group audit --topic payroll
consumer-groups --delete --group shop.reader
transactions list
transactions describe --transactional-id other
transactions describe-producers --topic shop.cards --partition 0
acls --list --topic shop.cards
acls --remove --force --allow-principal User:x --operation Read --topic payroll
topics --delete --topic shop.writer
""".strip().splitlines()

# The two servers word their refusals differently, so the script compares only the exit code and the resource type.
REFUSALS = [("cluster", r"cluster.authorization.failed|needs \w+ permission"),
            ("transactional id", r"transactional.id.authorization.failed"),
            ("group", r"group.authorization.failed"),
            ("topic", r"authorization.failed")]


class Server:
    def __init__(self, program, folder):
        self.program = program
        self.folder = folder
        self.port, controller = free_ports(2)
        accounts = " ".join(f'user_{user}="{user}-secret"' for user in ("admin", *USERS))
        jaas = f'{PLAIN} username="admin" password="admin-secret" {accounts};'
        self.config = self.write("server", {
            "process.roles": "broker,controller",
            "node.id": 1,
            "log.dirs": folder / "data",
            "listeners": f"CLIENT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{controller}",
            "controller.quorum.voters": f"1@127.0.0.1:{controller}",
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "CLIENT",
            "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "listener.name.client.plain.sasl.jaas.config": jaas,
            "listener.name.controller.plain.sasl.jaas.config": jaas,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:admin",
            "group.initial.rebalance.delay.ms": 0,
            "offsets.topic.num.partitions": 1,
            "offsets.topic.replication.factor": 1,
            "transaction.state.log.num.partitions": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
        })

    def write(self, name, properties):
        path = self.folder / f"{name}.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        return path

    def is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def run(self, user, line):
        config = self.write(user, {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                                   "sasl.jaas.config": f'{PLAIN} username="{user}" password="{user}-secret";'})
        name, *args = shlex.split(line.format(user=user))
        command = [self.program, name, *args, "--bootstrap-server", f"127.0.0.1:{self.port}",
                   "--command-config", config]
        try:
            done = subprocess.run(command, input="record\n", capture_output=True, encoding="utf-8", timeout=20,
                                  check=False)
        except subprocess.TimeoutExpired:
            return "timed out"
        text = f"{done.stdout}{done.stderr}exit code {done.returncode}"
        for resource, pattern in REFUSALS:
            if re.search(pattern, text, re.IGNORECASE):
                return f"not authorized on the {resource}, exit code {done.returncode}"
        for pattern, replacement in [*MASKS, (r"Broker (ID )?7 (isn't|is not currently) registered", "")]:
            text = re.sub(pattern, replacement, text)
        return text

    def transact(self, user, transactional_id, topic, group):
        """Runs a transaction with librdkafka. Returns the name of the first error, or "committed"."""
        login = {"bootstrap.servers": f"127.0.0.1:{self.port}", "security.protocol": "SASL_PLAINTEXT", "log_level": 0,
                 "sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": f"{user}-secret"}
        producer = Producer(login | {"transactional.id": transactional_id})
        try:
            producer.init_transactions(TIMEOUT_S)
            producer.begin_transaction()
            producer.produce(topic, b"record", partition=0)
            if group:
                consumer = Consumer(login | {"group.id": group})
                metadata = consumer.consumer_group_metadata()
                consumer.close()
                producer.send_offsets_to_transaction([TopicPartition(topic, 0, 1)], metadata, TIMEOUT_S)
            producer.commit_transaction(TIMEOUT_S)
        except KafkaException as error:
            if error.args[0].txn_requires_abort():
                producer.abort_transaction(TIMEOUT_S)
            return error.args[0].name()
        return "committed"

    def try_everything(self):
        for user in USERS:
            for line in OPERATIONS:
                yield f"{user}: {line}", self.run(user, line)
        for transaction in (("other", "shop.orders", ""), ("shop.1", "shop.orders", "audit"),
                            ("shop.1", "shop.orders", "")):
            yield f"writer: transaction {transaction}", self.transact("writer", *transaction)

    def observe(self, format_command, start_command):
        shutil.rmtree(self.folder / "data", ignore_errors=True)
        subprocess.run([*format_command, "format", "-t", "5L6g3nShT-eMCtK--X86sw", "-c", self.config],
                       capture_output=True, timeout=TIMEOUT_S, check=True)
        results = []
        for life in ("first start", "restart"):
            with (self.folder / "server.log").open("ab") as log:
                process = subprocess.Popen([*start_command, self.config], stdout=log, stderr=log)
            try:
                wait_until("the node listens", self.is_listening)
                for line in SETUP if life == "first start" else []:
                    output = self.run("admin", line)
                    require(output.endswith("exit code 0"), f"{line}: {output}")
                # A Kafka broker needs some time to learn the new ACLs, and to learn which partitions it leads.
                wait_until("the ACLs apply",
                           lambda: "audit" in self.run("operator", "consumer-groups --describe --group audit")
                           and "User:operator" in self.run("admin", "acls --list --group *"))
                results += [(f"{life}, {what}", output) for what, output in self.try_everything()]
            finally:
                process.terminate()
                process.wait(TIMEOUT_S)
        return results


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    program, libs = sys.argv[1:]
    java = ["java", "-Xmx512M", "-XX:TieredStopAtLevel=1", "-cp", f"{libs}/*"]
    with tempfile.TemporaryDirectory(prefix="quorate-acls-") as folder:
        server = Server(program, Path(folder))
        ours = server.observe([program, "storage"], [program, "server"])
        theirs = server.observe([*java, "kafka.tools.StorageTool"], [*java, "kafka.Kafka"])
    different = 0
    for (what, our), (_, their) in zip(ours, theirs, strict=True):
        if our != their or our == "timed out":
            different += 1
            print(f"DIFFERENT {what}\n    quorate {our!r}\n    Kafka   {their!r}")
    refused = sum("authoriz" in output.lower() for _, output in ours)
    print(f"{len(ours)} operations, {refused} of them refused, {different} different")
    sys.exit(different > 0)


if __name__ == "__main__":
    main()
