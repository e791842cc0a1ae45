// Catch2, 2.13 (Debian 12) or 3.x.
#ifndef QUORATE_TESTS_SUPPORT_CATCH_H_
#define QUORATE_TESTS_SUPPORT_CATCH_H_

#ifdef QUORATE_CATCH2_V3
#include <catch2/catch_all.hpp>
#else
#include <catch2/catch.hpp>

namespace quorate::testing {

// Hands the outcome of a CHECK or REQUIRE to Catch2 (catch_main.cc).
void Report(const char* macro, const char* file, size_t line, const char* text, int disposition,
            const Catch::ITransientExpression& outcome);
template <typename T>
void Report(const char* macro, const char* file, size_t line, const char* text, int disposition,
            const Catch::ExprLhs<T>& value) {
  Report(macro, file, line, text, disposition, value.makeUnaryExpr());
}

}  // namespace quorate::testing

// Catch2 expands each assertion into a handler, a try block and three copies of its expression, two of them for
// warnings and analysers. One call instead saves a twelfth of the time in which gcc's release build compiles the tests.
// An exception in the expression then ends the test case, which fails with the line of the assertion before.
#if defined(NDEBUG) && !defined(__clang__)
#undef INTERNAL_CATCH_TEST
#define INTERNAL_CATCH_TEST(macro, disposition, ...)                                 \
  do {                                                                               \
    CATCH_INTERNAL_START_WARNINGS_SUPPRESSION                                        \
    CATCH_INTERNAL_SUPPRESS_PARENTHESES_WARNINGS                                     \
    ::quorate::testing::Report(macro, __FILE__, __LINE__, #__VA_ARGS__, disposition, \
                               Catch::Decomposer() <= __VA_ARGS__);                  \
    CATCH_INTERNAL_STOP_WARNINGS_SUPPRESSION                                         \
  } while (false)
#endif
#endif

#endif  // QUORATE_TESTS_SUPPORT_CATCH_H_
