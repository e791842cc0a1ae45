#!/usr/bin/env python3
"""Manages the bugs that the mutation tests seed on purpose.

Each bug is a patch for a copy of lib/. The patch guards the faulty code with a "switch": a condition such as
QUORATE_MUTANT("M-25"), which is true only while a test enables that bug.

  mutants.py refresh            updates the patches after a change of lib/
  mutants.py check              checks that each patch applies exactly, and that each bug has a patch
  mutants.py write DIR FILE...  writes these sources to DIR with all patches applied; the build calls this

Each patch is made against the unpatched sources, so `git apply` accepts any single patch too.
docs/internals/simulator.md says how to add a seeded bug.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

REPAIR = "run tests/mutants/mutants.py refresh"
HOOKS = '#include "base/simulation.h"'
SWITCH = re.compile(r'QUORATE_MUTANT\("([^"]*)"\)')


class Misfit(Exception):
    """A patch can't be applied. The message names the patch, the cause and the remedy."""


class Edit(NamedTuple):
    """Replaces source[start:end] by `lines`."""

    start: int
    end: int
    lines: tuple[str, ...]


@dataclass(frozen=True)
class Hunk:
    patch: str  # the name of the patch file
    path: str  # the source file, relative to the root of the repository
    lines: tuple[str, ...]  # the hunk's diff lines, each with its prefix: ' ', '-' or '+'

    def old(self) -> list[str]:
        return [line[1:] for line in self.lines if line[0] != "+"]

    def margins(self) -> tuple[int, int]:
        """Returns the numbers of context lines before the first change and after the last one."""
        changed = [i for i, line in enumerate(self.lines) if line[0] != " "]
        return changed[0], len(self.lines) - 1 - changed[-1]

    def edits_at(self, start: int) -> Iterator[Edit]:
        """Yields the hunk's edits, given that its first line is at index `start` of the source."""
        at = begin = start
        new: list[str] = []
        for line in (*self.lines, " "):
            if (new and line[0] != "+") or (at > begin and line[0] == " "):
                yield Edit(begin, at, tuple(new))
                begin, new = at, []
            if line[0] == "+":
                new.append(line[1:])
                continue
            at += 1
            if line[0] == " ":
                begin = at


def rank(hunk: Hunk, source: Sequence[str]) -> list[tuple[int, int]]:
    """Returns the two best places for a hunk, each as (index of the first line, number of matching context lines).

    A place qualifies if the source has the hunk's '-' lines there, unchanged. The context lines may differ.
    """
    old = hunk.old()
    before, behind = hunk.margins()
    changed = old[before : len(old) - behind]
    places: Counter[int] = Counter()
    for at in range(len(source) - len(changed) + 1):
        if list(source[at : at + len(changed)]) != changed:
            continue
        above = matching(reversed(old[:before]), reversed(source[:at]))
        below = matching(old[len(old) - behind :], source[at + len(changed) :])
        if changed or above or below:
            places[at - before] = above + below
    return places.most_common(2)


def fits(hunk: Hunk, source: Sequence[str]) -> bool:
    """Whether the whole hunk, with its context, matches exactly one place of the source."""
    whole = sum(hunk.margins())
    return [context == whole for _, context in rank(hunk, source)] in ([True], [True, False])


def find(hunk: Hunk, source: Sequence[str]) -> int:
    ranked = rank(hunk, source)
    if not ranked or (len(ranked) == 2 and ranked[0][1] == ranked[1][1]):
        raise Misfit(
            f"tests/mutants/{hunk.patch}: {hunk.path} has no single place that matches this patch. Edit the patch so "
            f"that its '-' lines show the current source and its '+' lines add the switch. Then {REPAIR}"
        )
    return ranked[0][0]


def matching(ours: Iterable[str], theirs: Iterable[str]) -> int:
    count = 0
    for one, other in zip(ours, theirs, strict=False):
        if one != other:
            break
        count += 1
    return count


