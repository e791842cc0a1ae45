"""Checks that ctest runs every test file, and that tests/run.sh can know each program that a test starts.

    check_suite.py BUILD
"""

import json
import re
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from plan import Outputs, declarations, output_of, read_schedule

ROOT = Path(__file__).resolve().parents[2]
TESTS = ROOT / "tests"


def compile_commands(build: Path) -> dict[str, list[dict[str, str]]]:
    """Returns the entries of compile_commands.json by target."""
    targets = defaultdict(list)
    for entry in json.loads((build / "compile_commands.json").read_text()):
        targets[re.findall(r"CMakeFiles/([^/]+)\.dir/", entry["command"])[-1]].append(entry)
    return targets


def sources_of(entries: list[dict[str, str]]) -> Iterator[Path]:
    for entry in entries:
        file = Path(entry["file"])
        names = re.findall(r'#include "(.*)"', file.read_text()) if file.parent.name == "Unity" else [file]
        yield from (Path(name).resolve() for name in names)


def sources_not_run(tests: list[str], targets: dict[str, list[dict[str, str]]]) -> Iterator[str]:
    run: set[Path] = set()
    for test in tests:
        program = Path(test.split('"')[1]).name
        stems = re.findall(r"\[#(\w+)\]", test)
        run |= {source for source in sources_of(targets.get(program, [])) if not stems or source.stem in stems}
    for file in sorted([*TESTS.rglob("*.cc"), *ROOT.glob("examples/**/*.cc"), *ROOT.glob("bench/**/*.cc")]):
        has_cases = file.stem.endswith("_fuzz") or re.search(r"^\w*TEST_CASE\w*\(", file.read_text(), re.MULTILINE)
        lacks_database = file.parent.name == "databases" and f"quorate_{file.stem.split('_')[0]}" not in targets
        if has_cases and file not in run and not lacks_database:
            yield f"no test runs {file.relative_to(ROOT)}; list it in a CMakeLists.txt"


def scripts_not_run(tests: list[str]) -> Iterator[str]:
    """A script that ctest doesn't run must be run by a shell script, or be described for a run by hand."""
    callers = [ROOT / ".ci/run", *TESTS.rglob("*.sh"), *(ROOT / "docs").rglob("*.md")]
    text = "".join([*tests, *(file.read_text() for file in callers)])
    for folder in ("processes/operations", "processes/entry_points", "docs", "mutants", "tidy"):
        for file in sorted((TESTS / folder).glob("*.py")):
            if "__main__" in file.read_text() and not re.search(rf"\b{re.escape(file.name)}", text):
                yield f"no test runs {file.relative_to(ROOT)}, and no page describes it"


def undeclared_programs(build: Path, targets: dict[str, list[dict[str, str]]]) -> Iterator[str]:
    """A program whose path is compiled into another would be missing or stale, unless it is a dependency."""
    outputs = Outputs(build)
    for target, entries in targets.items():
        named = outputs.named_in(" ".join(re.findall(r' -D\w+=\\".*?\\"', entries[0]["command"])))
        graph = output_of("ninja", "-C", build, "-t", "graph", target) if named else ""
        for file in sorted(named):
            if f'label="{file}"' not in graph:
                yield f"{target} uses {file}, but doesn't depend on it; call add_dependencies"


def main() -> None:
    build = Path(sys.argv[1])
    declared = declarations(build)
    tests = list(declared.values())
    targets = compile_commands(build)
    problems = [*sources_not_run(tests, targets), *scripts_not_run(tests), *undeclared_programs(build, targets)]
    problems += [f"tests/schedule.txt lists {name}, which is no test" for name in read_schedule().keys() - declared]
    if problems:
        sys.exit("\n".join(problems))
    print(f"{len(tests)} tests run every test file")


if __name__ == "__main__":
    main()
