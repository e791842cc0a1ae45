// Tests rule R-05. A replica may have lost records that it had acknowledged. It must then not vote for a candidate that
// may lack those records too. Under the history rules, an empty voter refuses only candidates without a standing.
#include "raft/one_core.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

LogPosition EndAt(int epoch, int64_t end) { return LogPosition{Epoch(epoch), Offset(end)}; }

// Returns whether the core votes for node 2, whose log ends at `log_end`. The vote is for the core's next epoch.
bool VotesFor(OneCore& one, const LogPosition& log_end) {
  const Epoch epoch = one.core->epoch() + 1;
  one.Request(2, VoteRequest{.epoch = epoch, .log_end = log_end, .pre_vote = false});
  one.Store();
  const VoteResponse* answer = one.Last<VoteResponse>();
  REQUIRE(answer != nullptr);
  REQUIRE(answer->epoch == epoch);
  return answer->granted;
}

bool GrantsPreVote(OneCore& one, const LogPosition& log_end) {
  one.Request(2,
              VoteRequest{.epoch = std::max(one.core->epoch(), log_end.epoch), .log_end = log_end, .pre_vote = true});
  one.Store();
  return one.Last<VoteResponse>()->granted;
}

TEST_CASE("R-05: a voter with an empty log votes only for candidates with empty logs", "[raft]") {
  OneCore one({.peers_have_standing = false});
  CHECK(one.core->missing_records() == "");
  CHECK_FALSE(GrantsPreVote(one, EndAt(3, 10)));
  CHECK_FALSE(VotesFor(one, EndAt(3, 10)));
  CHECK(one.core->missing_records() != "");

  SECTION("after a restart, the voter still refuses a candidate with records") {
    OneCore again({.election = one.stored, .peers_have_standing = false});
    CHECK_FALSE(GrantsPreVote(again, EndAt(3, 10)));
    CHECK_FALSE(VotesFor(again, EndAt(3, 10)));
  }
  SECTION("a candidate without records gets its vote, unless it remembers that records exist (M-42)") {
    CHECK(VotesFor(one, EndAt(0, 0)) == !TestsHistory());
  }
  SECTION("it votes normally once it has caught up") {
    const int epoch = one.core->epoch().value() + 1;
    one.Follow(3, epoch);
    // The voter reaches high watermark 4, but doesn't count as caught up. Leader 3 hasn't committed a record of its own
    // epoch yet, so its high watermark may be too low.
    one.Receive(one.From(3, one.Push(OneCore::Log(0, 4, 1), 4)));
    CHECK_FALSE(VotesFor(one, EndAt(1, 5)));
    one.Follow(3, epoch + 2);
    one.Receive(one.From(3, one.Push(OneCore::Log(4, 2, epoch + 2), 6)));
    one.Sync();
    CHECK(VotesFor(one, EndAt(epoch + 2, 6)));
  }
}

// The voter has an empty log. In epoch E, it votes for a candidate whose log is empty too. From then on, the voter also
// accepts a candidate whose last record is from epoch E or later.
TEST_CASE("R-05: a voter with an empty log accepts candidates with records from the epoch of its first vote",
          "[raft]") {
  OneCore one({.peers_have_standing = false});
  REQUIRE(VotesFor(one, EndAt(0, 0)));
  const int epoch = one.core->epoch().value();
  OneCore again({.election = one.stored, .peers_have_standing = false});
  for (OneCore* core : {&one, &again}) {
    CHECK_FALSE(GrantsPreVote(*core, EndAt(epoch - 1, 7)));
    CHECK(VotesFor(*core, EndAt(epoch, 1)));
  }
}

// A restarted voter with an empty log first waits for a vote request from each other voter. It may then vote for the
// candidate with the most up-to-date log, because that log has every committed record that still exists. A voter that
// has never run before refuses even that candidate.
TEST_CASE("R-05: a restarted voter with an empty log may vote for the most up-to-date candidate", "[raft]") {
  const bool ran_before = GENERATE(true, false);
  OneCore::Setup setup{.peers_have_standing = false};
  if (ran_before) setup.election = ElectionState{Epoch(2), {}, kNoNode};
  OneCore one(setup);
  CHECK_FALSE(GrantsPreVote(one, EndAt(1, 3)));  // node 3 may have a longer log
  one.Request(3, VoteRequest{.epoch = Epoch(2), .log_end = EndAt(1, 4), .pre_vote = true});
  CHECK_FALSE(VotesFor(one, EndAt(1, 3)));
  CHECK(VotesFor(one, EndAt(1, 4)) == ran_before);
}

