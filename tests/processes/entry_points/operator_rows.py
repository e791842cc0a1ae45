"""The rows in which an operator does only what the probes allow."""

import json
import shutil

from machine_rows import goes_on_without
from rig import CLIENT, IDS, KINDS, Nodes, Service, eventually, require
from rows import NO_DECLARATION, NO_STATE_MACHINE, row

LOG_BYTES = 20_000


def found_with_snapshots(service: Service) -> None:
    """Afterwards, a start and a new replica both have to load a snapshot."""
    service.found(log_bytes=LOG_BYTES)
    for node in IDS:
        service.fault(node, "capture_sleeps")

    def has_trimmed() -> bool:
        service.on_all(lambda node, partition: service.write(node, partition, 2 * LOG_BYTES), 1)
        return all(int(service[node].ask("strikes", "capture_sleeps").must()) > 3 * service.partitions for node in IDS)

    eventually("all have taken snapshots", has_trimmed)
    service.await_in_sync()


def await_strike(service: Service, node: int, fault: str) -> None:
    eventually(f"{fault} strikes on {node}", lambda: service.has_struck(node, fault))


@row()
def rolling_restart(service: Service) -> None:
    service.found()
    for node in IDS:
        service.stop(node)
        service.await_service(*service.processes)
        service.start(node)
        service.await_in_sync(node)
    service.await_recovery()


@row()
def one_new_disk_after_another(service: Service) -> None:
    """A supervisor waits only for readiness."""
    service.found()
    for _ in range(4):
        service.on_all(lambda node, partition: service.write(node, partition, 1 << 19), 1)
    for node in IDS:
        service.wipe(node)
        service.start(node)
        eventually(f"{node} is ready", lambda node=node: service.passes(node, "ready"))
    service.await_recovery()


def load_slowly(service: Service, node: int, probe: str) -> None:
    service.launch(node, "load_hangs").must()
    await_strike(service, node, "load_hangs")
    goes_on_without(service, node)
    require(not service.get(node, f"/health/{probe}"), f"/health/{probe} passes before the state is loaded")
    service.fault(node, "load_hangs", 0)
    service.await_recovery()


@row(node=NO_STATE_MACHINE)
def slow_start(service: Service) -> None:
    found_with_snapshots(service)
    service.stop(1)
    load_slowly(service, 1, "in-sync")


@row(node=NO_STATE_MACHINE)
def slow_new_disk(service: Service) -> None:
    found_with_snapshots(service)
    service.wipe(1)
    load_slowly(service, 1, "ready")


@row(member="it has one replica (the row load_throws)", node=NO_STATE_MACHINE)
def new_disk_cannot_open(service: Service) -> None:
    """A supervisor that went on would erase the partition. So readiness waits, also after a restart, and says why."""
    service.found()
    service.wipe(1)
    for _ in range(2):
        service.launch(1, "factory_throws").must()
        await_strike(service, 1, "factory_throws")
        for partition in (1, 2):
            eventually("the others serve", lambda partition=partition: service.write(1, partition))
        eventually("the probe names the replica", lambda: "isn't open" in service.get(1, "/health/ready").text, 10)
        service.stop(1)
    service.start(1)
    service.await_recovery()


@row(host="the application recovers each group (tests/multiraft)", node=NO_STATE_MACHINE)
def one_copy_after_a_recovery(service: Service) -> None:
    """Most disks are lost, and the operator follows the manual. The new copies are slow."""
    found_with_snapshots(service)
    service.await_recovery()
    service.kill(*IDS)
    for node in (1, 2):
        shutil.rmtree(service.data(node))
    Nodes.run(service.quorate, "member", "recover", service.data(3), "--execute")
    service.start(3)
    for node in (1, 2):
        service.launch(node, "load_hangs").must()
    if service.kind == "cluster":
        eventually("the partitions are recovered", lambda: service.on_all(service.read, 3) if service.try_tool(
            "partitions", "recover", "--topic", "ledger", "--execute") else None)
        service.tool("cluster", "confirm-recovery")
    await_strike(service, 1, "load_hangs")
    for _ in range(10):
        service.await_service(3)
        require(not service.get(3, "/health/in-sync"), "/health/in-sync passes with one copy")
        require(service.kind != "cluster" or not service.try_tool("health"), "health passes with one copy")
    for node in (1, 2):
        service.fault(node, "load_hangs", 0)
    service.await_in_sync(3)
    service.kill(3)
    service.await_service(1, 2)


def launch_newcomers(service: Service, leader: int, *faults: str) -> None:
    members = service.members(*{"member": (leader, 4, 5), "host": (*IDS, 4, 5), "cluster": IDS}[service.kind])
    for node in (4, 5):
        service.launch(node, *faults, members=members).must()
        eventually("it has registered", lambda node=node: service.kind != "cluster" or service[node].ask("ready"))


def move_to_newcomers(service: Service, leader: int, leavers: list[int]) -> bool:
    """Asks that 4 and 5 replace the leavers in the first partition, and returns whether they have."""
    if service.kind == "member":
        return bool(service[leader].ask("move", service.members(leader, 4, 5)))
    if service.kind == "host":
        return all(any(process.ask("move", old, new) for process in service.processes.values())
                   for old, new in zip(leavers, (4, 5), strict=True))
    plan = service.folder / "plan.json"
    partition = {"topic": "ledger", "partition": 0, "replicas": [leader, 4, 5]}
    if not plan.exists():
        plan.write_text(json.dumps({"version": 1, "partitions": [partition]}))
        service.tool("reassign-partitions", "--execute", "--additional", "--reassignment-json-file", plan)
    return "ledger-0" not in service.tool("reassign-partitions", "--list")


