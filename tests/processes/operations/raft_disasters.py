"""Follows docs/manual/backup.md and recover.md on real instances: probes, a backup and its restore, and lost voters.

    raft_disasters.py PROGRAM LEDGER_MEMBER [SCENARIO...]
"""

import json
import re
import shutil
import subprocess
import sys

from ledger import TOPIC, Client, Instances, ledger
from nodes import IDS, require, wait_until

PARTITIONS = 2


def move_first_partition(instances: Instances, *nodes: int) -> None:
    instances.start(*set(nodes) - instances.processes.keys())
    instances.wait_until_healthy()
    plan = instances.folder / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "ledger", "partition": 0, "replicas": nodes},
                                                             {"topic": "ledger", "partition": 1, "replicas": IDS}]}))
    instances.tool("reassign-partitions", "--execute", "--additional", "--reassignment-json-file", plan)
    wait_until("the partitions have moved", lambda: [set(nodes), set(IDS)] == [
        {replica["instance"] for replica in each["replicas"]} for each in instances.partitions()])
    instances.wait_until_healthy(copies=len(nodes))


def await_state(instances: Instances, state: str) -> None:
    wait_until("health reports it", lambda: "partitions_without_majority" in instances.problems())
    wait_until(f"it is {state}", lambda: [each["state"] for each in instances.partitions()] == [state, "led"])


def replace_topic(instances: Instances, backup: str) -> None:
    instances.tool("topics", "--delete", *TOPIC)
    instances.expect(0, "is restored", "partitions", "restore", *TOPIC, "--from", instances.folder / backup)


def probes(instances: Instances, client: Client) -> None:
    require(f'quorate_host_groups{{state="open"}} {PARTITIONS}' in instances.get(1, "/metrics")[1], "no host metrics")
    wait_until("the next may stop", lambda: instances.get(1, "/health/in-sync")[0] == 200)
    move_first_partition(instances, 1, 4, 5)
    instances.stop(4)
    require(instances.get(2, "/health/in-sync")[0] == 503, "the next may stop, although a group has no spare voter")
    instances.start(4)
    instances.wait_until_healthy()
    client.check()
    instances.kill(2, 3)
    wait_until("the controllers are missed", lambda: 'kind="no_quorum"} 1' in instances.get(4, "/metrics")[1])
    wait_until("an instance whose groups serve is ready", lambda: instances.get(4, "/health/ready")[0] == 200)
    instances.kill(5, 1)
    wait_until("one whose groups don't isn't", lambda: instances.get(4, "/health/ready")[0] == 503)


def restore(instances: Instances, client: Client) -> None:
    backup = instances.folder / "monday"
    instances.expect(0, "is complete", "partitions", "backup", *TOPIC, "--to", backup)
    instances.expect(1, "isn't empty", "partitions", "backup", *TOPIC, "--to", backup)
    saved = dict(client.least), dict(client.most)
    client.check()
    command = ("partitions", "restore", *TOPIC, "--from", backup)
    instances.expect(1, "delete it first", *command)
    for name in ("topic", "1/state"):
        whole = (backup / name).read_bytes()
        (backup / name).write_bytes(whole[:-1])
        instances.expect(1, "truncated", *command)
        (backup / name).write_bytes(whole)
    for is_new_cluster in (False, True):
        if is_new_cluster:
            instances.wipe(*IDS)
            instances.start(*IDS)
            instances.wait_until_healthy()
        replace_topic(instances, "monday")
        client.least, client.most = map(dict, saved)
        client.check()
        instances.wait_until_healthy()
    instances.expect(1, "restored from this backup already", *command)
    # Neither a restart nor a new disk brings the backup's state back.
    instances.kill(*IDS)
    instances.wipe(1)
    instances.start(*IDS)
    instances.wait_until_healthy()
    client.check()


