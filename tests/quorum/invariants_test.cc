// The classes of the quorum module check their preconditions at every call. These tests violate the preconditions and
// expect the checks to fail.
#include "quorum/admin/health/invariants.h"

#include <optional>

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

TEST_CASE("a member whose offsets are out of order after a flush halts, and says their values", "[quorum][invariant]") {
  SoleVoter node(/*pending_bytes_max=*/4096);
  SoleVoter neighbor(/*pending_bytes_max=*/4096);
  Engine& engine = node.engine();
  node.HoldApplying(true);
  engine.Propose({{"committed"}, std::nullopt, absl::Seconds(5)}, [](const absl::StatusOr<Proposed>&) {});
  node.Sync();
  std::optional<absl::Status> open;
  engine.Propose({{"open"}, std::nullopt, absl::Seconds(5)},
                 [&](const absl::StatusOr<Proposed>& result) { open = result.status(); });
  const Offset committed = engine.high_watermark();

  CHECK(Breaks("applied <= handed_out", [&] { engine.RunOnStrandAndWait([&] { engine.Applied(committed + 7); }); }));

  REQUIRE(open.has_value());  // without another event, and long before its deadline
  CHECK(ReasonOf(*open) == Reason::kHalted);
  const absl::Status fault = engine.Describe().fault;
  CHECK(ReasonOf(fault) == Reason::kHalted);
  CHECK(absl::StrContains(fault.message(),
                          absl::StrCat("applied=", committed.value() + 7, " handed_out=", committed.value())));

  bool is_written = false;
  neighbor.engine().Propose({{"a"}, std::nullopt, absl::Seconds(5)},
                            [&](const absl::StatusOr<Proposed>& result) { is_written = result.ok(); });
  neighbor.Sync();
  CHECK(is_written);
}

TEST_CASE("each pair of the engine's offsets has its order", "[quorum][invariant]") {
  const EngineOffsets sound{Offset(1), Offset(2), Offset(3), Offset(4), Offset(4), Offset(5)};
  const auto breaks = [&](Offset EngineOffsets::*field, int64_t value, absl::string_view text) {
    EngineOffsets offsets = sound;
    offsets.*field = Offset(value);
    return Breaks(text, [&] { CheckOffsets(offsets); });
  };
  CHECK(BrokenInvariant([&] { CheckOffsets(sound); }).empty());
  CHECK(breaks(&EngineOffsets::log_start, 4, "log_start=4 handed_out=3"));
  CHECK(breaks(&EngineOffsets::applied, 4, "applied=4 handed_out=3"));
  CHECK(breaks(&EngineOffsets::handed_out, 5, "handed_out=5 committed=4"));
  CHECK(breaks(&EngineOffsets::committed, 6, "committed=6 log_end=5"));
  CHECK(breaks(&EngineOffsets::durable, 6, "durable=6 log_end=5"));
}

TEST_CASE("an empty queue has no sum, and no sum wraps around", "[quorum][invariant]") {
  CHECK(BrokenInvariant([] { CheckQueues({.queued_bytes = {false, 3}, .pending_bytes = {false, 3}}); }).empty());
  CHECK(Breaks("queued_bytes=4 pending_bytes=3", [] {
    CheckQueues({.queued_bytes = {false, 4}, .pending_bytes = {false, 3}});
  }));
  CHECK(Breaks("queued_records=1", [] { CheckQueues({.queued_records = {true, 1}}); }));
  CHECK(Breaks("queued_bytes=1 is_empty", [] { CheckQueues({.queued_bytes = {true, 1}}); }));
  CHECK(Breaks("pending_bytes=1", [] { CheckQueues({.pending_bytes = {true, 1}}); }));
  CHECK(Breaks("write_bytes=1", [] { CheckQueues({.write_bytes = {true, 1}}); }));
  CHECK(Breaks("unsynced_bytes=1", [] { CheckQueues({.unsynced_bytes = {true, 1}}); }));
  CHECK(Breaks("applying_bytes=-1", [] { CheckQueues({.applying_bytes = {false, SIZE_MAX}}); }));
}

TEST_CASE("a side topic has one handler", "[quorum][invariant]") {
  DirectSender sender(nullptr);
  SideLink link(sender);
  link.Register(SideTopic::kLag, [](const SideMessage&) {});
  CHECK(Breaks("topic=12", [&] { link.Register(SideTopic::kLag, [](const SideMessage&) {}); }));
}

TEST_CASE("a proposal releases only the queue space that it reserved", "[quorum][invariant]") {
  ProposalWaiter waiter;
  waiter.bytes = 1;
  CHECK(Breaks("waiter.bytes <= total_bytes_", [&] { PendingProposals().Drop(waiter); }));
}

}  // namespace
}  // namespace quorate::quorum
