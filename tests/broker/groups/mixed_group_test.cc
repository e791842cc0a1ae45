// Tests a group that mixes classic consumers with KIP-848 consumers (K-G9). Such a group exists while its members
// switch protocols one by one, in either direction. The tests write an assignment as a string: "reads 0 1" stands for
// partitions 0 and 1 of topic t.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/groups/classic/classic_protocol.h"
#include "broker/groups/member.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

using Numbers = std::vector<int32_t>;

std::string Text(const Numbers& partitions) {
  std::string out = "reads";
  for (const int32_t partition : partitions) absl::StrAppend(&out, " ", partition);
  return out;
}

// A consumer that speaks the consumer protocol (KIP-848), and subscribes to the topic t.
class NewMember {
 public:
  NewMember(Desk* desk, std::string id, std::optional<std::string> instance = std::nullopt)
      : desk_(*desk), id_(std::move(id)), instance_(std::move(instance)) {}

  std::string Join() {
    epoch = 0;
    reads_.clear();
    return Beat(true);
  }
  std::string Beat(bool joins = false) {
    wire::ConsumerGroupHeartbeatRequest request{
        .group_id = "g", .member_id = id_, .member_epoch = epoch, .instance_id = instance_};
    request.topic_partitions.emplace();
    if (!reads_.empty()) request.topic_partitions->push_back({desk_.topics.IdOf("t"), reads_});
    if (joins) request.rebalance_timeout_ms = 60'000;
    if (joins) request.subscribed_topic_names = {"t"};
    const auto answer = desk_.Ask<wire::ConsumerGroupHeartbeatResponse>(request);
    if (answer.error_code != 0) return absl::StrCat("error ", answer.error_code);
    epoch = answer.member_epoch;
    if (answer.assignment.has_value()) {
      reads_.clear();
      for (const auto& topic : answer.assignment->topic_partitions) reads_ = topic.partitions;
    }
    return Text(reads_);
  }
  int16_t Commit(int32_t in_epoch, int32_t partition) {
    wire::OffsetCommitRequest request{.group_id = "g", .generation_id_or_member_epoch = in_epoch, .member_id = id_};
    request.topics = {{.name = "t", .partitions = {{.partition_index = partition, .committed_offset = 1}}}};
    return desk_.Ask<wire::OffsetCommitResponse>(request, 9).topics.at(0).partitions.at(0).error_code;
  }
  int32_t epoch = 0;

 private:
  Desk& desk_;
  const std::string id_;
  const std::optional<std::string> instance_;
  Numbers reads_;
};

std::string Assigned(const wire::SyncGroupResponse& answer) {
  if (answer.error_code != 0) return absl::StrCat("error ", answer.error_code);
  const std::vector<NamedPartitions> topics = ReadAssignment(answer.assignment);
  return Text(topics.empty() ? Numbers() : topics.front().partitions);
}

std::string JoinAndSync(Member* member) {
  member->Join();
  const auto joined = member->Joined();
  CHECK(joined.leader.empty());
  CHECK(joined.members.empty());
  CHECK(joined.protocol_name == "range");
  member->Sync({});
  return Assigned(member->Synced());
}

Options AtOnce() {
  Options options;
  options.initial_rebalance_delay = absl::ZeroDuration();
  return options;
}

TEST_CASE("a classic consumer joins a group on the consumer protocol (KIP-848)") {
  Desk desk;
  NewMember a(&desk, "A");
  Member x(&desk);
  CHECK(a.Join() == "reads 0 1 2 3");
  CHECK(JoinAndSync(&x) == "reads");
  CHECK(x.generation == 2);
  CHECK(x.Heartbeat() == 0);
  desk.Pass(absl::Seconds(1));
  CHECK(x.Heartbeat() == wire::kRebalanceInProgress);  // x has a new target assignment
  CHECK(a.Beat() == "reads 0 1");
  CHECK(a.Beat() == "reads 0 1");
  CHECK(JoinAndSync(&x) == "reads 2 3");
  CHECK(x.generation == 3);
  CHECK(x.Heartbeat() == 0);
  CHECK(x.Commit(7) == 0);
  desk.Restart();
  CHECK(x.Heartbeat() == 0);
  x.generation = 2;
  CHECK(x.Heartbeat() == wire::kIllegalGeneration);
  CHECK(x.Commit(8) == wire::kIllegalGeneration);
  CHECK(x.SyncError() == wire::kIllegalGeneration);
  wire::LeaveGroupRequest leave{.group_id = "g"};
  leave.members = {{.member_id = x.id}, {.member_id = "nobody"}};
  const auto left = desk.Ask<wire::LeaveGroupResponse>(leave);
  CHECK(left.members.at(0).error_code == 0);
  CHECK(left.members.at(1).error_code == wire::kUnknownMemberId);
  desk.Pass(absl::Seconds(1));
  CHECK(a.Beat() == "reads 0 1 2 3");
}

