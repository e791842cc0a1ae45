"""Runs each mode of bench/election once. A time is checked against a bound that a busy machine can't break.

    election_modes.py ELECTION [ELECTION_GRPC]

QUORATE_ELECTION_PEERS="--kafka FOLDER --etcd PROGRAM" adds the peers, which take minutes.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ELECTION = sys.argv[1]
HAS_GRPC = any(sys.argv[2:])
PEERS = os.environ.get("QUORATE_ELECTION_PEERS")
UNSHARE = ["unshare", "--net", "--mount", *(["--map-root-user"] if os.geteuid() else [])]

# Three named namespaces on a bridge, inside a private network and a private /run.
HOSTS = """
set -e
mount -t tmpfs tmpfs /run
ip link set lo up
ip link add name hub up type bridge
ip address add 10.78.0.9/24 dev hub
for n in 1 2 3; do
  ip netns add host$n
  ip link add name cable$n up master hub type veth peer name eth0 netns host$n
  ip -n host$n address add 10.78.0.$n/24 dev eth0
  ip -n host$n link set eth0 up
done
exec "$@"
"""


class Modes(unittest.TestCase):
    def measure(self, flags: str, exit_code: int = 0, inside: tuple[str, ...] = ()) -> None:
        with tempfile.TemporaryDirectory() as folder:
            data = Path(folder, "the data")
            command = [*inside, ELECTION, "--trials=1", "--settle=100", f"--out={folder}", f"--directory={data}"]
            done = subprocess.run(
                [*command, *shlex.split(flags)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False
            )
            self.output = done.stdout.decode()
            if exit_code == 0 and "no real packets" in self.output:
                self.skipTest(self.output)
            self.assertEqual(done.returncode, exit_code, self.output)
            self.assertNotIn("\r", self.output)
            self.assertFalse(data.exists())
            results = Path(folder, "election.json")
            self.figures: dict[str, float] = json.loads(results.read_text())["figures"] if results.exists() else {}

    def figure(self, work: str, name: str) -> float:
        found = [
            v for key, v in self.figures.items() if key.startswith(f"election.{work}.") and key.endswith(f".{name}")
        ]
        self.assertEqual(len(found), 1, self.output)
        return found[0]

    def check_link(self, kind: str) -> None:
        self.measure(
            f"--link {kind} --round-trip 40 --bandwidth 8 --record-bytes 100000 --steady 0.5 --load 1 --readers 4"
            " --fetch-timeout 3000 --silence-min 3000"
        )
        self.assertGreater(self.figure("steady", "leader_writes_median_ms"), 140)
        self.assertGreater(self.figure("steady", "leader_reads_round_trips"), 1)
        self.assertGreater(self.figure("steady", "follower_reads_round_trips"), 1)

    def test_streams_take_time(self) -> None:
        self.check_link("streams")
        self.assertIn("packets are not real", self.output)

    def test_packets_take_time(self) -> None:
        self.check_link("packets")
        self.assertIn("packets are real", self.output)

    def test_packet_faults_replace_the_leader(self) -> None:
        self.measure("--deaf --mute --mtu-hole --preset zones")
        for fault in ("deaf", "mute", "mtu_hole"):
            self.assertEqual(self.figure(fault, "replaced"), 1)

    def test_a_short_fault_delays_the_caller_without_an_election(self) -> None:
        self.measure("--hang --duration 1000 --fetch-timeout 5000 --silence-min 5000")
        self.assertEqual(self.figure("hang", "replaced"), 0)
        self.assertEqual(self.figure("hang", "elections_between"), 0)
        self.assertGreater(self.figure("hang", "caller_wait_max_ms"), 200)

    def test_a_slow_leader_is_replaced(self) -> None:
        self.measure("--slow-disk --slow-apply --timeouts tuned --slow-by 100 --sync-time 5")
        for fault in ("slow_disk", "slow_apply"):
            self.assertEqual(self.figure(fault, "replaced"), 1)

    def test_unmet_expectations_fail_the_run(self) -> None:
        self.measure("--kill --sync-time 20 --within 19", exit_code=1)
        self.assertIn("a failover took", self.output)
        self.assertRegex(self.output, r"first commit +#+ ")
        self.measure("--steady 1 --sync-time 100 --deadline 1 --expect no-failed-call", exit_code=1)
        self.assertGreater(self.figure("steady", "leader_writes_failed"), 0)

    def test_what_cant_work_is_refused(self) -> None:
        for flags, message in (
            ("--link streams --loss 1", "no real packets"),
            ("--launch env", "go together"),
            ("--launch env --hosts 127.0.0.1", "an address for each voter"),
            ("--launch env --hosts 127.0.0.1 --voters 1 --preset room", "own network"),
            ("--peers", "Kafka's jars"),
            ("--readers 1", "needs --steady"),
            ("--no-such-flag", "--no-such-flag"),
            ("--voters 8", "--voters"),
            ("--seed", "--seed"),
        ):
            self.measure(f"--kill {flags}", exit_code=2)
            self.assertIn(message, self.output)

    def test_a_member_that_ends_fails_the_run(self) -> None:
        self.measure("--kill --launch false --hosts 127.0.0.1 --voters 1", exit_code=1)
        self.assertIn("ended by itself", self.output)

    def test_a_bad_folder_is_refused_before_the_run(self) -> None:
        with tempfile.NamedTemporaryFile() as file:
            for out in (file.name, f"{file.name}/below"):
                command = [ELECTION, "--virtual=1", f"--out={out}"]
                done = subprocess.run(command, capture_output=True, text=True, check=False)
                self.assertEqual((done.returncode, done.stdout), (2, ""))
                self.assertIn(out, done.stderr)

    def test_the_default_caller_writes(self) -> None:
        # Only a record needs 400 ms to cross this link.
        self.measure(
            "--hang --duration 1 --link streams --bandwidth 2 --record-bytes 100000"
            " --fetch-timeout 5000 --silence-min 5000"
        )
        self.assertGreater(self.figure("hang", "caller_wait_max_ms"), 400)

    def test_a_presets_tables_fit_a_terminal(self) -> None:
        self.measure("--transfer --preset room --link streams")
        self.assertIn("transfer, 0.2 ms, 10000 Mbit/s, jitter 0.05 ms", self.output)
        rows = [line for line in self.output.splitlines() if not line.startswith("note: ")]
        self.assertLessEqual(max(map(len, rows)), 100, self.output)

    def test_few_trials_have_no_high_percentiles(self) -> None:
        self.measure("--kill")
        self.assertRegex(self.output, r"\nkill +1 +[\d.]+ +[\d.]+ +- +- +[\d.]+ ")
        self.assertEqual([name for name in self.figures if "_p9" in name], [])

    def test_launched_members_have_their_own_networks_and_clocks(self) -> None:
        inside = (*UNSHARE, "sh", "-c", HOSTS, "sh")
        if (
            not shutil.which("unshare")
            or subprocess.run([*inside, "unshare", "--time", "true"], check=False).returncode
        ):
            self.skipTest("no network and time namespaces")
        self.measure(
            "--kill --hang --launch 'ip netns exec host{id} unshare --time --fork --monotonic {id}000'"
            f" --hosts 10.78.0.1,10.78.0.2,10.78.0.3 --sync-time 20 --caller {'client' if HAS_GRPC else 'follower'}",
            inside=inside,
        )
        for fault in ("kill", "hang"):
            self.assertTrue(0 < self.figure(fault, "first_write_max_ms") < 100_000, self.output)

    @unittest.skipUnless(HAS_GRPC, "no gRPC")
    def test_a_client_waits_for_the_successor(self) -> None:
        self.measure("--hang --stop --caller client --link streams --round-trip 20")
        self.assertGreater(self.figure("hang", "caller_wait_max_ms"), 40)
        self.assertEqual(self.figure("stop", "replaced"), 1)

    @unittest.skipUnless(HAS_GRPC, "no gRPC")
    def test_a_clients_writes_dont_fail(self) -> None:
        self.measure("--kill --caller client --idempotent --sync-time 20 --deadline 30000")
        self.assertEqual(self.figure("kill.default.idempotent_1", "failed_calls"), 0)
        self.assertEqual(self.figure("kill.default.sync_20", "failed_calls"), 0)

    @unittest.skipUnless(PEERS, "no peers")
    def test_peers_lose_their_leader(self) -> None:
        self.measure(
            f"--kill --peers --only kafka,etcd --timeouts tuned --sync-time 5 --link streams --round-trip 2 {PEERS}"
        )
        for peer in ("kafka", "etcd"):
            self.assertEqual(self.figure(f"{peer}.kill", "replaced"), 1)
            self.assertGreater(self.figure(f"{peer}.kill", "caller_wait_max_ms"), 10)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
