// Tests rule R-05. A replica may have lost records that it had acknowledged. It must then not vote for a candidate that
// may lack those records too.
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

TEST_CASE("R-05: a message without a standing gets no vote, and changes nothing", "[raft]") {
  OneCore one({.log = OneCore::Log(0, 4, 2), .election = ElectionState{Epoch(2), {}, kNoNode}});
  Message request = one.From(2, VoteRequest{.epoch = Epoch(3), .log_end = EndAt(2, 4)});
  request.standing.reset();
  one.Receive(request);
  one.Store();
  CHECK(one.Count<VoteResponse>() == 0);
  CHECK(one.core->epoch() == Epoch(2));
  CHECK(VotesFor(one, EndAt(2, 4)));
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
    one.Respond(3, VoteResponse{PeerError::kNone, one.core->epoch(), {}, true, true});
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
