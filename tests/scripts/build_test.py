"""Tests how the scripts choose a tree, build it and select tests, on a small project with quorate's presets."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(small NONE)
file(GLOB sources CONFIGURE_DEPENDS *.cc)
file(CONFIGURE OUTPUT program CONTENT "echo ${CMAKE_BUILD_TYPE}")
add_custom_command(OUTPUT bin/quorate COMMAND cp program bin/quorate COMMAND chmod +x bin/quorate)
add_custom_target(product DEPENDS bin/quorate)
add_custom_target(other)
enable_testing()
foreach(labels layer_consensus layer_broker long quick "quick_too;quick")
  list(GET labels 0 name)
  add_test(NAME ${name} COMMAND test ! -e ${PROJECT_SOURCE_DIR}/broken)
  set_tests_properties(${name} PROPERTIES LABELS "${labels}")
endforeach()
"""
TRY = "setup_prefer_quick bin/quorate; setup_build product; setup_note_if_quick"


class Scripts(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "cmake", self.root / "cmake")
        (self.root / "tests").mkdir()
        for name in ("CMakePresets.json", "tests/run.sh", "tests/plan.py", "tests/run_ctest.py", "tests/schedule.txt"):
            shutil.copy(ROOT / name, self.root / name)
        (self.root / "CMakeLists.txt").write_text(PROJECT)

    def shell(self, script: str, **variables: str) -> str:
        variables |= {"PATH": os.environ["PATH"], "QUORATE_SKIP_SETUP": "1", "CXX": "c++"}
        result = subprocess.run(["bash", "-c", f"set -euo pipefail; source cmake/setup.sh; {script}"], cwd=self.root,
                                env=variables, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(result.returncode, 0, result.stdout)
        return result.stdout

    def passed(self, arguments: str, **variables: str) -> set[str]:
        return set(re.findall(r"#\d+: (\w+) .* Passed", self.shell(f"tests/run.sh {arguments}", **variables)))

    def test_the_quick_program_stands_in_until_release_has_its_own(self) -> None:
        self.assertIn("only for trying", self.shell(TRY))
        self.shell("setup_build other")
        self.assertEqual(self.shell("build/release/bin/quorate"), "Quick\n")
        self.assertRegex(self.shell(TRY), "(?s)Up to date.*only for trying")
        self.shell("setup_build product")
        self.assertEqual(self.shell("build/release/bin/quorate; build/quick/bin/quorate"), "Release\nQuick\n")
        self.assertNotIn("only for trying", self.shell(TRY))

    def test_a_named_preset_is_obeyed(self) -> None:
        self.shell(TRY, QUORATE_PRESET="release")
        self.assertFalse((self.root / "build/quick").exists())

    def test_the_benchmark_shares_the_tree_and_leaves_grpc_on(self) -> None:
        benchmark = "setup_prefer_quick none; setup_without_grpc; setup_build product; cat build/quick/CMakeCache.txt"
        self.assertRegex(self.shell(benchmark), r"QUORATE_GRPC:\w+=OFF")
        self.assertIn("Up to date", self.shell(TRY))
        self.assertRegex(self.shell(benchmark), r"QUORATE_GRPC:\w+=ON")

    def test_only_a_plain_call_is_the_quick_check(self) -> None:
        self.assertEqual(self.passed(""), {"quick", "quick_too"})
        self.assertFalse((self.root / "build/release").exists())
        full = {"layer_consensus", "layer_broker"}
        self.assertEqual(self.passed("--full"), full)
        self.assertEqual(self.passed("", QUORATE_PRESET="release"), full)
        self.assertEqual(self.passed("--all"), full | {"long"})
        self.assertEqual(self.passed("consensus"), {"layer_consensus"})
        self.assertEqual(self.passed("-R 'broker|quick'"), {"layer_broker"})
        self.assertEqual(self.passed("--quick -R too"), {"quick_too"})

    def test_the_quick_check_fails_with_a_test_and_names_the_rest(self) -> None:
        (self.root / "broken").touch()
        self.assertIn("tests/run.sh --full", self.shell("! tests/run.sh").splitlines()[-1])

    def test_ninja_shows_its_own_progress_and_errors(self) -> None:
        self.assertRegex(self.shell("setup_build product"), r"(?s)\[\d+/\d+\] Generating bin/quorate.*Built in")
        self.assertRegex(self.shell("! (setup_build missing)"), "(?s)unknown target 'missing'.*the build failed")


if __name__ == "__main__":
    unittest.main()
