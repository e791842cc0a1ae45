#!/usr/bin/env python3
"""Checks that search.py fails when a search proves less than its model claims."""

import tempfile
import unittest
from pathlib import Path

from search import Failure, Search, check_test_exists, judge, read_searches

SAFE = Search("small", "", (), "", "")
BROKEN = Search("breaks lost_record", "lost_record", ("NO_GUARD",), "tests/raft/reads_test.cc", "no such test")
CLEAN = "State-vector 20 byte, depth reached 9, errors: 0\n     1234 states, stored\n"
VIOLATED = "pan:1: assertion violated  !(lost_record) (at depth 26)\n" + CLEAN.replace("errors: 0", "errors: 1")


class SearchTest(unittest.TestCase):
    def test_the_expected_verdicts_pass(self) -> None:
        self.assertEqual(judge(SAFE, CLEAN), "1,234 states")
        self.assertEqual(judge(BROKEN, VIOLATED), "1,234 states")

    def test_any_other_verdict_fails(self) -> None:
        for search, report in [
            (SAFE, VIOLATED),
            (SAFE, "error: max search depth too small\n" + CLEAN),
            (SAFE, "pan: reached -DMEMLIM bound\n" + CLEAN),
            (SAFE, ""),
            (BROKEN, CLEAN),
            (BROKEN, VIOLATED.replace("lost_record", "two_leaders")),
        ]:
            with self.subTest(report), self.assertRaises(Failure):
                judge(search, report)

    def test_a_counterexample_needs_its_test(self) -> None:
        with self.assertRaisesRegex(Failure, "has no test"):
            check_test_exists(BROKEN)

    def test_the_searches_must_fit_the_model(self) -> None:
        for code, complaint in [("N NO_GUARD", "no counterexample for NO_GUARD"), ("M", "doesn't use N")]:
            with tempfile.TemporaryDirectory() as folder, self.assertRaisesRegex(Failure, complaint):
                model = Path(folder, "model.pml")
                model.write_text(f"// small: N=1\n// large: N=2\n{code}\n")
                read_searches(model)


if __name__ == "__main__":
    unittest.main()
