#!/usr/bin/env python3
"""Makes one of three real hosts sick under load, and checks that every group takes writes again.

It prints how long the groups took to leave, and their rate beside the sick host and then beside a dead one. Hosts that
are all slow, and a large record on narrow links, must cause no election.
"""

import argparse
import sys
import tempfile
import time
from collections import namedtuple
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "bench/compare/groups"))
sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))
from hosts import IDS, Hosts, Unfinished  # noqa: E402
from links import NarrowRelay  # noqa: E402

SICK = 3
FOREVER_MS = 10**9
Report = namedtuple("Report", "leaders commits messages elections hosts_down asleep blocks")
LEAVE_SECONDS, RATE_SHARE = 5, 0.8  # the targets


def verdict(is_met):
    return "meets" if is_met else "MISSES"


class Ward:
    def __init__(self, arguments, directory):
        self.arguments = arguments
        self.hosts = Hosts([], directory, arguments.groups)
        self.relays = []

    def start(self, relayed=lambda ends: False, sink_ms=0):
        """A link can be narrowed if `relayed` holds for the set of its two hosts."""
        voters = self.hosts.members
        self.hosts.program = [self.arguments.program, voters, str(sink_ms)]
        for id in IDS:
            members = []
            for other, member in zip(IDS, voters.split(","), strict=True):
                port = int(member.split(":")[1])
                if other != id and relayed({id, other}):
                    self.relays.append(NarrowRelay(port))
                    port = self.relays[-1].port
                members.append(f"{other}@127.0.0.1:{port}")
            self.hosts.members = ",".join(members)
            self.hosts.start(id, create=True)
        self.until("the leaders don't settle", self.is_settled)

    def stop(self):
        self.hosts.kill_all()
        for relay in self.relays:
            relay.stop_listening()

    def until(self, failure, condition):
        began = time.monotonic()
        while not condition():
            if time.monotonic() > began + self.arguments.patience:
                raise Unfinished(f"{failure}: {self.reports()}")
            time.sleep(0.1)
        return time.monotonic() - began

    def ask(self, command, answer):
        return self.hosts.ask(command, answer, time.monotonic() + self.arguments.patience)

    def reports(self):
        return {id: Report(*numbers) for id, numbers in self.ask("report", "reported").items()}

    def total(self):
        return Report(*map(sum, zip(*self.reports().values(), strict=True)))

    def is_settled(self):
        before = self.total().elections
        time.sleep(1)
        leaders = [report.leaders for report in self.reports().values()]
        is_even = max(leaders) - min(leaders) <= max(1, max(leaders) // 16)
        return sum(leaders) == self.hosts.groups and is_even and self.total().elections == before

    def have_left(self):
        leaders = {id: report.leaders for id, report in self.reports().items()}
        return leaders[SICK] == 0 and sum(leaders.values()) == self.hosts.groups

    def tell_all(self, *command):
        for id in self.hosts.processes:
            self.hosts.send(id, *command)

    def narrow(self, rate):
        for relay in self.relays:
            relay.bytes_per_s = rate

    def load(self):
        self.tell_all("load", self.arguments.callers, 1000)
        self.await_writes()

    def await_writes(self):
        written = set()

        def are_all_written():
            written.update(*self.ask("written", "written").values())
            return len(written) == self.hosts.groups

        self.ask("written", "written")
        self.until("some groups take no write", are_all_written)

    def rates(self):
        """Commits and messages a second."""
        before, began = self.total(), time.monotonic()
        time.sleep(self.arguments.seconds)
        after, took = self.total(), time.monotonic() - began
        return (after.commits - before.commits) / took, (after.messages - before.messages) / took

    def compare_with_death(self):
        self.await_writes()
        commits, messages = self.rates()
        led = self.reports()[SICK].leaders
        self.hosts.kill(SICK)
        self.await_writes()
        dead_commits, dead_messages = self.rates()
        share = commits / max(dead_commits, 1)
        return (
            f"{commits:.0f} commits/s, {share:.0%} of {dead_commits:.0f} beside a dead host "
            f"({verdict(share >= RATE_SHARE)} {RATE_SHARE:.0%}); "
            f"{messages:.0f} and {dead_messages:.0f} messages/s; {led} leaders came back"
        )

    def await_leaving(self):
        took = self.until("the groups don't leave", self.have_left)
        return f"all groups left in {took:.1f} s ({verdict(took <= LEAVE_SECONDS)} {LEAVE_SECONDS} s)"

    def check_calm(self, before):
        after = self.total()
        if (after.elections, after.hosts_down) != (before.elections, before.hosts_down):
            raise Unfinished(f"the hosts didn't keep their leaders: {before} became {after}")


def one_slow(ward, part, milliseconds):
    ward.start()
    ward.load()
    ward.hosts.send(SICK, part, milliseconds)
    return f"{ward.await_leaving()}; {ward.compare_with_death()}"


def hung_apply(ward):
    """Too few groups are busy to use up the host's threads."""
    ward.start()
    ward.load()
    ward.tell_all("busy", 33)
    ward.rates()
    led = ward.reports()[SICK].leaders
    ward.hosts.send(SICK, "apply", FOREVER_MS)
    took = ward.until("no hung group leaves", lambda: ward.reports()[SICK].leaders < led)
    ward.tell_all("busy", ward.hosts.groups)
    return f"the first groups left in {took:.1f} s; once all were busy, {ward.await_leaving()}"


def narrow_link(ward):
    ward.start(relayed=lambda ends: SICK in ends)
    ward.load()
    ward.narrow(20_000)
    return f"{ward.await_leaving()}; {ward.compare_with_death()}"


def one_narrow_link(ward):
    ward.start(relayed=lambda ends: ends == {1, SICK})
    ward.load()
    ward.narrow(20_000)
    named = ward.until("the probes pass", lambda: all(ward.reports()[id].blocks for id in (1, SICK)))
    left = named + ward.until("the groups don't leave", lambda: ward.reports()[2].leaders == ward.hosts.groups)
    served = left + ward.until("Write fails", lambda: not any(failed for (failed,) in ward.ask("put", "put").values()))
    return f"both ends failed a probe in {named:.1f} s, led none in {left:.1f} s; all replicas wrote in {served:.1f} s"


def dead_host(ward):
    ward.start()
    ward.load()
    ward.hosts.kill(SICK)
    ward.await_writes()
    ward.tell_all("load", 0)
    took = ward.until("some replicas stay awake", lambda: ward.total().asleep == 2 * ward.hosts.groups)
    return f"all replicas slept {took:.1f} s after the load"


def blocked_sink(ward):
    """Another host restarts, so that there is something to log."""
    ward.start()
    ward.load()
    before, _ = ward.rates()
    ward.hosts.send(SICK, "sink", FOREVER_MS)
    ward.hosts.kill(1)
    ward.await_writes()
    ward.hosts.start(1, create=True)
    ward.load()
    ward.until("the leaders don't settle", ward.is_settled)
    ward.await_writes()
    return f"the host serves on; {ward.rates()[0]:.0f} commits/s, and {before:.0f} before"


def slow_sinks(ward):
    ward.hosts.groups *= 3
    ward.start(sink_ms=5)
    ward.tell_all("sink", 0)
    ward.load()
    if down := ward.total().hosts_down:
        raise Unfinished(f"{down} times host_down")
    return f"no host_down while {ward.hosts.groups} groups were created"


def large_record(ward):
    ward.start(relayed=lambda ends: True)
    ward.narrow(5_000_000)
    before = ward.total()
    ward.hosts.send(SICK, "record", 7 << 20)
    took = ward.until("the record isn't committed", lambda: ward.total().commits > 0)
    ward.load()
    ward.check_calm(before)
    return f"7 MiB at 40 Mbit/s committed in {took:.1f} s, with no election"


def all_slow(ward, part, milliseconds):
    ward.start()
    before = ward.total()
    ward.tell_all(part, milliseconds)
    ward.tell_all("load", 4 * ward.hosts.groups, 1000)
    ward.rates()
    commits, _ = ward.rates()
    ward.await_writes()
    ward.check_calm(before)
    return f"{commits:.0f} commits/s, with no election"


WAYS = {
    "hung_disk": lambda ward: one_slow(ward, "disk", FOREVER_MS),
    "slow_disk": lambda ward: one_slow(ward, "disk", 800),
    "slow_apply": lambda ward: one_slow(ward, "apply", 12),  # needs about 1,000 groups to fill the threads
    "hung_apply": hung_apply,
    "narrow_link": narrow_link,
    "one_narrow_link": one_narrow_link,
    "dead_host": dead_host,
    "blocked_sink": blocked_sink,
    "slow_sinks": slow_sinks,
    "large_record": large_record,
    "all_disks_slow": lambda ward: all_slow(ward, "disk", 800),
    "all_overloaded": lambda ward: all_slow(ward, "disk", 0),
}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="tests/processes/hosts/sick_host")
    parser.add_argument("--groups", type=int, default=1000)
    parser.add_argument("--callers", type=int, default=8, help="on each host")
    parser.add_argument("--seconds", type=float, default=5, help="for measuring a rate")
    parser.add_argument("--patience", type=float, default=60, help="seconds until a wait fails")
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=list(WAYS))
    arguments = parser.parse_args()
    has_failed = False
    for way in arguments.ways:
        with tempfile.TemporaryDirectory() as directory:
            ward = Ward(arguments, Path(directory))
            try:
                print(f"{way}: {WAYS[way](ward)}", flush=True)
            except Unfinished as cause:
                has_failed = True
                print(f"{way} FAILS: {cause}", flush=True)
                for log in sorted(Path(directory).glob("*.log")):
                    print(log.name, *log.read_text().splitlines()[:5], sep="\n  ")
            finally:
                ward.stop()
    sys.exit(has_failed)


if __name__ == "__main__":
    main()
