// Tests static members (KIP-345), which have an instance id and keep their membership across a restart.
#include "broker/groups/coordinator_fixture.h"
#include "broker/groups/member.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

TEST_CASE("a static member rejoins without a rebalance", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member fixed(&desk, {.instance = "i1"});
  Member other(&desk);
  SettleAll({&fixed, &other});
  const std::string assigned = fixed.Synced().assignment;
  CHECK_FALSE(assigned.empty());
  const int32_t generation = fixed.generation;

  Member again(&desk, {.session_ms = 20'000, .instance = "i1"});
  again.Join();
  REQUIRE(again.HasJoined());
  CHECK(again.Joined().generation_id == generation);
  CHECK(again.Joined().skip_assignment == (again.Joined().leader == again.id));
  CHECK(again.id != fixed.id);
  CHECK(other.Heartbeat() == 0);
  again.Sync({});
  CHECK(again.Synced().assignment == assigned);
  // `again` has taken over the instance id "i1", so `fixed` is fenced.
  CHECK(fixed.Heartbeat() == wire::kFencedInstanceId);
  CHECK(fixed.Commit(1) == wire::kFencedInstanceId);
  CHECK(desk.Ask<wire::JoinGroupResponse>(JoinRequest({.id = fixed.id, .instance = "i1"})).error_code ==
        wire::kFencedInstanceId);
  // `again` sends no heartbeat for 15 s. It stays a member, because its session timeout of 20 s has replaced the
  // default of 10 s.
  for (int i = 0; i < 3; ++i) {
    desk.Pass(absl::Seconds(5));
    CHECK(other.Heartbeat() == 0);
  }
  desk.Restart();
  CHECK(again.Heartbeat() == 0);
  CHECK(fixed.Heartbeat() == wire::kFencedInstanceId);
}

TEST_CASE("with an old JoinGroup version, a rejoining static leader isn't told that it is the leader", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member fixed(&desk, {.instance = "i1"});
  fixed.Settle();
  const auto answer = desk.Ask<wire::JoinGroupResponse>(JoinRequest({.instance = "i1"}), 7);
  CHECK(answer.error_code == 0);
  CHECK(answer.leader == fixed.id);
  CHECK(answer.member_id != fixed.id);
  CHECK(answer.members.empty());
}

TEST_CASE("a static member that rejoins with other topics causes a rebalance", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member fixed(&desk, {.metadata = Subscription({"t", "u"}), .instance = "i1"});
  Member other(&desk);
  SettleAll({&fixed, &other});
  Member same(&desk, {.metadata = Subscription({"u", "t"}), .instance = "i1"});
  same.Join();
  CHECK(same.HasJoined());
  Member changed(&desk, {.metadata = Subscription({"u"}), .instance = "i1"});
  changed.Join();
  CHECK_FALSE(changed.HasJoined());
  CHECK(other.Heartbeat() == wire::kRebalanceInProgress);
}

TEST_CASE("a static member that restarts before the leader's SyncGroup still gets an assignment", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member fixed(&desk, {.instance = "i1"});
  Member leader(&desk);
  SettleAll({&leader, &fixed});
  leader.Join();
  fixed.Join();
  REQUIRE(leader.HasJoined());
  Member again(&desk, {.instance = "i1"});
  again.Join();
  CHECK_FALSE(again.HasJoined());
  leader.Sync({{fixed.id, "for the old id"}});
  CHECK(leader.Synced().error_code == wire::kRebalanceInProgress);
  leader.Join();
  REQUIRE(again.HasJoined());
  again.Sync({});
  leader.Sync({{again.id, "yes"}});
  CHECK(again.Synced().assignment == "yes");
}

TEST_CASE("a static leader that misses a rebalance stays as an ordinary member until its session ends", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member away(&desk, {.session_ms = 30'000, .rebalance_ms = 5000, .instance = "i1"});
  Member one(&desk, {.session_ms = 30'000, .rebalance_ms = 5000});
  SettleAll({&away, &one});
  Member two(&desk, {.session_ms = 30'000, .rebalance_ms = 5000});
  two.Join();
  one.Join();
  CHECK_FALSE(one.HasJoined());
  desk.Pass(absl::Seconds(5));
  REQUIRE(one.HasJoined());
  Member& leader = one.Joined().leader == one.id ? one : two;
  CHECK(leader.Joined().leader == leader.id);
  CHECK(leader.Joined().members.size() == 3);
  (&leader == &one ? two : one).Sync({});
  leader.Sync({{away.id, "kept"}});
  CHECK(away.Heartbeat() == wire::kIllegalGeneration);
  away.Join();
  REQUIRE(away.HasJoined());
  away.Sync({});
  CHECK(away.Synced().assignment == "kept");
  desk.Pass(absl::Seconds(29));
  CHECK(one.Heartbeat() == 0);
  CHECK(two.Heartbeat() == 0);
  desk.Pass(absl::Seconds(1));
  CHECK(one.Heartbeat() == wire::kRebalanceInProgress);
  CHECK(away.Heartbeat() == wire::kUnknownMemberId);
}

}  // namespace
}  // namespace quorate::groups
