#include "service/gate.h"

#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::service {
namespace {

TEST_CASE("a Gate allows one Leave for each Enter, and refuses Enter once it is closed", "[service][invariant]") {
  Gate gate;
  REQUIRE(gate.Enter());
  gate.Leave();
  REQUIRE(Breaks("inside_ > 0", [&] { gate.Leave(); }));
  gate.CloseAndWait();
  CHECK_FALSE(gate.Enter());
}

}  // namespace
}  // namespace quorate::service