// Nodes 1 and 3 may have committed ten records without node 2, before node 1 lost its disk. Node 2 would then elect
// node 1 with four records. In a new cluster, nothing may be committed yet, and node 1 may be the only possible leader.
TEST_CASE("R-05: a voter that began with an empty log doesn't campaign while it lacks committed records", "[raft]") {
  const int64_t committed = GENERATE(0, 4, 10);
  CAPTURE(committed);
  OneCore one;
  one.Follow(3, 1);
  one.Receive(one.From(3, one.Push(OneCore::Log(0, 4, 1), committed)));
  one.Sync();
  REQUIRE(one.core->log_end() == EndAt(1, 4));
  SECTION("the leader falls silent") {
    if (TestsHost()) one.core->PeerDisconnected(one.now, NodeId(3));
    one.Take();
    one.Store();
    REQUIRE(one.WaitForRole(ReplicaRole::kProspective));
    one.Respond(2, VoteResponse{PeerError::kNone, one.core->epoch(), {}, true, true});
    // M-43: a blank voter needs the grants of the others.
    if (TestsHistory()) one.Respond(3, VoteResponse{PeerError::kNone, one.core->epoch(), {}, true, true});
  }
  SECTION("the leader names the voter as its first successor") {
    one.Request(3, EndEpochRequest{.epoch = Epoch(1), .preferred_successors = {OneCore::Key(1), OneCore::Key(2)}});
  }
  CHECK((one.core->role() == ReplicaRole::kCandidate) == (committed <= 4));
}

TEST_CASE("R-05: after losing its last records, a voter votes only for candidates that have those records", "[raft]") {
  OneCore one(
      {.log = OneCore::Log(0, 4, 2), .election = ElectionState{Epoch(2), {}, kNoNode}, .lost_end = EndAt(2, 5)});
  CHECK_FALSE(VotesFor(one, EndAt(2, 4)));
  CHECK(one.core->missing_records() != "");
  CHECK(VotesFor(one, EndAt(2, 5)));
}

TEST_CASE("R-05: after losing its last records, a voter campaigns only if no other voter has those records", "[raft]") {
  OneCore one(
      {.log = OneCore::Log(0, 4, 2), .election = ElectionState{Epoch(2), {}, kNoNode}, .lost_end = EndAt(2, 5)});
  REQUIRE(one.WaitForRole(ReplicaRole::kProspective));
  one.Respond(2, VoteResponse{PeerError::kNone, one.core->epoch(), {}, true, true});
  CHECK(one.core->role() == ReplicaRole::kProspective);
  SECTION("another voter has the lost records, or doesn't respond") {
    if (GENERATE(true, false)) one.Respond(3, VoteResponse{PeerError::kNone, one.core->epoch(), {}, true, false});
    for (int i = 0; i < 20; ++i) {
      one.Wait(absl::Milliseconds(500));
      CHECK(one.core->role() != ReplicaRole::kCandidate);
    }
  }
  SECTION("no other voter has the lost records") {
    one.Respond(3, VoteResponse{PeerError::kNone, one.core->epoch(), {}, true, true});
    CHECK(one.WaitForRole(ReplicaRole::kCandidate));
    // A voter may have received the records since its pre-vote, so the election needs all of them too.
    one.Store();
    one.Respond(2, VoteResponse{PeerError::kNone, one.core->epoch(), {}, false, true});
    CHECK(one.core->role() == ReplicaRole::kCandidate);
    one.Respond(3, VoteResponse{PeerError::kNone, one.core->epoch(), {}, false, true});
    CHECK(one.core->role() == ReplicaRole::kLeader);
    CHECK(one.core->missing_records() == "");
  }
}

TEST_CASE("R-05: after losing its last records, a sole voter halts and reports the loss", "[raft]") {
  OneCore one({.voters = {1},
               .log = OneCore::Log(0, 4, 2),
               .election = ElectionState{Epoch(2), {}, kNoNode},
               .lost_end = EndAt(2, 5)});
  REQUIRE(one.halt.has_value());
  CHECK(std::string(one.halt->message()).find("lost-tail") != std::string::npos);
}

}  // namespace
}  // namespace quorate::raft
