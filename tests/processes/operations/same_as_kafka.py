"""Runs quorate's admin commands against a quorate cluster and an Apache Kafka cluster, and compares the output.

    same_as_kafka.py PROGRAM QUORATE_HOST:PORT KAFKA_HOST:PORT

Each cluster must be new, and have one node with id 1. The script creates and deletes topics and groups. It prints each
difference. It exits with 1 if any difference isn't listed in DEPARTURES.
"""

import difflib
import json
import re
import shlex
import subprocess
import sys
import tempfile
import time
from pathlib import Path

# The commands run in order. A command with the prefix "wait" is repeated for up to five seconds, until both outputs
# agree. Kafka needs the retries, because its brokers learn of a change a moment after the controller does.
COMMANDS = """
cluster cluster-id
cluster list-endpoints
cluster unregister --id 7
brokers
metadata-quorum describe --status
metadata-quorum describe --replication
topics --create --topic mail --partitions 2 --config retention.ms=3600000
topics --create --topic log --replica-assignment 1
topics --create --topic mail
topics --create --topic mail --if-not-exists
topics --create --topic wide --replication-factor 3
topics --create --topic 'a b'
topics --create --topic odd --config retention.ms=x
wait topics --list
wait topics --describe --topic mail
topics --describe --topic nosuch
topics --alter --topic log --partitions 2
topics --alter --topic mail --partitions 1
topics --alter --topic nosuch --partitions 3
wait topics --describe
topics --describe --under-replicated-partitions
topics --describe --topic log --under-min-isr-partitions --at-min-isr-partitions
topics --list --topic '"mail"'
configs --alter --topic mail --add-config-file {settings}
wait configs --describe --topic mail
configs --alter --topic mail --delete-config segment.ms --delete-config cleanup.policy
configs --describe --topic 'a b'
reassign-partitions --verify --reassignment-json-file {nothing}
configs --alter --topic mail --add-config max.message.bytes=123456,cleanup.policy=[compact,delete]
configs --alter --topic mail --delete-config cleanup.policy
wait configs --describe --topic mail
configs --describe --topic nosuch
configs --alter --topic mail --add-config no.such.key=1
configs --alter --broker 1 --add-config log.retention.ms=86400000
wait configs --describe --broker 1
configs --alter --broker 1 --delete-config log.retention.ms
configs --alter --broker-defaults --add-config message.max.bytes=2000000
wait configs --describe --broker-defaults
leader-election --election-type preferred --topic mail --partition 0
leader-election --election-type unclean --all-topic-partitions
leader-election --election-type preferred --topic nosuch --partition 0
console-producer --topic log --property parse.key=true --sync
get-offsets --topic log
get-offsets --topic-partitions log:0,mail --time earliest
get-offsets --topic log --time 1
get-offsets --topic log --time 99999999999999
get-offsets --topic nosuch
log-dirs --describe --topic-list mail
log-dirs --describe --broker-list 7
console-consumer --topic log --group readers --from-beginning --max-messages 3
wait consumer-groups --list --state
consumer-groups --describe --group readers
consumer-groups --describe --group readers --state --verbose
consumer-groups --describe --group readers --members
consumer-groups --describe --group nosuch
consumer-groups --reset-offsets --group readers --topic log --to-earliest --execute
consumer-groups --reset-offsets --group fresh --topic log:0 --to-offset 99 --execute
consumer-groups --reset-offsets --all-groups --all-topics --to-latest --export
consumer-groups --reset-offsets --group '' --topic log --to-earliest --execute
consumer-groups --reset-offsets --group fresh --group readers --topic log:0, --to-offset 010 --export
consumer-groups --describe --all-groups --output json
consumer-groups --delete-offsets --group fresh --topic nosuch --topic log:0
consumer-groups --delete-offsets --group readers --topic log:1
consumer-groups --delete-offsets --group nosuch --topic log
consumer-groups --delete --group readers --group nosuch
delete-records --offset-json-file {offsets}
get-offsets --topic log --time earliest
topics --delete --topic mail,log
topics --delete --topic nosuch
wait topics --list --exclude-internal
""".strip().splitlines()

OFFSETS = {"version": 1, "partitions": [{"topic": "log", "partition": 0, "offset": -1},
                                        {"topic": "log", "partition": 1, "offset": 99},
                                        {"topic": "nosuch", "partition": 0, "offset": 1}]}