@row(node=NO_STATE_MACHINE)
def newcomers_cannot_load(service: Service) -> None:
    service.partitions = 1
    found_with_snapshots(service)
    leader, *leavers = service.leader_first()
    launch_newcomers(service, leader, "load_hangs")
    require(not move_to_newcomers(service, leader, leavers), "the voters have changed before the state was loaded")
    await_strike(service, 4, "load_hangs")
    service.kill(4, 5)
    service.await_service(*IDS)
    launch_newcomers(service, leader)
    eventually("the newcomers vote", lambda: move_to_newcomers(service, leader, leavers), 90)
    service.kill(*leavers)
    service.await_service(leader, 4, 5)


@row(node=NO_STATE_MACHINE)
def newcomers_under_load(service: Service) -> None:
    """Apply is the bottleneck, so every replica lags all the time."""
    service.partitions = 1
    found_with_snapshots(service)
    leader, *leavers = service.leader_first()
    launch_newcomers(service, leader)
    for node in service.processes:
        service.fault(node, "apply_sleeps", 20_000)
    service[leader].send("load", 100, 90, LOG_BYTES // 10)
    eventually("the leader is overloaded", lambda: "overloaded" in service.get(leader, "/metrics").text.split('"'))
    eventually("the newcomers vote", lambda: move_to_newcomers(service, leader, leavers), 45)


@row(host="its groups move (the rows newcomers_…)")
def new_list_of_members(service: Service) -> None:
    """The newcomer votes once the leader has the new list, so the gate must allow the restarts that lead there."""
    service.found()
    service.settings["members"] = service.members(*IDS, 4)
    service.start(4)
    eventually("it observes", lambda: "only observes" in service.get(4, "/health/ready").text)
    leader = service.leader_first()[0] if service.kind == "member" else int(
        service.tool("metadata-quorum", "describe", "--status").partition("LeaderId:")[2].split()[0])
    for node in sorted(IDS, key=lambda node: node == leader):
        service.await_in_sync()
        service.stop(node)
        service.start(node)
    service.await_in_sync(*IDS, 4)


@row(member="it asks only the voters", node="it asks only the voters and the registered brokers")
def newcomers_come_and_go(service: Service) -> None:
    """Neither lists the other. Once they are retired, nobody misses them."""
    service.found()
    for node in (4, 5):
        service.launch(node, members=service.members(*IDS, *[node] * (service.kind == "host"))).must()
    service.await_in_sync(*service.processes)
    for node in (4, 5) if service.kind == "cluster" else ():
        service.tool("brokers", "decommission", node)
    service.stop(4, 5)
    for node in (4, 5) if service.kind == "cluster" else ():
        eventually("it is unregistered", lambda node=node: service.try_tool("cluster", "unregister", "--id", node))
    service.await_in_sync()
    eventually("nobody is missed", lambda: "host_down" not in service.get(1, "/status.json").must())


@row(**NO_DECLARATION)
def rollback_drops_a_topic(service: Service) -> None:
    """The controllers refuse such an instance. The rollback must halt there, or it would fence them all."""
    service.found(second_topic="added")
    del service.settings["second_topic"]
    service.stop(1)
    service.start(1)

    def names_the_remedy() -> bool:
        probe = service.get(1, "/health/ready")
        require(not probe, "an instance that can't register is ready")
        return "delete that topic" in probe.text

    eventually("the probe names the remedy", names_the_remedy)
    eventually("the topic is deleted", lambda: service.try_tool("topics", "--delete", "--topic", "added"))
    service.await_recovery()


@row(**NO_DECLARATION)
def unreachable_worker(service: Service) -> None:
    """A worker has no copy, so it holds up no stop."""
    service.found()
    service.launch(4, worker=1, bind="127.0.0.2").must()
    eventually("it has registered", lambda: service[4].ask("ready"))
    service.await_service(4)
    service.await_in_sync(*service.processes)


FIXED_ADDRESSES = "each address stands in `members`"


@row(member=FIXED_ADDRESSES, host=FIXED_ADDRESSES, node="tests/processes/operations/swapped_addresses.py has it")
def swapped_addresses(service: Service) -> None:
    service.partitions = 12
    service.found()
    service.start_client()
    service.await_service(CLIENT, 1)
    service.stop(2, 3)
    service.ports[2], service.ports[3] = service.ports[3], service.ports[2]
    service.start(2, 3)
    service.await_in_sync()
    service.await_service(CLIENT, 1)


@row()
def directory_of_another_role(service: Service) -> None:
    def contents() -> dict[object, int]:
        return {path: hash(path.read_bytes()) for path in service.data(1).rglob("*.log")}

    service.found()
    service.stop(1)
    before = contents()
    for kind in KINDS:
        # A ClusterMember is a Node.
        if kind != service.kind and {kind, service.kind} != {"cluster", "node"}:
            require(not service.launch(1, kind=kind), f"a {kind} opens the directory")
            service.kill(1)
            require(contents() == before, f"a {kind} has changed the logs")
    service.start(1)
    service.await_recovery()


@row()
def call_after_shutdown(service: Service) -> None:
    """A loop that repeats retriable errors must end."""
    service.found()
    service[1].ask("shutdown")
    for answer in (service.write(1), service.read(1)):
        require(answer.text.startswith("final"), f"a call on a stopped process gives {answer}")
    service.await_service(2, 3)