def read_hunks(patch: Path) -> list[Hunk]:
    """Parses a patch. Line numbers in hunk headers are ignored, so manual edits needn't update them."""
    hunks: list[Hunk] = []
    path = ""
    lines: list[str] = []

    def end() -> None:
        if any(line[0] != " " for line in lines):
            hunks.append(Hunk(patch.name, path, tuple(lines)))
        lines.clear()

    inside = False
    for line in patch.read_text().splitlines():
        if line.startswith("--- a/"):
            end()
            path, inside = line[len("--- a/") :], False
        elif line.startswith("@@"):
            end()
            inside = True
        elif line.startswith("diff "):
            end()
            inside = False
        elif inside and line[:1] in ("", " ", "-", "+"):
            lines.append(line or " ")
    end()
    return hunks


class Series:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.patches = sorted((root / "tests/mutants").glob("*.patch"))
        self.hunks = [hunk for patch in self.patches for hunk in read_hunks(patch)]

    def source(self, path: str) -> list[str]:
        try:
            return (self.root / path).read_text().split("\n")
        except FileNotFoundError:
            return []

    def seeded(self, path: str) -> str:
        """Returns the source with all patches applied."""
        source = self.source(path)
        edits: list[tuple[Edit, str]] = []
        for hunk in self.hunks:
            if hunk.path == path:
                edits += [(edit, hunk.patch) for edit in hunk.edits_at(find(hunk, source))]
        edits.sort(key=lambda item: item[0][:2])
        lines: list[str] = [] if HOOKS in source else [HOOKS]
        at = 0
        for edit, patch in edits:
            if edit.start < at:
                raise Misfit(f"tests/mutants/{patch}: another patch changes line {edit.start + 1} of {path}, too")
            lines += source[at : edit.start]
            lines += edit.lines
            at = edit.end
        return "\n".join(lines + source[at:])

    def write(self, directory: Path, paths: Sequence[str]) -> None:
        """Writes the patched sources. Skips a copy that is already up to date, so that it isn't recompiled."""
        for path in paths:
            text = self.seeded(path)
            copy = directory / path
            if not copy.exists() or copy.read_text() != text:
                copy.parent.mkdir(parents=True, exist_ok=True)
                copy.write_text(text)

    def named(self) -> dict[str, str]:
        """Returns the bugs that the tests enable, as a map from id to description. A description may be empty."""
        bugs: dict[str, str] = {}
        for test in sorted((self.root / "tests").rglob("*.cc")):
            text = test.read_text()
            for bug in re.findall(r'OneMutant \w+\("([^"]+)"\)', text):
                bugs.setdefault(bug, "")
            for table in re.findall(r"mutants = \{\n(.*?)\n  \};", text, re.DOTALL):
                joined = re.sub(r'"\n *"', "", table)  # clang-format splits a long string into adjacent literals
                bugs.update(re.findall(r'^ *\{"([^"]+)",\s*"([^"]+)"', joined, re.MULTILINE))
        return bugs

    def problems(self) -> Iterator[str]:
        """Yields a one-line message for each problem."""
        for path in sorted({hunk.path for hunk in self.hunks}):
            try:
                self.seeded(path)
            except Misfit as misfit:
                yield str(misfit)
                continue
            source = self.source(path)
            for hunk in self.hunks:
                if hunk.path == path and not fits(hunk, source):
                    yield f"tests/mutants/{hunk.patch}: {path} has changed around it: {REPAIR}"
        yield from self.wrong_ids()
        for file in sorted((self.root / "lib").glob("**/*.[ch]*")):
            if file.name != "simulation.h" and SWITCH.search(file.read_text()):
                path = str(file.relative_to(self.root))
                yield f"{path} has a seeded bug: docs/internals/simulator.md says how to move it into a patch"

    def wrong_ids(self) -> Iterator[str]:
        places: Counter[str] = Counter()
        for hunk in self.hunks:
            for switch in SWITCH.findall("\n".join(line for line in hunk.lines if line[0] == "+")):
                places[switch] += 1
                if bug_of(switch) != hunk.patch.removesuffix(".patch"):
                    yield f"tests/mutants/{hunk.patch} has the switch {switch}, which belongs in another patch"
        for switch, count in places.items():
            if count > 1:
                yield f"{switch} switches {count} places: give each an id of its own"
        named = self.named()
        patched = {patch.stem for patch in self.patches}
        yield from (f"{bug} has no patch in tests/mutants" for bug in sorted(named.keys() - patched))
        for bug in sorted(patched - named.keys()):
            yield f"tests/mutants/{bug}.patch is for no bug that a test switches on"
        for bug in sorted(patched - {bug_of(switch) for switch in places}):
            yield f"tests/mutants/{bug}.patch has no switch"

    def refresh(self) -> list[str]:
        """Regenerates the patches from the current sources. Returns a message per patch that needs a manual edit."""
        named = self.named()
        misfits: list[str] = []
        for patch in self.patches:
            edits: dict[str, list[Edit]] = {}
            try:
                for hunk in read_hunks(patch):
                    edits.setdefault(hunk.path, []).extend(hunk.edits_at(find(hunk, self.source(hunk.path))))
            except Misfit as misfit:
                misfits.append(str(misfit))
                continue
            what = named.get(patch.stem)
            text = (f"{patch.stem}: {what}" if what else patch.read_text().splitlines()[0]) + "\n\n"
            text += "".join(diff(path, self.source(path), sorted(of_path)) for path, of_path in sorted(edits.items()))
            if text != patch.read_text():
                patch.write_text(text)
                print(f"refreshed {patch.relative_to(self.root)}")
        return misfits


