"""The highest levels that release 1.1 and this one know (docs/internals/formats/levels.md)."""

import re
from pathlib import Path
from typing import NamedTuple

from bare_calls import finalized_level
from nodes import Nodes, wait_until


class Levels(NamedTuple):
    quorum: int
    version: int  # quorate.version


def constant(header: str, name: str) -> int:
    text = (Path(__file__).resolve().parents[3] / "include/quorate" / header).read_text()
    return int(re.findall(rf"{name} = (\d+)", text)[0])


LAST_RELEASE = Levels(6, 12)
NEWEST = Levels(constant("quorum_level.h", "kQuorumLevelMax"), constant("metadata.h", "kQuorateVersionMax"))


def await_newest_version(nodes: Nodes) -> None:
    wait_until(f"quorate.version is {NEWEST.version}", lambda: all(
        finalized_level(port, "quorate.version") == NEWEST.version for port in nodes.broker_ports.values()))
