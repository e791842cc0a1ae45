"""The installed headers, in other dialects than that of quorate's own build."""

import os
import re
import shlex
import unittest

from projects import CXX, PREFIX, run

INCLUDE = PREFIX / "include"
INCLUDES = [f'#include "{header.relative_to(INCLUDE)}"\n' for header in sorted(INCLUDE.glob("quorate/**/*.h"))]


def compile_text(text: str, *flags: str, fails: bool = False) -> str:
    return run(CXX, *flags, "-xc++", "-", input=text, fails=fails, env=os.environ | {"LC_ALL": "C"})


class Standards(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        package = next(PREFIX.glob("lib*/**/quorate-quorum.pc"))
        cls.flags = shlex.split(run("pkg-config", "--cflags", package))

    def check_refused(self, text: str, stage: str) -> None:
        errors = re.findall(r"error: (.*)", compile_text(text, *self.flags, "-std=c++17", stage, fails=True))
        self.assertIn("compile with -std=c++20", errors[0])
        self.assertEqual([error for error in errors if "quorate needs C++20" not in error], [])

    def test_each_header_refuses_cxx17(self) -> None:
        self.assertTrue(INCLUDES)
        for line in INCLUDES:
            with self.subTest(line):
                self.check_refused(line, "-M")  # only preprocesses, which is ten times as quick

    def test_no_other_error_follows(self) -> None:
        self.check_refused('#include "quorate/quorum_member.h"\nquorate::QuorumMemberOptions x;', "-fsyntax-only")

    def test_cxx23_before_pkg_config_is_lost(self) -> None:
        compile_text("static_assert(__cplusplus == 202002L);", "-std=c++2b", *self.flags, "-fsyntax-only")

    def test_cxx23_after_pkg_config_without_exceptions_and_rtti(self) -> None:
        text = "".join(INCLUDES) + "static_assert(__cplusplus > 202002L);"
        compile_text(text, *self.flags, "-std=c++2b", "-fno-exceptions", "-fno-rtti", "-fsyntax-only")


if __name__ == "__main__":
    unittest.main()
