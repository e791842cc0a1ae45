// How much of a test runs: its short or its long form, and not the cases that this machine can't run.
#ifndef QUORATE_TESTS_SUPPORT_EXTENT_H_
#define QUORATE_TESTS_SUPPORT_EXTENT_H_

#include <cstdio>
#include <cstdlib>
#include <string>

namespace quorate::testing {

// `tests/run.sh --all` asks for the long forms.
template <typename Number>
Number ShortOrLong(Number short_form, Number long_form) {
  return std::getenv("QUORATE_TEST_LONG") == nullptr ? short_form : long_form;
}

// tests/run_ctest.py lists these lines at the end of a run.
inline void ReportSkipped(const std::string& what) { std::printf("\nskipped: %s\n", what.c_str()); }

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_EXTENT_H_
