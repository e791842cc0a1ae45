"""Restarts three instances with an embedded broker in turn, while they run an exactly-once pipeline in one group.

A librdkafka member runs the same pipeline, under the client id of one of the instances' members. Every order must give
one invoice, and the librdkafka member must keep its place. Sessions and transactions outlast the test, so the group
goes on only if the coordinator drops a member with its broker. At the end an instance is frozen until it is fenced,
and its commit must be refused.

The script prints two times for each way to stop: the longest in which no invoice came, and the longest that an order
waited. After a kill, both count from the instance's restart.
"""

import argparse
import itertools
import json
import re
import signal
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

PARTITIONS = 8
ORDER_INTERVAL_S = 0.04
WAYS = {"careful stop": signal.SIGUSR1, "RunUntilSignalled": signal.SIGTERM, "kill": signal.SIGKILL}
# librdkafka finds a returned broker, and the successor of a frozen one, only when these times have passed.
CLIENT = {"reconnect.backoff.max.ms": 200, "topic.metadata.refresh.interval.ms": 500, "log_level": 0}


class Shop(Nodes):
    session_s = 600

    def command(self, node: int) -> list[str]:
        members = ",".join(f"{each}@127.0.0.1:{port}" for each, port in self.controller_ports.items())
        address = f"127.0.0.1:{self.broker_ports[node]}"
        return [self.programs[node], members, str(node), str(self.data(node)), address, str(self.session_s)]

    def await_line(self, node: int, pattern: str) -> None:
        """Searches the log of the node's present process."""
        def has_line() -> bool:
            self.require_running()
            return re.search(f"(?m)^{pattern}", self.log(node, self.log_offsets[node])) is not None

        wait_until(f"instance {node} logs {pattern}", has_line)

    def coordinator(self) -> int:
        state = self.tool("consumer-groups", "--describe", "--group", "billing", "--state")
        return next(node for node in IDS if f"127.0.0.1:{self.broker_ports[node]}" in state)

    def members(self) -> list[dict[str, str]]:
        text = self.tool("consumer-groups", "--describe", "--group", "billing", "--output", "json")
        return list(json.loads(text)["groups"][0]["members"])

    def remote_ids(self) -> set[str]:
        """A member that is dropped comes back under another id."""
        return {member["consumerId"] for member in self.members() if member["host"].startswith("/")}


class Traffic:
    """Places orders, and reads the committed invoices. Notes when each order was stored and its invoice came."""

    def __init__(self, servers: str) -> None:
        self.config = CLIENT | {"bootstrap.servers": servers, "socket.timeout.ms": 3000}
        self.placed = 0
        self.stored: dict[int, float] = {}
        self.invoices: list[tuple[int, float]] = []

    def order(self, stop: threading.Event) -> None:
        def note(error: object, order: Message) -> None:
            if error is None:
                self.stored[int(order.value())] = time.monotonic()

        producer = Producer(self.config | {"enable.idempotence": True})
        while not stop.wait(ORDER_INTERVAL_S):
            producer.produce("orders", str(self.placed), partition=self.placed % PARTITIONS, on_delivery=note)
            self.placed += 1
            producer.poll(0)
        producer.flush(TIMEOUT_S)

    def read(self, stop: threading.Event) -> None:
        with closing(Consumer(self.config | {"group.id": "audit", "enable.auto.commit": False,
                                             "fetch.error.backoff.ms": 50})) as consumer:
            consumer.assign([TopicPartition("invoices", 0, 0)])
            while not stop.is_set():
                if (invoice := consumer.poll(0.1)) is not None and not invoice.error():
                    self.invoices.append((int(invoice.value().split()[-1]), time.monotonic()))

    def await_invoices(self) -> None:
        """Waits for the invoices of the orders so far."""
        wanted = set(range(self.placed))
        wait_until("each order has an invoice", lambda: wanted <= {order for order, _ in list(self.invoices)})

    def pauses_since(self, began: float) -> tuple[float, float]:
        later = [(order, when) for order, when in list(self.invoices) if when > began]
        times = [began, *(when for _, when in later)]
        return (max(second - first for first, second in itertools.pairwise(times)),
                max(when - max(self.stored.get(order, when), began) for order, when in later))


