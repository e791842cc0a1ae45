"""Kills, freezes, moves and wipes the instances of examples/sharded_store, while clients transfer money.

Afterwards the sum of all accounts must be right, and librdkafka with read_committed must see each change once and in
order. A backup from the midst of the load must restore to the same sum, and the feed must go on after it.
"""

import argparse
import json
import random
import signal
import subprocess
import tempfile
import threading
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition
from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, wait_until

ACCOUNTS = [f"account-{number}" for number in range(24)]
OPENING_BALANCE = 1000
TOTAL = OPENING_BALANCE * len(ACCOUNTS)
CLIENTS = 4


class Bank(Nodes):
    def __init__(self, quorate: str, client: str, server: list[str], folder: Path) -> None:
        super().__init__(quorate, folder, {})
        self.members = ",".join(f"{node}@127.0.0.1:{port}" for node, port in self.controller_ports.items())
        self.client = [client, self.members, "--accounts"]
        self.server = server
        self.answers: list[str] = []

    def command(self, node: int) -> list[str]:
        return [*self.server, self.members, str(node), str(self.data(node)), f"127.0.0.1:{self.broker_ports[node]}"]

    def call(self, *lines: str) -> list[str]:
        result = subprocess.run(self.client, input="\n".join(lines), capture_output=True, text=True, timeout=TIMEOUT_S,
                                check=False)
        require(result.returncode == 0, f"the client failed: {result.stderr}")
        return result.stdout.splitlines()

    def passes(self, *arguments: object) -> bool:
        self.require_running()
        command = [self.program, *map(str, arguments), "--bootstrap-server", self.servers]
        return subprocess.run(command, capture_output=True, timeout=TIMEOUT_S, check=False).returncode == 0

    def partitions(self, action: str, *arguments: object) -> str:
        return self.run(self.program, "partitions", action, "--bootstrap-server", self.servers, "--topic", "accounts",
                        *arguments)

    def leaders(self) -> dict[int, dict[str, int]]:
        described = json.loads(self.partitions("describe", "--output", "json"))["partitions"]
        return {each["partition"]: replica for each in described for replica in each["replicas"] if replica["leads"]}

    def wait_until_healthy(self) -> None:
        wait_until("health passes", lambda: self.passes("health"))

    def wait_for_answers(self) -> None:
        """So many transfers need each partition, so an absent instance's leaders have been replaced."""
        goal = len(self.answers) + random.randint(100, 300)
        wait_until("the transfers go on", lambda: len(self.answers) >= goal)

    def settle(self) -> dict[str, int]:
        """Waits until no message is under way, and returns the balances."""
        wait_until("all money has arrived", lambda: self.call("sum") == [str(TOTAL)])
        wait_until("all queues are empty", lambda: not any(each["queuedMessages"] for each in self.leaders().values()))
        balances = dict(zip(ACCOUNTS, map(int, self.call(*ACCOUNTS)), strict=True))
        require(sum(balances.values()) == TOTAL, f"the accounts have {sum(balances.values())} instead of {TOTAL}")
        return balances