FILES = {
    "offsets": json.dumps(OFFSETS),
    "nothing": json.dumps({"version": 1, "partitions": []}),
    "settings": "segment.ms : 7000000\r\ncleanup.policy compact,\\\r\n    delete\r\n",
}
RECORDS = "key\tone\nkey\ttwo\nkey\tthree\n"

# These patterns mask values that differ between any two clusters: ids, addresses, times, metadata log offsets, and disk
# paths and sizes.
MASKS = [
    (r"(?<![\w-])[\w-]{22}(?![\w-])", "ID"),
    (r"(ClusterId:|Cluster ID:) +\S+", r"\1 ID"),
    (r"(localhost|127\.0\.0\.1)(:|\s+)\d+", "ADDRESS"),
    (r"\b\d{13}\b", "TIME"),
    (r"(LeaderEpoch|HighWatermark):\s+\d+", r"\1: N"),
    (r"(?m)^(1\s+ID\s+)\d+", r"\1N"),
    (r'"logDir":"[^"]*"', '"logDir":DIRECTORY'),
    (r'"(totalBytes|usableBytes)":\d+', r'"\1":N'),
    (r"[ \t]+", " "),
]

# The known differences from Kafka, as listed in docs/manual/kafka-compatibility.md. Each entry is (command prefix,
# pattern, replacement). The pattern is replaced in both outputs before they are compared.
DEPARTURES = [
    ("cluster unregister", r"Broker (ID )?7 (isn't|is not currently) registered", ""),
    ("topics --create --topic wide", r"Unable to replicate .*?: | or some brokers have .* cordoned", ""),
    ("topics --create --topic 'a b'", r"(The topic name|Topic name is invalid:) 'a b' .*", ""),
    ("topics --describe", r"min\.insync\.replicas=1,?", ""),
    ("configs --describe --broker-defaults", r" min\.insync\.replicas=1 .*\n", ""),
    ("brokers", r"PLAINTEXT://", ""),
]


def run(program, server, command):
    name, *args = shlex.split(command)
    done = subprocess.run([program, name, *args, "--bootstrap-server", server], input=RECORDS, capture_output=True,
                          encoding="utf-8", timeout=120, check=False)
    text = f"{done.stdout}{done.stderr}exit code {done.returncode}\n"
    for pattern, replacement in MASKS:
        text = re.sub(pattern, replacement, text)
    return text


def without_departures(command, text):
    for start, pattern, replacement in DEPARTURES:
        if command.startswith(start):
            text = re.sub(pattern, replacement, text)
    return text


def compare(program, servers, line):
    """Returns "same", "departure" or "DIFFERENT", and both outputs."""
    command = line.removeprefix("wait ")
    deadline = time.monotonic() + (5 if command != line else 0)
    while True:
        ours, theirs = (run(program, server, command) for server in servers)
        if ours == theirs:
            return "same", ours, theirs
        if without_departures(command, ours) == without_departures(command, theirs):
            return "departure", ours, theirs
        if time.monotonic() >= deadline:
            return "DIFFERENT", ours, theirs
        time.sleep(0.5)


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    program, *servers = sys.argv[1:]
    verdicts = []
    with tempfile.TemporaryDirectory(prefix="quorate-same-") as directory:
        for name, text in FILES.items():
            (Path(directory) / name).write_text(text)
        paths = {name: shlex.quote(str(Path(directory) / name)) for name in FILES}
        for line in COMMANDS:
            verdict, ours, theirs = compare(program, servers, line.format(**paths))
            verdicts.append(verdict)
            print(f"{verdict:10}{line.removeprefix('wait ')}")
            difference = difflib.unified_diff(ours.splitlines(), theirs.splitlines(), n=0, lineterm="")
            for changed in list(difference)[2:]:
                if not changed.startswith("@@"):
                    print(f"    {'quorate' if changed[0] == '-' else 'Kafka  '} {changed[1:]}")
    print(", ".join(f"{verdicts.count(verdict)} {verdict}" for verdict in ("same", "departure", "DIFFERENT")))
    sys.exit("DIFFERENT" in verdicts)


if __name__ == "__main__":
    main()