class RemoteMember:
    """The pipeline in librdkafka."""

    def __init__(self, servers: str, client_id: str) -> None:
        config = CLIENT | {"bootstrap.servers": servers, "client.id": client_id}
        self.producer = Producer(config | {"transactional.id": "billing-remote"})
        self.consumer = Consumer(config | {"group.id": "billing", "enable.auto.commit": False,
                                           "fetch.error.backoff.ms": 50})
        self.orders: list[Message] = []
        self.billed = 0

    @staticmethod
    def retried(call: Callable[[], object]) -> None:
        while True:
            try:
                call()
                return
            except KafkaException as error:
                if not error.args[0].retriable():
                    raise

    def rewind(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        """Fetches the offsets itself, because librdkafka doesn't repeat that request when the coordinator moves."""
        self.orders = []
        committed: list[TopicPartition] = []

        def has_offsets() -> bool:
            try:
                committed[:] = self.consumer.committed(partitions, 5) if partitions else []
            except KafkaException:
                return False
            return not any(each.error for each in committed)

        wait_until("the coordinator gives the group's offsets", has_offsets)
        self.consumer.assign([TopicPartition("orders", each.partition, max(each.offset, 0)) for each in committed])

    def bill(self) -> None:
        orders, self.orders = self.orders, []
        last = {order.partition(): order.offset() for order in orders}
        positions = [TopicPartition("orders", partition, offset + 1) for partition, offset in last.items()]
        member = self.consumer.consumer_group_metadata()
        try:
            self.producer.begin_transaction()
            for order in orders:
                self.producer.produce("invoices", b"invoice for " + order.value())
            self.retried(lambda: self.producer.send_offsets_to_transaction(positions, member))
            self.retried(self.producer.commit_transaction)
            self.billed += len(orders)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            self.retried(self.producer.abort_transaction)
            self.rewind(self.consumer, self.consumer.assignment())

    def run(self, stop: threading.Event) -> None:
        self.retried(self.producer.init_transactions)
        self.consumer.subscribe(["orders"], on_assign=self.rewind, on_revoke=lambda *_: self.orders.clear())
        while not stop.is_set():
            order = self.consumer.poll(0 if self.orders else 0.1)
            if order is not None and not order.error():
                self.orders.append(order)
            elif self.orders:
                self.bill()
        self.consumer.close()


@contextmanager
def running(work: Callable[[threading.Event], None]) -> Iterator[None]:
    stop = threading.Event()
    thread = threading.Thread(target=work, args=(stop,), daemon=True)
    thread.start()
    try:
        yield
        require(thread.is_alive(), f"{work} has failed")
    finally:
        stop.set()
    thread.join(TIMEOUT_S)


def restart(shop: Shop, traffic: Traffic, node: int, way: str) -> tuple[float, float]:
    wait_until("all replicas are in sync", shop.is_healthy)
    traffic.await_invoices()
    began = time.monotonic()
    shop.processes[node].send_signal(WAYS[way])
    code = shop.processes.pop(node).wait(TIMEOUT_S)
    require(code == 0 or way == "kill", f"instance {node} exited with {code}")
    if way == "kill":
        began = time.monotonic()
    shop.start(node)
    shop.await_line(node, "billed")
    traffic.await_invoices()
    return traffic.pauses_since(began)


def freeze(shop: Shop, traffic: Traffic) -> None:
    wait_until("all replicas are in sync", shop.is_healthy)
    coordinator = shop.coordinator()
    node = next(each for each in IDS if each != coordinator)
    shop.processes[node].send_signal(signal.SIGUSR2)
    shop.await_line(node, "frozen")
    traffic.await_invoices()
    shop.log_offsets[node] = len(shop.log(node).encode())
    shop.processes[node].send_signal(signal.SIGCONT)
    shop.await_line(node, "not billed: .*UNKNOWN_MEMBER_ID")
    shop.await_line(node, "billed")


def run_rounds(shop: Shop, traffic: Traffic, rounds: int | None) -> None:
    for node in IDS:
        shop.await_line(node, "billed")
    remote = RemoteMember(shop.servers, shop.members()[0]["clientId"])
    with running(remote.run):
        wait_until("the librdkafka member bills", lambda: remote.billed > 0)
        remote_ids = shop.remote_ids()
        for way in WAYS:
            nodes = IDS * rounds if rounds else (shop.coordinator(),)
            pauses = [restart(shop, traffic, node, way) for node in nodes]
            for what, times in zip(("no invoice came", "an order waited"), zip(*pauses, strict=True), strict=True):
                print(f"{way}: {what} for", *(f"{each:.1f}" for each in times), "s", flush=True)
        # Release 1.0 gives an in-process member a remote one's host, so `remote_ids` may have others too.
        require(len(remote_ids & shop.remote_ids()) == 1, "the librdkafka member was dropped")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate", type=Path)
    parser.add_argument("program", type=Path, help="billing_member")
    parser.add_argument("--rounds", type=int, help="rolling restarts for each way, instead of one of the coordinator")
    parser.add_argument("--first-program", type=Path, help="billing_member of an earlier release, to upgrade from")
    arguments = parser.parse_args()
    with three_nodes(str(arguments.quorate.resolve()), {}, Shop) as shop:
        if arguments.first_program:
            shop.session_s = 45
        shop.programs = dict.fromkeys(IDS, str((arguments.first_program or arguments.program).resolve()))
        shop.start(*IDS)
        for node in IDS:
            shop.await_line(node, "ready: OK")
        shop.programs = dict.fromkeys(IDS, str(arguments.program.resolve()))
        shop.create_topic("invoices", 1)
        shop.create_topic("orders", PARTITIONS)
        traffic = Traffic(shop.servers)
        with running(traffic.read):
            with running(traffic.order):
                run_rounds(shop, traffic, arguments.rounds)
                freeze(shop, traffic)  # without librdkafka's transactions, which would wait for the frozen broker
            traffic.await_invoices()
        counts = Counter(order for order, _ in traffic.invoices)
        require(counts == Counter(range(traffic.placed)), f"invoices are repeated: {counts.most_common(5)}")
        print(f"Each of {traffic.placed} orders has one invoice.")


if __name__ == "__main__":
    main()
