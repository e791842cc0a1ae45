// Catch2, 2.13 (Debian 12) or 3.x.
#ifndef QUORATE_TESTS_SUPPORT_CATCH_H_
#define QUORATE_TESTS_SUPPORT_CATCH_H_

#ifdef QUORATE_CATCH2_V3
#include <catch2/catch_all.hpp>
#else
#include <catch2/catch.hpp>
#endif

#include <string>

namespace matchers {

// Catch2 3 has another name for this, and its own Contains looks for an element.
inline auto Contains(const std::string& text) {
#ifdef QUORATE_CATCH2_V3
  return Catch::Matchers::ContainsSubstring(text);
#else
  return Catch::Matchers::Contains(text);
#endif
}

}  // namespace matchers

#endif  // QUORATE_TESTS_SUPPORT_CATCH_H_