TEST_CASE("a classic member is removed if it doesn't rejoin or sync within its rebalance timeout") {
  Desk desk;
  NewMember a(&desk, "A");
  Member x(&desk);  // its rebalance timeout is 5 s
  CHECK(a.Join() == "reads 0 1 2 3");
  CHECK(JoinAndSync(&x) == "reads");
  desk.Pass(absl::Seconds(1));
  for (int i = 0; i < 5; ++i) {
    CHECK(x.Heartbeat() == wire::kRebalanceInProgress);
    desk.Pass(absl::Seconds(1));
  }
  CHECK(x.Heartbeat() == wire::kUnknownMemberId);
  // The member joins again, but never sends SyncGroup.
  x.id.clear();
  x.Join();
  CHECK(x.Heartbeat() != wire::kUnknownMemberId);
  desk.Pass(absl::Seconds(5));
  CHECK(x.Heartbeat() == wire::kUnknownMemberId);
}

TEST_CASE("a classic group is converted to the consumer protocol (KIP-848)") {
  Desk desk(AtOnce());
  Member x(&desk);
  x.Join();
  x.Sync({{x.id, WriteAssignment(1, {{"t", {0, 1, 2, 3}}})}});
  CHECK(x.Commit(5) == 0);
  NewMember a(&desk, "A");
  CHECK(a.Join() == "reads");
  CHECK(x.Heartbeat() == wire::kRebalanceInProgress);
  CHECK(JoinAndSync(&x) == "reads 0 1");  // x gives up all partitions before it rejoins
  CHECK(x.Heartbeat() == 0);
  CHECK(a.Beat() == "reads 2 3");
  CHECK(x.Committed() == 5);
  desk.Restart();
  CHECK(x.Heartbeat() == 0);
  CHECK(a.Beat() == "reads 2 3");
}

TEST_CASE("a cooperative classic consumer keeps its partitions while it rejoins") {
  Desk desk(AtOnce());
  Member x(&desk);
  x.Join();
  x.Sync({{x.id, WriteAssignment(1, {{"t", {0, 1, 2, 3}}})}});
  NewMember a(&desk, "A");
  CHECK(a.Join() == "reads");
  // The last field of the subscription lists the partitions that the member still owns. Replace that field with
  // `owned`.
  const auto join = [&](const Numbers& owned) {
    std::string metadata = Subscription({"t"});
    metadata.resize(metadata.size() - sizeof(int32_t));
    const std::string partitions = WriteAssignment(1, {{"t", owned}});
    metadata += partitions.substr(2, partitions.size() - 6);
    x.generation = desk.Ask<wire::JoinGroupResponse>(JoinRequest({.id = x.id, .metadata = metadata})).generation_id;
    x.Sync({});
    return Assigned(x.Synced());
  };
  x.join = 0;
  CHECK(join({0, 1, 2, 3}) == "reads 0 1");
  CHECK(x.generation == 1);
  CHECK(x.Heartbeat() == wire::kRebalanceInProgress);  // x must rejoin to confirm the revocation
  CHECK(a.Beat() == "reads");
  CHECK(join({0, 1}) == "reads 0 1");
  CHECK(x.generation == 2);
  CHECK(x.Heartbeat() == 0);
  CHECK(a.Beat() == "reads 2 3");
}

TEST_CASE("converting a classic group during a rebalance makes its members rejoin") {
  Desk desk(AtOnce());
  Member x(&desk);
  x.Settle();
  Member y(&desk);
  y.Join();
  CHECK_FALSE(y.HasJoined());
  NewMember a(&desk, "A");
  a.Join();
  CHECK(desk.Answer<wire::JoinGroupResponse>(y.join)->error_code == wire::kRebalanceInProgress);
  CHECK(x.Heartbeat() == wire::kRebalanceInProgress);
}

TEST_CASE("a classic group of Kafka Connect workers isn't converted to the consumer protocol") {
  Desk desk(AtOnce());
  Member worker(&desk, {.type = "connect"});
  worker.Join();
  CHECK(NewMember(&desk, "A").Join() == "error 69");
  CHECK(worker.Heartbeat() == 0);
}

TEST_CASE("a static consumer changes its protocol") {
  Desk desk(AtOnce());
  Member x(&desk, {.instance = "i1"});
  x.Join();
  x.Sync({{x.id, WriteAssignment(1, {{"t", {0, 1, 2, 3}}})}});
  NewMember a(&desk, "A", "i1");
  CHECK(a.Join() == "reads 0 1 2 3");
  CHECK(x.Heartbeat() == wire::kFencedInstanceId);
  // The member returns to the classic protocol.
  Member y(&desk, {.instance = "i1"});
  CHECK(JoinAndSync(&y) == "reads 0 1 2 3");
  CHECK(a.Beat() == "error 82");
}

TEST_CASE("a member may commit with an older epoch if it has owned the partition since that epoch") {
  Desk desk;
  NewMember a(&desk, "A");
  NewMember b(&desk, "B");
  a.Join();
  desk.Pass(absl::Seconds(1));
  b.Join();
  CHECK(a.Beat() == "reads 0 1");
  CHECK(a.Commit(2, 3) == 0);  // allowed until A confirms that it gave up partition 3
  CHECK(a.Beat() == "reads 0 1");
  CHECK(a.epoch == 3);
  CHECK(b.Beat() == "reads 2 3");
  CHECK(a.Commit(3, 0) == 0);
  CHECK(a.Commit(2, 0) == 0);
  CHECK(a.Commit(2, 3) == wire::kStaleMemberEpoch);
  CHECK(a.Commit(4, 0) == wire::kStaleMemberEpoch);
  CHECK(b.Commit(2, 3) == wire::kStaleMemberEpoch);
}

}  // namespace
}  // namespace quorate::groups
