// Tests classic groups and KIP-848 groups together at one coordinator.
#include "broker/groups/coordinator_fixture.h"
#include "broker/groups/member.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

wire::ConsumerGroupHeartbeatRequest Heartbeat(const std::string& member, int32_t epoch) {
  wire::ConsumerGroupHeartbeatRequest request;
  request.group_id = "g";
  request.member_id = member;
  request.member_epoch = epoch;
  if (epoch != 0) return request;
  request.rebalance_timeout_ms = 10'000;
  request.subscribed_topic_names.emplace().push_back("t");
  request.topic_partitions.emplace();
  return request;
}

int32_t Beat(Desk* desk, const std::string& member, int32_t epoch) {
  const auto answer = desk->Ask<wire::ConsumerGroupHeartbeatResponse>(Heartbeat(member, epoch));
  INFO("error " << answer.error_code);
  CHECK(answer.error_code == 0);
  return answer.member_epoch;
}

std::string TypeOf(Desk* desk) {
  const auto groups = desk->Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest()).groups;
  return groups.empty() ? "" : groups.at(0).group_type + " " + groups.at(0).group_state;
}

int16_t CommitAlone(Desk* desk, const std::string& group, int32_t partition, const std::string& metadata = "") {
  wire::OffsetCommitRequest request;
  request.group_id = group;
  request.topics.push_back({"t", Uuid(), {{partition, 5, -1, metadata}}});
  return desk->Ask<wire::OffsetCommitResponse>(std::move(request), 8).topics.at(0).partitions.at(0).error_code;
}

TEST_CASE("a coordinator at its limits refuses new groups and offsets, but updates existing offsets", "[groups]") {
  Options options;
  options.total_groups_max = 2;
  options.total_offsets_max = 3;
  Desk desk(options);
  REQUIRE(CommitAlone(&desk, "a", 0) == 0);
  REQUIRE(CommitAlone(&desk, "b", 0) == 0);
  CHECK(CommitAlone(&desk, "c", 0) == wire::kPolicyViolation);
  const auto refused = desk.Ask<wire::ConsumerGroupHeartbeatResponse>(Heartbeat("m", 0));
  CHECK(refused.error_code == wire::kPolicyViolation);
  CHECK(refused.error_message.value_or("").find("quorate.coordinator.groups.max") != std::string::npos);
  REQUIRE(CommitAlone(&desk, "a", 1) == 0);
  desk.Restart();
  CHECK(CommitAlone(&desk, "a", 2) == wire::kPolicyViolation);
  CHECK(CommitAlone(&desk, "a", 1) == 0);
  desk.Pass(absl::Hours(24 * 8));
  for (int32_t partition = 0; partition < 3; ++partition) CHECK(CommitAlone(&desk, "c", partition) == 0);
}

