"""Shows the peaks of three hosts' memory, disk and threads during a bulk load, a restart and a disk's replacement.

    budgets.py build/release/bench/compare/budgets_host --groups 1000 10000

It fails if a peak exceeds its bound in include/quorate/quorum_host.h. QUORATE_BENCH_FOLDER selects the disk.

The hosts know three commands (hosts.py):

    load 0 0 0          begins the bulk load
    stop 0 0 0          ends it
    sample 0 0 0        "sampled READY_GROUPS WRITTEN MEMORY LOGS COMPUTING SNAPSHOTS"; the last two are peaks
"""

import argparse
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from hosts import IDS, Hosts, Unfinished

MIB = 1 << 20
MEMORY_MIB, LOG_MIB, SEGMENT_MIB = 32, 128, 4
APPLY_THREADS = SNAPSHOTS_MAX = 4  # the defaults


def bounds(groups: int, largest_logs: float) -> dict[str, float]:
    return {
        "resident_mib": 32 + groups * 36 / 1024 + 3 * MEMORY_MIB,
        "records_mib": 2 * MEMORY_MIB,
        "logs_mib": LOG_MIB * 5 / 4 + MEMORY_MIB,
        "log_files_mib": 2 * max(LOG_MIB, largest_logs) + 4 * SEGMENT_MIB,
        "threads": 64,
        "computing": 2 * APPLY_THREADS,  # on a busy machine, each may block on a lock and be replaced
        "snapshots": SNAPSHOTS_MAX,
    }


def size_of(folder: Path) -> int:
    total = 0
    for file in list(folder.glob("*")):
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def watch(hosts: Hosts, patience: float, load_mib: int = 0) -> dict[str, float]:
    """Returns the peaks of any host, until all replicas are ready and have applied their logs."""
    began = advanced_at = time.monotonic()
    progress = (0, 0)
    peaks: dict[str, float] = {}
    for process in hosts.processes.values():
        with suppress(OSError):
            Path(f"/proc/{process.pid}/clear_refs").write_text("5")  # resets VmHWM
    while True:
        answers = hosts.ask("sample", "sampled", time.monotonic() + patience).values()
        ready, written, memory, logs, computing, snapshots = zip(*answers, strict=True)
        sample = {
            "resident_mib": hosts.largest("VmHWM") / 1024,
            "records_mib": max(memory) / MIB,
            "logs_mib": max(logs) / MIB,
            "log_files_mib": max(size_of(hosts.directory / str(id) / "log") for id in IDS) / MIB,
            "threads": hosts.largest("Threads"),
            "computing": max(computing),
            "snapshots": max(snapshots),
            "seconds": time.monotonic() - began,
            "written_mib": sum(written) / MIB,
        }
        peaks = {name: max(value, peaks.get(name, 0)) for name, value in sample.items()}
        if 0 < load_mib <= sample["written_mib"]:
            for id in IDS:
                hosts.send(id, "stop")
        if min(ready) == hosts.groups:
            return peaks
        if progress != (sum(ready), sum(written)):
            progress, advanced_at = (sum(ready), sum(written)), time.monotonic()
        if time.monotonic() - advanced_at > patience:
            raise Unfinished(f"{min(ready)} groups are ready, and the peaks are {peaks}")
        time.sleep(max(0.1, hosts.groups / 20_000))  # a sample visits every group


def measure(hosts: Hosts, load_mib: int, patience: float) -> Iterator[tuple[str, dict[str, float]]]:
    for id in IDS:
        hosts.start(id, create=True)
    yield "creation", watch(hosts, patience)
    for id in IDS:
        hosts.send(id, "load")
    load = watch(hosts, patience, load_mib)
    yield f"bulk load of {load['written_mib']:,.0f} MiB", load
    hosts.kill(1)
    hosts.start(1, create=False)
    yield "restart", watch(hosts, patience)
    hosts.kill(2)
    shutil.rmtree(hosts.directory / "2")
    hosts.start(2, create=False)
    yield "new disk", watch(hosts, patience)


def main() -> int:
    names = list(bounds(0, 0))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--groups", type=int, nargs="+", default=[1000, 10000])
    parser.add_argument("--mib", type=int, default=512, help="of the bulk load")
    parser.add_argument("--patience", type=float, default=240, help="the seconds that may pass without progress")
    parser.add_argument("--ignore", nargs="+", default=[], choices=names, help="bounds that a sanitizer would break")
    options = parser.parse_args()
    print(f"memory_bytes {MEMORY_MIB} MiB, log_bytes {LOG_MIB} MiB, segment_bytes {SEGMENT_MIB} MiB\n")
    print(f"| groups | phase | seconds | {' | '.join(names)} |\n{'|---' * (3 + len(names))}|")
    failures = []
    for groups in options.groups:
        with tempfile.TemporaryDirectory(dir=os.environ.get("QUORATE_BENCH_FOLDER")) as folder:
            hosts = Hosts([options.program, *map(str, (MEMORY_MIB, LOG_MIB, SEGMENT_MIB))], Path(folder), groups)
            phases = {}
            try:
                for phase, peaks in measure(hosts, options.mib, options.patience):
                    phases[phase] = peaks
                    cells = " | ".join(f"{peaks[name]:.0f}" for name in ["seconds", *names])
                    print(f"| {groups:,} | {phase} | {cells} |", flush=True)
            except Unfinished as error:
                failures.append(f"{groups} groups: a phase didn't end: {error}")
                continue
            finally:
                hosts.kill_all()
        limits = bounds(groups, max(peaks["logs_mib"] for peaks in phases.values()))
        for phase, peaks in phases.items():
            over = [name for name in names if peaks[name] > limits[name] and name not in options.ignore]
            failures += [f"{groups} groups, {phase}: {name} exceeds its bound" for name in over]
        print(f"| {groups:,} | *bound* | | {' | '.join(f'{limits[name]:.0f}' for name in names)} |", flush=True)
    print("\n" + ("\n".join(failures) or "All peaks are within their bounds."))
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
