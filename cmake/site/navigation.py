"""Derives the site's navigation from docs/README.md, and from the front pages that it lists.

A section of docs/README.md becomes a tab. A front page is a README.md further down, whose links follow it in the tab.
Lower headings become groups. A page that several links lead to gets the place of the one with the best `Rank`.
"""
import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum
from itertools import groupby
from pathlib import Path

from github_markdown import LINK, prose_lines, title_of

Menu = list[dict[str, "str | Menu"]]


class Rank(IntEnum):
    """An entry is the first link of a list's item or a table's row, or one that "and" joins to an entry."""

    ENTRY_OF_INDEX = 0
    ENTRY_OF_OWN_FOLDER = 1
    ENTRY_OF_REFERENCE = 2  # a guide may end with a list of the reference's pages
    ENTRY = 3
    MENTION = 4


@dataclass(frozen=True)
class Place:
    headings: tuple[str, ...]  # the tab, and perhaps a group
    title: str
    page: Path
    rank: Rank


def rank_of_entry(listing: Path, page: Path) -> Rank:
    if listing.parent.name == "docs":
        return Rank.ENTRY_OF_INDEX
    if listing.parent == page.parent:
        return Rank.ENTRY_OF_OWN_FOLDER
    return Rank.ENTRY_OF_REFERENCE if listing.parent.name == "reference" else Rank.ENTRY


def places_in(listing: Path, headings: tuple[str, ...] = ()) -> Iterator[Place]:
    """Yields a place for each link of `listing`, below `headings` and its own."""
    outer = headings
    for line in prose_lines(listing.read_text(encoding="utf-8")):
        if heading := re.match(r"(##+) (.*)", line):
            headings = (*headings[:len(outer) + len(heading[1]) - 2], heading[2].replace("`", ""))
        is_entry = re.match(r" *(\||[*-] |\d+\. )", line) is not None
        for link in LINK.finditer(line):
            if not link["path"] or not headings:
                continue
            page = (listing.parent / link["path"]).resolve()
            if page.is_dir():
                for each in sorted(page.glob("*.md")):
                    yield Place(headings, title_of(each), each, Rank.MENTION)
            elif page.suffix == ".md" and page.exists():
                rank = rank_of_entry(listing, page) if is_entry and not link["anchor"] else Rank.MENTION
                title = title_of(page) if rank == Rank.MENTION else link["text"].replace("`", "")
                yield Place(headings, title, page, rank)
            is_entry = is_entry and line.startswith(" and [", link.end())


def all_places(index: Path) -> Iterator[Place]:
    for place in places_in(index):
        if index.parent not in place.page.parents:
            continue
        if place.page.name == "README.md" and place.rank == Rank.ENTRY_OF_INDEX:
            yield Place(place.headings, "Overview", place.page, place.rank)
            yield from (each for each in places_in(place.page, place.headings) if index.parent in each.page.parents)
        else:
            yield place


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
    places = [place for place in all_places(index) if place.page != index]
    best: dict[Path, Place] = {}
    for place in sorted(places, key=lambda place: place.rank):
        best.setdefault(place.page, place)
    return nest([place for place in places if best[place.page] is place], root)
