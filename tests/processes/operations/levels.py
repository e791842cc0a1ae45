"""The highest levels that each release knows (docs/manual/reference/upgrades.md)."""

import re
from pathlib import Path
from typing import NamedTuple


class Levels(NamedTuple):
    quorum: int
    version: int  # quorate.version


def constant(header: str, name: str) -> int:
    text = (Path(__file__).resolve().parents[3] / "include/quorate" / header).read_text()
    return int(re.findall(rf"{name} = (\d+)", text)[0])


RELEASED = {"0.3.0": Levels(1, 6), "0.4.0": Levels(1, 9), "0.5.0": Levels(3, 11), "1.0.0": Levels(5, 12),
            "1.1.0": Levels(6, 12)}
NEWEST = Levels(constant("quorum_level.h", "kQuorumLevelMax"), constant("metadata.h", "kQuorateVersionMax"))
