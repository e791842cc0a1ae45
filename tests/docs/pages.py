"""Reads the Markdown pages of the repository."""

import re
import sys
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANUAL = ROOT / "docs/manual"
FOLDERS = ["bench", "cmake", "docs", "examples", "include", "lib", "proto", "tests"]
FENCED = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def all_pages() -> list[Path]:
    return sorted([*ROOT.glob("*.md"), *(page for folder in FOLDERS for page in (ROOT / folder).rglob("*.md"))])


def prose(page: Path) -> str:
    """Returns the page without its code blocks."""
    return FENCED.sub("", read(page))


def rows(page: Path, *header: str) -> list[list[str]]:
    """Returns the body rows of every table in `page` whose column titles begin with the titles in `header`."""
    found = []
    for table in re.findall(r"(?:^\|.*\n)+", prose(page), re.MULTILINE):
        head, _, *body = [[cell.strip() for cell in line[1:-1].split("|")] for line in table.splitlines()]
        if tuple(head[:len(header)]) == header:
            found += body
    if not found:
        sys.exit(f"{page.name} has no table with the columns {', '.join(header)}")
    return found


def code_words(cell: str) -> list[str]:
    return re.findall(r"`([^`]+)`", cell)


def differences(subject: str, documented: dict, actual: dict) -> list[str]:
    missing = "nothing"
    return [f"{subject}: for {key} the manual has {documented.get(key, missing)}, the code {actual.get(key, missing)}"
            for key in sorted(documented.keys() | actual.keys())
            if documented.get(key, missing) != actual.get(key, missing)]


def finish(problems: Iterable[str]) -> None:
    report = "\n".join(problems)
    if report:
        sys.exit(report)
    print("ok")
