"""Gives the commands the arguments and files of scripts that were written for Kafka.

    kafka_inputs.py PROGRAM [CASE...]
"""

import json

from sole_node import run_cases, sole_node


def present_feature_levels() -> None:
    with sole_node({}) as node:
        for name in ("share.version", "group.version", "eligible.leader.replicas.version"):
            node.expect(0, "was upgraded to 1", "features", "upgrade", "--feature", f"{name}=1")
            node.expect(1, "can't be changed", "features", "disable", "--feature", name)
            listed = f"{name} SupportedMinVersion: 1 SupportedMaxVersion: 1 FinalizedVersionLevel: 1"
            node.expect(0, listed, "features", "describe")


def unknown_reassignment_keys() -> None:
    with sole_node({}) as node:
        node.tool("topics", "--create", "--topic", "t")
        entry, path = {"topic": "t", "partition": 0, "replicas": [1]}, node.folder / "plan.json"
        for code, text, plan in ((1, "key 'logDirs'", {"partitions": [entry | {"logDirs": ["/disk"]}]}),
                                 (1, "key 'log_dirs'", {"partitions": [entry], "log_dirs": ["/disk"]}),
                                 (0, "Successfully", {"partitions": [entry | {"_by": "ann"}], "comment": "Monday"})):
            path.write_text(json.dumps(plan))
            node.expect(code, text, "reassign-partitions", "--execute", "--reassignment-json-file", path)


if __name__ == "__main__":
    run_cases(present_feature_levels, unknown_reassignment_keys)
