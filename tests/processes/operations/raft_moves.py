"""Moves the replicas of a Raft topic with the operator's commands, as docs/manual/change.md describes.

    raft_moves.py PROGRAM LEDGER_MEMBER
"""

import json
import sys
from collections import Counter

from ledger import TOPIC, Instances, ledger
from nodes import IDS, require, wait_until

PARTITIONS = 4


def await_shares(instances: Instances, shares: dict[int, int]) -> None:
    wait_until(f"the instances store {shares}", lambda: shares == Counter(
        replica["instance"] for each in instances.partitions() for replica in each["replicas"]))


def main() -> None:
    with ledger(sys.argv[1], sys.argv[2], PARTITIONS, absence_s=600) as (instances, client):
        instances.expect(1, "lack their state", "topics", "--alter", *TOPIC, "--partitions", PARTITIONS + 1)
        plan = instances.folder / "pins.json"
        pins = [{"topic": "ledger", "partition": index, "replicas": IDS} for index in range(PARTITIONS)]
        plan.write_text(json.dumps({"version": 1, "partitions": pins}))
        instances.tool("reassign-partitions", "--execute", "--reassignment-json-file", plan)
        instances.start(4)
        instances.wait_until_healthy()
        instances.expect(0, "The cluster is balanced", "cluster", "rebalance")
        require(instances.votes_somewhere(4), "the rebalance didn't wait for its moves")
        await_shares(instances, {1: 3, 2: 3, 3: 3, 4: 3})

        instances.expect(0, "holds no replicas", "brokers", "decommission", 4)
        await_shares(instances, {1: 4, 2: 4, 3: 4})
        instances.tool("brokers", "decommission", 4, "--cancel")
        await_shares(instances, {1: 3, 2: 3, 3: 3, 4: 3})

        instances.tool("topics", "--alter", *TOPIC, "--replication-factor", 1)
        await_shares(instances, {1: 1, 2: 1, 3: 1, 4: 1})
        instances.tool("topics", "--alter", *TOPIC, "--replication-factor", 3)
        await_shares(instances, {1: 3, 2: 3, 3: 3, 4: 3})
        instances.wait_until_healthy()
        client.check()


if __name__ == "__main__":
    main()
