// How a leader ends: without a majority (M-09), after a pause (F-P06), with a disk that hangs; and what it leaves.

#include <algorithm>

#include "quorate/status.h"
#include "raft/leading_core.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

TEST_CASE("M-09: a leader without fetches of a majority resigns; observers don't keep it") {
  OneCore one;
  Lead(one);
  for (int i = 0; i < 5; ++i) {
    one.Wait(absl::Milliseconds(150));
    one.Request(9, one.Fetch(3, 3));
  }
  CHECK(one.core->role() == ReplicaRole::kResigned);
  CHECK(one.Count<EndEpochRequest>() >= 2);
}

TEST_CASE("M-09: fetches of one other voter of three keep it") {
  OneCore one;
  Lead(one);
  one.Respond(2, BeginEpochResponse{PeerError::kNone, Epoch(1), {}});
  one.Request(2, one.Fetch(0, 0));
  for (int i = 0; i < 20; ++i) {
    one.Wait(absl::Milliseconds(150));
    one.Request(2, one.Fetch(3, 3));
  }
  CHECK(one.core->role() == ReplicaRole::kLeader);
}

TEST_CASE("M-09: a voter that fetches and doesn't hear the leader doesn't keep it") {
  OneCore one;
  Lead(one);
  // It gives each session up for the leader's silence, hears from the others that there is a leader, and comes back.
  for (uint64_t session = 1; session <= 8; ++session) {
    one.Request(2, one.Fetch(0, 0, session));
    one.Wait(absl::Milliseconds(75));
    one.Request(2, one.Fetch(0, 0, session));
    one.Wait(absl::Milliseconds(75));
  }
  CHECK(one.core->role() != ReplicaRole::kLeader);
}

TEST_CASE("M-09: a voter whose new session has nothing to acknowledge is asked whether it hears the leader") {
  OneCore one;
  Lead(one);
  one.Respond(2, BeginEpochResponse{PeerError::kNone, Epoch(1), {}});
  one.Request(2, one.Fetch(0, 0));
  one.Request(2, one.Fetch(3, 3));
  for (uint64_t session = 2; session <= 12; ++session) {
    one.Request(2, one.Fetch(3, 3, session));
    const int asked = one.Count<BeginEpochRequest>();
    one.Wait(absl::Milliseconds(100));
    REQUIRE(one.Count<BeginEpochRequest>() > asked);
    one.Respond(2, BeginEpochResponse{PeerError::kNone, Epoch(1), {}});
    one.Wait(absl::Milliseconds(100));
  }
  CHECK(one.core->role() == ReplicaRole::kLeader);

  // The answer to a question of an earlier session proves nothing for this one.
  const Message old = *std::find_if(one.sent.rbegin(), one.sent.rend(), [](const Message& m) {
    return std::holds_alternative<BeginEpochRequest>(m.body) && m.to.id == NodeId(2);
  });
  for (uint64_t session = 13; session <= 20; ++session) {
    one.Request(2, one.Fetch(3, 3, session));
    one.RespondTo(old, 2, BeginEpochResponse{PeerError::kNone, Epoch(1), {}});
    one.Wait(absl::Milliseconds(100));
  }
  CHECK(one.core->role() != ReplicaRole::kLeader);
}

TEST_CASE("M-09: a voter that stops fetching and only responds keeps a leader for half a fetch timeout more",
          "[unmonitored]") {
  OneCore one;
  Lead(one);
  one.Request(2, one.Fetch(3, 3));
  const Instant fetched = one.now;
  const absl::Duration fetch = QuorumTimeouts().fetch;
  while (one.core->role() == ReplicaRole::kLeader && one.now - fetched < 5 * fetch) {
    one.Wait(fetch / 10);
    if (one.core->role() != ReplicaRole::kLeader) break;
    one.Respond(2, BeginEpochResponse{PeerError::kNone, one.core->epoch(), {}});
  }
  CHECK(one.now - fetched > 1.2 * fetch);
  CHECK(one.now - fetched < 1.8 * fetch);
}

