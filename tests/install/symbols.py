"""No installed library may have a symbol of a header-only dependency under that dependency's own name.

The linker would merge it with the application's. lib/net/asio.h shows how to rename one.
"""

import os
import re
import unittest
from collections.abc import Iterable
from pathlib import Path

from projects import PREFIX, run

# Libraries that the application shares with us. nlohmann's inner namespace names its release and its options.
SHARED = re.compile(r"std|__gnu_cxx|__cxxabiv1|__pstl|absl|google|grpc\w*|re2|rocksdb|snappy|nlohmann")
# What the compiler and the standard library define outside of any namespace.
RUNTIME = re.compile(r"DW\.ref\.|__clang_call_terminate|_Z(nw|na|dl|da)|_ZT[IS]|__gthread")
# These are caught anywhere in a symbol, because std::vector<asio::X> is merged just as asio::X is.
PRIVATE = re.compile(r"(?<![\w:])((asio|boost)(_\w+)?|mpl_|CLI|spdlog|fmt)::|(?<![\w:])nlohmann::(?!json_abi|json_v)")
# The outermost namespace in a mangled name: past the marks of vtables, thunks, guards and local names.
OUTERMOST = re.compile(r"_Z(?:T[VTISCHW]|G[VR]|T[hv][n\d_]+|Z)*N[rVKRO]*(\d+)")


def is_leak(mangled: str, readable: str) -> bool:
    if PRIVATE.search(readable):
        return True
    if match := OUTERMOST.match(mangled):
        name = mangled[match.end():][:int(match[1])]
        return "quorate" not in name and not SHARED.fullmatch(name)
    return not (re.match(r"_Z[A-Z]", mangled) or "quorate" in mangled or RUNTIME.match(mangled))


def leaks(libraries: Iterable[Path]) -> list[str]:
    found = []
    for library in libraries:
        command = (os.environ.get("NM", "nm"), "--extern-only", "--defined-only", "--no-sort", library)
        mangled, readable = (re.findall(r"^\w+ \w (.*)", run(*command, *form), re.MULTILINE) for form in ([], ["-C"]))
        assert mangled, f"{library} has no symbols"
        found += [f"{library.name}: {name}" for raw, name in zip(mangled, readable, strict=True) if is_leak(raw, name)]
    return found


class Symbols(unittest.TestCase):
    def test_installed_libraries(self) -> None:
        libraries = sorted(PREFIX.glob("lib*/**/libquorate_*"))
        self.assertTrue(libraries)
        if found := leaks(libraries):
            self.fail("\n".join([f"{len(found)} symbols have no namespace of ours:", *found[:30]]))

    def test_the_rule(self) -> None:
        self.assertTrue(is_leak("_ZN4asio3runEv", "asio::run()"))
        self.assertTrue(is_leak("_ZSt1fIN5boost1XEEvv", "void std::f<boost::X>()"))
        self.assertTrue(is_leak("asio_detail_posix_thread_function", "asio_detail_posix_thread_function"))
        self.assertTrue(is_leak("_ZTVN7unknown1XE", "vtable for unknown::X"))
        self.assertTrue(is_leak("_Z7unknownv", "unknown()"))
        self.assertTrue(is_leak("_ZN8nlohmann1fEv", "nlohmann::f()"))
        self.assertFalse(is_leak("_ZN8nlohmann16json_abi_v3_11_21fEv", "nlohmann::json_abi_v3_11_2::f()"))
        self.assertFalse(is_leak("_ZN13quorate_boost4asio1fEv", "quorate_boost::asio::f()"))


if __name__ == "__main__":
    unittest.main()
