"""Runs ../kafka_clients/steady_producer.py, an idempotent producer with a steady rate, in the background."""

import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from nodes import TIMEOUT_S, Nodes, require, wait_until

PRODUCER = Path(__file__).resolve().parents[1] / "kafka_clients" / "steady_producer.py"
# The client retries almost at once. A gap in the writes then measures the cluster's downtime, not the client's backoff.
CLIENT_SETTINGS = (
    "retry.backoff.ms=5",
    "reconnect.backoff.ms=5",
    "reconnect.backoff.max.ms=20",
    "topic.metadata.refresh.fast.interval.ms=10",
    "topic.metadata.refresh.interval.ms=200",
    "log_level=0",
)


class Load:
    def __init__(self, nodes: Nodes, topic: str, rate: int, settings: tuple[str, ...]) -> None:
        self.output = nodes.folder / f"producer-{topic}.log"
        command = [sys.executable, str(PRODUCER), nodes.servers, topic, str(rate), *CLIENT_SETTINGS, *settings]
        with self.output.open("wb") as output:
            self.process = subprocess.Popen(command, stdout=output, stderr=output)
        self.parsed_bytes = 0
        self.parsed: dict[str, list[list[str]]] = defaultdict(list)  # the output lines, keyed by their first word

    def lines(self, first_word: str) -> list[list[str]]:
        with self.output.open("rb") as output:
            output.seek(self.parsed_bytes)
            for line in output.read().split(b"\n")[:-1]:
                self.parsed_bytes += len(line) + 1
                word, *rest = line.decode(errors="replace").split(" ")
                self.parsed[word].append(rest)
        return self.parsed[first_word]

    def acknowledged(self) -> int:
        if self.process.poll() is not None:
            sys.exit(f"FAILED: the producer exited unexpectedly: {self.output.read_text()[-1000:]}")
        counts = self.lines("acknowledged")
        return int(counts[-1][0]) if counts else 0

    def wait_for(self, records: int) -> None:
        enough = self.acknowledged() + records
        wait_until(f"{records} more records are acknowledged", lambda: self.acknowledged() >= enough)

    def gaps(self) -> list[tuple[float, float]]:
        """Returns the start and end, in monotonic time, of each pause in any partition's acknowledgements."""
        return [(float(began), float(ended)) for began, ended in self.lines("gap")]

    def sent_times(self, verdict: str) -> list[float]:
        """Returns the monotonic send times of the records with this verdict: "lost", or "twice" for duplicates.

        Call finish() first."""
        return [float(sent) for (sent,) in self.lines(verdict)]

    def finish(self) -> str:
        """Stops the producer and returns its summary.

        The producer reads the topic back before it exits. The test fails if an acknowledged record is missing,
        duplicated or out of order."""
        self.process.terminate()
        code = self.process.wait(3 * TIMEOUT_S)
        verdict = self.output.read_text().splitlines()[-1]
        require(code == 0, verdict)
        return verdict


@contextmanager
def steady_load(nodes: Nodes, topic: str, rate: int, settings: tuple[str, ...] = ()) -> Iterator[Load]:
    load = Load(nodes, topic, rate, settings)
    try:
        yield load
    finally:
        load.process.kill()
        load.process.wait()