TEST_CASE("a coordinator without free memory refuses only the commits that add bytes", "[groups]") {
  Desk desk({.state_bytes_max = 10'000});
  const std::string text(4000, 'x');
  REQUIRE(CommitAlone(&desk, "a", 0, text) == wire::kNone);
  REQUIRE(CommitAlone(&desk, "a", 1, text) == wire::kNone);
  CHECK(CommitAlone(&desk, "a", 2, text) == wire::kPolicyViolation);
  const uint64_t bytes = desk.coordinator().state_bytes();
  desk.Restart();
  CHECK(desk.coordinator().state_bytes() == bytes);
  desk.coordinator().SetStateBytesMax(0);
  CHECK(CommitAlone(&desk, "b", 0) == wire::kPolicyViolation);
  CHECK(CommitAlone(&desk, "a", 0, text + "x") == wire::kPolicyViolation);
  CHECK(CommitAlone(&desk, "a", 0, text) == wire::kNone);
  CHECK(CommitAlone(&desk, "a", 1) == wire::kNone);
  CHECK(desk.coordinator().state_bytes() == bytes - text.size());
  desk.Pass(absl::Hours(24 * 8));
  CHECK(desk.coordinator().state_bytes() == 0);
}

TEST_CASE("a pending offset takes memory until its transaction ends, and may replace an offset at the limit",
          "[groups]") {
  Desk desk;
  REQUIRE(CommitAlone(&desk, "a", 0) == wire::kNone);
  const uint64_t bytes = desk.coordinator().state_bytes();
  desk.coordinator().SetStateBytesMax(0);
  const auto commit = [&](int64_t producer_id) {
    wire::TxnOffsetCommitRequest request;
    request.group_id = "a";
    request.producer_id = producer_id;
    request.topics.push_back({"t", Uuid(), {{0, 6, -1, ""}}});
    return desk.Ask<wire::TxnOffsetCommitResponse>(std::move(request), 3).topics.at(0).partitions.at(0).error_code;
  };
  for (const bool commits : {false, true}) {
    CHECK(commit(7) == wire::kNone);
    CHECK(commit(7) == wire::kNone);
    CHECK(commit(8) == wire::kPolicyViolation);
    CHECK(desk.coordinator().state_bytes() > bytes);
    MarkerRequest marker;
    marker.producer_id = 7;
    marker.commit = commits;
    Effects effects;
    desk.coordinator().Handle({}, {}, 0, marker, &effects);
    CHECK(desk.coordinator().state_bytes() == bytes);
  }
}

TEST_CASE("a coordinator without free memory refuses new members, but lets known ones rejoin and leave", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  SECTION("in a classic group") {
    Member(&desk, {.instance = "first"}).Settle();
    desk.coordinator().SetStateBytesMax(0);
    CHECK(desk.Ask<wire::JoinGroupResponse>(JoinRequest({})).error_code == wire::kGroupMaxSizeReached);
    Member(&desk, {.instance = "first"}).Settle();
  }
  SECTION("in a consumer group") {
    Beat(&desk, "a", 0);
    desk.coordinator().SetStateBytesMax(0);
    CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(Heartbeat("b", 0)).error_code == wire::kGroupMaxSizeReached);
    Beat(&desk, "a", 0);
  }
  const uint64_t bytes = desk.coordinator().state_bytes();
  desk.Pass(absl::Seconds(50));  // the member's session ends, but the group stays
  CHECK(desk.coordinator().state_bytes() < bytes);
  CHECK(desk.coordinator().state_bytes() > 0);
  desk.Pass(absl::Hours(24 * 8));
  CHECK(desk.coordinator().state_bytes() == 0);
}

TEST_CASE("members have room of their own, and even a known member's subscription is bounded", "[groups]") {
  Desk desk;
  REQUIRE(CommitAlone(&desk, "a", 0) == wire::kNone);
  CHECK(desk.coordinator().member_bytes() == 0);
  Beat(&desk, "a", 0);
  desk.coordinator().SetStateBytesMax(0);
  desk.coordinator().SetMemberRoom({.for_new = 10'000, .for_known = 10'000});
  Beat(&desk, "b", 0);
  CHECK(desk.coordinator().member_bytes() > 0);
  desk.coordinator().SetMemberRoom({});
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(Heartbeat("b", 0)).error_code == wire::kCoordinatorNotAvailable);
}

TEST_CASE("a coordinator refuses members beyond its limit until others have left", "[groups]") {
  Options options;
  options.total_members_max = 1;
  Desk desk(options);
  const int32_t epoch = Beat(&desk, "a", 0);
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(Heartbeat("b", 0)).error_code == wire::kGroupMaxSizeReached);
  Beat(&desk, "a", epoch);
  Beat(&desk, "a", -1);
  Beat(&desk, "b", 0);
}

TEST_CASE("a coordinator at its member limit lets a static member rejoin, but refuses a new member", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration(), .total_members_max = 1});
  SECTION("in a classic group") {
    Member(&desk, {.instance = "first"}).Settle();
    CHECK(desk.Ask<wire::JoinGroupResponse>(JoinRequest({.instance = "second"})).error_code ==
          wire::kGroupMaxSizeReached);
    Member(&desk, {.instance = "first"}).Settle();
  }
  SECTION("in a consumer group") {
    const auto beat = [&](const std::string& member, int32_t epoch, const std::string& instance) {
      wire::ConsumerGroupHeartbeatRequest request = Heartbeat(member, epoch);
      request.instance_id = instance;
      return desk.Ask<wire::ConsumerGroupHeartbeatResponse>(std::move(request)).error_code;
    };
    CHECK(beat("a", 0, "first") == wire::kNone);
    CHECK(beat("b", 0, "second") == wire::kGroupMaxSizeReached);
    CHECK(beat("a", -2, "first") == wire::kNone);
    CHECK(beat("c", 0, "first") == wire::kNone);
  }
}

