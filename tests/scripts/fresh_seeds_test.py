"""Tests tests/fresh_seeds.py on shell scripts that stand in for the simulators."""

import re
import runpy
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
RUNNER = TESTS / "fresh_seeds.py"
SIMULATORS = runpy.run_path(str(RUNNER))["SIMULATORS"]


class FreshSeeds(unittest.TestCase):
    def setUp(self) -> None:
        self.build = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="fresh seeds")))
        for name in SIMULATORS:
            self.stand_in(name)

    def stand_in(self, name: str, mode: str = "--new", action: str = "true") -> Path:
        program: Path = self.build / SIMULATORS[name].program
        program.parent.mkdir(parents=True, exist_ok=True)
        program.write_text(f"""#!/bin/sh
            [ "$1" != --help ] || exec printf '  %s  does something\\n' -h,--help {SIMULATORS[name].other_flags} {mode}
            echo "{name} $*" >>'{self.build}/calls'
            [ "$1" = {mode} ] || exit 0
            {action}
        """)
        program.chmod(0o755)
        return program

    def run_seeds(self, arguments: str, exit_code: int = 0) -> str:
        result = subprocess.run([sys.executable, RUNNER, "--build", self.build, *arguments.split()],
                                capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, exit_code, result)
        return result.stdout + result.stderr

    def calls(self) -> list[str]:
        return (self.build / "calls").read_text().splitlines()

    def test_every_simulator_is_listed(self) -> None:
        built = {name for file in TESTS.rglob("CMakeLists.txt")
                 for name in re.findall(r"add_executable\((\S+[-_]sim(?:ulator)?)\s", file.read_text())}
        self.assertCountEqual(self.run_seeds("--minutes 0 --targets").split(), built)

    def test_a_new_mode_runs_without_being_listed(self) -> None:
        self.run_seeds("--minutes 0 --first 7 --only cluster")
        self.assertCountEqual(self.calls(), [f"cluster {mode}--seeds 7"
                                             for mode in ("", "--new ", "--shares-only --moves ")])

    def test_help_that_lists_no_flags_is_an_error(self) -> None:
        self.stand_in("host").write_text("#!/bin/sh\n")
        self.assertRegex(self.run_seeds("--minutes 0", 1), "--help doesn't list .*--last")

    def test_no_seed_repeats(self) -> None:
        for _ in range(2):
            self.run_seeds("--minutes 0.005")
        self.assertCountEqual(self.calls(), set(self.calls()))

    def test_broken_modes_end_early(self) -> None:
        program = self.stand_in("host", action="exit 1")
        program.write_text(program.read_text().replace("exit 0", "exit 1"))
        self.run_seeds("--minutes 60 --only host --jobs 1", 1)
        self.assertEqual(len(self.calls()), 2 * 3)

    def test_the_last_line_replays_a_failure(self) -> None:
        self.stand_in("host", action='echo "seed $3 fails badly"; exit 1')
        output = self.run_seeds("--minutes 0", 1)
        replay = subprocess.run(shlex.split(output.splitlines()[-1]), capture_output=True, text=True, check=False)
        self.assertEqual(replay.returncode, 1)
        self.assertIn(f"FAILED: host --new: {replay.stdout}", output)

    def test_a_crash_names_its_seed(self) -> None:
        self.stand_in("host", action="echo last words; kill -KILL $$")
        self.assertIn("seed 7 ends with: Killed\n    last words", self.run_seeds("--minutes 0 --first 7", 1))

    def test_a_hang_names_its_seed(self) -> None:
        self.stand_in("host", action="exec sleep 600")
        self.assertIn("host --new: seed 7 doesn't end", self.run_seeds("--minutes 0 --first 7 --patience 1", 1))

    def test_wrong_arguments_are_refused(self) -> None:
        for arguments in ("", "--minutes -1", "--minutes nan", "--minutes 1 --jobs 0", "--minutes 1 --only other"):
            self.run_seeds(arguments, 2)


if __name__ == "__main__":
    unittest.main()
