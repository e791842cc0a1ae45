// Tests groups on the classic protocol (JoinGroup and SyncGroup) against the rules K-C1 to K-C37 in
// docs/internals/rules.md.
#include "broker/groups/coordinator_fixture.h"
#include "broker/groups/member.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

TEST_CASE("a first member without an id is given an id, and becomes the leader when it rejoins", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  const auto first = desk.Ask<wire::JoinGroupResponse>(JoinRequest({}));
  CHECK(first.error_code == wire::kMemberIdRequired);
  CHECK(first.member_id.rfind("me-", 0) == 0);
  CHECK(first.member_id.size() == 39);
  const auto joined = desk.Ask<wire::JoinGroupResponse>(JoinRequest({.id = first.member_id}));
  CHECK(joined.error_code == 0);
  CHECK(joined.generation_id == 1);
  CHECK(joined.protocol_type == "consumer");
  CHECK(joined.protocol_name == "range");
  CHECK(joined.leader == first.member_id);
  REQUIRE(joined.members.size() == 1);
  CHECK(joined.members[0].metadata == Subscription({"t"}));
  // Up to JoinGroup v3, a member joins without the MEMBER_ID_REQUIRED round trip.
  CHECK(desk.Ask<wire::JoinGroupResponse>(JoinRequest({.group = "other"}), 3).error_code == 0);
}

