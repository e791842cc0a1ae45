"""Runs examples/coordination as three processes under kills, pauses, lost disks and a lost majority.

Clients count, compete for locks and watch through the gRPC API. coordination_history.py checks what they have seen.
"""

import argparse
import importlib
import itertools
import random
import re
import signal
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
from coordination_history import LIFETIME_MS, Call, History, broken_promises
from nodes import IDS, TIMEOUT_S, Nodes, require, three_nodes, wait_until

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/coordination"
LIFETIME_S = LIFETIME_MS / 1000
ATTEMPT_S = 0.5
TRANSIENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Members(Nodes):
    def command(self, node: int) -> list[str]:
        members = ",".join(f"{each}@127.0.0.1:{self.controller_ports[each]}" for each in IDS)
        return [self.program, members, str(node), str(self.data(node)), f"127.0.0.1:{self.broker_ports[node]}"]

    def leader(self) -> int:
        """Returns the member that was elected last."""
        return max((int(epoch), node) for node in IDS
                   for epoch in re.findall(r"event=leadership role=leader epoch=(\d+)", self.log(node)))[1]


class Clients:
    """The load. Each of its threads adds to the history."""

    def __init__(self, members: Members) -> None:
        members.run("protoc", f"-I{EXAMPLE}", f"--python_out={members.folder}", "coordination.proto")
        sys.path.append(str(members.folder))
        self.api: Any = importlib.import_module("coordination_pb2")
        options = [(f"grpc.{which}_reconnect_backoff_ms", 100) for which in ("initial", "max")]
        self.channels = [grpc.insecure_channel(address, [*options, ("grpc.enable_http_proxy", 0)])
                         for address in members.servers.split(",")]
        self.history = History()
        self.timeouts = 0
        self.stopping = threading.Event()  # ends the writers
        self.ended = threading.Event()  # ends the watchers, and all waiting

    def call(self, method: str, request: Any, response: Any) -> Any:
        """Tries random members until one responds."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            send = random.choice(self.channels).unary_unary(
                f"/coordination.Coordination/{method}", type(request).SerializeToString, response.FromString)
            try:
                return send(request, timeout=ATTEMPT_S)
            except grpc.RpcError as error:
                if error.code() not in TRANSIENT or time.monotonic() > deadline or self.ended.wait(0.02):
                    raise
                self.timeouts += error.code() == grpc.StatusCode.DEADLINE_EXCEEDED

    def register(self) -> Callable[..., Any]:
        """Returns the function with which a new client executes commands."""
        client = self.call("Register", self.api.RegisterRequest(), self.api.RegisterResponse).client
        sequences = itertools.count()

        def execute(**command: Any) -> Any:
            request = self.api.ExecuteRequest(client=client, sequence=next(sequences), command=command)
            sent_ms = now_ms()
            if random.random() < 0.02:  # as if the response were lost
                self.call("Execute", request, self.api.Result)
            result = self.call("Execute", request, self.api.Result)
            self.history.calls.append(Call(request.command, result, sent_ms, now_ms()))
            return result

        return execute

    def count(self) -> None:
        execute = self.register()
        while not self.stopping.wait(0.02):
            execute(increment="shared")

    def compete(self) -> None:
        """Takes and releases locks. Now and then it closes its session, or abandons it."""
        execute = self.register()
        while not self.stopping.is_set():
            session = execute(open={"lifetime_ms": LIFETIME_MS}).position
            for _ in range(random.randrange(1, 30)):
                if self.stopping.wait(0.05) or execute(renew=session).outcome != self.api.Result.DONE:
                    break
                lock = {"name": f"lock-{random.randrange(4)}", "session": session}
                if execute(acquire=lock).outcome == self.api.Result.DONE and random.random() < 0.9:
                    execute(release=lock)
            if random.random() < 0.5:
                execute(close=session)

    def watch(self, feed: list[Any]) -> None:
        while not self.ended.wait(0.02):
            watch = random.choice(self.channels).unary_stream(
                "/coordination.Coordination/Watch", self.api.WatchRequest.SerializeToString, self.api.Change.FromString)
            request = self.api.WatchRequest(after=feed[-1].position if feed else None)
            try:
                for change in watch(request, timeout=random.uniform(0.1, 2)):
                    feed.append(change)  # noqa: PERF402, because the stream ends with an exception
            except grpc.RpcError as error:
                if error.code() not in TRANSIENT:
                    raise


def kill_leader(members: Members, _: History) -> None:
    members.kill(leader := members.leader())
    time.sleep(random.uniform(0, 1))
    members.start(leader)


def pause(members: Members, node: int) -> None:
    """The member wakes after the deadlines of all sessions that it knows."""
    members.processes[node].send_signal(signal.SIGSTOP)
    time.sleep(LIFETIME_S + 0.5)
    members.processes[node].send_signal(signal.SIGCONT)


def pause_leader(members: Members, _: History) -> None:
    pause(members, members.leader())


def pause_follower(members: Members, _: History) -> None:
    pause(members, members.leader() % 3 + 1)


def lose_majority(members: Members, history: History) -> None:
    leader = members.leader()
    lost = [leader, *random.sample([node for node in IDS if node != leader], random.choice((1, 2)))]
    members.kill(*lost)
    time.sleep(LIFETIME_S + 1)
    history.outage_ends_ms.append(now_ms())
    members.start(*lost)


def lose_disk(members: Members, _: History) -> None:
    members.wipe(node := random.choice(IDS))
    members.start(node)


FAULTS = (kill_leader, pause_leader, lose_majority, pause_follower, lose_disk)


def run(members: Members, clients: Clients, threads: ThreadPoolExecutor, rounds: int) -> None:
    history = clients.history
    history.feeds = [[], [], []]
    writers = [threads.submit(work) for work in (clients.count, clients.compete) * 3]
    running: list[Future[None]] = writers + [threads.submit(clients.watch, feed) for feed in history.feeds]

    def wait(what: str, condition: Callable[[], bool]) -> None:
        def holds() -> bool:
            members.require_running()
            for thread in filter(Future.done, running):
                thread.result()
            return condition()

        wait_until(what, holds)

    def serves(channel: grpc.Channel) -> bool:
        return channel.unary_unary("/coordination.Coordination/List").future(b"", timeout=5).exception() is None

    def settle() -> None:
        wait("every member serves", lambda: all(map(serves, clients.channels)))
        enough = len(history.calls) + 100
        wait("the clients go on", lambda: len(history.calls) >= enough)

    settle()
    for number in range(rounds):
        fault = FAULTS[number] if number < len(FAULTS) else random.choice(FAULTS)
        print(f"round {number + 1}: {fault.__name__}", flush=True)
        fault(members, history)
        settle()
    clients.stopping.set()
    wait("the writers end", lambda: all(map(Future.done, writers)))
    # This session ends last, so its expiry shows that a watcher has come to the end.
    last = clients.register()(open={"lifetime_ms": 2 * LIFETIME_MS}).position

    def until_last(feed: list[Any]) -> list[Any]:
        ends = (at for at, change in enumerate(feed) if any(event.expired == last for event in change.events))
        return feed[:next(ends, -1) + 1]

    wait("every watcher sees the last session expire", lambda: all(map(until_last, history.feeds)))
    history.feeds = list(map(until_last, history.feeds))
    history.listing = clients.call("List", clients.api.ListRequest(), clients.api.Listing)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="the program coordination")
    parser.add_argument("--rounds", type=int, default=len(FAULTS))
    arguments = parser.parse_args()
    with three_nodes(arguments.program, {}, Members) as members:
        members.start(*IDS)
        clients = Clients(members)
        with ThreadPoolExecutor(max_workers=9) as threads:
            try:
                run(members, clients, threads, arguments.rounds)
            finally:
                clients.stopping.set()
                clients.ended.set()
        history = clients.history
        broken = broken_promises(history)
        require(not broken, "\n".join(broken))
        counts = {kind: len(list(history.events(kind))) for kind in ("incremented", "acquired", "expired", "new_epoch")}
        require(min(counts.values()) > 1 and not history.listing.locks, f"{counts}, and at last {history.listing}")
        members.stop(*IDS)
        print(f"{len(history.calls)} commands, {clients.timeouts} timeouts, {len(history.feeds[0])} changes: {counts}")


if __name__ == "__main__":
    main()
