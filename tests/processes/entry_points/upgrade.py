"""Upgrades each entry point from release 1.1 under load, rolls it back while the level is held, and upgrades it again.

    upgrade.py QUORATE PROGRAM OLD_PROGRAM [KIND…]

Both programs are entry_point. Every process writes and reads throughout, and so does a client of each release. A
member and a cluster also run on SQLite with migrations, and each entry point with TLS.
"""

import re
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager

from rig import CLIENT, IDS, KINDS, Process, Service, each, eventually, require, service
from rows import NO_CLIENT

# isort: split
from levels import LAST_RELEASE, NEWEST, Levels  # rig.py adds its folder to the path

QUORATE, NEW, OLD = sys.argv[1:4]
HELD = {"level": LAST_RELEASE.quorum, "version": LAST_RELEASE.version}


@contextmanager
def load_beside(made: Service, absent: int) -> Iterator[None]:
    ended = threading.Event()

    def call(node: int) -> None:
        while not ended.wait(0.05):
            made.on_all(made.write, node, node, node)  # writes that overlap are gathered
            made.on_all(made.read, node)

    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(each, call, made.processes.keys() - {absent})
        try:
            yield
        finally:
            ended.set()
        load.result()


def install(made: Service, node: int, program: str, *, wipes: bool = False, **settings: object) -> None:
    with load_beside(made, node):
        (made.wipe if wipes else made.kill if node == 2 else made.stop)(node)
        made.launch(node, program=program, **settings).must()
        made.await_service(*made.processes)
        made.await_in_sync()


def use_tls(made: Service) -> None:
    key, trust = made.folder / "key", made.folder / "trust"
    issuer = made.processes[CLIENT] = Process([NEW, "kind=client"], made.folder / "issuer.log")
    issuer.ask("certify", trust, key, 3600).must()
    made.kill(CLIENT)
    made.settings |= {"key": key, "trust": trust}
    (made.folder / "tool.properties").write_text(
        f"security.protocol=SSL\nssl.keystore.location={key}\nssl.truststore.location={trust}\n")


def is_at(made: Service, levels: Levels) -> bool:
    if made.kind in ("member", "host"):
        return int(made[1].ask("level").must()) == levels.quorum
    login = ("--command-config", made.folder / "tool.properties") if "key" in made.settings else ()
    level = re.findall(r"quorate\.version\s.*FinalizedVersionLevel: (\d+)", made.tool("features", "describe", *login))
    return level == [str(levels.version)]


def upgrade(kind: str, *, has_tls: bool = False, **settings: object) -> None:
    with service(kind, QUORATE, OLD) as made:
        if has_tls:
            use_tls(made)
        made.found(log_bytes=5000, segment_bytes=8192, **settings)  # the logs roll and are trimmed at both levels
        if kind not in NO_CLIENT:
            made.start_client(CLIENT - 1, OLD)
            made.start_client(CLIENT, NEW)
        made.await_service(*made.processes)
        install(made, 1, NEW, **HELD)
        install(made, 1, NEW, wipes=True, **HELD)
        install(made, 2, NEW, **HELD)
        install(made, 3, OLD, wipes=True)
        install(made, 3, NEW, **HELD)
        for node in IDS:
            install(made, node, OLD)
        for node in IDS:
            require(is_at(made, LAST_RELEASE), "the level has changed beside the old release")
            install(made, node, NEW)
        eventually("the level is the newest", lambda: is_at(made, NEWEST))
        install(made, 1, NEW, wipes=True)
        for event in ("halt", "history_conflict"):
            require(f"event={event} " not in made.logs(), f"a process has logged event={event}")
        outcomes = list(made.writes.values())
        name = f"{kind} on SQLite" if settings else f"{kind} with TLS" if has_tls else kind
        print(f"{name}: {outcomes.count('ok')} of {len(outcomes)} writes were acknowledged, and are there", flush=True)


def upgrade_from_level_5(kind: str) -> None:
    """Both programs hold level 5, as 1.1's manual advises. The new one takes that for 6, and the old one follows."""
    with service(kind, QUORATE, OLD) as made:
        made.found(log_bytes=5000, segment_bytes=8192, level=5)
        install(made, 1, NEW)
        require(kind == "host" or made[1].ask("level").must() == "5", "the level has risen under the old leader")
        for node in IDS[1:]:
            install(made, node, NEW)
        eventually("the level is that of the old release", lambda: is_at(made, LAST_RELEASE))
        require("event=level_max_too_low " in made.logs(), "no process has warned of its hold")
        for node in IDS:
            install(made, node, OLD)
        require(is_at(made, LAST_RELEASE), "the rollback has changed the level")
        require("event=halt " not in made.logs(), "a process has halted")
        print(f"{kind}: level 5 has risen to 6, and the old release runs on it", flush=True)


def found_together(kind: str) -> None:
    """The old release takes each place in turn, because either release may lead first."""
    for old in IDS:
        with service(kind, QUORATE, NEW) as made:
            for node in IDS:
                made.launch(node, program=OLD if node == old else NEW).must()
            eventually("the level is that of the old release", lambda made=made: is_at(made, LAST_RELEASE), 15)
            require("event=halt " not in made.logs(), "a process has halted")
    print(f"{kind}: both releases found one cluster", flush=True)


def upgrade_onto_new_disks(kind: str) -> None:
    """The supervisor watches only readiness."""
    with service(kind, QUORATE, OLD) as made:
        made.found()
        for node in IDS:
            made.wipe(node)
            made.launch(node, program=NEW).must()
            eventually(f"{node} is ready", lambda node=node: made.get(node, "/health/ready"), 60)
        made.await_recovery()
        print(f"{kind}: all writes have reached the new disks", flush=True)


if __name__ == "__main__":
    with ProcessPoolExecutor(2) as processes:
        kinds = sys.argv[4:] or KINDS
        runs = [processes.submit(upgrade, kind) for kind in kinds]
        runs += [processes.submit(upgrade, kind, has_tls=True) for kind in kinds]
        runs += [processes.submit(upgrade, kind, release=2) for kind in kinds if kind in ("member", "cluster")]
        runs += [processes.submit(upgrade_from_level_5, kind) for kind in kinds if kind in ("member", "host")]
        runs += [processes.submit(upgrade_onto_new_disks, kind) for kind in kinds if kind in ("host", "cluster")]
        runs += [processes.submit(found_together, kind) for kind in kinds if kind == "node"]
        for run in runs:
            run.result()
