"""The rows with more load than the service can finish. overload.py measures how much succeeds."""

from rig import BEHIND_RELAY, IDS, Service, eventually, relay_narrowly, require
from rows import NO_STATE_MACHINE, row

LINK_BYTES_PER_S = 1_250_000


def tallies(text: str) -> list[list[int]]:
    """Returns the calls that succeeded, were refused, and ended as unknown, for each second."""
    return [list(map(int, second.split(","))) for second in text.split()]


def require_progress(text: str, seconds: int) -> None:
    require(any(ok for ok, *_ in tallies(text)[seconds - 5:seconds]), f"no write succeeds any more: {text}")


@row(node=NO_STATE_MACHINE)
def overload(service: Service) -> None:
    service.partitions = 1
    service.found()
    for node in IDS:
        service.fault(node, "apply_sleeps", 20_000)
    load = service[1].send("load", 200, 15, 10)
    eventually("health names the overload",
               lambda: any("overload" in kind for node in IDS for kind in service.problems(node)))
    require_progress(load.result().must(), 15)
    service.write(1).must()
    service.await_recovery()


@row(node="a partition's leader appends all that it gets, as in Kafka (tests/processes/operations/far_brokers.py)")
def burst_on_a_narrow_link(service: Service) -> None:
    service.partitions = 1
    for node in IDS:
        relay_narrowly(service.peer_ports[node], LINK_BYTES_PER_S)
        relay_narrowly(service.ports[node], LINK_BYTES_PER_S)
    service.found(bind=BEHIND_RELAY)
    leader, *_ = service.leader_first()
    require_progress(service[leader].ask("load", 60, 12, 100_000).must(), 12)
    service.write(leader).must()
    service.await_recovery()
