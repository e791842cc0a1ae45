#!/usr/bin/env python3
"""Runs clang-tidy, with the short list of .clang-tidy, over the translation units of a finished build.

clang can't read gcc's precompiled headers, so each command is given to it without them.
"""

from __future__ import annotations

import argparse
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
        flags += [word + folder for word, folder in zip(words, words[1:]) if word == "-isystem"]
        if sources:
            units.append(Unit(file, sources, flags))
    return units


def changed_folders(commits: int) -> set[Path] | None:
    """Folders with C++ files that differ from so many commits ago. None: the history doesn't say."""
    command = ["git", "-C", str(ROOT), "diff", "--name-only", f"HEAD~{commits}", "--", "*.cc", "*.h"]
    try:
        names = subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()
    except (OSError, subprocess.CalledProcessError):
        return None
    return {(ROOT / name).parent for name in names}


def passes(unit: Unit) -> bool:
    command = ["clang-tidy", "--quiet", f"--config-file={ROOT / '.clang-tidy'}", str(unit.file), "--", *unit.flags]
    result = subprocess.run(command, check=False, capture_output=True, text=True)
    name = unit.sources[0].relative_to(ROOT)
    verdict = "ok" if result.returncode == 0 else f"fails\n{result.stdout}{result.stderr}"
    print(f"{name.parent if len(unit.sources) > 1 else name}: {verdict}", flush=True)
    return result.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="such as build/release")
    parser.add_argument("--commits", type=int, metavar="N", help="only the folders that the last N commits changed")
    arguments = parser.parse_args()
    units = units_of(arguments.build)
    changed = None if arguments.commits is None else changed_folders(arguments.commits)
    if changed is not None:
        units = [unit for unit in units if any(source.parent in changed for source in unit.sources)]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        passed = sum(pool.map(passes, units))
    print(f"clang-tidy: {passed} of {len(units)} translation units pass")
    return 0 if passed == len(units) else 1


if __name__ == "__main__":
    sys.exit(main())
