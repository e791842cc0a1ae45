// The main function of all tests. A broken invariant ends the program there and then, with a core and the test's name,
// where in a host's process it would stop one node (base/invariant.h).
#ifdef QUORATE_CATCH2_V3
#include <catch2/catch_session.hpp>
#else
#define CATCH_CONFIG_RUNNER
#include "support/catch.h"
#endif

#include <cstdio>
#include <cstdlib>

#include "base/invariant.h"

#ifndef QUORATE_CATCH2_V3
void quorate::testing::Report(const char* macro, const char* file, size_t line, const char* text, int disposition,
                              const Catch::ITransientExpression& outcome) {
  Catch::AssertionHandler handler(macro, {file, line}, text, static_cast<Catch::ResultDisposition::Flags>(disposition));
  handler.handleExpr(outcome);
  handler.complete();
}
#endif

int main(int argc, char* argv[]) {
  quorate::SetInvariantHook([](const char* text) {
    std::fprintf(stderr, "%s\n", text);
    std::abort();
  });
  return Catch::Session().run(argc, argv);
}
