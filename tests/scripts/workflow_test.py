"""The workflow's weekly run has every part of .ci/release, and the tools that the parts need."""

import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
WORKFLOW = (ROOT / ".github/workflows/ci.yml").read_text()
RELEASE = (ROOT / ".ci/release").read_text()


def words(pattern: str, text: str) -> list[str]:
    (found,) = re.findall(pattern, text)
    return re.findall(r"\w+", found)


class Workflow(unittest.TestCase):
    def test_the_matrix_has_all_parts(self) -> None:
        self.assertEqual(words(r"part: \[([^]]*)\]", WORKFLOW), words(r"parts=\(([^)]*)\)", RELEASE))

    def test_the_parts_that_need_micromamba_get_it(self) -> None:
        needing = set(words(r"\. (`[^.]*`) need micromamba", RELEASE)) - {"and"}
        self.assertEqual(set(re.findall(r"matrix\.part == '(\w+)'", WORKFLOW)), needing)


if __name__ == "__main__":
    unittest.main()