TEST_CASE("a coordinator at its member limit lets a known dynamic member rejoin with epoch 0", "[groups]") {
  Options options;
  options.total_members_max = 1;
  Desk desk(options);
  Beat(&desk, "a", 0);
  CHECK(Beat(&desk, "a", 0) > 0);
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(Heartbeat("b", 0)).error_code == wire::kGroupMaxSizeReached);
}

TEST_CASE("a consumer group without offsets expires only after it has lost its members", "[groups]") {
  Desk desk;
  int32_t epoch = Beat(&desk, "a", 0);
  for (int i = 0; i < 60; ++i) {
    desk.Pass(absl::Seconds(30));
    epoch = Beat(&desk, "a", epoch);
  }
  CHECK(TypeOf(&desk) == "consumer Stable");
  desk.Restart();
  CHECK(Beat(&desk, "a", epoch) == epoch);
  desk.Pass(absl::Minutes(12));
  CHECK(TypeOf(&desk).empty());
  CHECK(desk.Compacted().empty());
}

TEST_CASE("a group remains, as Empty, for a while after its last member leaves", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member member(&desk);
  member.Settle();
  wire::ConsumerGroupDescribeRequest describe;
  describe.group_ids.push_back("g");
  const auto other_kind = desk.Ask<wire::ConsumerGroupDescribeResponse>(describe).groups.at(0);
  CHECK(other_kind.error_code == wire::kGroupIdNotFound);
  CHECK(other_kind.error_message == "Group g is not a consumer group.");
  desk.Pass(absl::Seconds(10));  // the member's session expires
  CHECK(TypeOf(&desk) == "classic Empty");
  // A new coordinator checks its groups for expiry right after loading them. That check must not delete this group,
  // which has only just become empty.
  desk.Restart();
  desk.Pass(absl::Seconds(1));
  CHECK(TypeOf(&desk) == "classic Empty");
  desk.Pass(absl::Minutes(12));
  CHECK(TypeOf(&desk).empty());
  CHECK(desk.Compacted().empty());
}

TEST_CASE("each group protocol refuses an empty group id with its own error code", "[groups]") {
  Desk desk;
  CHECK(desk.Ask<wire::HeartbeatResponse>(wire::HeartbeatRequest()).error_code == wire::kInvalidGroupId);
  wire::ConsumerGroupHeartbeatRequest request = Heartbeat("a", 0);
  request.group_id = "";
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(request).error_code == wire::kInvalidRequest);
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(request).error_message == "GroupId can't be empty.");
  request.member_epoch = 1;
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(request).error_code == wire::kInvalidRequest);
}

TEST_CASE("an incomplete first heartbeat is refused with its cause, and creates no group", "[groups]") {
  Desk desk;
  wire::ConsumerGroupHeartbeatRequest request = Heartbeat("a", 0);
  request.rebalance_timeout_ms = -1;
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(request).error_code == wire::kInvalidRequest);
  CHECK(TypeOf(&desk).empty());
  const auto unknown = desk.Ask<wire::ConsumerGroupHeartbeatResponse>(Heartbeat("a", 3));
  CHECK(unknown.error_code == wire::kGroupIdNotFound);
  CHECK(unknown.error_message.value_or("").find("not found") != std::string::npos);
}

TEST_CASE("an empty group takes the protocol of the next member that joins", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member classic(&desk);
  classic.Settle();
  CHECK(classic.Commit(7) == 0);
  CHECK(TypeOf(&desk) == "classic Stable");
  desk.Pass(absl::Seconds(10));
  CHECK(TypeOf(&desk) == "classic Empty");

  int32_t epoch = Beat(&desk, "a", 0);
  CHECK(classic.Committed() == 7);
  CHECK(classic.Heartbeat() == wire::kUnknownMemberId);
  desk.Restart();
  CHECK(TypeOf(&desk).rfind("consumer", 0) == 0);
  epoch = Beat(&desk, "a", epoch);
  CHECK(Beat(&desk, "a", -1) == -1);
  CHECK(TypeOf(&desk) == "consumer Empty");

  Member again(&desk);
  again.Settle();
  CHECK(TypeOf(&desk) == "classic Stable");
  desk.Restart();
  CHECK(TypeOf(&desk) == "classic Stable");
  CHECK(again.Heartbeat() == 0);
  CHECK(again.Committed() == 7);
  CHECK(desk.Compacted().size() == 2);
}

