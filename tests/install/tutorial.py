"""Runs the commands of docs/manual/tutorial.md in one shell, against an installed quorate.

    tutorial.py PREFIX FOLDER

PREFIX takes the place of the page's first block, which installs quorate, and free ports replace the page's. Every
command must succeed. A `text` block lists lines that the `sh` block above it must print, in that order. In those lines,
`…` stands for any text.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[1] / folder) for folder in ("docs", "processes/operations"))
from nodes import PORTS, require
from pages import FENCED, MANUAL, read

STEP = re.compile(r"^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.MULTILINE | re.DOTALL)
END_OF_STEP = "---- end of a step ----"
TIMEOUT_S = 1000


def read_steps() -> list[tuple[str, str]]:
    """Returns each step's commands and expected lines."""
    ports: dict[str, int] = defaultdict(lambda: next(PORTS))
    page = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda port: str(ports[port[0]]), read(MANUAL / "tutorial.md"))
    require(not FENCED.search(STEP.sub("", page)), "the page has a block that is neither a step nor its output")
    (install, _), *steps = STEP.findall(page)
    require("cmake --install" in install, "the page's first block doesn't install quorate")
    return steps


def run(script: str, prefix: Path, folder: Path) -> str:
    """Returns the script's output, and ends the processes that it leaves behind."""
    variables = {"PATH": f"{prefix}/bin:{os.environ['PATH']}", "CMAKE_PREFIX_PATH": str(prefix), "HOME": str(folder)}
    log = folder / "output"
    with log.open("w") as output:
        shell = subprocess.Popen(["bash", "-euo", "pipefail", "-c", script], cwd=folder, env=os.environ | variables,
                                 stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
    try:
        shell.wait(TIMEOUT_S)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        print(read(log), flush=True)
    require(shell.returncode == 0, f"the last step above ended with {shell.returncode}; its files are in {folder}")
    return read(log)


def check_output(output: str, expected: str) -> None:
    unread = iter(output.splitlines())
    for line in expected.splitlines():
        pattern = re.compile(".*".join(map(re.escape, line.split("…"))))
        require(any(map(pattern.fullmatch, unread)), f"the page promises '{line}', but its step printed:{output}")


def main() -> None:
    prefix, folder = (Path(argument).resolve() for argument in sys.argv[1:])
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    steps = read_steps()
    # -e alone overlooks a step that ends with `A && B`, if A fails.
    script = "".join(f"{commands}(exit $?)\necho '{END_OF_STEP}'\n" for commands, _ in steps)
    *outputs, _ = run(script, prefix, folder).split(END_OF_STEP)
    for output, (_, expected) in zip(outputs, steps, strict=True):
        check_output(output, expected)
    print(f"All {len(steps)} steps work as written.")


if __name__ == "__main__":
    main()
