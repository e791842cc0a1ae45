"""Restarts each Node of examples/partitioned_workers as a ClusterMember on the same directory, under load.

The check is that of shard_rounds.py: no two owners overlap. Between the steps, partitions move in both directions
between the two kinds, and an instance is killed. In the end a worker joins.
"""

import argparse
import random

from nodes import IDS, Nodes, three_nodes, wait_until
from shard_rounds import Instances, TokenStore, inject

WORKER = 4


class Converting(Instances):
    converted: frozenset[int] = frozenset()

    def config(self, node: int) -> dict[str, object]:
        """Without relays, because a ClusterMember listens at its address in the list of members."""
        return Nodes.config(self, node)

    def command(self, node: int) -> list[str]:
        command = [self.example, "--members", str(self.config(1)["controller.quorum.voters"])]
        if node in self.converted:
            return [*command, "--id", str(node), "--dir", str(self.data(node)), "--port", str(self.broker_ports[node])]
        return command if node == WORKER else super().command(node)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("example", help="the program partitioned_workers")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    chance = random.Random(options.seed)
    with three_nodes(options.quorate, {"quorate.quorum.founding": "all"}, Converting) as instances:
        instances.example = options.example
        service = TokenStore(instances)

        def settle() -> None:
            wait_until("all instances run", lambda: all(map(instances.has_started, IDS)))
            service.await_service()
            wait_until("the topic is in sync", instances.is_in_sync)

        instances.start(*IDS)
        wait_until("the topic is in sync", instances.is_in_sync)
        service.begin()
        for node in chance.sample(IDS, len(IDS)):
            instances.stop(node)
            instances.converted |= {node}
            instances.start(node)
            for fault in ("move", "kill"):
                settle()
                inject(fault, instances, service, chance)
            settle()
            print(f"instance {node} is converted", flush=True)
        instances.start(WORKER)
        wait_until("a worker runs", lambda: instances.has_started(WORKER))
        instances.run(options.quorate, "cluster", "rebalance", "--bootstrap-server", instances.servers)
        wait_until("the worker has a share", lambda: any(node not in IDS for _, node in list(service.owners.values())))
        instances.stop(WORKER)
        settle()
        instances.tool("health", "--wait", 60)
        print(service.finish())


if __name__ == "__main__":
    main()
