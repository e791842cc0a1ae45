"""Upgrades a cluster of release 0.2 node by node under load, and requires that no acknowledged record is lost.

    upgrade.py PROGRAM [PROGRAM_OF_0_2]

tests/release/rolling_update.sh builds the second program. Without it the first one stands in, held at that release's
level of quorate.version.
"""

import sys

from load import Load, steady_load
from nodes import IDS, Nodes, require, three_nodes, wait_until

LAST_LEVEL = 2
RAISED = f"event=quorate_version_raised level={LAST_LEVEL + 1}"
RATE = 500


def install_last_release(nodes: Nodes, node: int) -> None:
    if len(sys.argv) > 2:
        nodes.programs[node] = sys.argv[2]
    else:
        nodes.settings[node] = {"quorate.version.max": LAST_LEVEL}


def install_this_release(nodes: Nodes, node: int) -> None:
    nodes.programs[node] = nodes.program
    nodes.settings[node] = {}


def restart(nodes: Nodes, load: Load, node: int, gracefully: bool) -> None:
    (nodes.stop if gracefully else nodes.kill)(node)
    load.wait_for(RATE // 2)
    nodes.start(node)
    nodes.wait_until_healthy()
    load.wait_for(RATE // 2)


def main() -> None:
    with three_nodes(sys.argv[1], {}) as nodes:
        for node in IDS:
            install_last_release(nodes, node)
        nodes.format(*IDS)
        nodes.start(*IDS)
        nodes.wait_until_healthy()
        nodes.create_topic("orders", 6)
        nodes.wait_until_healthy()
        with steady_load(nodes, "orders", RATE) as load:
            load.wait_for(RATE)
            # A node can go back until the level has risen.
            for install in (install_this_release, install_last_release):
                install(nodes, 1)
                restart(nodes, load, 1, gracefully=True)
            require(not nodes.any_log_has(RAISED), "quorate.version rose beside nodes of the last release")
            for node in IDS:
                install_this_release(nodes, node)
                restart(nodes, load, node, gracefully=node != 2)
            wait_until("quorate.version has risen", lambda: nodes.any_log_has(RAISED))
            # The directories hold the writes of both releases now.
            nodes.kill(*IDS)
            nodes.start(*IDS)
            nodes.wait_until_healthy()
            load.wait_for(RATE // 2)
            print(load.finish())
        require(not nodes.any_log_has("event=halt "), "a node halted")


if __name__ == "__main__":
    main()
