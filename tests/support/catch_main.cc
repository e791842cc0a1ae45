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

int main(int argc, char* argv[]) {
  quorate::SetInvariantHook([](const char* text) {
    std::fprintf(stderr, "%s\n", text);
    std::abort();
  });
  return Catch::Session().run(argc, argv);
}