def keep_transferring(bank: Bank, stopped: threading.Event) -> int:
    """Returns the number of transfers that had the funds."""
    transfers = 0
    with subprocess.Popen(bank.client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdin is not None and client.stdout is not None
        while not stopped.wait(0.005):
            source, target = random.sample(ACCOUNTS, 2)
            print(source, random.randint(1, 50), target, file=client.stdin, flush=True)
            answer = client.stdout.readline().strip()
            require(answer.isdigit() or answer == "no funds", f"a transfer has ended with {answer!r}")
            transfers += answer.isdigit()
            bank.answers.append(answer)
    return transfers


def kill(bank: Bank, node: int) -> None:
    bank.kill(node)
    bank.wait_for_answers()
    bank.start(node)


def freeze(bank: Bank, node: int) -> None:
    bank.processes[node].send_signal(signal.SIGSTOP)
    bank.wait_for_answers()
    bank.processes[node].send_signal(signal.SIGCONT)


def pin(bank: Bank, partitions: list[int], replicas: list[int]) -> None:
    plan = bank.folder / "plan.json"
    pins = [{"topic": "accounts", "partition": partition, "replicas": replicas} for partition in partitions]
    plan.write_text(json.dumps({"version": 1, "partitions": pins}))
    execute = ("reassign-partitions", "--execute", "--reassignment-json-file", plan)
    wait_until("the move begins", lambda: bank.passes(*execute))

    def first_leads() -> bool:
        leaders = bank.leaders()
        return all(leaders.get(partition, {}).get("instance") == replicas[0] for partition in partitions)

    wait_until("the pin's first replica leads", first_leads)


def check_pinned_leaders(bank: Bank) -> None:
    """The balancer gives a newcomer a partition anyway, but would never give all of them to one instance."""
    for first in IDS[:2]:
        pin(bank, list(bank.leaders()), [first, *(other for other in IDS if other != first)])
    plan = bank.run(bank.program, "cluster", "rebalance", "--dry-run", "--bootstrap-server", bank.servers)
    require(f"accounts-0 is pinned to {IDS[1]}," in plan, plan)
    wait_until("the pins end", lambda: bank.passes("cluster", "rebalance"))


def move(bank: Bank, node: int) -> None:
    spare = len(IDS) + 1
    if spare not in bank.processes:
        bank.start(spare)
    pin(bank, [0], [spare, *(other for other in IDS if other != node)])


def wipe(bank: Bank, node: int) -> None:
    bank.wipe(node)
    bank.start(node)


def read_feed(consumer: Consumer, is_complete: Callable[[], bool], take: Callable[[str, int, int], None]) -> None:
    def has_all() -> bool:
        for record in consumer.consume(10_000, 0.2):
            require(record.error() is None, f"the consumer failed: {record.error()}")
            change, balance = map(int, record.value().split())
            take(record.key().decode(), change, balance)
        return is_complete()

    wait_until("the feed has all changes", has_all)


def check_feed(consumer: Consumer, balances: dict[str, int], changes: int) -> None:
    followed: Counter[str] = Counter()
    seen = []

    def take(account: str, change: int, balance: int) -> None:
        followed[account] += change
        require(followed[account] == balance, f"{account} has {balance} after {change}, and not {followed[account]}")
        seen.append(account)

    read_feed(consumer, lambda: len(seen) >= changes, take)
    require(len(seen) == changes and dict(followed) == balances, f"the feed has {len(seen)} changes of {changes}")


def check_restore(bank: Bank, consumer: Consumer, backup: Path) -> None:
    bank.tool("topics", "--delete", "--topic", "accounts")
    restore = ("partitions", "restore", "--topic", "accounts", "--from", backup)
    wait_until("the restore succeeds", lambda: bank.passes(*restore))
    bank.settle()
    # No transfer is that large, so these changes can't be repetitions.
    bank.call(*(f"{account} 777" for account in ACCOUNTS))
    paid: set[str] = set()
    read_feed(consumer, lambda: len(paid) == len(ACCOUNTS),
              lambda account, change, _: paid.add(account) if change == 777 else None)
    bank.wait_until_healthy()


def run(bank: Bank, rounds: int) -> None:
    bank.start(*IDS)
    bank.call(*(f"{account} {OPENING_BALANCE}" for account in ACCOUNTS))
    bank.wait_until_healthy()
    check_pinned_leaders(bank)
    stopped, backup, faults = threading.Event(), bank.folder / "backup", [kill, freeze, wipe, move]
    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(keep_transferring, bank, stopped) for _ in range(CLIENTS)]
        try:
            for number in range(rounds):
                fault = faults[number] if number < len(faults) else random.choice(faults)
                fault(bank, random.choice(IDS))
                bank.wait_until_healthy()
                print(f"round {number + 1}: {fault.__name__}", flush=True)
            wait_until("the load shows", lambda: any(each["callsPerSecond"] for each in bank.leaders().values()))
            bank.partitions("backup", "--to", backup)
        finally:
            stopped.set()
        transfers = sum(client.result() for client in clients)
    balances = bank.settle()
    consumer = Consumer({"bootstrap.servers": bank.servers, "group.id": "audit", "isolation.level": "read_committed",
                         "enable.auto.commit": False})
    consumer.assign([TopicPartition("changes", partition, OFFSET_BEGINNING) for partition in range(3)])
    check_feed(consumer, balances, len(ACCOUNTS) + 2 * transfers)
    print(f"{transfers} transfers have arrived once, and the feed has each change once", flush=True)
    check_restore(bank, consumer, backup)
    consumer.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("quorate")
    parser.add_argument("client")
    parser.add_argument("server", nargs="+", help="sharded_store, or accounts_member and its kind of state")
    arguments = parser.parse_args()
    random.seed(arguments.seed)
    with tempfile.TemporaryDirectory(prefix="quorate-transfers-") as folder:
        bank = Bank(arguments.quorate, arguments.client, arguments.server, Path(folder))
        (bank.broker_ports[len(IDS) + 1],) = free_ports(1)
        try:
            run(bank, arguments.rounds)
        except BaseException:
            for node in bank.processes:
                print(f"node {node}:", *bank.log(node).splitlines()[-15:], sep="\n")
            raise
        finally:
            bank.kill(*bank.processes)


if __name__ == "__main__":
    main()
