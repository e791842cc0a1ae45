"""What a parent project with libraries and flags of its own would build. Empty targets stand in for its libraries."""

import re
import unittest

from projects import new_folder, parent, run


def vendored(name: str, alias: str = "") -> str:
    return f"add_library({name} STATIC empty.cc)\n" + (f"add_library({alias} ALIAS {name})\n" if alias else "")


def vendored_abseil() -> str:
    names = set(re.findall(r"^absl_(\w+)", run("pkg-config", "--list-all"), re.MULTILINE))
    return "".join(vendored(f"absl_{name}", f"absl::{name}") for name in sorted(names))


class Parents(unittest.TestCase):
    def check_one_copy(self, link: str, *names: str) -> None:
        for name in names:
            with self.subTest(name):
                copies = re.findall(rf"\S*lib{re.escape(name)}\.\S+|-l{re.escape(name)}(?!\S)", link)
                self.assertEqual(set(copies), {f"lib{name}.a"})

    def test_abseil_beside_installed_packages(self) -> None:
        # As that of a newer RE2 does, this package loads Abseil's.
        re2 = new_folder()
        (re2 / "re2Config.cmake").write_text("find_package(absl REQUIRED)\n")
        # Another release of Abseil has other targets than the installed one.
        abseil = vendored_abseil().replace("absl::flags_parse ", "absl::renamed ")
        project = parent(abseil, "quorate::service")
        project.configure(f"-Dre2_DIR={re2}")
        self.check_one_copy(project.commands("parent")[-1], "absl_statusor", "absl_synchronization")

    def test_grpc_and_what_it_brings(self) -> None:
        libraries = "".join(map(vendored, ["grpc++", "gpr", "re2", "zlibstatic", "snappy"]))
        project = parent(libraries, "quorate::node")
        project.configure("-DQUORATE_INSTALL=ON", "-DQUORATE_BUILD_PROGRAM=ON")
        link = project.commands("parent")[-1]
        self.check_one_copy(link, "grpc++", "re2", "zlibstatic", "snappy")
        self.assertNotRegex(link, r"libz\.|-lz\b")
        self.check_one_copy(project.commands("bin/quorate")[-1], "gpr")

    def test_re2_under_its_alias(self) -> None:
        project = parent(vendored("theirs", "re2::re2"), "quorate::service")
        project.configure()
        link = project.commands("parent")[-1]
        self.check_one_copy(link, "theirs")
        self.assertNotRegex(link, r"libre2|-lre2")

    def test_flags_end_at_our_sources(self) -> None:
        project = parent("""
            add_compile_options(-fexceptions -fno-exceptions)
            add_library(house_rules INTERFACE)
            target_compile_options(house_rules INTERFACE -fno-rtti -Werror)
            link_libraries(house_rules)
        """, "quorate::node")
        project.configure("-DCMAKE_CXX_FLAGS=-fno-exceptions")
        seen = set()
        for command in project.commands("parent"):
            if " -c " in command:
                kinds = ("-f(?:no-)?exceptions", "-f(?:no-)?rtti", "-W(?:no-)?error")
                last = " ".join(re.findall(rf"{kind}(?= )", command)[-1] for kind in kinds)
                seen.add(("parent" if "/parent.dir/" in command else "quorate", last))
        self.assertEqual(seen, {("parent", "-fno-exceptions -fno-rtti -Werror"),
                                ("quorate", "-fexceptions -frtti -Wno-error")})

    def test_only_our_sources_get_unity_builds_and_precompiled_headers(self) -> None:
        for before, unity, precompiled in (("", True, True),
                                           ("set(CMAKE_CXX_COMPILER_LAUNCHER env)", True, False),
                                           ("set(CMAKE_UNITY_BUILD OFF)", False, True)):
            with self.subTest(before):
                project = parent(before, "quorate::member")
                project.configure()
                commands = [command for command in project.commands("parent") if " -c " in command]
                ours = [command for command in commands if re.search(r"/quorate_quorum\w*\.dir/", command)]
                self.assertEqual(len(ours) == 1, unity)
                self.assertEqual("cmake_pch" in ours[0], precompiled)
                theirs = [command for command in commands if "/parent.dir/" in command]
                self.assertEqual(["cmake_pch" in command for command in theirs], [False, False])


if __name__ == "__main__":
    unittest.main()
