"""A Conan 2 recipe for quorate's libraries: conan create cmake/packaging -s compiler.cppstd=20

The package links the system's Abseil, gRPC and other libraries (docs/manual/install.md). An application finds it with
find_package(quorate), through CMakeToolchain.
"""

import re
from pathlib import Path
from typing import Any, ClassVar

from conan import ConanFile  # type: ignore[import]
from conan.tools.build import check_min_cppstd  # type: ignore[import]
from conan.tools.cmake import CMake, CMakeToolchain, cmake_layout  # type: ignore[import]
from conan.tools.files import copy  # type: ignore[import]

OPTIONAL_LIBRARIES = ("cjose", "isal", "rocksdb", "sqlite")


class Quorate(ConanFile):  # type: ignore[misc]
    name = "quorate"
    description = "Embedded consensus in the style of Kafka's KRaft"
    license = "Apache-2.0"
    package_type = "library"
    settings = ("os", "arch", "compiler", "build_type")
    # The type is Any because Conan replaces this dict with an object that holds the chosen values.
    options: ClassVar[Any] = {"shared": [True, False], "grpc": [True, False],
                              **{name: ["auto", True, False] for name in OPTIONAL_LIBRARIES}}
    default_options: ClassVar[dict[str, object]] = {"shared": False, "grpc": True,
                                                    **dict.fromkeys(OPTIONAL_LIBRARIES, "auto")}

    def checkout(self) -> Path:
        return Path(self.recipe_folder).resolve().parents[1]

    def set_version(self) -> None:
        header = (self.checkout() / "include/quorate/version.h").read_text()
        self.version = re.findall(r'QUORATE_VERSION_STRING "(.+)"', header)[0]

    def export_sources(self) -> None:
        for name in ("CMakeLists.txt", "README.md", "CHANGELOG.md", "LICENSE"):
            copy(self, name, self.checkout(), self.export_sources_folder)
        for folder in ("cmake", "docs", "examples", "include", "lib", "proto"):
            copy(self, "*", self.checkout() / folder, Path(self.export_sources_folder) / folder)

    def validate(self) -> None:
        check_min_cppstd(self, 20)

    def layout(self) -> None:
        cmake_layout(self)

    def generate(self) -> None:
        toolchain = CMakeToolchain(self)
        for part in ("BUILD_PROGRAM", "BUILD_TESTS", "BUILD_EXAMPLES", "BUILD_BENCH", "WERROR"):
            toolchain.cache_variables[f"QUORATE_{part}"] = False
        toolchain.cache_variables["QUORATE_GRPC"] = bool(self.options.grpc)
        for name in OPTIONAL_LIBRARIES:
            toolchain.cache_variables[f"QUORATE_{name.upper()}"] = str(self.options.get_safe(name)).upper()
        toolchain.generate()

    def build(self) -> None:
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self) -> None:
        CMake(self).install()
        copy(self, "LICENSE", self.source_folder, Path(self.package_folder) / "licenses")

    def package_info(self) -> None:
        # quorate installs its own CMake config files, which define the targets and their dependencies. Conan therefore
        # must not generate config files.
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.builddirs = ["lib/cmake/quorate"]
