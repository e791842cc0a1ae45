"""Runs ctest, and then lists what was skipped. With QUORATE_NO_SKIPS set, a skip is a failure.

    run_ctest.py [CTEST_ARGUMENT...]

A test reports a case that can't run here with a line "skipped: WHAT". A whole test is skipped by disabling it.
"""

import itertools
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree


def skips_in(results: Path) -> Iterator[str]:
    for test in ElementTree.parse(results).iter("testcase"):
        reasons = re.findall(r"^skipped: (.*)", test.findtext("system-out", ""), re.MULTILINE)
        if not reasons and test.get("status") in ("disabled", "notrun"):
            reasons = ["the whole test"]
        yield from (f"{test.get('name')}: {reason}" for reason in reasons)


def main() -> int:
    arguments = sys.argv[1:]
    with tempfile.TemporaryDirectory() as folder:
        if "--output-junit" not in arguments:
            arguments += ["--output-junit", f"{folder}/results.xml"]
        options = ["--output-on-failure", "--no-tests=error", "--test-output-size-passed", "10000000"]
        status = subprocess.call(["ctest", *options, *arguments], stdin=subprocess.DEVNULL)
        values = dict(itertools.pairwise(arguments))
        results = Path(values.get("--test-dir", "."), values["--output-junit"])
        skips = sorted(set(skips_in(results))) if results.exists() else []
    if skips:
        print("\nSkipped on this machine:", *skips, sep="\n  ", flush=True)
        if os.environ.get("QUORATE_NO_SKIPS"):
            sys.exit("error: QUORATE_NO_SKIPS is set, so nothing may be skipped")
    return status


if __name__ == "__main__":
    sys.exit(main())
