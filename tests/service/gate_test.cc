#include "service/gate.h"

#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::service {
namespace {

TEST_CASE("a caller leaves a gate once, and a closed gate lets nobody in", "[service][invariant]") {
  Gate gate;
  REQUIRE(gate.Enter());
  gate.Leave();
  REQUIRE(Breaks("inside_ > 0", [&] { gate.Leave(); }));
  gate.CloseAndWait();
  CHECK_FALSE(gate.Enter());
}

}  // namespace
}  // namespace quorate::service
