"""Gives every mode of every simulator fresh seeds for a stated time, and prints how to replay each failure."""

import argparse
import math
import os
import random
import re
import shlex
import signal
import subprocess
import sys
import time
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path

FRESH_SEEDS = range(10**11, 10**12)  # above those that tests name, and those of `quorate-sim --fresh`
FAILURES_PER_MODE = 3  # a broken mode then leaves its time to the others


@dataclass(frozen=True)
class Simulator:
    """Each flag in a program's --help is a mode unless it is listed here, so a new mode runs without being named."""

    program: str
    seed_flag: str
    other_flags: str
    combinations: tuple[str, ...] = ()
    search_flags: tuple[str, ...] = ()  # a replay goes without them


SIMULATORS = {
    "quorum": Simulator(
        "tests/simulator/quorate-sim", "--seeds",
        "--canary --commit --cover --failures --fresh --hashes --jobs --minutes --mutant --mutants --mutants-all "
        "--no-shrink --replay --report --seeds-per-mutant --trace",
        combinations=("--sessions --static",), search_flags=("--no-shrink",)),
    "host": Simulator("tests/simulator/host/quorate-host-sim", "--first",
                      "--large-load --last --mutants --twice --verbose"),
    "cluster": Simulator(
        "tests/simulator/cluster/quorate-cluster-sim", "--seeds",
        "--counts --ignore --shrink --trace --twice --with --without",
        combinations=("--shares-only --moves",)),
}


@dataclass
class Mode:
    name: str
    command: list[str]  # lacks only the seed
    search_flags: tuple[str, ...]
    seeds: int = 0
    seconds: float = 0
    failed: list[int] = field(default_factory=list)

    def replay(self, seed: int) -> str:
        return shlex.join([*self.command, str(seed)])


@dataclass(frozen=True)
class Outcome:
    mode: Mode
    seed: int
    seconds: float
    failure: str | None


def output_of(command: list[str], seconds: float) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                          timeout=seconds, check=False)


def modes_of(name: str, build: Path) -> list[Mode]:
    simulator = SIMULATORS[name]
    program = str(build / simulator.program)
    # A description that wraps is indented further than any flag.
    flags = re.findall(r"^ {1,12}(?:-\w, *)?(--[\w-]+)", output_of([program, "--help"], 60).stdout, re.MULTILINE)
    others = set(simulator.other_flags.split())
    if missing := others - set(flags):
        sys.exit(f"error: {program} --help doesn't list {', '.join(sorted(missing))}; update {__file__}")
    modes = ["", *(flag for flag in flags if flag not in others | {"--help", simulator.seed_flag})]
    return [Mode(f"{name} {mode}".strip(), [program, *mode.split(), simulator.seed_flag], simulator.search_flags)
            for mode in [*modes, *simulator.combinations]]


def describe_failure(result: subprocess.CompletedProcess[str], seed: int) -> str:
    lines = result.stdout.splitlines()
    verdicts = [line for line in lines if line.startswith(f"seed {seed} ")]
    if result.returncode == 1 and verdicts:
        return verdicts[0]
    end = signal.strsignal(-result.returncode) if result.returncode < 0 else f"exit code {result.returncode}"
    return "\n    ".join([f"seed {seed} ends with: {end}", *lines[-10:]])


def run_seed(mode: Mode, seed: int, patience: float) -> Outcome:
    """Each seed has a process of its own, so that a crash or a hang names its seed too."""
    began = time.monotonic()
    try:
        result = output_of([*mode.command, str(seed), *mode.search_flags], patience)
        failure = describe_failure(result, seed) if result.returncode != 0 else None
    except subprocess.TimeoutExpired:
        failure = f"seed {seed} doesn't end within {patience:g} s"
    return Outcome(mode, seed, time.monotonic() - began, failure)


def record(outcome: Outcome) -> None:
    mode = outcome.mode
    mode.seconds += outcome.seconds
    if outcome.failure is None:
        return
    mode.failed.append(outcome.seed)
    print(f"FAILED: {mode.name}: {outcome.failure}\n    {mode.replay(outcome.seed)}", flush=True)


def next_mode(modes: list[Mode], deadline: float) -> Mode | None:
    """The modes share the time equally, and each gets one seed even if that takes longer."""
    has_time = time.monotonic() < deadline
    due = [mode for mode in modes if mode.seeds == 0 or (has_time and len(mode.failed) < FAILURES_PER_MODE)]
    return min(due, key=lambda mode: (mode.seconds, mode.seeds)) if due else None


def run_modes(modes: list[Mode], arguments: argparse.Namespace) -> None:
    deadline = time.monotonic() + arguments.minutes * 60
    running: set[Future[Outcome]] = set()
    with ThreadPoolExecutor(arguments.jobs) as pool:
        while True:
            while len(running) < arguments.jobs and (mode := next_mode(modes, deadline)):
                running.add(pool.submit(run_seed, mode, arguments.first + mode.seeds, arguments.patience))
                mode.seeds += 1
            if not running:
                return
            ended, running = wait(running, return_when=FIRST_COMPLETED)
            for future in ended:
                record(future.result())


def print_summary(modes: list[Mode]) -> None:
    print(f"\n{'mode':32}   seeds seconds  failed")
    for mode in modes:
        print(f"{mode.name:32}{mode.seeds:8}{mode.seconds:8.0f}{len(mode.failed):8}")
    replays = [mode.replay(seed) for mode in modes for seed in mode.failed]
    print("\nTo replay the failures:" if replays else "\nNo failure.", *replays, sep="\n    ")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/fresh_seeds.sh", description=__doc__, allow_abbrev=False)
    parser.add_argument("--minutes", type=float, required=True, help="for all modes together; 0: one seed each")
    parser.add_argument("--only", choices=SIMULATORS, help="build and run only this simulator")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)),
                        help="seeds at a time; default: one for each core")
    parser.add_argument("--first", type=int, default=random.choice(FRESH_SEEDS),
                        help="each mode's first seed; default: a random one")
    parser.add_argument("--patience", type=float, default=600, help="seconds until a seed counts as hung; default: 600")
    parser.add_argument("--build", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--targets", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    for name, least in {"minutes": 0, "jobs": 1, "first": 0, "patience": 1}.items():
        if not least <= getattr(arguments, name) < math.inf:
            parser.error(f"--{name} must be a number of at least {least}")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    names = [arguments.only] if arguments.only else list(SIMULATORS)
    if arguments.targets:
        print(*(Path(SIMULATORS[name].program).name for name in names), sep="\n")
        return 0
    modes = [mode for name in names for mode in modes_of(name, arguments.build)]
    print(f"{len(modes)} modes get the seeds from {arguments.first} on, for {arguments.minutes:g} min.", flush=True)
    try:
        run_modes(modes, arguments)
    except KeyboardInterrupt:
        print_summary(modes)
        return 128 + signal.SIGINT
    print_summary(modes)
    return int(any(mode.failed for mode in modes))


if __name__ == "__main__":
    sys.exit(main())
