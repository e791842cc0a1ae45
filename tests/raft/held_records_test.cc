// Core::HoldControlRecords, for each kind of record that a leader writes by itself.
#include "raft/scripted_quorum.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

TEST_CASE("a leader appends none of its own records while they are held", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kAll, /*spares=*/1);
  const ScriptedQuorum::Nodes all = {1, 2, 3, 4};
  REQUIRE(quorum.Elect(1, all));
  quorum.Run(all);
  const Offset end = quorum.core(1).log_end().end;
  quorum.core(1).HoldControlRecords(true);

  SECTION("an addition") { CHECK_FALSE(quorum.Change(1, all, VoterChange::Kind::kAdd, 4)); }
  SECTION("a removal") { CHECK_FALSE(quorum.Change(1, all, VoterChange::Kind::kRemove, 3)); }
  SECTION("a note") { quorum.core(1).AgreeOnLevel(2); }
  SECTION("a readmission") { quorum.Wipe(3); }

  quorum.Run(all);
  CHECK(quorum.core(1).log_end().end == end);
  quorum.core(1).HoldControlRecords(false);
  CHECK(quorum.RunUntil(all, [&] { return quorum.core(1).high_watermark() == end + 1; }));
}

}  // namespace
}  // namespace quorate::raft
