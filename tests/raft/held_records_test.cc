// EngineCore::HoldControlRecords, for each kind of record that a leader writes by itself.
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
  CHECK(quorum.RunUntil(all, [&] { return quorum.core(1).high_watermark() > end; }));
}

TEST_CASE("I-14: a voter change waits for the commit of new notes", "[raft]") {
  ScriptedQuorum quorum(3);
  const ScriptedQuorum::Nodes all = {1, 2, 3};
  REQUIRE(quorum.Elect(1, all));
  quorum.Run(all);
  EngineCore& leader = quorum.core(1);
  const Offset end = leader.log_end().end;
  leader.AgreeOnLevel(2);
  REQUIRE(quorum.RunUntil({1}, [&] { return leader.log_end().end == end + 1; }));
  leader.RequestVoterChange(quorum.node(1).now, 1, {VoterChange::Kind::kRemove, leader.voters().back(), false},
                            Instant::Infinite(), /*dry_run=*/false);
  CHECK(leader.log_end().end == end + 1);
  // The notes, the removal, and the withdrawal of its note (M-48).
  CHECK(quorum.RunUntil(all, [&] { return leader.voters().size() == 2 && leader.high_watermark() == end + 3; }));
}

}  // namespace
}  // namespace quorate::raft
