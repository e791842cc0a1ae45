"""Plans a run of tests/run.sh: which tests it runs, what they need, and how they share the cores.

    plan.py BUILD CORES LACKING [--quick | --full | --all] [LAYER] [CTEST_ARGUMENT...]

What a test needs follows from its own declaration: each built file that its command or its properties name, such as
REQUIRED_FILES, and the package set of cmake/packages.txt for each label `needs_SET` or `wants_SET`. LACKING names the
sets that can't be installed. A test that needs one of them is skipped, and one that only wants it skips some cases by
itself. schedule.txt has the overlap.

The tests with the label `quick` are the quick check. They are short forms of others, so no other run has them.

Prints three lines: the package sets, the files to build, and the options for ctest. Tabs separate their words.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

ONLY_WITH_ALL = {"bench", "guard", "headers", "install", "long", "models", "mutants", "release"}  # labels
EXTENTS = ("--quick", "--full", "--all")
LAYERS = ("consensus", "cluster", "broker")
WAITING_TESTS_PER_CORE = 2

Tests = dict[str, dict[str, Any]]  # each test's properties, by its name


def output_of(*command: object) -> str:
    result = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"error: {command[0]} failed\n{result.stdout}")
    return result.stdout


def selected_tests(folder: Path, arguments: list[str]) -> Tests:
    listing = json.loads(output_of("ctest", "--test-dir", folder, *arguments, "--show-only=json-v1"))
    return {test["name"]: {entry["name"]: entry["value"] for entry in test.get("properties", [])}
            for test in listing["tests"]}


def declarations(folder: Path) -> dict[str, str]:
    """Returns the text that declares each test. ctest's own listing omits the command of a program that isn't built."""
    text = (folder / "CTestTestfile.cmake").read_text()
    found: dict[str, str] = {}
    for name, rest in re.findall(r"^(?:add_test|set_tests_properties)\(\W*([\w.-]+)\S* (.*)", text, re.MULTILINE):
        found[name] = f"{found.get(name, '')}{rest}\n"
    for below in re.findall(r'^subdirs\("(.*)"\)', text, re.MULTILINE):
        if (folder / below / "CTestTestfile.cmake").exists():
            found |= declarations(folder / below)
    return found


class Outputs:
    """The files that a build can make, relative to its folder."""

    def __init__(self, build: Path) -> None:
        rules = (line.rpartition(": ") for line in output_of("ninja", "-C", build, "-t", "targets", "all").splitlines())
        self.files = {file for file, _, rule in rules if rule != "phony"}
        # CMake may spell the folder differently from our caller, through a symbolic link.
        header = (build / "CTestTestfile.cmake").read_text()
        self.prefix = header.partition("# Build directory: ")[2].splitlines()[0] + "/"

    def named_in(self, text: str) -> set[str]:
        paths = re.findall(re.escape(self.prefix) + r"([\w./+-]+)", text)
        return set(map(os.path.normpath, paths)) & self.files


def labels(properties: dict[str, Any]) -> set[str]:
    return set(properties.get("LABELS", []))


def belongs_to(extent: str, properties: dict[str, Any]) -> bool:
    if "quick" in labels(properties):
        return extent == "--quick"
    return extent == "--all" or (extent == "--full" and not labels(properties) & ONLY_WITH_ALL)


def read_schedule() -> dict[str, tuple[int, int]]:
    """Returns the seconds and the cores of each test in schedule.txt."""
    lines = Path(__file__).with_name("schedule.txt").read_text().splitlines()
    rows = (line.partition("#")[0].split() for line in lines)
    return {name: (int(seconds), int(cores)) for name, seconds, cores in filter(None, rows)}


def write_plan(folder: Path, build: Path, cores: int, tests: Tests, ignored: list[str],
               skipped: list[str]) -> list[str]:
    """Makes `folder` a test directory with the build's tests and their shares of the machine. Returns ctest's options.

    PROCESSORS alone can't keep cores for the busy tests, so cores and places for waiting are resources of ctest.
    """
    lines = [f'subdirs("{build}")']
    lines += [f"set_tests_properties({name} PROPERTIES DISABLED ON)" for name in skipped]
    schedule = read_schedule()
    is_sanitized = re.search(r"^QUORATE_SANITIZE:\w+=.", (build / "CMakeCache.txt").read_text(), re.MULTILINE)
    for name, properties in tests.items():
        processors = properties.get("PROCESSORS", 1)
        seconds, busy = schedule.get(name, (0, processors))
        taken = min(cores, processors if is_sanitized else busy)
        need = f"cores:{taken}" if taken else "waiting:1"
        lines.append(f"set_tests_properties({name} PROPERTIES PROCESSORS 1 RESOURCE_GROUPS {need} COST {seconds})")
    slots = {"cores": cores, "waiting": cores * WAITING_TESTS_PER_CORE}
    machine = {kind: [{"id": "0", "slots": count}] for kind, count in slots.items()}
    (folder / "CTestTestfile.cmake").write_text("\n".join(lines) + "\n")
    (folder / "CTestCustom.cmake").write_text(f"set(CTEST_CUSTOM_TESTS_IGNORE {' '.join(ignored)})\n")
    resources = folder / "resources.json"
    resources.write_text(json.dumps({"version": {"major": 1, "minor": 0}, "local": [machine]}))
    return ["--test-dir", str(folder), "--resource-spec-file", str(resources), "-j", str(sum(slots.values()))]


def main() -> None:
    build, cores, arguments = Path(sys.argv[1]).absolute(), int(sys.argv[2]), sys.argv[4:]
    unmet = {f"needs_{name}" for name in sys.argv[3].split()}
    extent = max(set(EXTENTS) & set(arguments), key=EXTENTS.index, default="--full")
    arguments = [word for word in arguments if word not in EXTENTS]
    if arguments and not arguments[0].startswith("-"):
        if arguments[0].lower() not in LAYERS:
            sys.exit(f"error: '{arguments[0]}' is no layer; there are {', '.join(LAYERS)}. -R selects tests by name.")
        arguments[:1] = ["-L", f"^layer_{arguments[0].lower()}$"]
    tests = selected_tests(build, [])
    skipped = [name for name in tests if labels(tests[name]) & unmet]
    ignored = [name for name in tests if not belongs_to(extent, tests[name])]
    folder = build / "plans" / extent.lstrip("-")
    folder.mkdir(parents=True, exist_ok=True)
    options = write_plan(folder, build, cores, tests, ignored, skipped)

    chosen = selected_tests(folder, arguments)
    if not chosen:
        hidden = [name for name in selected_tests(build, arguments) if name in ignored]
        for other in EXTENTS:
            if names := [name for name in hidden if belongs_to(other, tests[name])]:
                sys.exit(f"error: no test matches; with {other}, these do: {' '.join(names)}")
        sys.exit("error: no test matches")
    used = set().union(*map(labels, chosen.values()))
    declared = declarations(build)
    files = Outputs(build).named_in("".join(declared[name] for name in chosen if name not in skipped))
    if extent == "--all" and len(chosen) + len(ignored) == len(tests):
        files = {"all"}  # also the programs that no test runs, which must at least compile
    print(*sorted({label.partition("_")[2] for label in used if label.startswith(("needs_", "wants_"))}), sep="\t")
    print(*sorted(files), sep="\t")
    print(*options, *arguments, sep="\t")


if __name__ == "__main__":
    main()