TEST_CASE("an unfinished classic join doesn't shorten the retention of an empty consumer group's offsets", "[groups]") {
  Options options;
  options.initial_rebalance_delay = absl::ZeroDuration();
  options.offsets_retention = absl::Hours(1);
  Desk desk(options);
  REQUIRE(CommitAlone(&desk, "g", 0) == 0);
  int32_t epoch = Beat(&desk, "a", 0);
  for (int i = 0; i < 140; ++i) {  // the commit becomes older than the retention period
    desk.Pass(absl::Seconds(30));
    epoch = Beat(&desk, "a", epoch);
  }
  Beat(&desk, "a", -1);

  Member classic(&desk);
  SECTION("the join is refused") {
    const auto refused = desk.Ask<wire::JoinGroupResponse>(JoinRequest({.session_ms = 1}));
    CHECK(refused.error_code == wire::kInvalidSessionTimeout);
  }
  SECTION("the coordinator changes before SyncGroup") {
    classic.Join();
    desk.Restart();
  }
  desk.Pass(absl::Minutes(45));
  CHECK(classic.Committed() == 5);
  desk.Pass(absl::Minutes(45));
  CHECK(classic.Committed() == -1);
  CHECK(desk.Compacted().empty());
}

TEST_CASE("an oversized KIP-848 join changes neither a classic group nor the retention of its offsets", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration(), .offsets_retention = absl::Hours(1)});
  Member classic(&desk, {.session_ms = 30 * 60'000});
  classic.Settle();
  REQUIRE(classic.Commit(5) == 0);
  for (int i = 0; i < 4; ++i) {  // the commit becomes older than the retention period
    desk.Pass(absl::Minutes(20));
    REQUIRE(classic.Heartbeat() == 0);
  }
  wire::ConsumerGroupHeartbeatRequest oversized = Heartbeat("a", 0);
  oversized.subscribed_topic_names = std::vector<std::string>(1000, std::string(200, 'x'));

  SECTION("the group has a member") {
    CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(oversized).error_code == wire::kInvalidRequest);
    CHECK(TypeOf(&desk) == "classic Stable");
  }
  SECTION("the group is empty") {
    desk.Pass(absl::Minutes(30));  // the member's session expires
    CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(oversized).error_code == wire::kInvalidRequest);
    CHECK(TypeOf(&desk) == "classic Empty");
    desk.Pass(absl::Minutes(45));
    CHECK(classic.Committed() == 5);
  }
}

TEST_CASE("a heartbeat is refused if its rack id is too long to be stored", "[groups]") {
  Desk desk;
  wire::ConsumerGroupHeartbeatRequest request = Heartbeat("a", 0);
  request.rack_id = std::string(Options().batch_bytes_max, 'r');
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(request).error_code == wire::kInvalidRequest);
  CHECK(desk.largest_batch == 0);
}

TEST_CASE("a new coordinator keeps a group's offsets while it resolves the group's regex", "[groups]") {
  Desk desk({.offsets_retention = absl::Hours(1), .batch_bytes_max = 40'000});
  // The matching names are too long to be stored, and the regex is so large that a search takes several slices.
  for (int i = 0; i < 200; ++i) desk.topics.Create(std::string(40, 't') + std::to_string(i), 1);
  desk.ShowTopics();
  REQUIRE(CommitAlone(&desk, "g", 0) == 0);
  wire::ConsumerGroupHeartbeatRequest join = Heartbeat("a", 0);
  join.subscribed_topic_names.reset();
  join.subscribed_topic_regex = "t.*|x{900}";
  const auto joined = desk.Ask<wire::ConsumerGroupHeartbeatResponse>(join);
  REQUIRE(joined.error_code == 0);
  int32_t epoch = joined.member_epoch;
  for (int i = 0; i < 140; ++i) {  // the commit becomes older than the retention period
    desk.Pass(absl::Seconds(30));
    epoch = Beat(&desk, "a", epoch);
  }
  Member tool(&desk);
  REQUIRE(tool.Committed() == 5);
  desk.Restart();
  desk.Pass(absl::Seconds(1));
  CHECK(tool.Committed() == 5);
}

}  // namespace
}  // namespace quorate::groups