TEST_CASE("F-P06: a leader that was paused resigns before it accepts anything") {
  OneCore one;
  Lead(one);
  one.Request(2, one.Fetch(3, 3));
  one.now = one.now + absl::Seconds(5);
  CHECK(ReasonOf(Propose(one, "late")) == Reason::kNotLeader);
  CHECK(one.core->role() == ReplicaRole::kResigned);
}

TEST_CASE("a leader whose own disk hangs hands over, though the followers hear it") {
  OneCore one;
  Lead(one);
  CommitFounding(one);
  REQUIRE(Propose(one, "never synced").ok());
  for (int i = 0; i < 8; ++i) {
    one.Request(2, one.Fetch(4, 4));
    one.Wait(absl::Milliseconds(99));
  }
  CHECK(one.core->role() == ReplicaRole::kResigned);
}

TEST_CASE("F-D12: a leader whose disk is slow leads on while nobody else is faster") {
  OneCore one;
  Lead(one);
  one.Respond(2, BeginEpochResponse{PeerError::kNone, Epoch(1), {}});
  CommitFounding(one);
  REQUIRE(Propose(one, "stored nowhere").ok());
  for (int i = 0; i < 20; ++i) {
    one.Request(2, one.Fetch(4, 3));
    one.Wait(absl::Milliseconds(99));
  }
  CHECK(one.core->role() == ReplicaRole::kLeader);
  // They took two seconds as well: it has some more.
  one.Request(2, one.Fetch(4, 4));
  for (int i = 0; i < 20; ++i) {
    one.Wait(absl::Milliseconds(99));
    one.Request(2, one.Fetch(4, 4));
  }
  CHECK(one.core->role() == ReplicaRole::kLeader);
  for (int i = 0; i < 50; ++i) {
    one.Wait(absl::Milliseconds(99));
    one.Request(2, one.Fetch(4, 4));
  }
  CHECK(one.core->role() != ReplicaRole::kLeader);
}

TEST_CASE("a resigned leader names the successor that is furthest, and tells until it is heard") {
  OneCore one;
  Lead(one);
  one.Request(3, one.Fetch(0, 0));
  one.Request(3, one.Fetch(3, 3));
  one.core->Resign(one.now, /*shutting_down=*/true);
  one.Take();
  REQUIRE(one.Last<EndEpochRequest>() != nullptr);
  CHECK(one.Last<EndEpochRequest>()->preferred_successors == std::vector<ReplicaKey>{OneCore::Key(3), OneCore::Key(2)});
  CHECK(one.core->handing_over());
  one.Respond(2, EndEpochResponse{PeerError::kNone, Epoch(1), {}});
  CHECK(one.core->handing_over());
  one.Respond(3, EndEpochResponse{PeerError::kNone, Epoch(1), {}});
  CHECK_FALSE(one.core->handing_over());
  for (int i = 0; i < 20; ++i) one.Wait(absl::Milliseconds(200));
  CHECK(one.core->epoch() == Epoch(1));  // it doesn't stand again
}

TEST_CASE("handing over ends after its deadline though nobody answers") {
  OneCore one;
  Lead(one);
  one.core->Resign(one.now, true);
  one.Take();
  CHECK(one.core->NextDeadline() <= one.now + absl::Milliseconds(300));
  one.Wait(absl::Milliseconds(300));
  CHECK_FALSE(one.core->handing_over());
}

TEST_CASE("M-31: nothing is accepted after leadership is lost, and the refusal says where to go") {
  OneCore one;
  Lead(one);
  one.Follow(3, 2);
  const absl::Status refused = Propose(one, "x");
  CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
  REQUIRE(LeaderHintFrom(refused).has_value());
  CHECK(LeaderHintFrom(refused)->id == NodeId(3));
  CHECK(LeaderHintFrom(refused)->endpoint == OneCore::Address(3));
}

}  // namespace
}  // namespace quorate::raft
