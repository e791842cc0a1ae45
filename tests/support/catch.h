// Catch2, 2.13 (Debian 12) or 3.x.
#ifndef QUORATE_TESTS_SUPPORT_CATCH_H_
#define QUORATE_TESTS_SUPPORT_CATCH_H_

#ifdef QUORATE_CATCH2_V3
#include <catch2/catch_all.hpp>
#else
#include <catch2/catch.hpp>

// Catch2 writes an assertion's expression three times: to run it, for the compiler's warnings about it, and for static
// analysers. That is a seventh of the time in which the tests compile, so gcc's release build keeps only the first.
#if defined(NDEBUG) && !defined(__clang__)
#undef INTERNAL_CATCH_TEST
#define INTERNAL_CATCH_TEST(name, disposition, ...)                                                                \
  do {                                                                                                             \
    Catch::AssertionHandler handler_of_catch(name##_catch_sr, CATCH_INTERNAL_LINEINFO, #__VA_ARGS__, disposition); \
    CATCH_INTERNAL_START_WARNINGS_SUPPRESSION                                                                      \
    CATCH_INTERNAL_SUPPRESS_PARENTHESES_WARNINGS                                                                   \
    handler_of_catch.handleExpr(Catch::Decomposer() <= __VA_ARGS__);                                               \
    CATCH_INTERNAL_STOP_WARNINGS_SUPPRESSION                                                                       \
    handler_of_catch.complete();                                                                                   \
  } while (false)
#endif
#endif

#endif  // QUORATE_TESTS_SUPPORT_CATCH_H_
