"""Checks that each entry point opens the directories of an earlier release, and reaches the newest level.

    keepsake.py QUORATE PROGRAM check|make RELEASE [NAME…]

RELEASE is a folder of tests/release, and NAME an archive in it; the default is one for each entry point. `make` needs
the program entry_point of that release. It archives the directories of three processes after a stop and after a kill,
and a member's backup. An archive without those three folders has only what a kill left. The processes get new ports,
which they have to make known to each other.
"""

import json
import re
import shutil
import sys
import tarfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path, PurePath

from rig import IDS, KINDS, Nodes, Service, eventually, require, service
from three_releases import await_schema, require_equal, roll

# isort: split
from levels import NEWEST  # rig.py adds its folder to the path

RELEASES = Path(__file__).resolve().parents[2] / "release"
# The settings for a name such as member_sqlite. On SQLite, two migrations have run.
VARIANTS: dict[str, dict[str, object]] = {
    "": {}, "sqlite": {"release": 2}, "rocksdb": {"rocksdb": 1}, "standing": {"standing": 1},
    "level1": {"level": 1}, "level3": {"level": 3}, "level5": {"level": 5}}
# Peers would hide a directory that doesn't open whole, by repairing it.
ALARM = re.compile(r"event=(halt|history_conflict|\w*damaged\w*|\w+_repaired) .*")


def save(made: Service, archive: tarfile.TarFile, state: str, pattern: str = "data-*") -> None:
    (made.folder / "writes.json").write_text(json.dumps(list(made.writes.items())))
    for entry in (made.folder / "writes.json", *sorted(made.folder.glob(pattern))):
        archive.add(entry, f"{state}/{entry.name}")


def states_in(path: Path) -> list[str]:
    with tarfile.open(path) as archive:
        states = [str(entry.parent) for entry in map(PurePath, archive.getnames()) if entry.name == "writes.json"]
    require(bool(states), f"{path} has no data")
    return states


def unpack(made: Service, path: Path, state: str) -> None:
    with tarfile.open(path) as archive:
        archive.extractall(made.folder / "archive", [entry for entry in archive
                                                     if PurePath(entry.name).is_relative_to(state)])
    for entry in (made.folder / "archive" / state).iterdir():
        shutil.move(entry, made.folder)
    for write, outcome in json.loads((made.folder / "writes.json").read_text()):
        made.writes[tuple(write)] = outcome
        next(made.numbers)


def levels_of(made: Service, node: int) -> dict[str, int]:
    if made.kind in ("member", "votes"):
        return {"quorum": int(made[node].ask("level").must())}
    metrics = made.get(node, "/metrics").must()
    gauges = {"quorum": "quorate_host_level", "version": "quorate_version_level"}
    names = {"host": ["quorum"], "cluster": ["quorum", "version"], "node": ["version"]}[made.kind]
    return {name: int(re.findall(rf"^{gauges[name]}\b.* (\d+)$", metrics, re.MULTILINE)[0]) for name in names}


def await_levels(made: Service, **levels: int) -> None:
    for node in IDS:
        eventually(f"{node} is at {levels}", lambda node=node: all(
            levels.get(name, level) == level for name, level in levels_of(made, node).items()))


def require_no_alarm(made: Service) -> None:
    alarm = ALARM.search(made.logs())
    require(not alarm, f"a process has logged {alarm and alarm[0]}")


def make(made: Service, path: Path) -> None:
    made.found(log_bytes=2000)
    made.await_service(*IDS, rounds=20)
    with tarfile.open(path, "w:xz") as archive:
        if made.kind == "member":
            made[1].ask("backup", made.folder / "backup").must()
            save(made, archive, "backup", "backup")
        made.stop(*IDS)  # so that a database has data beyond its write-ahead log
        save(made, archive, "stopped")
        made.start(*IDS)
        made.await_in_sync()
        made.await_service(*IDS, rounds=10)
        if "level" in made.settings:
            await_levels(made, quorum=made.settings["level"])
        made.kill(*IDS)
        save(made, archive, "killed")


def check(made: Service, path: Path, state: str) -> None:
    made.settings.pop("level", None)
    unpack(made, path, state)
    if state == "backup":
        Nodes.run(made.quorate, "backup", "restore", made.folder / "backup", "--to", made.data(1), "--cluster-name",
                  "entry-points")
    made.start(*IDS)
    made.await_recovery()
    await_levels(made, **NEWEST._asdict())
    made.await_service(*IDS, rounds=1)
    made.kill(*IDS)  # the directories now have records of both levels
    made.start(*IDS)
    made.await_recovery()
    if "release" in made.settings:
        await_schema(made, 2)
        made.start_client()
        roll(made, *IDS, release=3)
        await_schema(made, 3)
        require_equal(made)
    require_no_alarm(made)


def run(path: Path, state: str = "") -> None:
    """Checks one state of the archive, or without a state makes the archive."""
    name = path.name.removesuffix(".tar.xz")
    kind, _, variant = name.partition("_")
    with service(kind, sys.argv[1], sys.argv[2]) as made:
        made.settings |= VARIANTS[variant]
        if state:
            check(made, path, state)
        else:
            make(made, path)
    print(f"{PurePath(name, state)}: every write is there", flush=True)


def main() -> None:
    action, release, *names = sys.argv[3:]
    paths = [RELEASES / release / f"{name}.tar.xz" for name in names or KINDS]
    states_of = {"check": states_in, "make": lambda _: [""]}[action]
    with ProcessPoolExecutor(4) as processes:  # most of the time goes into waiting for the level
        for each_run in [processes.submit(run, path, state) for path in paths for state in states_of(path)]:
            each_run.result()


if __name__ == "__main__":
    main()
