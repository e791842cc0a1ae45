#include "base/invariant.h"

#include <string>
#include <thread>

#include "quorate/status.h"
#include "support/catch.h"

namespace quorate {
namespace {

std::string heard;

// In tests, a broken invariant normally ends the program. While a Listening object exists, the message goes to
// `heard` instead.
struct Listening {
  Listening() {
    heard.clear();
    before = SetInvariantHook([](const char* text) { heard = text; });
  }
  ~Listening() { SetInvariantHook(before); }
  InvariantHook before;
};

TEST_CASE("An invariant that holds doesn't evaluate its message and reports nothing", "[invariant]") {
  const Listening listening;
  const InvariantScope scope;
  int evaluated = 0;
  CHECK(QUORATE_INVARIANT(1 + 1 == 2, "evaluated=", ++evaluated));
  CHECK(evaluated == 0);
  CHECK(InvariantScope::Take().ok());
  CHECK(heard.empty());
}

TEST_CASE("A scope keeps the first broken invariant, with its location and values", "[invariant]") {
  const Listening listening;
  const InvariantScope scope;
  const int end = 7;
  CHECK_FALSE(QUORATE_INVARIANT(end < 5, "end=", end));
  CHECK(heard.find("end < 5") != std::string::npos);
  CHECK_FALSE(QUORATE_INVARIANT(false));
  const absl::Status broken = InvariantScope::Take();
  CHECK(ReasonOf(broken) == Reason::kHalted);
  const std::string text(broken.message());
  CHECK(text.find("invariant_test.cc:") != std::string::npos);
  CHECK(text.find("end < 5 (end=7)") != std::string::npos);
  CHECK(InvariantScope::Take().ok());
}

TEST_CASE("A broken invariant is recorded in the innermost scope of its thread", "[invariant]") {
  const Listening listening;
  const InvariantScope outer;
  {
    const InvariantScope inner;
    QUORATE_INVARIANT(false, "inner");
  }
  CHECK(InvariantScope::Take().ok());  // the inner scope's failure doesn't reach the outer one
  std::thread([] { QUORATE_INVARIANT(false, "elsewhere"); }).join();
  CHECK(InvariantScope::Take().ok());
}

}  // namespace
}  // namespace quorate
