"""Builds and runs a service in a parent project whose flags and options for Asio and Boost don't suit our sources."""

import unittest

from nodes import free_ports
from projects import new_folder, parent, run
from symbols import leaks

FLAGS = """
    add_compile_options(-fno-exceptions -fno-rtti)
    add_compile_definitions(ASIO_SEPARATE_COMPILATION ASIO_NO_EXCEPTIONS ASIO_DISABLE_THREADS ASIO_HAS_IO_URING
      ASIO_DISABLE_EPOLL ASIO_ENABLE_HANDLER_TRACKING ASIO_NO_TYPEID ASIO_STANDALONE= BOOST_NO_EXCEPTIONS
      BOOST_BEAST_SEPARATE_COMPILATION BOOST_BEAST_USE_STD_STRING_VIEW BOOST_ASIO_SEPARATE_COMPILATION
      BOOST_ENABLE_ASSERT_HANDLER BOOST_ALL_DYN_LINK JSON_NOEXCEPTION JSON_USE_IMPLICIT_CONVERSIONS=0)
"""


class ParentFlags(unittest.TestCase):
    def test_the_service_runs(self) -> None:
        project = parent(FLAGS, "quorate::status")
        project.configure()
        project.make("parent")
        self.assertEqual(run(project.build / "parent", *free_ports(3), cwd=new_folder(), timeout=120), "OK\n")
        # Unoptimised libraries have the symbols that a release build inlines.
        self.assertEqual(leaks(project.build.rglob("libquorate_*.a")), [])


if __name__ == "__main__":
    unittest.main()
