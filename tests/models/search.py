#!/usr/bin/env python3
"""Runs the searches that a Promela model lists in its comments. README.md has their syntax.

  search.py MODEL...               the small bounds, and every counterexample
  search.py --large MODEL...       the large bounds
  search.py --only WORD MODEL      the searches that have this definition; prints each counterexample's steps
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SEARCH = re.compile(r"^// (small|large|breaks (\w+)):(.*)(?:\n//   test: ([^\s:]+)(?:: (.+))?)?", re.MULTILINE)
SWITCH = re.compile(r"\bNO_[A-Z_]+\b")
CUT_SHORT = re.compile(r"max search depth too small|-DMEMLIM bound|out of memory|Search not completed")


class Failure(Exception):
    """A search didn't show what the model claims."""


@dataclass(frozen=True)
class Search:
    kind: str
    breaks: str  # a name in the assertion that must fail; empty if none may
    definitions: tuple[str, ...]
    test_file: str
    test_name: str


def read_searches(model: Path) -> list[Search]:
    text = model.read_text()
    searches = [Search(k, b, tuple(words.split()), file, name) for k, b, words, file, name in SEARCH.findall(text)]
    if not {"small", "large"} <= {search.kind for search in searches}:
        raise Failure("it needs a small and a large search")
    code = re.sub(r"//.*", "", text)
    shared = "".join(file.read_text() for file in model.parent.glob("*.inc"))
    unknown = {word.split("=")[0] for s in searches for word in s.definitions} - set(re.findall(r"\w+", code + shared))
    if unknown:
        raise Failure(f"it doesn't use {', '.join(sorted(unknown))}")
    untried = set(SWITCH.findall(code)) - {word for s in searches if s.breaks for word in s.definitions}
    if untried:
        raise Failure(f"it lists no counterexample for {', '.join(sorted(untried))}")
    return searches


def check_test_exists(search: Search) -> None:
    file = ROOT / search.test_file
    if not file.is_file():
        raise Failure(f"its test file '{search.test_file}' doesn't exist")
    is_scenario = file.suffix == ".txt"
    if not is_scenario and not (search.test_name and f'"{search.test_name}"' in file.read_text()):
        raise Failure(f"{search.test_file} has no test '{search.test_name}'")


def run(command: list[str], folder: str, seconds: int) -> str:
    try:
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=seconds)
    except subprocess.TimeoutExpired:
        raise Failure(f"{command[0]} didn't end within {seconds} s") from None
    except FileNotFoundError:
        raise Failure(f"{command[0]} isn't installed") from None
    if done.returncode != 0:
        raise Failure(f"{command[0]} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def cpu_seconds() -> float:
    return os.times().children_user + os.times().children_system


def judge(search: Search, report: str) -> str:
    """Returns the number of states, if the verifier's report is what the search expects."""
    error = re.search(r"^pan:\d+: (.*)", report, re.MULTILINE)
    states = re.search(r"(\S+) states, stored", report)
    if error:
        if not (search.breaks and re.match(rf"assertion violated.*\b{search.breaks}\b", error[1])):
            raise Failure(error[1])
    elif reason := CUT_SHORT.search(report):
        raise Failure(f"the search isn't exhaustive: {reason[0]}")
    elif search.breaks:
        raise Failure("there is no counterexample")
    if not states or not (error or "errors: 0" in report):
        raise Failure(f"the verifier gave no verdict:\n{report}")
    return f"{int(float(states[1])):,} states"


def verify(model: Path, search: Search, options: argparse.Namespace) -> str:
    spin = ["spin", *(f"-D{word}" for word in search.definitions)]
    # The compiler takes longer than a short search does.
    level = {"small": "-Og", "large": "-O1"}.get(search.kind, "-O0")
    flags = [level, "-w", "-DSAFETY", "-DNOFAIR", "-DNOCOMP", f"-DMEMLIM={options.megabytes}"]
    with tempfile.TemporaryDirectory() as folder:
        for file in [model, *model.parent.glob("*.inc")]:
            shutil.copy(file, folder)
        run([*spin, "-a", model.name], folder, options.seconds)
        run(["gcc", *flags, "-o", "pan", "pan.c"], folder, options.seconds)
        # -E: a run that has used up its bounds is no deadlock.
        table = "-w24" if search.kind == "large" else "-w20"
        report = run(["./pan", "-E", "-n", f"-m{options.depth}", table], folder, options.seconds)
        if options.only and Path(folder, f"{model.name}.trail").exists():
            print(run(["./pan", "-S", f"{model.name}.trail"], folder, options.seconds).split("pan:1:")[0])
    return judge(search, report)


def check(model: Path, options: argparse.Namespace) -> bool:
    searches = [
        search
        for search in read_searches(model)
        if (search.kind == "large") == options.large and (not options.only or options.only in search.definitions)
    ]
    if not searches:
        raise Failure(f"no search has {options.only}")
    passed = True
    for search in searches:
        began = cpu_seconds()
        try:
            result = f"{verify(model, search, options)}, {cpu_seconds() - began:.1f} CPU s"
            if search.breaks:
                check_test_exists(search)
        except Failure as failure:
            result, passed = f"FAILED: {failure}", False
        print(f"{model.name} {search.kind}: {' '.join(search.definitions)}: {result}", flush=True)
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="+", type=Path, metavar="MODEL")
    parser.add_argument("--large", action="store_true")
    parser.add_argument("--only", metavar="WORD")
    parser.add_argument("--seconds", type=int, default=600, help="limit of one search (%(default)s)")
    parser.add_argument("--megabytes", type=int, default=4096, help="limit of one search (%(default)s)")
    parser.add_argument("--depth", type=int, default=200_000, help="limit of one run, in steps (%(default)s)")
    options = parser.parse_args()
    passed = True
    for model in options.models:
        try:
            passed &= check(model, options)
        except (Failure, OSError) as failure:
            print(f"{model.name} FAILED: {failure}")
            passed = False
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
