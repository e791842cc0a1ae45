"""An install takes nothing from the quick build, which is only for trying."""

import unittest

from projects import CMAKE, SOURCE, Project, new_folder, run


class NoQuickObjects(unittest.TestCase):
    def test_neither_its_link_nor_its_libraries_are_installed(self) -> None:
        project, prefix = Project(SOURCE), new_folder()
        project.configure(*(f"-DQUORATE_BUILD_{part}=OFF" for part in ("TESTS", "EXAMPLES", "BENCH")))
        (project.build / "bin").mkdir(exist_ok=True)
        (project.build / "bin/quorate").symlink_to("/bin/true")
        self.assertRegex(run(CMAKE, "--install", project.build, "--prefix", prefix, fails=True), r"only\s+for\s+trying")
        self.assertFalse((prefix / "bin/quorate").exists())
        self.assertIn("use the preset release", project.configure("-DQUORATE_QUICK=ON", fails=True))


if __name__ == "__main__":
    unittest.main()
