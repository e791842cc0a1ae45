"""What the clients of examples/coordination have seen, and the checks of the service's promises on it."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import pairwise, zip_longest
from typing import Any

LIFETIME_MS = 2_000

Position = tuple[int, int]


def position(message: Any) -> Position:
    return message.epoch, message.offset


@dataclass
class Call:
    """A command that was repeated until a member acknowledged it."""

    command: Any
    result: Any
    sent_ms: int  # before the first attempt, on the clock that the members share with this test
    acknowledged_ms: int


@dataclass
class History:
    calls: list[Call] = field(default_factory=list)
    feeds: list[list[Any]] = field(default_factory=list)  # the changes that each watcher has seen
    outage_ends_ms: list[int] = field(default_factory=list)  # until then, the leader and another member were dead
    listing: Any = None  # after the last call

    def done(self, kind: str) -> list[Call]:
        return [call for call in self.calls if call.command.HasField(kind) and call.result.outcome == call.result.DONE]

    def events(self, *kinds: str) -> Iterator[tuple[Any, str, Any]]:
        """Yields the change, the kind and the content of the first watcher's events."""
        for change in self.feeds[0]:
            for event in change.events:
                if (kind := event.WhichOneof("kind")) in kinds:
                    yield change, kind, getattr(event, kind)


def repeated_commands(history: History) -> Iterator[str]:
    values = sorted(call.result.value for call in history.done("increment"))
    total = sum(counter.value for counter in history.listing.counters)
    if total != len(values) or values != list(range(1, total + 1)):
        yield f"{len(values)} increments were acknowledged, and the counter is {total}"
    acknowledged = {position(call.result.position) for call in history.calls}
    for change, kind, _ in history.events("opened", "closed", "acquired", "incremented"):
        if position(change.position) not in acknowledged:
            yield f"'{kind}' at {position(change.position)} belongs to no acknowledged command"


def early_expiries(history: History) -> Iterator[str]:
    renewed_ms = {position(call.result.position): call.sent_ms for call in history.done("open")}
    for call in history.done("renew"):
        session = position(call.command.renew)
        renewed_ms[session] = max(renewed_ms[session], call.sent_ms)
    # The feed shows each epoch's first record. The outages' ends bound it without the service's word.
    began_ms = {change.position.epoch: change.time_ms for change in reversed(history.feeds[0])}
    for change, _, session in history.events("expired"):
        starts = {"its acknowledged renewal": renewed_ms.get(position(session), 0),
                  "its epoch's first change": began_ms[change.position.epoch],
                  "an outage": max((end for end in history.outage_ends_ms if end <= change.time_ms), default=0)}
        for what, start_ms in starts.items():
            if change.time_ms < start_ms + LIFETIME_MS:
                yield f"session {position(session)} expired {change.time_ms - start_ms} ms after {what}"


def falling_tokens(history: History) -> Iterator[str]:
    holders: dict[str, Position] = {}
    highest: dict[str, Position] = {}
    for _, kind, lock in history.events("acquired", "released"):
        token = position(lock.token)
        if kind == "released":
            if holders.pop(lock.name, None) != token:
                yield f"{lock.name} was released with the token {token}, which didn't hold it"
            continue
        if lock.name in holders or token <= highest.get(lock.name, (0, 0)):
            yield f"{lock.name} got the token {token} after {highest[lock.name]}, and {holders.get(lock.name)} held it"
        holders[lock.name] = highest[lock.name] = token
    # The holders' own view, without the feed.
    grants = sorted(history.done("acquire"), key=lambda call: position(call.result.position))
    for name in {call.command.acquire.name for call in grants}:
        latest_sent_ms = 0
        for call in (call for call in grants if call.command.acquire.name == name):
            if call.acknowledged_ms < latest_sent_ms:
                yield f"{name} had the token {position(call.result.position)} before a lower one was asked for"
            latest_sent_ms = max(latest_sent_ms, call.sent_ms)


def wrong_feeds(history: History) -> Iterator[str]:
    changing = [call for kind in ("open", "close", "acquire", "release", "increment") for call in history.done(kind)]
    for watcher, feed in enumerate(history.feeds):
        seen = [position(change.position) for change in feed]
        yield from (f"watcher {watcher} saw {b} after {a}" for a, b in pairwise(seen) if b <= a)
        counts = Counter(seen)
        for call in changing:
            if (count := counts[position(call.result.position)]) != 1:
                yield f"watcher {watcher} saw the change at {position(call.result.position)} {count} times"
        if any(own != other for own, other in zip_longest(feed, history.feeds[0])):
            yield f"watchers 0 and {watcher} saw different changes"


CHECKS = {"no command applies twice": repeated_commands,
          "no session expires within its lifetime": early_expiries,
          "a lock's tokens only rise": falling_tokens,
          "each watcher sees every change once": wrong_feeds}


def broken_promises(history: History) -> list[str]:
    found = {promise: list(check(history)) for promise, check in CHECKS.items()}
    return [f"{promise}: {cases[0]} ({len(cases)} cases)" for promise, cases in found.items() if cases]
