// Tests that a consumer inside a broker's process leaves its group with that broker, and that no other member does.
#include <string>

#include "broker/groups/member.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/host_broker.h"

namespace quorate::groups {
namespace {

// A group with a member inside broker 2, and a remote member that has chosen the same client id.
struct HostedGroup {
  explicit HostedGroup(bool on_consumer_protocol) {
    desk.client_id = host;
    SettleAll({&remote, &hosted});
    if (!on_consumer_protocol) return;
    wire::ConsumerGroupHeartbeatRequest join{.group_id = "g", .member_id = "new", .rebalance_timeout_ms = 60'000};
    join.subscribed_topic_names = {"t"};
    join.topic_partitions.emplace();
    REQUIRE(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(join).error_code == wire::kNone);
  }

  static Options WithoutDelay() {
    Options options;
    options.initial_rebalance_delay = absl::ZeroDuration();
    return options;
  }
  std::string StartBroker() {
    const BrokerEpoch epoch = desk.topics.Register(2);
    desk.topics.SetFenced(2, false);
    ShowBrokers();
    return wire::HostBroker{NodeId(2), epoch}.ToString();
  }
  void ShowBrokers() {
    desk.ShowTopics();
    desk.Pass(absl::Milliseconds(1));
  }
  int16_t JoinErrorOf(const std::string& named) {
    return desk.Ask<wire::JoinGroupResponse>(JoinRequest({.reason = named})).error_code;
  }

  Desk desk{WithoutDelay()};
  const std::string host = StartBroker();
  Member hosted{&desk, {.reason = host}};
  Member remote{&desk};
};

TEST_CASE("a hosted member is dropped when its broker's epoch is fenced or superseded", "[hosted]") {
  HostedGroup group(GENERATE(false, true));
  const bool is_superseded = GENERATE(false, true);
  const bool coordinator_moves = GENERATE(false, true);
  group.desk.topics.Register(3);
  group.ShowBrokers();
  REQUIRE(group.hosted.Commit(1) == wire::kNone);

  if (is_superseded) group.desk.topics.Register(2);
  group.desk.topics.SetFenced(2, !is_superseded);
  if (coordinator_moves) group.desk.Restart();
  group.ShowBrokers();
  CHECK(group.hosted.Commit(2) == wire::kUnknownMemberId);
  CHECK(group.hosted.Heartbeat() == wire::kUnknownMemberId);
  CHECK(group.hosted.Committed() == 1);
  CHECK(group.remote.Commit(3) == wire::kNone);
  group.desk.Pass(absl::Seconds(1));
  CHECK(group.remote.Heartbeat() == wire::kRebalanceInProgress);
}

TEST_CASE("a member that joins a group on the consumer protocol is hosted too", "[hosted]") {
  HostedGroup group(true);
  Member late(&group.desk, {.reason = group.host});
  late.Settle();
  group.desk.topics.SetFenced(2, true);
  group.ShowBrokers();
  CHECK(late.Heartbeat() == wire::kUnknownMemberId);
}

TEST_CASE("a coordinator keeps a hosted member whose epoch it hasn't seen", "[hosted]") {
  HostedGroup group(GENERATE(false, true));
  const bool knows_earlier_epoch = GENERATE(false, true);
  group.desk.topics = Topics();
  if (knows_earlier_epoch) group.desk.topics.Register(2);
  group.desk.topics.Create("t", 4);
  group.desk.Restart();
  group.ShowBrokers();
  CHECK(group.hosted.Heartbeat() != wire::kUnknownMemberId);
}

TEST_CASE("a hosted member joins only while the coordinator sees its broker in service", "[hosted]") {
  HostedGroup group(GENERATE(false, true));
  const std::string next = wire::HostBroker{NodeId(2), group.desk.topics.Register(2)}.ToString();
  CHECK(group.JoinErrorOf(next) == wire::kCoordinatorNotAvailable);
  group.ShowBrokers();
  CHECK(group.JoinErrorOf(next) == wire::kCoordinatorNotAvailable);
  group.desk.topics.SetFenced(2, false);
  group.ShowBrokers();
  CHECK(group.JoinErrorOf(next) == wire::kMemberIdRequired);
  CHECK(group.JoinErrorOf(group.host) == wire::kCoordinatorNotAvailable);
  CHECK(group.JoinErrorOf("in-process-rebalance") == wire::kMemberIdRequired);
}

TEST_CASE("a rebalance waits neither for a dead broker's member nor for an id that it has reserved", "[hosted]") {
  HostedGroup group(false);
  REQUIRE(group.JoinErrorOf(group.host) == wire::kMemberIdRequired);
  group.remote.Join();
  if (GENERATE(false, true)) group.hosted.Join();
  REQUIRE_FALSE(group.remote.HasJoined());
  group.desk.topics.SetFenced(2, true);
  group.ShowBrokers();
  CHECK(group.remote.Joined().members.size() == 1);
}

}  // namespace
}  // namespace quorate::groups
