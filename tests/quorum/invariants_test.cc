// The classes of the quorum module check their preconditions at every call. These tests violate the preconditions and
// expect the checks to fail.
#include "quorum/pending.h"
#include "quorum/sole_voter.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("a node halts if its applied offset doesn't move forward (I-23)", "[quorum][invariant]") {
  SoleVoter node(/*pending_bytes_max=*/4096);
  Engine& engine = node.engine();
  SECTION("the same records are applied twice") {
    CHECK(Breaks("end > applied_end_",
                 [&] { engine.RunOnStrandAndWait([&] { engine.Applied(engine.applied_end()); }); }));
  }
  SECTION("an older state is loaded") {
    CHECK(Breaks("position.end >= applied_end_",
                 [&] { engine.RunOnStrandAndWait([&] { engine.Loaded(LogPosition()); }); }));
  }
  node.Sync();
  CHECK(ReasonOf(engine.Describe().fault) == Reason::kHalted);
}

TEST_CASE("a proposal releases only the queue space that it reserved", "[quorum][invariant]") {
  ProposalWaiter waiter;
  waiter.bytes = 1;
  CHECK(Breaks("waiter.bytes <= total_bytes_", [&] { PendingProposals().Drop(waiter); }));
}

}  // namespace
}  // namespace quorate::quorum
