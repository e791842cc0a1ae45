"""The rows in which the application's code throws, hangs, turns slow, or has a wrong state."""

from collections.abc import Callable
from functools import partial

from machine_rows import goes_on_without
from operator_rows import LOG_BYTES, await_strike, found_with_snapshots
from rig import CLIENT, IDS, Service, eventually, require
from rows import NO_CLIENT, NO_DIGEST, NO_STATE_MACHINE, ROWS, Row, row

NO_QUERY = {"host": "a host reads in a completion (the rows done_…)", "node": NO_STATE_MACHINE}
NO_WATCHER = dict.fromkeys(("cluster", "node"), "the application gets no QuorumNode (the rows leadership_…)")
INSIDE_OPEN = {"member": "the caller of Open runs it", "node": NO_STATE_MACHINE}
OF_A_DATABASE = ("open", "commit", "database_sync", "probe", "checkpoint", "install")


# ---- Each of these makes `sick` enter one callback

def write_elsewhere(service: Service, sick: int) -> None:
    service[sick % len(IDS) + 1].send("write", 0, "", 2 * LOG_BYTES)


def write_there(service: Service, sick: int) -> None:
    service[sick].send("write", 0, f"bad{next(service.numbers)}", 0)


def compare(service: Service, sick: int) -> None:
    service[sick].send("compare")


def query(service: Service, sick: int) -> None:
    if CLIENT not in service.processes:
        service.start_client(first=sick)
        service[CLIENT].send("read", 0, "bad")


def read_there(service: Service, sick: int) -> None:
    service[sick].send("read", 0, "all")


def replace_another(service: Service, sick: int) -> None:
    other = sick % len(IDS) + 1
    service.wipe(other)
    service.start(other)
    eventually("a checkpoint begins",
               lambda: service.has_struck(sick, "checkpoint_throws") or service.has_struck(sick, "checkpoint_hangs"))


def halt(service: Service, sick: int) -> None:
    service.fault(sick, "done_throws")
    write_there(service, sick)


def restart_another(service: Service, sick: int) -> None:
    other = sick % len(IDS) + 1
    service.kill(other)
    service.start(other)
    eventually(f"{other} is ready", lambda: service.passes(other, "ready"))


def bad_callback(fault: str, provoke: Callable[[Service, int], None] | None, effect: str, service: Service) -> None:
    """The others serve whatever the callback does. Without `provoke`, a start enters it."""
    service.partitions = 1
    if fault.startswith(OF_A_DATABASE):
        service.settings["sqlite"] = 1
    found_with_snapshots(service) if service.kind != "node" else service.found()
    sick, *others = service.leader_first()
    if provoke is None:
        service.wipe(sick) if fault.startswith("install") else service.stop(sick)
        service.launch(sick, fault).must()
        await_strike(service, sick, fault)
    else:
        service.fault(sick, fault)
        eventually(f"{fault} strikes", lambda: service.has_struck(sick, fault) or provoke(service, sick))
    service.await_service(*others)
    if effect == "nothing":
        service.await_service(sick)
        require("event=halt " not in service.logs(), "a replica has halted")
    elif effect != "a wait":
        service.await_alarm("in-sync", sick)
    service.fault(sick, fault, 0)
    if fault == "probe_throws":  # a host probes once a minute
        eventually("the probe passes again", lambda: service.passes(sick, "ready"), 90)
    if effect == "a halt":
        service.stop(sick)
        service.start(sick)
    service.await_recovery()
    service.stop(*IDS)


# The effects on the process itself: "a halt" and "an alarm" fail its probe, and "a wait" may hold up its own calls.
CALLBACKS = (
    # callback, how to enter it, if it throws, if it hangs, where it doesn't exist
    ("apply", write_elsewhere, "a halt", "an alarm", {"node": NO_STATE_MACHINE}),
    ("load", None, "a halt", "an alarm", {"node": NO_STATE_MACHINE}),
    ("leadership", None, "a halt", "an alarm", {}),
    ("done", write_there, "a halt", "an alarm", {}),
    ("capture", write_elsewhere, "nothing", "an alarm", {"node": NO_STATE_MACHINE}),
    ("source", write_elsewhere, "nothing", "nothing", {"node": NO_STATE_MACHINE}),
    ("query", query, "nothing", "an alarm", NO_QUERY),
    ("digest", compare, "nothing", "an alarm", NO_DIGEST),
    ("validate", write_there, "nothing", "an alarm", {"node": NO_STATE_MACHINE}),
    ("on_fault", halt, "a halt", "a halt", {}),
    ("log", restart_another, "nothing", "a wait", {}),
    ("watcher", None, "a halt", "an alarm", NO_WATCHER),
    ("constructor", None, "a halt", "an alarm", INSIDE_OPEN),
    ("open", None, "a halt", "an alarm", INSIDE_OPEN),
    ("commit", write_elsewhere, "a halt", "an alarm", {"node": NO_STATE_MACHINE}),
    ("database_sync", write_elsewhere, "a halt", "an alarm", {"node": NO_STATE_MACHINE}),
    ("probe", read_there, "an alarm", "an alarm", {"node": NO_STATE_MACHINE}),
    ("checkpoint", replace_another, "nothing", "an alarm", {"node": NO_STATE_MACHINE}),
    ("install", None, "a halt", "an alarm", {"node": NO_STATE_MACHINE}),
)
for callback, provocation, if_throws, if_hangs, exceptions in CALLBACKS:
    for name, expected in ((f"{callback}_throws", if_throws), (f"{callback}_hangs", if_hangs)):
        ROWS[name] = Row(partial(bad_callback, name, provocation, expected), exceptions)


