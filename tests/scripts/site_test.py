"""cmake/site/stage.py gives MkDocs the navigation, and pages that it shows as GitHub does."""

import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cmake/site"))

from github_markdown import convert
from stage import stage


def doc(name: str) -> str:
    """Spelled out, these paths would look like stale ones to check_links.py."""
    return f"docs/{name}.md"


class Conversion(unittest.TestCase):
    def test_headings_get_githubs_anchors(self) -> None:
        self.assertEqual(convert("## `A::B` isn't a_b\n## Go\n## Go\n```\n# code\n```", str).splitlines(),
                         ["## `A::B` isn't a_b {#ab-isnt-a_b}", "## Go {#go}", "## Go {#go-1}", "```", "# code", "```"])

    def test_only_links_are_retargeted(self) -> None:
        self.assertEqual(convert("[`a[0]`](a#b) `[c](d)` [e](https://f) [g](#h)", str.upper),
                         "[`a[0]`](A#b) `[c](d)` [e](https://f) [g](#h)\n")

    def test_an_items_blocks_stay_in_it(self) -> None:
        self.assertEqual(convert("1. a\n\n   ```\n   b\n    c\n   ```\n2. d\n   * e\n\nf", str),
                         "\n1. a\n\n    ```\n    b\n     c\n    ```\n\n2. d\n    * e\n\nf\n")


class Staging(unittest.TestCase):
    def stage(self, files: dict[str, str]) -> dict:
        root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        for name, text in {"README.md": "", "CHANGELOG.md": "", **files}.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        self.pages = root / "out/pages"
        stage(root, root / "out")
        return json.loads((root / "out/mkdocs.yml").read_text())

    def test_each_page_has_one_place(self) -> None:
        settings = self.stage({
            "docs/README.md": "Begin with [a](a.md).\n## Build\nSee [b](b.md) and [c](c.md).\n* [A](a.md)\n"
                              "## Operate\n### Daily\n| [B](b.md) | after [a](a.md) |",
            doc("a"): "", doc("b"): "", doc("c"): "# Only mentioned"})
        self.assertEqual(settings["nav"][1:-1], [
            {"Build": [{"Only mentioned": doc("c")}, {"A": doc("a")}]},
            {"Operate": [{"Daily": [{"B": doc("b")}]}]}])

    def test_a_forgotten_page_and_a_dead_link_are_left_for_mkdocs_to_report(self) -> None:
        settings = self.stage({"docs/README.md": "", doc("forgotten"): "[a](gone.md)"})
        self.assertNotIn("forgotten", json.dumps(settings))
        self.assertIn("[a](gone.md)", (self.pages / doc("forgotten")).read_text())

    def test_linked_folders_and_files_get_pages(self) -> None:
        self.stage({"docs/README.md": "[a](../examples)", "examples/a.cc": "// ```\n", "lib/b.cc": ""})
        self.assertIn("[a](../examples/README.md)", (self.pages / "docs/README.md").read_text())
        self.assertIn("(a.cc.md)", (self.pages / "examples/README.md").read_text())
        self.assertIn("``````cpp\n// ```\n``````", (self.pages / "examples/a.cc.md").read_text())
        self.assertFalse((self.pages / "lib").exists())


if __name__ == "__main__":
    unittest.main()
