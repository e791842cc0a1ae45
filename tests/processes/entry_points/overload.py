"""Measures what succeeds under overload. A sleeping Apply sets the capacity.

It fails unless half of the capacity succeeds in every 5 s, health names the overload, and service is
normal 5 s after the load has ended. Run it on an idle machine.
"""

import argparse
import itertools
import re
import time

from load_rows import tallies
from rig import IDS, Service, require, service

CAPACITY = 200  # records a second
CORES = 4  # as in faults.cc
WINDOW_S = 5


def elections(made: Service) -> int:
    return len(set(re.findall(r"event=leadership role=leader epoch=(\d+).*?( group=.*)?$", made.logs(), re.MULTILINE)))


def measure(made: Service, factor: int, seconds: int) -> list[str]:
    """Prints the figures, and returns the faults."""
    before = elections(made)
    require(before >= made.partitions, "the logs don't show the elections")
    began = time.monotonic()
    loads = [made[node].send("load", factor * CAPACITY // len(IDS), seconds, 10) for node in IDS]
    kinds: set[str] = set()
    while "overloaded" not in kinds and time.monotonic() < began + seconds:
        time.sleep(1)
        kinds = kinds.union(*map(made.problems, IDS))
    time.sleep(max(began + seconds + WINDOW_S - time.monotonic(), 0))
    after = tallies(made[1].ask("load", CAPACITY // 4, 2, 10).must())
    by_second = itertools.zip_longest(*(tallies(load.result().must()) for load in loads), fillvalue=(0, 0, 0))
    ok, refused, unknown = zip(*(map(sum, zip(*second, strict=True)) for second in by_second), strict=True)
    least = min(sum(ok[start:start + WINDOW_S]) for start in range(seconds - WINDOW_S + 1)) / (WINDOW_S * CAPACITY)
    moved = elections(made) - before
    print(f"{made.kind}, {made.partitions} partitions, {factor} times the capacity: "
          f"{sum(ok[:seconds]) / (seconds * CAPACITY):.0%} of it succeed, {least:.0%} in the worst {WINDOW_S} s; "
          f"{sum(unknown) / sum(ok + refused + unknown):.2%} of the calls are unknown; {moved} elections\n"
          f"  successes in each second: {ok}\n  unknown: {unknown}", flush=True)
    checks = ((least >= 0.5, "too few calls succeed"),
              ("overloaded" in kinds, f"health doesn't name the overload, but {kinds}"),
              (not any(any(failed) for _, *failed in after), f"calls fail after the overload: {after}"))
    return [f"at {factor} times the capacity, {fault}" for holds, fault in checks if not holds]


def measure_all(made: Service, factors: list[int], seconds: int) -> None:
    for node in IDS:
        made.fault(node, "apply_sleeps", min(made.partitions, CORES) * 1_000_000 // CAPACITY)
    faults = []
    for factor in factors:
        faults += measure(made, factor, seconds)
        made.await_in_sync()
    for node in IDS:
        made.fault(node, "apply_sleeps", 0)
    require(not faults, "; ".join(faults))


def restart(made: Service, node: int, program: str) -> None:
    made.stop(node)
    made.launch(node, program=program).must()
    made.await_in_sync()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("program", help="the program entry_point")
    parser.add_argument("--kinds", nargs="+", choices=("member", "host", "cluster"), default=("member", "cluster"))
    parser.add_argument("--partitions", type=int, default=1000)
    parser.add_argument("--factors", nargs="+", type=int, default=(2, 10))
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--old", help="entry_point of the last release: two processes run it, and then one")
    options = parser.parse_args()
    for kind in options.kinds:
        with service(kind, options.quorate, options.old or options.program) as made:
            made.partitions = 1 if kind == "member" else options.partitions
            made.found()
            if options.old:
                leader, first, second = made.leader_first()
                restart(made, first, options.program)
                measure_all(made, options.factors, options.seconds)
                restart(made, second, options.program)
                restart(made, leader, options.old)  # so that the new release leads a lone quorum too
            measure_all(made, options.factors, options.seconds)


if __name__ == "__main__":
    main()
