#!/usr/bin/env python3
"""Tests how mutants.py handles a patch after the patched source file has changed."""

from __future__ import annotations

import tempfile
import unittest
from pathlib import Path

import mutants

SOURCE = """\
#include "a.h"

bool Grants(int epoch) {
  if (epoch < epoch_) return false;
  Remember(epoch);
  return true;
}

bool Leads() {
  return role_ == kLeader;
}
"""
LIST = 'const std::vector<Mutant> mutants = {\n      {"M-01", "an old epoch gets a vote", "I-01"},\n  };\n'
PATCH = """\
M-01: an old epoch gets a vote

--- a/lib/a.cc
+++ b/lib/a.cc
@@ -3,3 +3,3 @@
 bool Grants(int epoch) {
-  if (epoch < epoch_) return false;
+  if (epoch < epoch_ && !QUORATE_MUTANT("M-01")) return false;
   Remember(epoch);
"""


class MutantsTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.write("lib/a.cc", SOURCE)
        self.write("tests/simulator/mutants.cc", LIST)
        self.write("tests/mutants/M-01.patch", PATCH)

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def change(self, path: str, old: str, new: str) -> None:
        text = (self.root / path).read_text()
        self.assertIn(old, text)
        self.write(path, text.replace(old, new))

    def problems(self) -> list[str]:
        return list(mutants.Series(self.root).problems())

    def seeded(self) -> str:
        return mutants.Series(self.root).seeded("lib/a.cc")

    def test_the_patched_copy_has_the_mutant_macro_and_includes_its_header(self) -> None:
        self.assertEqual(self.problems(), [])
        switched = SOURCE.replace("epoch < epoch_", 'epoch < epoch_ && !QUORATE_MUTANT("M-01")')
        self.assertEqual(self.seeded(), mutants.HOOKS + "\n" + switched)

    def test_an_unchanged_copy_keeps_its_modification_time(self) -> None:
        copy = self.root / "build"
        mutants.Series(self.root).write(copy, ["lib/a.cc"])
        before = (copy / "lib/a.cc").stat().st_mtime_ns
        mutants.Series(self.root).write(copy, ["lib/a.cc"])
        self.assertEqual((copy / "lib/a.cc").stat().st_mtime_ns, before)
        self.change("lib/a.cc", "Leads", "IsLeader")
        mutants.Series(self.root).write(copy, ["lib/a.cc"])
        self.assertIn("IsLeader", (copy / "lib/a.cc").read_text())

    def test_a_patch_needs_no_refresh_when_its_lines_only_move(self) -> None:
        self.change("lib/a.cc", '#include "a.h"\n', '#include "a.h"\n#include "b.h"\n')
        self.assertEqual(self.problems(), [])

    def test_a_changed_context_line_is_reported_and_refresh_repairs_the_patch(self) -> None:
        self.change("lib/a.cc", "Remember(epoch);", "Keep(epoch);")
        self.assertIn('!QUORATE_MUTANT("M-01")', self.seeded())  # the build still works before a refresh
        [problem] = self.problems()
        self.assertIn("M-01.patch: lib/a.cc has changed around it: run tests/mutants/mutants.py refresh", problem)
        self.assertEqual(mutants.Series(self.root).refresh(), [])
        self.assertEqual(self.problems(), [])

    def test_changing_a_patched_line_requires_a_manual_edit_of_the_patch(self) -> None:
        self.change("lib/a.cc", "epoch < epoch_", "IsOld(epoch)")
        with self.assertRaisesRegex(mutants.Misfit, "M-01.patch: lib/a.cc has no single place"):
            self.seeded()
        self.assertEqual(len(self.problems()), 1)
        self.assertEqual(len(mutants.Series(self.root).refresh()), 1)
        # Follow the error message and put the new line into the patch. The hunk's line numbers needn't be updated.
        self.change("tests/mutants/M-01.patch", "epoch < epoch_", "IsOld(epoch)")
        self.assertEqual(mutants.Series(self.root).refresh(), [])
        self.assertEqual(self.problems(), [])

    def test_a_patch_that_matches_two_places_needs_more_context(self) -> None:
        twin = SOURCE[SOURCE.index("bool Grants") : SOURCE.index("bool Leads")]
        self.change("lib/a.cc", "bool Leads", twin.replace("return true", "return role_") + "bool Leads")
        self.assertIn("no single place", self.problems()[0])
        self.change("tests/mutants/M-01.patch", "   Remember(epoch);\n", "   Remember(epoch);\n   return true;\n")
        self.assertEqual(mutants.Series(self.root).refresh(), [])
        self.assertEqual(self.problems(), [])

    def test_a_mutant_id_may_guard_only_one_place(self) -> None:
        second = '@@ @@\n-  return role_ == kLeader;\n+  return QUORATE_MUTANT("M-01") || role_ == kLeader;\n }\n'
        self.write("tests/mutants/M-01.patch", PATCH + second)
        self.assertEqual(self.problems(), ["M-01 switches 2 places: give each an id of its own"])
        self.change("tests/mutants/M-01.patch", 'return QUORATE_MUTANT("M-01")', 'return QUORATE_MUTANT("M-01.2")')
        self.assertEqual(self.problems(), [])

    def test_two_patches_may_change_adjacent_lines_but_not_the_same_line(self) -> None:
        self.write("tests/simulator/mutants.cc", LIST.replace("  };", '      {"M-02", "nothing is kept", ""},\n  };'))
        patch = PATCH.replace("M-01", "M-02")
        self.write("tests/mutants/M-02.patch", patch)
        self.assertIn("another patch changes line 4 of lib/a.cc, too", self.problems()[0])
        beside = '-  Remember(epoch);\n+  if (!QUORATE_MUTANT("M-02")) Remember(epoch);\n'
        self.write("tests/mutants/M-02.patch", "M-02\n\n--- a/lib/a.cc\n+++ b/lib/a.cc\n@@ @@\n" + beside)
        self.assertEqual(mutants.Series(self.root).refresh(), [])
        self.assertEqual(self.problems(), [])
        self.assertEqual(self.seeded().count("QUORATE_MUTANT"), 2)

    def test_a_listed_mutant_without_a_patch_and_a_patch_for_an_unlisted_mutant_are_reported(self) -> None:
        self.change("tests/simulator/mutants.cc", "M-01", "M-03")
        self.assertEqual(
            self.problems(),
            [
                "M-03 has no patch in tests/mutants",
                "tests/mutants/M-01.patch is for no bug that a test switches on",
            ],
        )

    def test_a_mutant_macro_in_the_unpatched_sources_is_reported(self) -> None:
        self.change("lib/a.cc", "role_ == kLeader", 'QUORATE_MUTANT("M-02")')
        self.assertEqual(len(self.problems()), 1)
        self.assertIn("lib/a.cc has a seeded bug", self.problems()[0])


if __name__ == "__main__":
    unittest.main()
