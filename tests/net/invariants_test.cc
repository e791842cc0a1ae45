// The network classes check their preconditions at every call. Each test violates a precondition on purpose.
#include "absl/strings/string_view.h"
#include "net/byte_budget.h"
#include "net/frame_reader.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::net {
namespace {

TEST_CASE("FrameReader detects a Fill() past the end of the frame") {
  FrameReader reader(100);
  absl::string_view bytes("\0\0\0\3x", 5);
  REQUIRE(reader.Next(&bytes).ok());
  reader.Fill(3);
  CHECK(Breaks("arrived_ == length_", [&] { CHECK_FALSE(reader.Next(&bytes).ok()); }));
}

TEST_CASE("ByteBudget detects an EndFrame() with a share that already holds another over-budget frame") {
  ByteBudget first(0);
  ByteBudget second(0);
  BudgetShare share(&first, 10);
  const auto end_frame = [&share](ByteBudget& budget) {
    CHECK(budget.EnterOrWait(&share, /*in_frame=*/true, [] {}));
    budget.EndFrame(&share, &share);
  };
  end_frame(first);
  CHECK(Breaks("!share->above_", [&] { end_frame(second); }));
}

}  // namespace
}  // namespace quorate::net
