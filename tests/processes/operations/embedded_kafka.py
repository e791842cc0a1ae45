"""Runs a program of examples/embedded_kafka three times. librdkafka reads its records through a kill and a lost disk.

    embedded_kafka.py QUORATE PROGRAM
"""

import re
import subprocess
import sys
from contextlib import closing
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

ROOT = Path(__file__).resolve().parents[3]


class Shop(Nodes):
    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.orders: list[str] = []

    def start(self, *nodes: int) -> None:
        members = ",".join(f"{each}@127.0.0.1:{port}" for each, port in self.controller_ports.items())
        for node in nodes:
            address = f"127.0.0.1:{self.broker_ports[node]}"
            command = [self.programs[node], members, str(node), str(self.data(node)), address]
            with (self.folder / f"node-{node}.log").open("ab") as log:
                self.processes[node] = subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=log,
                                                        stderr=log, cwd=self.folder)

    def order(self, *nodes: int) -> None:
        for node in nodes:
            lines = [f"order-{len(self.orders) + each}" for each in range(20)]
            self.orders += lines
            pipe = self.processes[node].stdin
            assert pipe is not None
            pipe.write("".join(f"{line}\n" for line in lines).encode())

    def await_stored(self) -> None:
        def results() -> list[str]:
            self.require_running()
            return [result for node in IDS for result in re.findall(r"order-\d+: (.*)\n", self.log(node))]

        wait_until("each order has a result", lambda: len(results()) == len(self.orders))
        require(set(results()) == {"OK"}, f"some orders failed: {set(results())}")

    def await_read(self, consumer: Consumer, read: list[str]) -> None:
        def has_all() -> bool:
            read.extend((each.value() or b"").decode() for each in consumer.consume(1000, 0.1) if not each.error())
            return len(read) >= len(self.orders)

        self.await_stored()
        wait_until("the client has read all orders", has_all)
        require(sorted(read) == sorted(self.orders), f"the client has read {read}")

    def reader(self) -> Consumer:
        consumer = Consumer({"bootstrap.servers": self.servers, "group.id": "reader", "enable.auto.commit": False,
                             "reconnect.backoff.max.ms": 200, "log_level": 0})
        consumer.assign([TopicPartition("orders", 0, 0)])
        return consumer

    def settled_leader(self) -> int:
        self.tool("health", "--wait", int(TIMEOUT_S) - 10)
        return int(re.findall(r"Leader: (\d)", self.tool("topics", "--describe", "--topic", "orders"))[0])


def check_texts() -> None:
    for name in ("own_adapters.cc", "embedded_kafka.cc"):
        program = (ROOT / "examples/embedded_kafka" / name).read_text()
        require(len(program.splitlines()) <= 25, f"{name} has more than 25 lines")
    require(program.partition("\n")[2] in (ROOT / "README.md").read_text(), "the README lacks a part of the program")


def check_founding(shop: Shop) -> None:
    shop.start(1, 2)
    shop.order(1, 2)
    late = f"no answer from 127.0.0.1:{shop.controller_ports[3]}"
    wait_until("a member says whom it waits for", lambda: late in shop.log(1))
    shop.start(3)
    shop.order(3)
    shop.await_stored()
    topic = shop.tool("topics", "--describe", "--topic", "orders")
    topic += shop.tool("configs", "--describe", "--all", "--topic", "orders")
    require("ReplicationFactor: 3" in topic and "min.insync.replicas=2" in topic, f"the defaults are wrong: {topic}")


def check_losses(shop: Shop) -> None:
    read: list[str] = []
    with closing(shop.reader()) as consumer:
        shop.await_read(consumer, read)
        for loses_disk in (False, True):
            victim = shop.settled_leader()
            others = [node for node in IDS if node != victim]
            shop.order(*others)
            shop.kill(victim)
            if loses_disk:
                shop.data(victim).parent.rename(shop.folder / "lost")
            shop.order(*others)
            shop.await_read(consumer, read)
            shop.start(victim)
            shop.order(victim)
            shop.await_read(consumer, read)

    # The new disk must now vote, and be one of the two replicas that a write needs.
    leader = shop.settled_leader()
    shop.kill(others[0] if leader == victim else leader)
    shop.order(victim)
    with closing(shop.reader()) as consumer:
        shop.await_read(consumer, [])


def check_recovery_report(shop: Shop) -> None:
    survivor = min(shop.processes)
    shop.kill(*shop.processes)
    report = shop.run(shop.program, "member", "recover", shop.data(survivor))
    require(f"Surviving brokers: {survivor}." in report and "lose all records: 0" in report, report)


def main() -> None:
    quorate, program = (Path(path).resolve() for path in sys.argv[1:])
    check_texts()
    with three_nodes(str(quorate), {}, Shop) as shop:
        shop.programs = dict.fromkeys(IDS, str(program))
        check_founding(shop)
        traces = [*shop.folder.glob("disk-*/data.db"), *filter(Path.is_socket, shop.folder.iterdir())]
        require(len(traces) == (6 if "own_adapters" in program.name else 0), f"the adapters have left {traces}")
        check_losses(shop)
        if not traces:
            check_recovery_report(shop)
    print(f"librdkafka has read each of {len(shop.orders)} orders once.")


if __name__ == "__main__":
    main()