def lost_majority(instances: Instances, client: Client) -> None:
    move_first_partition(instances, 1, 4, 5)
    instances.expect(0, "No partition lacks", "partitions", "recover", *TOPIC, "--execute")
    instances.kill(4, 5)
    await_state(instances, "no_majority")
    wait_until("health names the topic",
               lambda: "--topic" in instances.problems().get("partitions_without_majority", {}).get("remedy", ""))
    remedy = instances.problems()["partitions_without_majority"]["remedy"]
    (command,) = re.findall(r"quorate (partitions recover --topic \w+)", remedy)
    instances.expect(0, "would continue on instance 1", *command.split())
    await_state(instances, "no_majority")
    instances.expect(0, "ledger-0 continues", *command.split(), "--execute")
    client.check()
    # The two old voters are a majority of the old group, and must not revive it.
    instances.start(4, 5)
    instances.wait_until_healthy()
    instances.kill(1)
    client.check()


def lost_replicas(instances: Instances, client: Client) -> None:
    move_first_partition(instances, 4)
    instances.expect(0, "is complete", "partitions", "backup", *TOPIC, "--to", instances.folder / "monday")
    instances.wipe(4)
    instances.start(4)
    await_state(instances, "no_records")
    instances.expect(1, "No running instance has records", "partitions", "recover", *TOPIC, "--execute")
    instances.expect(0, "is complete", "partitions", "backup", *TOPIC, "--to", instances.folder / "mixed", "--lost", 0,
                     "--lost-from", instances.folder / "monday")
    instances.expect(0, "empty", "partitions", "recover", *TOPIC, "--execute", "--partition", 0, "--force")
    instances.wait_until_healthy(copies=1)
    replace_topic(instances, "mixed")
    client.check()


def use_default_addresses(instances: Instances) -> None:
    """The commands get only the addresses in `members`, as by default no other one is fixed."""
    instances.servers = ",".join(f"127.0.0.1:{port}" for port in instances.controller_ports.values())


def deleted_log(instances: Instances, client: Client) -> None:
    use_default_addresses(instances)
    move_first_partition(instances, 1, 2, 4)
    shutil.rmtree(instances.data(4) / "quorate-raft" / "log")
    wait_until("health reports it", lambda: "log was deleted" in str(instances.problems().get("raft_host_unwell")))
    instances.kill(4)
    shutil.rmtree(instances.data(4) / "quorate-raft")
    instances.start(4)
    instances.wait_until_healthy()
    client.check()


def lost_controllers(instances: Instances, client: Client) -> None:
    use_default_addresses(instances)
    move_first_partition(instances, 1, 2, 4)
    wait_until("the survivors have all writes", lambda: {
        len({replica["logEnd"] for replica in each["replicas"]}) for each in instances.partitions()} == {1})
    instances.kill(4, 1)
    instances.wipe(2, 3)
    recover = [instances.program, "member", "recover", str(instances.data(4))]
    plan = subprocess.run(recover, capture_output=True, text=True, check=True)
    require("node 4 isn't a voter" in plan.stderr, f"no warning: {plan}")
    instances.run(*recover[:-1], instances.data(1), "--execute")
    instances.start(*IDS)
    wait_until("all controllers vote", lambda: len(json.loads(instances.quorum_status()["CurrentVoters"])) == len(IDS))
    instances.expect(0, "no longer registered", "cluster", "unregister", "--id", 4)
    wait_until("the groups wait", lambda: {each["state"] for each in instances.partitions()} == {"no_majority"})
    instances.expect(0, "continues on instance 1", "partitions", "recover", *TOPIC, "--execute")
    instances.expect(0, "are confirmed", "cluster", "confirm-recovery")
    instances.tool("brokers", "decommission", 4, "--allow-fewer-replicas")
    instances.wait_until_healthy()
    client.check()


SCENARIOS = {each.__name__: each
             for each in (probes, restore, deleted_log, lost_majority, lost_controllers, lost_replicas)}

if __name__ == "__main__":
    for scenario in sys.argv[3:] or SCENARIOS:
        print(scenario, flush=True)
        with ledger(sys.argv[1], sys.argv[2], PARTITIONS, absence_s=600) as running:
            SCENARIOS[scenario](*running)
