"""With its switches set, what a build contains doesn't depend on the libraries that are installed."""

import os
import re
import unittest
from unittest import mock

from projects import SOURCE, Project, new_folder, run

OPTIONAL = {"ISAL": "isal", "CJOSE": "cjose", "SQLITE": "sqlite3", "ROCKSDB": "rocksdb", "RDKAFKA": "rdkafka"}
PRODUCT = [f"-DQUORATE_BUILD_{part}=OFF" for part in ("TESTS", "EXAMPLES", "BENCH")]


def switches(value: str) -> list[str]:
    return [f"-DQUORATE_{name}={value}" for name in OPTIONAL]


class Switches(unittest.TestCase):
    def setUp(self) -> None:
        self.project = Project(SOURCE)

    def built(self, pattern: str) -> set[str]:
        return set(re.findall(pattern, run("ninja", "-C", self.project.build, "-t", "commands")))

    def test_off_ignores_what_was_found(self) -> None:
        self.project.configure(*PRODUCT)
        self.project.configure(*switches("OFF"))
        self.assertEqual(self.built(r"(?:lib|-l|quorate_)(isal|cjose|sqlite|rocksdb|rdkafka)"), set())
        self.project.configure("-DQUORATE_GRPC=OFF", "-DQUORATE_STATUS=OFF", "-DQUORATE_STRICT_DEPENDENCIES=ON")
        self.assertEqual(self.built(r"libquorate_(member|status|cluster)\.a"), {"member"})

    def test_the_program_may_use_shared_grpc(self) -> None:
        for value, launchers in (("ON", {"link_static.sh"}), ("OFF", set())):
            self.project.configure(*PRODUCT, f"-DQUORATE_STATIC_GRPC={value}")
            self.assertEqual(self.built(r"link_static\.sh"), launchers)

    def test_only_on_fails_without_the_library(self) -> None:
        # pkg-config knows nothing, and CMake doesn't repeat a search whose result is OFF.
        self.enterContext(mock.patch.dict(os.environ, PKG_CONFIG_LIBDIR=str(new_folder()), PKG_CONFIG_PATH=""))
        hidden = [f"-DQUORATE_{name}_FILE:FILEPATH=OFF" for name in ("ISAL", "LIBCJOSE", "LIBSQLITE", "LIBROCKSDB")]
        self.project.configure(*PRODUCT, *hidden, "-DPKG_CONFIG_USE_CMAKE_PREFIX_PATH=OFF")
        for name, library in OPTIONAL.items():
            with self.subTest(name):
                output = self.project.configure(*switches("AUTO"), f"-DQUORATE_{name}=ON", fails=True)
                self.assertRegex(output, f"needs (lib)?{library}")

    def test_a_strict_build_leaves_nothing_out(self) -> None:
        for headers, library in (("BOOST", "Boost.Beast"), ("ASIO", "Asio")):
            with self.subTest(library):
                self.project.configure(*PRODUCT, "-DQUORATE_GRPC=OFF", f"-DQUORATE_{headers}_HEADERS:PATH=OFF",
                                       "-DQUORATE_STRICT_DEPENDENCIES=OFF")
                output = self.project.configure("-DQUORATE_STRICT_DEPENDENCIES=ON", fails=True)
                self.assertIn(f"needs {library}", output)


if __name__ == "__main__":
    unittest.main()
