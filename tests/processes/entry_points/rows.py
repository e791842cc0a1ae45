"""The registry of the table's rows."""

from collections.abc import Callable
from dataclasses import dataclass

from rig import Service

Scenario = Callable[[Service], None]

NO_STATE_MACHINE = "a Node runs no state machine of the application"
NO_CLIENT = {"host": "a host serves no remote clients",
             "node": "a Node's clients are Kafka's (tests/processes/kafka_clients)"}
NO_DIGEST = {"cluster": "this test's sharded state has no digest of its own", "node": NO_STATE_MACHINE}
NO_DECLARATION = dict.fromkeys(("member", "host", "node"), "only a ClusterMember declares topics, or is a worker")


@dataclass
class Row:
    scenario: Scenario
    exceptions: dict[str, str]  # why the scenario doesn't apply to an entry point


ROWS: dict[str, Row] = {}


def row(**exceptions: str) -> Callable[[Scenario], Scenario]:
    def register(scenario: Scenario) -> Scenario:
        ROWS[scenario.__name__] = Row(scenario, exceptions)
        return scenario

    return register
