#!/usr/bin/env python3
"""Runs the checks that .clang-tidy lists over the translation units of a configured build.

clang can't read gcc's precompiled headers, so this script precompiles the common ones again. The plugin
skip_system_headers.cc halves clang-tidy's run time. The plugin needs libclang-dev and llvm-dev. Without those
packages, the same checks run more slowly.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
FOLDERS = [ROOT / name for name in ("lib", "tests", "bench", "examples")]
PLUGIN_SOURCE = Path(__file__).resolve().with_name("skip_system_headers.cc")


class Unit(NamedTuple):
    file: Path
    sources: list[Path]  # the unit's sources under FOLDERS; several in a unity build
    flags: list[str]


def flags_of(command: str) -> list[str]:
    words = shlex.split(command)
    flags = [word for word in words if word.startswith(("-D", "-I", "-std="))]
    return flags + [word + folder for word, folder in itertools.pairwise(words) if word == "-isystem"]


def precompile(build: Path, entries: list[dict[str, str]]) -> list[str]:
    """Returns the flags that load the common headers, or none if clang-tidy comes without its compiler."""
    compiler, output = llvm_headers().with_name("bin") / "clang++", build.resolve() / "clang_tidy.pch"
    for entry in entries:
        if entry["file"].endswith("quorate_common_headers.dir/cmake_pch.hxx.cxx") and compiler.exists():
            subprocess.run([compiler, *flags_of(entry["command"]), "-w", "-fpch-instantiate-templates",
                            "-x", "c++-header", entry["file"].removesuffix(".cxx"), "-o", output], check=True)
            return ["-include-pch", str(output)]
    return []


def units_of(build: Path) -> list[Unit]:
    units: list[Unit] = []
    entries = json.loads((build / "compile_commands.json").read_text())
    precompiled = precompile(build, entries)
    for entry in entries:
        file = Path(entry["file"])
        if "_simulated.dir" in entry["command"]:  # these targets compile the same sources a second time
            continue
        names = re.findall(r'#include "(.*)"', file.read_text()) if file.parent.name == "Unity" else [file]
        paths = [Path(name).resolve() for name in names]
        sources = [path for path in paths if any(path.is_relative_to(folder) for folder in FOLDERS)]
        flags = flags_of(entry["command"]) + (precompiled if "cmake_pch" in entry["command"] else [])
        if sources:
            units.append(Unit(file, sources, flags))
    return units


def generate_headers(build: Path) -> None:
    """Writes the generated headers, which are missing for the targets that weren't built."""
    targets = subprocess.check_output(["ninja", "-C", str(build), "-t", "targets", "all"], text=True)
    headers = re.findall(r"^([^/].*\.h): CUSTOM_COMMAND$", targets, re.MULTILINE)
    if headers:
        subprocess.run(["ninja", "--quiet", "-C", str(build), *headers], check=True)


def files_since(commit: str, changes: str) -> set[Path]:
    """Returns the C++ files with such changes after `commit`, in the letters of git's --diff-filter."""
    command = ["git", "-C", str(ROOT), "diff", "--name-only", f"--diff-filter={changes}", commit, "--", "*.cc", "*.h"]
    names = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return {ROOT / name for name in names}


def units_with(files: set[Path], units: list[Unit]) -> list[Unit]:
    """clang-tidy sees a header only through a source file, so all sources in the header's folder count."""
    folders = {path.parent for path in files if path.suffix == ".h"}
    return [unit for unit in units if any(path in files or path.parent in folders for path in unit.sources)]


def llvm_headers() -> Path:
    return Path(shutil.which("clang-tidy") or "clang-tidy").resolve().parents[1] / "include"


def build_plugin(build: Path) -> Path | None:
    """Builds the plugin and returns its path. Returns None if clang-tidy's headers aren't installed."""
    include = llvm_headers()
    if not (include / "clang-tidy").is_dir() or not (include / "llvm").is_dir():
        return None
    plugin = build.resolve() / "skip_system_headers.so"
    if not plugin.exists() or plugin.stat().st_mtime < PLUGIN_SOURCE.stat().st_mtime:
        flags = ["-std=c++17", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-isystem", str(include)]
        subprocess.run(["c++", *flags, str(PLUGIN_SOURCE), "-o", str(plugin)], check=True)
    return plugin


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
    parser.add_argument("--passed-at", metavar="COMMIT", help="skip the units that haven't changed since this commit")
    arguments = parser.parse_args()
    generate_headers(arguments.build)
    units = units_of(arguments.build)
    options = [f"--config-file={ROOT / '.clang-tidy'}"]
    if plugin := build_plugin(arguments.build):
        options += [f"--load={plugin}", "--checks=quorate-skip-system-headers"]
        units.append(Unit(PLUGIN_SOURCE, [PLUGIN_SOURCE], ["-std=c++17", f"-isystem{llvm_headers()}"]))
    if arguments.since is not None:
        added = files_since(arguments.since, "A")
        units = units_with(added, units)
        options.append("--line-filter=" + json.dumps([{"name": str(path.relative_to(ROOT))} for path in added]))
    if arguments.passed_at is not None:
        units = units_with(files_since(arguments.passed_at, "AMR"), units)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        passed = sum(pool.map(lambda unit: passes(unit, options), units))
    print(f"clang-tidy: {passed} of {len(units)} translation units pass")
    return 0 if passed == len(units) else 1


if __name__ == "__main__":
    sys.exit(main())
