"""Configures and builds the outside projects of this folder's tests.

The environment names the tools, as CXX and CMAKE, and the installed quorate, as QUORATE_PREFIX. QUORATE_SOURCE points
the tests to another checkout.
"""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
SOURCE = Path(os.environ.get("QUORATE_SOURCE", HERE.parents[1]))
PREFIX = Path(os.environ.get("QUORATE_PREFIX", "/usr/local"))
CXX = os.environ.get("CXX", "c++")
CMAKE = os.environ.get("CMAKE", "cmake")


def run(*command: object, fails: bool = False, **options) -> str:
    """Returns the output of a command, which must succeed, or with `fails` must not."""
    words = list(map(str, command))
    result = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", **options)
    if (result.returncode != 0) != fails:
        raise AssertionError(f"exit code {result.returncode} from {' '.join(words)}\n{result.stdout[-6000:]}")
    return result.stdout


def new_folder() -> Path:
    return Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))


class Project:
    def __init__(self, source: Path) -> None:
        self.source = source
        self.build = new_folder()

    def configure(self, *options: str, fails: bool = False) -> str:
        """Returns CMake's output, without the line breaks that it puts into messages."""
        return " ".join(run(CMAKE, "-S", self.source, "-B", self.build, "-GNinja", *options, fails=fails).split())

    def make(self, *targets: str) -> None:
        run("ninja", "-C", self.build, "-j1", *targets)

    def commands(self, target: str) -> list[str]:
        """Returns the commands that would build the target. Its link is the last."""
        return run("ninja", "-C", self.build, "-t", "commands", target).splitlines()


def parent(before: str, links: str) -> Project:
    """Returns a project that adds quorate's sources after the lines `before`. Its program `parent` links `links`."""
    source = new_folder()
    (source / "empty.cc").touch()
    (source / "CMakeLists.txt").write_text(f"""
        cmake_minimum_required(VERSION 3.25)
        project(parent CXX)
        {before}
        add_subdirectory("{SOURCE}" quorate)
        add_executable(parent "{HERE}/neighbours/main.cc" "{HERE}/neighbours/service.cc")
        target_link_libraries(parent PRIVATE {links})
    """)
    return Project(source)