def bug_of(switch: str) -> str:
    """Returns the bug that a switch belongs to: M-25.2 is the second switch of the bug M-25."""
    return switch.split(".")[0]


def diff(path: str, source: Sequence[str], edits: Sequence[Edit]) -> str:
    """Returns a unified diff. Its context starts at one line, and grows until each hunk matches only one place."""
    for context in range(1, len(source)):
        hunks = [hunk_of(source, group, context) for group in groups_of(edits, context)]
        if all(fits(Hunk("", path, lines), source) for _, lines in hunks):
            break
    text = f"--- a/{path}\n+++ b/{path}\n"
    grown = 0
    for start, lines in hunks:
        old = sum(line[0] != "+" for line in lines)
        new = sum(line[0] != "-" for line in lines)
        text += f"@@ -{start + 1},{old} +{start + 1 + grown},{new} @@\n" + "".join(line + "\n" for line in lines)
        grown += new - old
    return text


def groups_of(edits: Sequence[Edit], context: int) -> list[list[Edit]]:
    """Groups the edits into hunks. Edits whose contexts would overlap share a hunk."""
    groups: list[list[Edit]] = []
    for edit in edits:
        if groups and edit.start - groups[-1][-1].end <= 2 * context:
            groups[-1].append(edit)
        else:
            groups.append([edit])
    return groups


def hunk_of(source: Sequence[str], edits: Sequence[Edit], context: int) -> tuple[int, tuple[str, ...]]:
    start = at = max(0, edits[0].start - context)
    lines: list[str] = []
    for edit in edits:
        lines += [" " + line for line in source[at : edit.start]]
        lines += ["-" + line for line in source[edit.start : edit.end]]
        lines += ["+" + line for line in edit.lines]
        at = edit.end
    lines += [" " + line for line in source[at : at + context]]
    return start, tuple(lines)


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2], help="the repository root")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("refresh")
    commands.add_parser("check")
    write = commands.add_parser("write")
    write.add_argument("directory", type=Path)
    write.add_argument("paths", nargs="+", metavar="FILE")
    parsed = parser.parse_args(arguments)
    series = Series(parsed.root)
    if parsed.command == "write":
        try:
            series.write(parsed.directory, parsed.paths)
        except Misfit as misfit:
            print(misfit, file=sys.stderr)
            return 1
        return 0
    problems = series.refresh() if parsed.command == "refresh" else list(series.problems())
    print("\n".join(problems) or f"{len(series.patches)} patches fit")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
