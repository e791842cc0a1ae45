"""Runs one table of scenarios through QuorumMember, QuorumHost, ClusterMember and Node.

A cell judges by the callers' successful calls and by the probes. The files *_rows.py have the scenarios.
"""

import argparse
import importlib
import itertools
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from rig import KINDS, service
from rows import ROWS

for path in sorted(Path(__file__).parent.glob("*_rows.py")):
    importlib.import_module(path.stem)


def run_cell(name: str, kind: str, quorate: str, program: str) -> bool:
    began = time.monotonic()
    try:
        with service(kind, quorate, program) as made:
            ROWS[name].scenario(made)
        verdict = "ok"
    except SystemExit as failure:
        verdict = str(failure)
    print(f"{name:28}{kind:9}{time.monotonic() - began:3.0f} s  {verdict}", flush=True)
    return verdict == "ok"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("quorate")
    parser.add_argument("program", help="the program entry_point")
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=ROWS)
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS)
    parser.add_argument("--jobs", type=int, default=4, help="the cells that run at once; they mostly wait")
    options = parser.parse_args()
    cells = []
    with ProcessPoolExecutor(options.jobs, max_tasks_per_child=1) as pool:
        for name, kind in itertools.product(options.rows, options.kinds):
            if kind in ROWS[name].exceptions:
                print(f"{name:28}{kind:16}doesn't apply: {ROWS[name].exceptions[kind]}", flush=True)
            else:
                cells.append(pool.submit(run_cell, name, kind, options.quorate, options.program))
        passed = sum(cell.result() for cell in cells)
    print(f"{passed} passed, {len(cells) - passed} failed")
    sys.exit(passed != len(cells))


if __name__ == "__main__":
    main()
