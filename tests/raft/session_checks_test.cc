// M-177: the read rounds that hosts answer for their replicas.
#include <vector>

#include "raft/one_core.h"
#include "support/catch.h"

namespace quorate::raft::session_checks_test {
namespace {

constexpr uint64_t kSession = 5;

// It leads, and both followers are caught up.
struct HostedLeader : OneCore {
  explicit HostedLeader(int16_t level = 7) : OneCore({.protocol = TestedProtocol::kHost, .checks_sessions = true}) {
    core->AgreeOnLevel(level);
    Elect();
    for (const int id : {2, 3}) Request(id, Fetch(0, 0, kSession));
    while (core->high_watermark() < core->log_end().end) {
      const int64_t end = core->log_end().end.value();
      Sync();
      for (const int id : {2, 3}) Request(id, Fetch(end, end, kSession));
      REQUIRE(core->high_watermark() == Offset(end));
    }
    Wait(core->NextDeadline() - now);  // a new leader looks once for a better one
    REQUIRE(core->asleep());
    sent.clear();
  }

  std::vector<SessionCheck> Read(uint64_t id) {
    core->RequestRead(now, id);
    Take();
    return core->TakeSessionNews().checks;
  }
  void Answer(const SessionCheck& check, bool is_open) {
    core->SessionChecked(now, check, is_open);
    Take();
  }
};

TEST_CASE("M-177: one host's yes confirms a read without a message, and the leader sleeps again", "[raft]") {
  HostedLeader leader;
  const std::vector<SessionCheck> checks = leader.Read(1);
  REQUIRE(checks.size() == 2);
  CHECK(leader.reads.empty());
  CHECK_FALSE(leader.core->asleep());
  leader.Answer(checks[1], /*is_open=*/true);
  REQUIRE(leader.reads.size() == 1);
  CHECK(leader.reads[0].offset.value() == leader.core->high_watermark());
  CHECK(leader.sent.empty());
  CHECK(leader.core->asleep());
}

TEST_CASE("M-177: a yes counts only for its process, its session and its round", "[raft]") {
  HostedLeader leader;
  const SessionCheck first = leader.Read(1).at(0);
  leader.Answer(first, /*is_open=*/true);
  const SessionCheck second = leader.Read(2).at(0);
  leader.Answer(first, /*is_open=*/true);
  leader.Answer({second.peer, IncarnationId(Uuid(4, 4)), second.session, second.round}, /*is_open=*/true);
  leader.Answer({second.peer, second.process, second.session + 1, second.round}, /*is_open=*/true);
  leader.Answer({second.peer, second.process, second.session, second.round + 1}, /*is_open=*/true);
  CHECK(leader.reads.size() == 1);
  leader.Answer(second, /*is_open=*/true);
  CHECK(leader.reads.size() == 2);
}

TEST_CASE("M-177: after a no, the round goes to the replica itself", "[raft]") {
  HostedLeader leader;
  const SessionCheck check = leader.Read(1).at(0);
  leader.Answer(check, /*is_open=*/false);
  CHECK(leader.reads.empty());
  REQUIRE(leader.Count<FetchResponse>() == 1);
  CHECK(leader.Last<FetchResponse>()->read_round == check.round);
}

TEST_CASE("M-177: a group that may have replicas of release 1.1 pushes its read rounds", "[raft]") {
  HostedLeader leader(/*level=*/6);
  CHECK(leader.Read(1).empty());
  CHECK(leader.Count<FetchResponse>() == 2);
}

TEST_CASE("M-177: a follower's session ends with the effects that carry its vote", "[raft]") {
  OneCore follower({.log = OneCore::Log(0, 1, 1), .protocol = TestedProtocol::kHost, .checks_sessions = true});
  follower.Follow(2, 1);
  REQUIRE(follower.Last<FetchRequest>() != nullptr);
  CHECK(follower.core->TakeSessionNews().fetch_session == follower.Last<FetchRequest>()->session);
  follower.Request(3, VoteRequest{.epoch = Epoch(2), .log_end = {Epoch(1), Offset(1)}});
  REQUIRE(follower.core->epoch() == Epoch(2));
  CHECK(follower.core->TakeSessionNews().fetch_session == 0);
}

}  // namespace
}  // namespace quorate::raft::session_checks_test
