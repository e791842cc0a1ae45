"""Derives the site's navigation from docs/README.md.

A section of docs/README.md becomes a tab, and lower headings become groups. A page that several links lead to gets the
place of its first entry, or else of its first mention.
"""
import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from github_markdown import LINK, prose_lines, title_of

Menu = list[dict[str, "str | Menu"]]


@dataclass(frozen=True)
class Place:
    headings: tuple[str, ...]  # the tab, and perhaps a group
    title: str
    page: Path
    is_entry: bool  # the first link of a list's item or a table's row; any other link is a mention


def places_in(index: Path) -> Iterator[Place]:
    """Yields a place for each link below a heading."""
    headings: tuple[str, ...] = ()
    for line in prose_lines(index.read_text(encoding="utf-8")):
        if heading := re.match(r"(##+) (.*)", line):
            headings = (*headings[:len(heading[1]) - 2], heading[2].replace("`", ""))
        is_entry = re.match(r" *(\||[*-] |\d+\. )", line) is not None
        for link in LINK.finditer(line):
            if not link["path"] or not headings:
                continue
            page = (index.parent / link["path"]).resolve()
            if page.is_dir():
                for each in sorted(page.glob("*.md")):
                    yield Place(headings, title_of(each), each, is_entry=False)
            elif page.suffix == ".md" and page.exists():
                is_entry = is_entry and not link["anchor"]
                yield Place(headings, link["text"].replace("`", "") if is_entry else title_of(page), page, is_entry)
            is_entry = False


def nest(places: list[Place], root: Path, depth: int = 0) -> Menu:
    menu: Menu = []
    for heading, run in groupby(places, lambda place: place.headings[depth:depth + 1]):
        if heading:
            menu.append({heading[0]: nest(list(run), root, depth + 1)})
        else:
            menu += [{place.title: place.page.relative_to(root).as_posix()} for place in run]
    return menu


def navigation(root: Path) -> Menu:
    index = root / "docs/README.md"
    places = [place for place in places_in(index) if place.page != index and index.parent in place.page.parents]
    best: dict[Path, Place] = {}
    for place in sorted(places, key=lambda place: not place.is_entry):
        best.setdefault(place.page, place)
    return nest([place for place in places if best[place.page] is place], root)
