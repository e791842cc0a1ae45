"""Checks the links and anchors of the Markdown pages.

Also checks that docs/README.md lists every page under docs/, and that each page named in a source file exists.

    check_links.py [CMAKE BUILD]      with these, checks only the links of the pages that BUILD installs
"""

import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from pages import FOLDERS, ROOT, all_pages, finish, prose

LINK = re.compile(r"\]\(([^)#\s]*)(?:#([^)\s]*))?\)")
PAGE_PATH = re.compile(r"\b(?:docs|bench|tests)/[\w/-]+\.md\b")


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to the headings."""
    found: set[str] = set()
    for heading in re.findall(r"^#+ (.*)", prose(page), re.MULTILINE):
        anchor = first = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{first}-{repeats}"
        found.add(anchor)
    return found


def links(page: Path) -> Iterator[tuple[Path, str]]:
    for target, anchor in LINK.findall(prose(page)):
        if "://" not in target:
            yield (page.parent / target).resolve() if target else page, anchor


def broken_links(root: Path, pages: list[Path]) -> Iterator[str]:
    for page in pages:
        for target, anchor in links(page):
            if not target.exists():
                yield f"{page.relative_to(root)} links to {target}, which doesn't exist"
            elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                yield f"{page.relative_to(root)} links to #{anchor}, but {target.relative_to(root)} has no such anchor"


def unlisted_pages() -> Iterator[str]:
    index = ROOT / "docs/README.md"
    listed = {index} | {target for target, _ in links(index)}
    for page in sorted((ROOT / "docs").rglob("*.md")):
        if page not in listed and page.parent not in listed:
            yield f"docs/README.md doesn't list {page.relative_to(ROOT)}"


def stale_paths() -> Iterator[str]:
    for folder in FOLDERS:
        for file in sorted((ROOT / folder).rglob("*")):
            if not file.is_file():
                continue
            content = file.read_bytes()
            if b".md" not in content:
                continue
            for path in sorted(set(PAGE_PATH.findall(content.decode(errors="replace")))):
                if not (ROOT / path).exists():
                    yield f"{file.relative_to(ROOT)} names {path}, which doesn't exist"


def broken_installed_links(cmake: str, build: str) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as folder:
        prefix = Path(folder).resolve()
        subprocess.run([cmake, "--install", build, "--component", "documentation", "--prefix", prefix],
                       stdout=subprocess.DEVNULL, check=True)
        pages = sorted(prefix.rglob("*.md"))
        if not pages:
            yield "no page is installed"
        yield from broken_links(prefix, pages)


if __name__ == "__main__":
    if sys.argv[1:]:
        finish(broken_installed_links(*sys.argv[1:]))
    else:
        finish([*broken_links(ROOT, all_pages()), *unlisted_pages(), *stale_paths()])
