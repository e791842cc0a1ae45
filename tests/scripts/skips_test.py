"""Tests on a small project that tests/plan.py skips what can't run, and that tests/run_ctest.py lists each skip."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(small NONE)
enable_testing()
add_test(NAME whole COMMAND false)
add_test(NAME partly COMMAND sh -c "seq 5000; echo skipped: one case")
add_test(NAME plain COMMAND true)
set_tests_properties(whole PROPERTIES LABELS needs_java)
set_tests_properties(partly PROPERTIES LABELS wants_java)
set_tests_properties(plain PROPERTIES LABELS layer_consensus)
"""


class Skips(unittest.TestCase):
    def run_tests(self, lacking: str, *arguments: str, no_skips: str = "") -> subprocess.CompletedProcess[str]:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "CMakeLists.txt").write_text(PROJECT)
        subprocess.check_output(["cmake", "-G", "Ninja", "."], cwd=folder)
        plan = subprocess.check_output([sys.executable, TESTS / "plan.py", folder, "1", lacking, *arguments], text=True)
        return subprocess.run([sys.executable, TESTS / "run_ctest.py", *plan.splitlines()[2].split("\t")], text=True,
                              env=os.environ | {"QUORATE_NO_SKIPS": no_skips}, capture_output=True, check=False)

    def test_skips_are_listed_last(self) -> None:
        result = self.run_tests("java")
        self.assertEqual(result.returncode, 0, result)
        self.assertRegex(result.stdout, r"Skipped on this machine:\n  partly: one case\n  whole: the whole test\n$")

    def test_a_test_runs_if_nothing_is_lacking(self) -> None:
        self.assertNotEqual(self.run_tests("").returncode, 0)

    def test_ci_skips_nothing(self) -> None:
        self.assertNotEqual(self.run_tests("java", no_skips="1").returncode, 0)

    def test_a_layer_runs_alone(self) -> None:
        self.assertEqual(self.run_tests("", "consensus", no_skips="1").returncode, 0)


if __name__ == "__main__":
    unittest.main()