TEST_CASE("an invalid JoinGroup request is refused", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration(), .members_max = 1});
  const auto error = [&](const JoinFields& fields) {
    return desk.Ask<wire::JoinGroupResponse>(JoinRequest(fields)).error_code;
  };
  CHECK(error({.group = ""}) == wire::kInvalidGroupId);
  CHECK(error({.session_ms = 5999}) == wire::kInvalidSessionTimeout);
  CHECK(error({.session_ms = 1'800'001}) == wire::kInvalidSessionTimeout);
  CHECK(error({.id = "nobody"}) == wire::kUnknownMemberId);
  CHECK(error({.protocols = {}}) == wire::kInconsistentGroupProtocol);
  CHECK(error({.type = ""}) == wire::kInconsistentGroupProtocol);
  CHECK(error({.id = "x", .instance = "i"}) == wire::kUnknownMemberId);
  CHECK(error({.instance = std::string(40'000, 'i')}) == wire::kInvalidRequest);
  CHECK(error({.protocols = {"range"}, .metadata = std::string(1'000'000, 'x')}) == wire::kMessageTooLarge);
  CHECK(desk.Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest()).groups.empty());

  Member member(&desk);
  member.Settle();
  CHECK(error({.protocols = {"other"}}) == wire::kGroupMaxSizeReached);
  CHECK(error({.id = member.id, .type = "connect"}) == 0);  // a sole member may change the protocol type
}

TEST_CASE("members of one group have a type and a protocol in common", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member member(&desk);
  member.Settle();
  const auto error = [&](const JoinFields& fields) {
    return desk.Ask<wire::JoinGroupResponse>(JoinRequest(fields)).error_code;
  };
  CHECK(error({.protocols = {"other"}}) == wire::kInconsistentGroupProtocol);
  CHECK(error({.type = "connect"}) == wire::kInconsistentGroupProtocol);
  CHECK(error({.protocols = {"other", "range"}}) == wire::kMemberIdRequired);
}

TEST_CASE("a group selects the most preferred protocol among those that all members support", "[groups]") {
  Desk desk;
  std::vector<std::unique_ptr<Member>> members;
  const std::vector<std::vector<std::string>> liked = {{"a", "b", "c"}, {"b", "c", "x"}, {"y", "c", "b"}, {"b", "c"}};
  for (const auto& protocols : liked) {
    members.push_back(std::make_unique<Member>(&desk, JoinFields{.protocols = protocols}));
    members.back()->Join();
  }
  desk.Pass(absl::Seconds(20));
  for (auto& member : members) CHECK(member->Joined().protocol_name == "b");
}

TEST_CASE("the initial rebalance delay lets a group's first members join the same generation", "[groups]") {
  Desk desk;
  Member one(&desk, {.rebalance_ms = 10'000});
  Member two(&desk, {.rebalance_ms = 10'000});
  one.Join();
  desk.Pass(absl::Seconds(2));
  two.Join();
  desk.Pass(absl::Milliseconds(3999));
  CHECK_FALSE(one.HasJoined());
  desk.Pass(absl::Milliseconds(1));
  CHECK(one.Joined().generation_id == 1);
  CHECK(two.Joined().generation_id == 1);
  CHECK(one.Joined().leader == one.id);
  CHECK(one.Joined().members.size() == 2);
  CHECK(two.Joined().members.empty());

  // New members extend the initial rebalance delay, but never beyond the rebalance timeout.
  std::vector<std::unique_ptr<Member>> crowd;
  for (int i = 0; i < 12; ++i) {
    crowd.push_back(std::make_unique<Member>(&desk, JoinFields{.group = "crowd", .rebalance_ms = 10'000}));
    crowd.back()->Join();
    if (i < 11) desk.Pass(absl::Milliseconds(900));
    CHECK(crowd.front()->HasJoined() == (i == 11));
    if (i == 10) desk.Pass(absl::Milliseconds(100));
  }
}

TEST_CASE("a second member triggers a rebalance, and both members get the leader's assignment", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk);
  one.Settle();
  CHECK(one.Heartbeat() == 0);
  Member two(&desk);
  two.Join();
  CHECK_FALSE(two.HasJoined());
  CHECK(one.Heartbeat() == wire::kRebalanceInProgress);
  CHECK(one.Commit(3) == 0);  // the member may still commit during the rebalance
  CHECK(one.SyncError() == wire::kRebalanceInProgress);
  one.Join();
  CHECK(one.Joined().generation_id == 2);
  CHECK(two.Joined().generation_id == 2);
  CHECK(one.Joined().members.size() == 2);
  CHECK(two.Heartbeat() == 0);
  CHECK(one.Commit(4) == wire::kRebalanceInProgress);

  two.Sync({});
  CHECK_FALSE(two.HasSynced());
  one.Sync({{one.id, "one"}, {"nobody", "x"}});
  CHECK(one.Synced().assignment == "one");
  CHECK(two.Synced().assignment.empty());
  CHECK(two.Synced().protocol_name == "range");
  CHECK(one.Commit(4) == 0);
  // A follower that rejoins with the same subscription causes no rebalance. A leader that rejoins causes one.
  two.Join();
  CHECK(two.Joined().generation_id == 2);
  one.Join();
  CHECK_FALSE(one.HasJoined());
  CHECK(two.Heartbeat() == wire::kRebalanceInProgress);
}

TEST_CASE("requests from unknown members and old generations are refused", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member member(&desk);
  member.Settle();
  const std::string id = member.id;
  const auto refused = [&](const std::string& who, int32_t generation, int16_t error) {
    member.id = who;
    member.generation = generation;
    CHECK(member.Heartbeat() == error);
    CHECK(member.SyncError() == error);
    CHECK(member.Commit(1) == error);
    member.id = id;
    member.generation = 1;
  };
  refused("x", 1, wire::kUnknownMemberId);
  refused(id, 2, wire::kIllegalGeneration);
  refused(id, 0, wire::kIllegalGeneration);
  refused("", -1, wire::kUnknownMemberId);  // a group that has members requires a member id

  auto sync = member.SyncRequest({});
  sync.protocol_name = "other";
  CHECK(desk.Ask<wire::SyncGroupResponse>(sync).error_code == wire::kInconsistentGroupProtocol);
  sync.protocol_name.reset();
  CHECK(desk.Ask<wire::SyncGroupResponse>(sync).error_code == wire::kInconsistentGroupProtocol);
  CHECK(desk.Ask<wire::SyncGroupResponse>(sync, 4).error_code == 0);
  CHECK(desk.Ask<wire::HeartbeatResponse>(wire::HeartbeatRequest{.group_id = ""}).error_code == wire::kInvalidGroupId);
  CHECK(desk.Ask<wire::HeartbeatResponse>(wire::HeartbeatRequest{.group_id = "none"}).error_code ==
        wire::kUnknownMemberId);
}

TEST_CASE("a member that sends no heartbeat for its session timeout is removed", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk);
  Member two(&desk);
  SettleAll({&one, &two});
  for (int i = 0; i < 9; ++i) {
    desk.Pass(absl::Seconds(1));
    CHECK(one.Heartbeat() == 0);
  }
  desk.Pass(absl::Seconds(1));
  CHECK(one.Heartbeat() == wire::kRebalanceInProgress);
  CHECK(two.Heartbeat() == wire::kUnknownMemberId);
  one.Join();
  CHECK(one.Joined().members.size() == 1);
}

TEST_CASE("a rebalance waits a limited time for members that don't rejoin", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk, {.rebalance_ms = 5000});
  Member two(&desk, {.rebalance_ms = 5000});
  SettleAll({&one, &two});
  one.Join();
  for (int i = 0; i < 4; ++i) {
    desk.Pass(absl::Seconds(1));
    CHECK(two.Heartbeat() == wire::kRebalanceInProgress);
    CHECK_FALSE(one.HasJoined());
  }
  desk.Pass(absl::Seconds(1));
  CHECK(one.Joined().members.size() == 1);
  CHECK(two.Heartbeat() == wire::kUnknownMemberId);
}

TEST_CASE("a member that joins and never sends SyncGroup is removed after the rebalance timeout", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk, {.session_ms = 30'000, .rebalance_ms = 5000});
  Member two(&desk, {.session_ms = 30'000, .rebalance_ms = 5000});
  SettleAll({&one, &two});
  one.Join();
  two.Join();
  one.Sync({{one.id, "all"}});
  CHECK(one.HasSynced());
  desk.Pass(absl::Milliseconds(4999));
  CHECK(two.Heartbeat() == 0);
  desk.Pass(absl::Milliseconds(1));
  CHECK(two.Heartbeat() == wire::kUnknownMemberId);
  CHECK(one.Heartbeat() == wire::kRebalanceInProgress);
}

TEST_CASE("an unused pending member id delays a rebalance for one session timeout", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk, {.session_ms = 30'000, .rebalance_ms = 60'000});
  one.Settle();
  // This client is given a member id but doesn't join with it, so the id stays pending.
  const auto stray = desk.Ask<wire::JoinGroupResponse>(JoinRequest({.session_ms = 7000}));
  CHECK(stray.error_code == wire::kMemberIdRequired);
  CHECK(desk.Ask<wire::HeartbeatResponse>(wire::HeartbeatRequest{.group_id = "g", .member_id = stray.member_id})
            .error_code == wire::kUnknownMemberId);
  one.Join();
  desk.Pass(absl::Milliseconds(6999));
  CHECK_FALSE(one.HasJoined());
  desk.Pass(absl::Milliseconds(1));
  CHECK(one.HasJoined());
  CHECK(desk.Ask<wire::JoinGroupResponse>(JoinRequest({.id = stray.member_id})).error_code == wire::kUnknownMemberId);
}

TEST_CASE("a group is removed if it has only pending members and they time out", "[groups]") {
  Desk desk;
  (void)desk.Ask<wire::JoinGroupResponse>(JoinRequest({}));
  const auto listed = [&] { return desk.Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest()).groups.size(); };
  CHECK(listed() == 1);
  desk.Pass(absl::Seconds(10));
  CHECK(listed() == 0);
  CHECK(desk.log.empty());
}

TEST_CASE("members leave by themselves, or are removed by an administrator", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk);
  Member two(&desk);
  Member fixed(&desk, {.instance = "i1"});
  SettleAll({&one, &two, &fixed});
  wire::LeaveGroupRequest leave{.group_id = "g", .member_id = "x"};
  CHECK(desk.Ask<wire::LeaveGroupResponse>(leave, 2).error_code == wire::kUnknownMemberId);
  leave.member_id = two.id;
  CHECK(desk.Ask<wire::LeaveGroupResponse>(leave, 1).error_code == 0);
  CHECK(one.Heartbeat() == wire::kRebalanceInProgress);

  leave.members = {
      {.member_id = "x"}, {.member_id = "", .group_instance_id = "i1"}, {.member_id = "", .group_instance_id = "i7"}};
  const auto answer = desk.Ask<wire::LeaveGroupResponse>(leave, 5);
  CHECK(answer.error_code == 0);
  REQUIRE(answer.members.size() == 3);
  CHECK(answer.members[0].error_code == wire::kUnknownMemberId);
  CHECK(answer.members[1].error_code == 0);
  CHECK(answer.members[2].error_code == wire::kUnknownMemberId);
  one.Join();
  CHECK(one.Joined().members.size() == 1);

  leave.members = {{.member_id = one.id}};
  CHECK(desk.Ask<wire::LeaveGroupResponse>(leave, 5).members.at(0).error_code == 0);
  CHECK(one.Heartbeat() == wire::kUnknownMemberId);
  CHECK(desk.Ask<wire::LeaveGroupResponse>(wire::LeaveGroupRequest{.group_id = "none", .members = {{.member_id = "x"}}})
            .members.at(0)
            .error_code == wire::kUnknownMemberId);
}

TEST_CASE("a new coordinator knows the members, and restarts their session timeouts", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk);
  Member two(&desk);
  SettleAll({&one, &two});
  CHECK(one.Commit(12) == 0);
  desk.Pass(absl::Seconds(9));
  desk.Restart();
  desk.Pass(absl::Seconds(9));
  CHECK(one.Heartbeat() == 0);
  two.Sync({});
  CHECK(two.Synced().assignment == two.id);
  desk.Pass(absl::Seconds(9));
  CHECK(one.Heartbeat() == 0);
  desk.Pass(absl::Seconds(2));
  CHECK(one.Heartbeat() == wire::kRebalanceInProgress);
  CHECK(two.Heartbeat() == wire::kUnknownMemberId);
}

TEST_CASE("a member doesn't expire while it waits for a response, and each retry gets its own response", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk, {.session_ms = 6000, .rebalance_ms = 60'000});
  Member two(&desk, {.session_ms = 40'000, .rebalance_ms = 60'000});
  SettleAll({&one, &two});
  one.Join();
  const uint64_t first = one.join;
  desk.Pass(absl::Seconds(20));
  one.Join();
  CHECK(desk.Answer<wire::JoinGroupResponse>(first)->error_code == wire::kRebalanceInProgress);
  desk.Pass(absl::Seconds(10));
  two.Join();
  REQUIRE(one.HasJoined());
  CHECK(one.Joined().members.size() + two.Joined().members.size() == 2);
}

TEST_CASE("an assignment that doesn't fit into a record is refused, and the group goes on", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration(), .batch_bytes_max = 10'000});
  Member one(&desk);
  one.Join();
  one.Sync({{one.id, std::string(20'000, 'x')}});
  CHECK(one.Synced().error_code == wire::kMessageTooLarge);
  CHECK(desk.log.empty());
  one.Join();
  one.Sync({{one.id, "x"}});
  CHECK(one.Synced().assignment == "x");
}

TEST_CASE("a join is refused if the members' total metadata would be too large to store", "[groups]") {
  Desk desk({.batch_bytes_max = 10'000});
  int16_t error = 0;
  int members = 0;
  for (; error == 0 && members < 100; ++members) {
    const uint64_t token = desk.Begin(JoinRequest({.metadata = std::string(5000, 'x')}), 3);
    const auto answer = desk.Answer<wire::JoinGroupResponse>(token);
    if (answer.has_value()) error = answer->error_code;
  }
  CHECK(error == wire::kGroupMaxSizeReached);
  CHECK(members == 9);
}

TEST_CASE("DescribeGroups and ListGroups show a group, and ListGroups filters by state and type", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  const auto describe = [&](int version) {
    return desk.Ask<wire::DescribeGroupsResponse>(wire::DescribeGroupsRequest{{"g"}}, version).groups.at(0);
  };
  CHECK(describe(5).group_state == "Dead");
  CHECK(describe(5).error_code == 0);
  CHECK(describe(6).error_code == wire::kGroupIdNotFound);
  CHECK(describe(6).error_message == "Group g not found.");
  (void)desk.Ask<wire::JoinGroupResponse>(JoinRequest({}));
  CHECK(describe(6).group_state == "Empty");
  desk.Pass(absl::Seconds(10));

  Member member(&desk);
  member.Settle();
  const auto group = describe(6);
  CHECK(group.group_state == "Stable");
  CHECK(group.protocol_type == "consumer");
  CHECK(group.protocol_data == "range");
  REQUIRE(group.members.size() == 1);
  CHECK(group.members[0].client_id == "me");
  CHECK(group.members[0].client_host == "/127.0.0.1");
  CHECK(group.members[0].member_assignment == member.id);
  CHECK(desk.Ask<wire::ConsumerGroupDescribeResponse>(wire::ConsumerGroupDescribeRequest{{"g"}})
            .groups.at(0)
            .error_code == wire::kGroupIdNotFound);

  const auto listed = [&](std::vector<std::string> states, std::vector<std::string> types) {
    return desk.Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest{std::move(states), std::move(types)})
        .groups.size();
  };
  CHECK(listed({}, {}) == 1);
  CHECK(listed({"stable"}, {"Classic"}) == 1);
  CHECK(listed({"Empty"}, {}) == 0);
  CHECK(listed({"Nonsense"}, {}) == 0);
  CHECK(listed({}, {"consumer"}) == 0);
}

TEST_CASE("a group with members can't be deleted, and keeps the offsets of its subscribed topics", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member member(&desk, {.session_ms = 1'800'000});
  member.Settle();
  CHECK(member.Commit(7) == 0);
  CHECK(desk.Ask<wire::DeleteGroupsResponse>(wire::DeleteGroupsRequest{{"g"}}).results.at(0).error_code ==
        wire::kNonEmptyGroup);
  wire::OffsetDeleteRequest erase{.group_id = "g",
                                  .topics = {{.name = "t", .partitions = {{0}}}, {.name = "u", .partitions = {{0}}}}};
  const auto answer = desk.Ask<wire::OffsetDeleteResponse>(erase);
  CHECK(answer.topics.at(0).partitions.at(0).error_code == wire::kGroupSubscribedToTopic);
  CHECK(answer.topics.at(1).partitions.at(0).error_code == 0);

  for (int i = 0; i < 24 * 8 * 4; ++i) {
    desk.Pass(absl::Minutes(15));
    REQUIRE(member.Heartbeat() == 0);
  }
  CHECK(member.Committed() == 7);
  // The offset's retention period begins when the last member leaves.
  CHECK(desk.Ask<wire::LeaveGroupResponse>(
                wire::LeaveGroupRequest{.group_id = "g", .members = {{.member_id = member.id}}})
            .members.at(0)
            .error_code == 0);
  desk.Pass(absl::Hours(24 * 7) - absl::Minutes(1));
  desk.Restart();
  CHECK(member.Committed() == 7);
  desk.Pass(absl::Minutes(12));
  CHECK(member.Committed() == -1);
  CHECK(desk.Compacted().empty());
}

}  // namespace
}  // namespace quorate::groups
