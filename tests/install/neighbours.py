"""Builds the programs of neighbours/ against the installed quorate, and runs them."""

import shutil
import unittest

from nodes import free_ports
from projects import HERE, PREFIX, Project, new_folder, run


class Neighbours(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.project = Project(HERE / "neighbours")
        launcher = shutil.which("ccache") or ""
        cls.project.configure(f"-DCMAKE_PREFIX_PATH={PREFIX}", f"-DCMAKE_CXX_COMPILER_LAUNCHER={launcher}")

    def start(self, program: str, *plugins: str, fails: bool = False) -> str:
        self.project.make(program, *plugins)
        paths = [self.project.build / f"lib{plugin}.so" for plugin in plugins]
        return run(self.project.build / program, *free_ports(3), *paths, cwd=new_folder(), timeout=120, fails=fails)

    def test_another_asio(self) -> None:
        self.start("own_asio")

    def test_another_beast(self) -> None:
        self.start("own_beast")

    def test_sharded_state_without_rtti(self) -> None:
        self.start("no_rtti")

    def test_two_plugins_with_one_shared_copy(self) -> None:
        self.assertEqual(self.start("loader", "sharing_1", "sharing_2"), "OK\nOK\n")

    def test_only_one_plugin_can_have_its_own_copy(self) -> None:
        self.assertRegex(self.start("loader", "whole_1", "whole_2", fails=True), "(?s)^OK\n.*File already exists")


if __name__ == "__main__":
    unittest.main()
