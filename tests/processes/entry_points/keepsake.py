"""Checks that each entry point opens the directories which an earlier release has written.

    keepsake.py QUORATE PROGRAM check|make RELEASE [NAME…]

RELEASE is a folder of tests/release, and NAME an archive in it; the default is one for each entry point. `make` needs
the program entry_point of that release, and archives the directories of three processes after a kill. The processes
get new ports, which they have to make known to each other.
"""

import json
import sys
import tarfile
from pathlib import Path

from rig import IDS, KINDS, Service, service
from three_releases import await_schema, require_equal, roll

# The settings for a name such as member_sqlite. On SQLite, two migrations have run.
DATABASES: dict[str, dict[str, object]] = {"": {}, "sqlite": {"release": 2}, "rocksdb": {"rocksdb": 1}}


def make(made: Service, path: Path) -> None:
    made.found(log_bytes=2000)
    made.await_service(*IDS, rounds=20)
    made.stop(*IDS)  # so that a database has data beyond its write-ahead log
    made.start(*IDS)
    made.await_in_sync()
    made.await_service(*IDS, rounds=10)
    made.kill(*IDS)
    (made.folder / "writes.json").write_text(json.dumps(list(made.writes.items())))
    with tarfile.open(path, "w:xz") as archive:
        for entry in (made.folder / "writes.json", *sorted(made.folder.glob("data-*"))):
            archive.add(entry, entry.name)


def check(made: Service, path: Path) -> None:
    with tarfile.open(path) as archive:
        archive.extractall(made.folder)
    for write, outcome in json.loads((made.folder / "writes.json").read_text()):
        made.writes[tuple(write)] = outcome
        next(made.numbers)
    made.start(*IDS)
    made.await_recovery()
    if "release" in made.settings:
        await_schema(made, 2)
        made.start_client()
        roll(made, *IDS, release=3)
        await_schema(made, 3)
        require_equal(made)


def main() -> None:
    quorate, program, action, release, *names = sys.argv[1:]
    for name in names or KINDS:
        kind, _, database = name.partition("_")
        with service(kind, quorate, program) as made:
            made.settings |= DATABASES[database]
            {"make": make, "check": check}[action](made, Path(__file__).parents[2] / f"release/{release}/{name}.tar.xz")
            print(f"{name}: every write is there", flush=True)


if __name__ == "__main__":
    main()