@row(node=NO_STATE_MACHINE)
def slow_apply(service: Service) -> None:
    service.partitions = 1
    service.found()
    leader, *followers = service.leader_first()
    service.fault(leader, "apply_sleeps", 200_000)
    service[followers[0]].send("load", 20, 30, 10)
    eventually("another leads", lambda: service.leader_first()[0] != leader, 15)
    service.await_service(*followers)
    service.fault(leader, "apply_sleeps", 0)
    service.await_recovery()


@row(node=NO_STATE_MACHINE)
def validate_hangs_under_load(service: Service) -> None:
    service.partitions = 1
    service.found()
    sick, *others = service.leader_first()
    service.fault(sick, "validate_hangs")
    eventually("validate hangs", lambda: service.has_struck(sick, "validate_hangs") or write_there(service, sick))
    service.await_service(*others)
    eventually("a probe fails while writes succeed",
               lambda: service.await_service(*others) or not service.passes(sick, "ready"))
    service.fault(sick, "validate_hangs", 0)
    service.await_recovery()


@row(**NO_QUERY)
def queries_throw_everywhere(service: Service) -> None:
    service.found()
    service.start_client()
    for node in IDS:
        service.fault(node, "query_throws")
    for caller in (CLIENT, CLIENT, *IDS):
        answer = service[caller].ask("read", 0, "bad")
        require("query has thrown" in answer.text, f"the query's caller gets {answer}")
    service.await_service(CLIENT, *IDS)
    service.stop(*IDS)


@row(**NO_QUERY)
def slow_query(service: Service) -> None:
    """The query would be slow on every replica, so it must not be repeated."""
    service.found()
    service.start_client(first=service.leader_first()[0])
    for node in IDS:
        service.fault(node, "query_sleeps", 12_000_000)
    slow = service[CLIENT].send("read", 0, "bad")
    eventually("the query runs", lambda: any(service.has_struck(node, "query_sleeps") for node in IDS))
    free = [node for node in IDS if not service.has_struck(node, "query_sleeps")]
    service.on_all(service.write, *free).must()
    require(not slow.result(), "the query outlives its deadline")
    require(not any(service.has_struck(node, "query_sleeps") for node in free), "the query was repeated")
    service.await_recovery()


@row(**NO_DIGEST)
def leader_differs(service: Service) -> None:
    service.partitions = 1
    found_with_snapshots(service)
    leader, good, replaced = service.leader_first()
    service.fault(leader, "forgets")
    for _ in range(4):
        service.write(leader, 0, 2 * LOG_BYTES).must()
    service.fault(leader, "forgets", 0)
    require(f"node {leader} differs" in service[good].ask("compare").must(), "the comparison misses the difference")
    goes_on_without(service, leader)
    require(not service[leader].ask("backup", service.folder / "backup"), "a replica that differs makes a backup")
    require(not service[leader].ask("read", 0, "all"), "a replica that differs answers")
    service.wipe(replaced)
    service.start(replaced)
    eventually("the new disk is ready", lambda: service.passes(replaced, "ready"))
    service.await_service(good, replaced)
    service.wipe(leader)
    service.start(leader)
    service.await_recovery()


@row(node=NO_STATE_MACHINE)
def damaged_database(service: Service) -> None:
    service.partitions = 1
    service.found(sqlite=1)
    for _ in range(20):  # more than SQLite keeps in its cache and its WAL
        eventually("a write succeeds", lambda: service.write(1, 0, 1 << 19))
    leader, *_ = service.leader_first()
    databases = list(service.folder.glob(f"data-{leader}*/**/database.sqlite"))
    require(bool(databases), "there is no database; is the program built with SQLite?")
    with min(databases, key=lambda path: len(path.parts)).open("r+b") as database:
        database.seek(1 << 20)
        database.write(b"\xff" * (1 << 18))
    service.read(leader)
    goes_on_without(service, leader)
    if service.kind not in NO_CLIENT:
        service.start_client()
        service.await_service(CLIENT)
