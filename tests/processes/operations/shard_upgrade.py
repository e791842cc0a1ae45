"""Upgrades a cluster of examples/partitioned_workers or examples/sharded_kv from release 0.4, under load.

The checks are those of shard_rounds.py: no two owners overlap, and the history is linearizable. Between the steps,
partitions move in both directions between the releases, and an instance is killed. partitioned_workers also changes
from a Node with a properties file to a ClusterMember, on the same directory.

Without --old, the present program stands in for the old one, and is held at that release's quorate.version.
"""

import argparse
import random
import re
from pathlib import Path

from nodes import IDS, Nodes, require, three_nodes, wait_until
from shard_rounds import Instances, KvClients, KvInstances, TokenStore, inject

OLD_LEVEL = 9
WORKER = 4


class Upgrading(Instances):
    old = ""
    upgraded: frozenset[int] = frozenset()

    def config(self, node: int) -> dict[str, object]:
        return Nodes.config(self, node) | ({} if node in self.upgraded else {"quorate.version.max": OLD_LEVEL})

    def command(self, node: int) -> list[str]:
        return [self.example if node in self.upgraded else self.old, *super().command(node)[1:]]

    def level(self) -> int:
        return int(re.findall(r"quorate\.version.*FinalizedVersionLevel: (\d+)", self.tool("features", "describe"))[0])


class UpgradingKv(Upgrading, KvInstances):
    pass


class UpgradingWorkers(Upgrading):
    def command(self, node: int) -> list[str]:
        command = [self.example, "--members", str(self.config(1)["controller.quorum.voters"])]
        if node in self.upgraded:
            return [*command, "--id", str(node), "--dir", str(self.data(node)), "--port", str(self.broker_ports[node])]
        return command if node == WORKER else super().command(node)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("example", help="the program partitioned_workers or sharded_kv")
    parser.add_argument("--old", help="the same example of release 0.4")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    is_kv = Path(options.example).name == "sharded_kv"
    chance = random.Random(options.seed)
    kind: type[Upgrading] = UpgradingKv if is_kv else UpgradingWorkers
    with three_nodes(options.quorate, {"quorate.quorum.founding": "all"}, kind) as instances:
        instances.example, instances.old = options.example, options.old or options.example
        service = KvClients(instances) if is_kv else TokenStore(instances)

        def settle() -> None:
            wait_until("all instances run", lambda: all(map(instances.has_started, IDS)))
            service.await_service()
            wait_until("the topic is in sync", instances.is_in_sync)

        instances.start(*IDS)
        wait_until("the topic is in sync", instances.is_in_sync)
        service.begin()
        for node in chance.sample(IDS, len(IDS)):
            if options.old or not instances.upgraded:
                require(instances.level() == OLD_LEVEL, "the level has risen beside an old instance")
            instances.stop(node)
            instances.upgraded |= {node}
            instances.start(node)
            for fault in ("move", "kill"):
                settle()
                inject(fault, instances, service, chance)
            settle()
            print(f"instance {node} is upgraded", flush=True)
        wait_until("the level has risen", lambda: instances.level() > OLD_LEVEL)
        if isinstance(service, TokenStore):
            instances.start(WORKER)
            wait_until("a worker runs", lambda: instances.has_started(WORKER))
            instances.run(options.quorate, "cluster", "rebalance", "--bootstrap-server", instances.servers)
            owners = service.owners
            wait_until("the worker has a share", lambda: any(node not in IDS for _, node in list(owners.values())))
            instances.stop(WORKER)
        settle()
        instances.tool("health", "--wait", 60)
        print(service.finish())


if __name__ == "__main__":
    main()
