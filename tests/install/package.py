"""The installed CMake package works under any policies of the application, and leaves them as they are.

It also serves applications that ask for an earlier release.
"""

import re
import unittest

from projects import CMAKE, PREFIX, SOURCE, Project, new_folder, run

POLICIES_ARE_KEPT = """
    find_package(quorate REQUIRED)
    cmake_policy(GET CMP0074 policy)
    if(policy)
      message(FATAL_ERROR "quorate has set a policy of the application")
    endif()
"""


class Package(unittest.TestCase):
    def test_the_readmes_lines(self) -> None:
        block = re.findall(r"```cmake\n(.*?)```", (SOURCE / "README.md").read_text(), re.DOTALL)[0]
        lines = re.sub(r"cmake_minimum_required.*", "", block)
        if not run(CMAKE, "--version").startswith("cmake version 3."):
            lines = "cmake_minimum_required(VERSION 3.5)\n" + lines  # CMake 4 demands at least that
        project = Project(new_folder())
        (project.source / "tickets.cc").touch()
        (project.source / "CMakeLists.txt").write_text(lines + POLICIES_ARE_KEPT)
        project.configure(f"-Dquorate_DIR={next(PREFIX.glob('lib*/**/cmake/quorate'))}")
        self.assertIn("libquorate_member", project.commands("tickets")[-1])

    def test_a_request_for_an_earlier_release_finds_it(self) -> None:
        project = Project(new_folder())
        (project.source / "CMakeLists.txt").write_text("""
            cmake_minimum_required(VERSION 3.25)
            project(earlier CXX)
            find_package(quorate ${WANTED} REQUIRED COMPONENTS quorum)
        """)
        package = f"-Dquorate_DIR={next(PREFIX.glob('lib*/**/cmake/quorate'))}"
        for wanted in ("0.1", "0.4", "0.5", "1.0", "1.1", "2.0"):
            with self.subTest(wanted):
                project.configure(package, f"-DWANTED={wanted}")
        self.assertIn("requested version", project.configure(package, "-DWANTED=3.0", fails=True))


if __name__ == "__main__":
    unittest.main()
