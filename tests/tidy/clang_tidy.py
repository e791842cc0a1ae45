#!/usr/bin/env python3
"""Runs clang-tidy, with the short list of .clang-tidy, over the translation units of a finished build.

clang can't read gcc's precompiled headers, so each command is given to it without them.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
FOLDERS = [ROOT / name for name in ("lib", "tests", "bench", "examples")]


class Unit(NamedTuple):
    file: Path
    sources: list[Path]  # ours; several in a unity build
    flags: list[str]


def units_of(build: Path) -> list[Unit]:
    units: list[Unit] = []
    for entry in json.loads((build / "compile_commands.json").read_text()):
        file = Path(entry["file"])
        if "_simulated.dir" in entry["command"]:  # second builds of the same sources
            continue
        names = re.findall(r'#include "(.*)"', file.read_text()) if file.parent.name == "Unity" else [file]
        paths = [Path(name).resolve() for name in names]
        sources = [path for path in paths if any(path.is_relative_to(folder) for folder in FOLDERS)]
        words = shlex.split(entry["command"])
        flags = [word for word in words if word.startswith(("-D", "-I", "-std="))]
        flags += [word + folder for word, folder in itertools.pairwise(words) if word == "-isystem"]
        if sources:
            units.append(Unit(file, sources, flags))
    return units


def added_since(commit: str) -> set[Path]:
    """The C++ files that this commit didn't have."""
    command = ["git", "-C", str(ROOT), "diff", "--name-only", "--diff-filter=A", commit, "--", "*.cc", "*.h"]
    names = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return {ROOT / name for name in names}


def passes(unit: Unit, options: list[str]) -> bool:
    command = ["clang-tidy", "--quiet", *options, str(unit.file), "--", *unit.flags]
    result = subprocess.run(command, check=False, capture_output=True, text=True)
    name = unit.sources[0].relative_to(ROOT)
    verdict = "ok" if result.returncode == 0 else f"fails\n{result.stdout}{result.stderr}"
    print(f"{name.parent if len(unit.sources) > 1 else name}: {verdict}", flush=True)
    return result.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="such as build/release")
    parser.add_argument("--since", metavar="COMMIT", help="only the files that were added after this commit")
    arguments = parser.parse_args()
    units = units_of(arguments.build)
    options = [f"--config-file={ROOT / '.clang-tidy'}"]
    if arguments.since is not None:
        added = added_since(arguments.since)
        # A new header counts for the sources of its folder, which include it.
        folders = {path.parent for path in added if path.suffix == ".h"}
        units = [unit for unit in units if any(path in added or path.parent in folders for path in unit.sources)]
        options.append("--line-filter=" + json.dumps([{"name": str(path.relative_to(ROOT))} for path in added]))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        passed = sum(pool.map(lambda unit: passes(unit, options), units))
    print(f"clang-tidy: {passed} of {len(units)} translation units pass")
    return 0 if passed == len(units) else 1


if __name__ == "__main__":
    sys.exit(main())
