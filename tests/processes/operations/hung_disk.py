"""Runs commands whose only bootstrap server has a disk that hangs, so that it keeps its outdated metadata.

    hung_disk.py PROGRAM
"""

import os
import sys
from pathlib import Path

from nodes import IDS, Nodes, require, three_nodes, wait_until
from tokens import run_tool


class HangingNodes(Nodes):
    def command(self, node: int) -> list[str]:
        return ["env", f"LD_PRELOAD={self.folder}/sync.so", f"SYNC_HANGS_WHILE={self.folder}/hang-{node}",
                *super().command(node)]


def main() -> None:
    with three_nodes(sys.argv[1], {"offsets.topic.num.partitions": 3}, HangingNodes) as nodes:
        nodes.run(os.environ.get("CXX", "c++"), "-shared", "-fPIC", "-o", nodes.folder / "sync.so",
                  Path(__file__).with_name("sync_hangs.cc"))
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_ready()
        nodes.create_topic("jobs", 3)
        nodes.tool("consumer-groups", "--group", "readers", "--topic", "jobs", "--reset-offsets", "--to-earliest",
                   "--execute")
        hung = nodes.leader()
        (nodes.folder / f"hang-{hung}").touch()
        nodes.servers = f"127.0.0.1:{nodes.broker_ports[hung]}"

        def is_turned_away() -> bool:
            run_tool(nodes, [], "consumer-groups", "--list", "--timeout-ms", 3000)
            return "the client must ask another broker" in nodes.log(hung)

        wait_until("the node turns its clients away", is_turned_away)
        for action in (["--list"], ["--describe", "--group", "readers"]):
            require("readers" in nodes.tool("consumer-groups", *action), f"{action} misses the group")


if __name__ == "__main__":
    main()
