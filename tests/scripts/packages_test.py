"""Tests which installer cmake/packages.sh chooses, on a pretended machine whose installers only record their calls."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

CMAKE = Path(__file__).resolve().parents[2] / "cmake"
TABLE = """
build           program:tool   3.25  tool-deb   tool-conda+helper
build           program:sed    -     sed-deb    sed-conda
build,optional  program:extra  -     extra-deb  -
"""


class Packages(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bin, self.calls = self.root / "bin", self.root / "calls"
        self.bin.mkdir()
        self.calls.touch()
        for name in ("bash", "cp", "dirname", "env", "grep", "mkdir", "sed", "sleep", "sort", "tail", "tr", "true"):
            (self.bin / name).symlink_to(shutil.which(name))
        shutil.copytree(CMAKE, self.root / "cmake")
        (self.root / "cmake/packages.txt").write_text(TABLE)
        self.add("new-tool", "echo tool version 4.0.1")
        self.add("sudo", 'exec "$@"')

    def add(self, name: str, script: str) -> None:
        (self.bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / name).chmod(0o755)

    def add_apt(self, version: str) -> None:
        self.add("apt-cache", f'[ $2 = extra-deb ] || printf "$2:\\n  Installed: (none)\\n  Candidate: {version}\\n"')
        self.add("apt-get", f'echo apt "$@" >>{self.calls}\n'
                            f'case "$*" in *install*) cp {self.bin}/new-tool {self.bin}/tool; esac')

    def add_conda(self, name: str) -> None:
        self.add(name, f'echo {name} "$@" >>{self.calls}; mkdir -p $4/bin; cp {self.bin}/new-tool $4/bin/tool')

    def set_up(self) -> str:
        script = "set -euo pipefail; source cmake/setup.sh; setup_packages build; tool --version"
        return subprocess.run(["bash", "-c", script], cwd=self.root, env={"PATH": str(self.bin)}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout

    def test_a_complete_machine_needs_no_installer(self) -> None:
        self.add("tool", "echo tool version 3.100")
        self.add_apt("4.0")
        self.assertEqual(self.set_up(), "tool version 3.100\n")
        self.assertEqual(self.calls.read_text(), "")

    def test_apt_installs_what_is_missing_and_offered(self) -> None:
        self.add_apt("1:3.25.1-1")
        self.add_conda("conda")
        self.assertIn("tool version 4.0.1", self.set_up())
        self.assertRegex(self.calls.read_text(), r"--no-install-recommends tool-deb\n$")

    def test_conda_installs_the_whole_set_once_if_apt_is_too_old(self) -> None:
        self.add("tool", "echo tool version 3.9")
        self.add_apt("4:3.22.1-1")
        self.add_conda("mamba")
        for _ in range(2):
            self.assertIn("tool version 4.0.1", self.set_up())
        self.assertRegex(self.calls.read_text(),
                         r"^apt .* update\nmamba create .*/build/conda .* conda-forge helper sed-conda tool-conda\n$")

    def test_without_an_installer_it_names_the_package_and_the_way(self) -> None:
        self.assertRegex(self.set_up(), r"(?s)too old: tool-deb\n.*no apt.*micromamba, mamba or conda")


if __name__ == "__main__":
    unittest.main()
