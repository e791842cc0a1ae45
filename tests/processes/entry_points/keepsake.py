"""Checks that each entry point opens the directories which release 0.5 has written.

    keepsake.py QUORATE PROGRAM check|make

`make` needs the program entry_point of 0.5, and archives the directories of three processes after a kill. The processes
get new ports, which they have to make known to each other.
"""

import json
import sys
import tarfile
from pathlib import Path

from rig import IDS, KINDS, Service, service


def make(made: Service, path: Path) -> None:
    made.found(log_bytes=2000)
    made.await_service(*IDS, rounds=30)
    made.kill(*IDS)
    (made.folder / "writes.json").write_text(json.dumps(list(made.writes.items())))
    with tarfile.open(path, "w:xz") as archive:
        for entry in (made.folder / "writes.json", *map(made.data, IDS)):
            archive.add(entry, entry.name)


def check(made: Service, path: Path) -> None:
    with tarfile.open(path) as archive:
        archive.extractall(made.folder)
    for write, outcome in json.loads((made.folder / "writes.json").read_text()):
        made.writes[tuple(write)] = outcome
        next(made.numbers)
    made.start(*IDS)
    made.await_recovery()


def main() -> None:
    quorate, program, action = sys.argv[1:]
    for kind in KINDS:
        with service(kind, quorate, program) as made:
            {"make": make, "check": check}[action](made, Path(__file__).parents[2] / f"release/0.5/{kind}.tar.xz")
            print(f"{kind}: every write is there", flush=True)


if __name__ == "__main__":
    main()
