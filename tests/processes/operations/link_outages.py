"""Cuts links between brokers while librdkafka commits and aborts transactions. No transaction may be torn.

librdkafka uses the protocol before KIP-890, so all transactions of a producer have the same epoch.
"""

import argparse
import itertools
import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from links import LATENESS_S, LinkedNodes
from nodes import IDS, require, three_nodes, wait_until

TOPIC = "ledger"
PARTITIONS = range(3)
PRODUCERS = 24
ABORTED_SHARE = 0.4
PATIENCE_S = 300
FULL_OUTAGES_S = (1, 2, 3, 5, 5, 8, 13, 20, 35, 60)


def write(servers: str, name: str, outcomes: dict[str, bool], stop: threading.Event) -> None:
    producer = Producer({"bootstrap.servers": servers, "transactional.id": name, "log_level": 0,
                         "transaction.timeout.ms": 1000 * PATIENCE_S})
    producer.init_transactions(PATIENCE_S)
    for number in itertools.count():
        is_last = stop.is_set()
        value = f"{name}/{'last' if is_last else number}"
        producer.begin_transaction()
        for partition in PARTITIONS:
            producer.produce(TOPIC, value, partition=partition)
        producer.flush(PATIENCE_S)
        time.sleep(random.uniform(0.2, 0.5))  # so that a late marker probably finds an open transaction
        commits = is_last or random.random() >= ABORTED_SHARE
        (producer.commit_transaction if commits else producer.abort_transaction)(PATIENCE_S)
        outcomes[value] = commits
        if is_last:
            return


def read_committed(servers: str) -> Counter[str]:
    consumer = Consumer({"bootstrap.servers": servers, "group.id": TOPIC, "enable.auto.commit": False,
                         "isolation.level": "read_committed"})
    consumer.assign([TopicPartition(TOPIC, partition, OFFSET_BEGINNING) for partition in PARTITIONS])
    seen: Counter[str] = Counter()

    def has_read_all() -> bool:
        seen.update(message.value().decode() for message in consumer.consume(100_000, 0.2) if not message.error())
        return sum(count for value, count in seen.items() if value.endswith("/last")) >= PRODUCERS * len(PARTITIONS)

    wait_until("each producer's last transaction is visible", has_read_all)
    consumer.close()
    return seen


def run_load(nodes: LinkedNodes, outages_s: tuple[int, ...], transactions: int) -> dict[str, bool]:
    """Returns for each transaction whether it was committed."""
    outcomes: dict[str, bool] = {}
    stop = threading.Event()
    with ThreadPoolExecutor(PRODUCERS) as pool:
        writers = [pool.submit(write, nodes.servers, f"p{n}", outcomes, stop) for n in range(PRODUCERS)]

        def await_transactions(count: int) -> None:
            wait_until(f"{count} transactions have ended",
                       lambda: len(outcomes) >= count or any(writer.done() for writer in writers), PATIENCE_S)

        try:
            for number, seconds in enumerate(outages_s, 1):
                await_transactions(transactions * number // (len(outages_s) + 1))
                one, other = random.sample(IDS, 2)
                print(f"after {len(outcomes)} transactions: {seconds} s without link {one}-{other}", flush=True)
                nodes.cut_brokers(one, other, seconds)
                time.sleep(max(LATENESS_S))
            await_transactions(transactions)
        finally:
            stop.set()
        for writer in writers:
            writer.result()
    return outcomes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--full", action="store_true", help="10,000 transactions, and ten outages of 1 to 60 s")
    arguments = parser.parse_args()
    settings = {"transaction.state.log.num.partitions": 6, "offsets.topic.num.partitions": 1}
    with three_nodes(arguments.program, settings, LinkedNodes) as nodes:
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        nodes.create_topic(TOPIC, len(PARTITIONS))
        outcomes = run_load(nodes, FULL_OUTAGES_S, 10_000) if arguments.full else run_load(nodes, (3,), 150)
        seen = read_committed(nodes.servers)
        incomplete = [value for value, commits in outcomes.items() if commits and seen[value] != len(PARTITIONS)]
        visible = [value for value in seen if not outcomes[value]]
        require(not incomplete and not visible,
                f"committed but incomplete: {incomplete}; aborted but visible: {visible}")
        nodes.require_running()
        print(f"{len(outcomes)} transactions, {len(outcomes) - sum(outcomes.values())} aborted, none torn")


if __name__ == "__main__":
    main()
