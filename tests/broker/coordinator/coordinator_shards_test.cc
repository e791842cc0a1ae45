// Uses a fake group coordinator to test how the broker handles requests to a coordinator.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "broker/coordinator/coordinators.h"
#include "broker/replicas_fixture.h"

namespace quorate::broker {
namespace {

constexpr int64_t kNothing = -1;
constexpr absl::Duration kJoinTime = absl::Seconds(3);

// A fake coordinator that keeps one number per group. It holds JoinGroup requests for kJoinTime, and then responds to
// all of them. OffsetCommit writes a record; Heartbeat doesn't.
class Numbers final : public groups::Coordinator {
 public:
  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) override {
    int64_t number = 0;
    if (!value.has_value()) {
      numbers_.erase(std::string(key));
    } else if (absl::SimpleAtoi(*value, &number)) {
      numbers_[std::string(key)] = number;
    } else {
      return absl::InvalidArgumentError("no number");
    }
    return absl::OkStatus();
  }
  void Start(groups::Now now, MetadataImagePtr image, groups::Effects* /*out*/) override {
    CHECK(now.wall_ms > 0);
    expiry_ = now.time + absl::Hours(7 * 24);
    CHECK(image->FindTopic(kGroupsTopic).has_value());
  }
  absl::Status ReplayPending(int64_t, absl::string_view, absl::string_view) override { return absl::OkStatus(); }
  void Handle(groups::Now now, const groups::Caller& /*caller*/, uint64_t token, groups::Request request,
              groups::Effects* out) override {
    std::visit(
        Overloaded{[&](const wire::OffsetCommitRequest& commit) {
                     const int64_t number = commit.topics.at(0).partitions.at(0).committed_offset;
                     numbers_[commit.group_id] = number;
                     out->append.push_back({commit.group_id, absl::StrCat(number)});
                     out->responses.push_back({token, groups::Refuse(commit, 8, wire::kNone), true});
                   },
                   [&](const wire::OffsetFetchRequest& fetch) {
                     wire::OffsetFetchResponse response;
                     const auto found = numbers_.find(fetch.group_id);
                     response.topics.push_back(
                         {"t", {{0, found == numbers_.end() ? kNothing : found->second, -1, "", wire::kNone}}});
                     out->responses.push_back({token, std::move(response), true});
                   },
                   [&](const wire::JoinGroupRequest&) {
                     if (joining_.empty()) join_end_ = now.time + kJoinTime;
                     joining_.push_back(token);
                   },
                   [&](const wire::HeartbeatRequest& beat) {
                     const wire::ErrorCode error =
                         beat.group_instance_id.has_value() ? wire::kFencedInstanceId : wire::kNone;
                     out->responses.push_back({token, groups::Refuse(beat, 3, error), false});
                   },
                   [&](const auto& other) {
                     out->responses.push_back({token, groups::Refuse(groups::Request(other), 0, wire::kNone), false});
                   }},
        request);
  }
  void OnTime(groups::Now now, groups::Effects* out) override {
    if (now.time < join_end_) return;
    join_end_ = Instant::Infinite();
    for (const uint64_t token : std::exchange(joining_, {})) {
      wire::JoinGroupResponse response;
      response.generation_id = 1;
      out->responses.push_back({token, response, false});
    }
  }
  [[nodiscard]] Instant next_deadline() const override { return std::min(join_end_, expiry_); }
  void OnMetadata(groups::Now, MetadataImagePtr image, groups::Effects* out) override {
    out->append.push_back({"topics", absl::StrCat(image->topic_count())});
  }

 private:
  std::map<std::string, int64_t> numbers_;
  std::vector<uint64_t> joining_;
  Instant join_end_ = Instant::Infinite();
  Instant expiry_ = Instant::Infinite();  // a deadline that no test reaches
};

struct Groups {
  OneBroker one{{}, [] { return std::make_unique<Numbers>(); }};
  journal::Machine& machine = one.machine;

  // Creates __consumer_offsets with replicas on the given brokers. A follower fetches only when the test calls
  // FollowerHas.
  void Create(ReplicaList on = {NodeId(1)}) { topic = one.CreateTopic(std::string(kGroupsTopic), 1, on); }
  void Change(int leader, ReplicaList isr) {
    metadata::PartitionChangeRecord change;
    change.id = {topic, 0};
    change.isr = isr;
    if (std::exchange(last_leader, leader) != leader) {
      change.leader = NodeId(leader);
      ++epoch;
    }
    one.Apply({change});
  }
  // Sends a fetch from broker 2, which tells the leader that this follower has everything below `end`.
  void FollowerHas(int64_t end) {
    wire::FetchRequest request = OneBroker::From(std::string(kGroupsTopic), end);
    request.replica_id = 2;
    request.max_wait_ms = 0;
    request.topics[0].partitions[0].current_leader_epoch = epoch;
    one.FetchNow(std::move(request));
  }

  template <typename Response, typename Request>
  Later<Response> AskGroups(Request request) {
    auto later = std::make_shared<std::optional<Response>>();
    one.replicas->groups()->Handle(0, {7, "client", "/127.0.0.1"}, std::move(request),
                                   [later](groups::Response response) {
                                     CHECK_FALSE(later->has_value());
                                     *later = std::get<Response>(std::move(response));
                                   });
    return later;
  }
  Later<wire::OffsetCommitResponse> Commit(int64_t number) {
    wire::OffsetCommitRequest request;
    request.group_id = "g";
    request.topics.push_back({"t", Uuid(), {{0, number, -1, ""}}});
    return AskGroups<wire::OffsetCommitResponse>(std::move(request));
  }
  static int16_t ErrorOf(const Later<wire::OffsetCommitResponse>& commit) {
    REQUIRE(commit->has_value());
    return (*commit)->topics.at(0).partitions.at(0).error_code;
  }
  int64_t Fetched() {
    wire::OffsetFetchRequest request;
    request.group_id = "g";
    const auto answer = AskGroups<wire::OffsetFetchResponse>(std::move(request));
    machine.Run();
    REQUIRE(answer->has_value());
    CHECK((*answer)->error_code == 0);
    return (*answer)->topics.at(0).partitions.at(0).committed_offset;
  }
  int16_t Beat() {
    const auto answer = AskGroups<wire::HeartbeatResponse>(wire::HeartbeatRequest());
    machine.Run();
    return answer->value().error_code;
  }

  TopicId topic;
  int last_leader = 1;
  int32_t epoch = 0;
};

TEST_CASE("a group can still commit offsets when the disk is too full for Produce") {
  Groups groups;
  groups.one.Stop();
  groups.machine.options.reserve_bytes = 64u << 20;
  groups.one.Start();
  groups.Create();
  groups.one.CreateTopic("t");
  REQUIRE(groups.one.SendNow("t", Sent().Build()).error_code == 0);
  const auto commit_with = [&](uint64_t free_bytes) {
    groups.machine.files.SetQuotaBytes(groups.machine.files.TotalBytes() + free_bytes);
    groups.machine.RunFor(absl::Seconds(2));
    const auto commit = groups.Commit(5);
    groups.machine.Run();
    return Groups::ErrorOf(commit);
  };
  CHECK(commit_with(48u << 20) == 0);
  CHECK(groups.one.SendNow("t", Sent().Build()).error_code == wire::kKafkaStorageError);
  CHECK(commit_with(24u << 20) == 0);
  CHECK(commit_with(4u << 20) != 0);  // the remaining space is reserved for the metadata log
  CHECK(commit_with(48u << 20) == 0);
}

TEST_CASE("while loading, a coordinator skips a damaged batch only if the partition has a single replica") {
  const bool is_sole = GENERATE(true, false);
  Groups groups;
  groups.Create(is_sole ? ReplicaList{NodeId(1)} : ReplicaList{NodeId(1), NodeId(2)});
  if (!is_sole) groups.Change(1, {NodeId(1)});
  for (const int64_t number : {1111, 2222, 3333}) {
    const auto commit = groups.Commit(number);
    groups.machine.Run();
    REQUIRE(Groups::ErrorOf(commit) == 0);
  }
  groups.machine.Settle();
  groups.one.Stop();
  const std::string path = "/data/__consumer_offsets-0/00000000000000000000.log";
  const bool is_last = GENERATE(false, true);
  groups.machine.files.FlipBit(path, 8 * groups.machine.files.Contents(path).find(is_last ? "3333" : "2222"));
  groups.one.Start();
  if (!is_sole) {
    groups.Change(2, {NodeId(2)});
    groups.Change(1, {NodeId(1)});
  }
  if (is_sole) CHECK(groups.Fetched() == (is_last ? 2222 : 3333));
  const auto commit = groups.Commit(4444);
  groups.machine.RunFor(absl::Seconds(2));
  CHECK(Groups::ErrorOf(commit) == (is_sole ? wire::kNone : wire::kCoordinatorNotAvailable));
}

TEST_CASE("max.message.bytes of the offsets topic limits what a group stores") {
  Xoshiro random(3);
  groups::Options options;
  options.metadata_bytes_max = 30'000;
  OneBroker one({}, [&] { return groups::Coordinator::Make(options, &random); });
  one.CreateTopic(std::string(kGroupsTopic));
  one.CreateTopic("t", 100);
  const auto commit_two_megabytes = [&] {
    wire::OffsetCommitRequest request;
    request.group_id = "g";
    request.topics.push_back({"t", Uuid(), {}});
    for (int32_t i = 0; i < 100; ++i) request.topics[0].partitions.push_back({i, 1, -1, std::string(20'000, 'm')});
    std::optional<groups::Response> response;
    one.replicas->groups()->Handle(0, {7, "client", "/127.0.0.1"}, std::move(request),
                                   [&](groups::Response given) { response = std::move(given); });
    one.machine.Run();
    return std::get<wire::OffsetCommitResponse>(response.value()).topics.at(0).partitions.at(0).error_code;
  };
  CHECK(commit_two_megabytes() == wire::kInvalidCommitOffsetSize);
  one.settings[std::string(kGroupsTopic)].max_message_bytes = 3 << 20;
  one.replicas->OnSettingsChanged();
  one.machine.Run();
  CHECK(commit_two_megabytes() == 0);
}

TEST_CASE("an offset commit is on disk before the response, and survives a power loss", "[groups]") {
  Groups broker;
  CHECK(broker.one.replicas->groups()->Led().empty());
  CHECK(broker.Beat() == wire::kCoordinatorNotAvailable);
  broker.Create();
  CHECK(broker.one.replicas->groups()->Led() == std::vector<int32_t>{0});
  CHECK(broker.Fetched() == kNothing);
  const auto first = broker.Commit(7);
  const auto second = broker.Commit(8);
  CHECK_FALSE(first->has_value());
  broker.machine.Run();
  CHECK(Groups::ErrorOf(first) == 0);
  CHECK(Groups::ErrorOf(second) == 0);
  CHECK(broker.Fetched() == 8);

  const auto lost = broker.Commit(9);
  broker.one.Crash();
  CHECK(Groups::ErrorOf(lost) == wire::kNotCoordinator);
  broker.one.Start();
  CHECK(broker.Fetched() == 8);
}

TEST_CASE("joining members wait for each other, and are notified when the coordinator moves", "[groups]") {
  Groups broker;
  broker.Create({NodeId(1), NodeId(2)});
  broker.machine.Run();
  const auto joined = broker.AskGroups<wire::JoinGroupResponse>(wire::JoinGroupRequest());
  CHECK(broker.Beat() == 0);
  CHECK_FALSE(joined->has_value());
  broker.machine.RunFor(kJoinTime);
  CHECK(joined->value().generation_id == 1);

  const auto waits = broker.AskGroups<wire::JoinGroupResponse>(wire::JoinGroupRequest());
  const auto uncommitted = broker.Commit(5);
  broker.machine.Run();
  CHECK_FALSE(waits->has_value());
  CHECK_FALSE(uncommitted->has_value());
  broker.Change(2, {NodeId(1), NodeId(2)});
  broker.machine.Run();
  CHECK(waits->value().error_code == wire::kNotCoordinator);
  CHECK(Groups::ErrorOf(uncommitted) == wire::kNotCoordinator);
  CHECK(broker.Beat() == wire::kNotCoordinator);
  CHECK(broker.one.replicas->groups()->Led().empty());

  const auto other = broker.AskGroups<wire::JoinGroupResponse>(wire::JoinGroupRequest());
  CHECK(other->value().error_code == wire::kNotCoordinator);
  broker.one.Apply({metadata::RemoveTopicRecord{broker.topic}});
  CHECK(broker.Beat() == wire::kCoordinatorNotAvailable);
}

TEST_CASE("a coordinator delays its response until the commit is replicated or a timeout passes", "[groups]") {
  Groups broker;
  broker.Create({NodeId(1), NodeId(2)});
  const auto commit = broker.Commit(1);
  broker.machine.Run();
  CHECK_FALSE(commit->has_value());
  broker.FollowerHas(1);
  broker.machine.Run();
  CHECK(Groups::ErrorOf(commit) == 0);

  // An OffsetFetch must not reveal an unreplicated commit, so it waits along with the commit. A heartbeat gets its
  // response at once.
  const auto slow = broker.Commit(2);
  const auto read = broker.AskGroups<wire::OffsetFetchResponse>([] {
    wire::OffsetFetchRequest request;
    request.group_id = "g";
    return request;
  }());
  CHECK(broker.Beat() == 0);
  broker.machine.RunFor(absl::Seconds(4));
  CHECK_FALSE(slow->has_value());
  CHECK_FALSE(read->has_value());
  broker.machine.RunFor(absl::Seconds(2));
  CHECK(Groups::ErrorOf(slow) == wire::kCoordinatorNotAvailable);
  CHECK(read->value().error_code == wire::kCoordinatorNotAvailable);
  // The commit that timed out is in the log, so it takes effect once it is replicated.
  broker.FollowerHas(2);
  CHECK(broker.Fetched() == 2);
}

TEST_CASE("with too few in-sync replicas, commits fail at once but heartbeats succeed", "[groups]") {
  Groups broker;
  broker.one.settings[std::string(kGroupsTopic)].min_insync_replicas = 2;
  broker.Create({NodeId(1), NodeId(2)});
  CHECK(broker.Beat() == 0);
  broker.Change(1, {NodeId(1)});
  broker.machine.Run();
  CHECK(Groups::ErrorOf(broker.Commit(1)) == wire::kCoordinatorNotAvailable);
  CHECK(broker.Beat() == 0);
  broker.Change(1, {NodeId(1), NodeId(2)});
  broker.machine.Run();
  const auto commit = broker.Commit(1);
  broker.machine.Run();
  broker.FollowerHas(1);
  CHECK(Groups::ErrorOf(commit) == 0);
}

TEST_CASE("commits succeed while a reassignment raises the replication factor to min.insync.replicas", "[groups]") {
  Groups broker;
  broker.one.settings[std::string(kGroupsTopic)].min_insync_replicas = 2;
  broker.Create({NodeId(1)});
  CHECK(broker.Beat() == 0);
  metadata::PartitionChangeRecord change;
  change.id = {broker.topic, 0};
  change.replicas = ReplicaList{NodeId(1), NodeId(2)};
  change.adding_replicas = ReplicaList{NodeId(2)};
  broker.one.Apply({change});
  broker.machine.Run();
  const auto commit = broker.Commit(1);
  broker.machine.Run();
  CHECK(Groups::ErrorOf(commit) == 0);
}

TEST_CASE("a new coordinator exposes no uncommitted state, and tells clients to retry", "[groups]") {
  Groups broker;
  broker.Create({NodeId(1), NodeId(2)});
  broker.Commit(3);
  broker.machine.Run();
  broker.Change(2, {NodeId(1), NodeId(2)});
  broker.machine.Run();
  broker.Change(1, {NodeId(1), NodeId(2)});
  broker.machine.Run();
  const auto early = broker.Commit(4);
  const auto sync = broker.AskGroups<wire::SyncGroupResponse>(wire::SyncGroupRequest());
  const auto beat = broker.AskGroups<wire::HeartbeatResponse>(wire::HeartbeatRequest());
  broker.machine.Run();
  CHECK_FALSE(early->has_value());
  broker.machine.RunFor(absl::Seconds(1));
  CHECK(Groups::ErrorOf(early) == wire::kCoordinatorLoadInProgress);
  CHECK(sync->value().error_code == wire::kRebalanceInProgress);
  CHECK(beat->value().error_code == 0);

  const auto patient = broker.Commit(5);
  broker.FollowerHas(1);
  CHECK_FALSE(patient->has_value());
  broker.FollowerHas(2);
  CHECK(Groups::ErrorOf(patient) == 0);
}

TEST_CASE("a coordinator discards the changes that it couldn't append", "[groups]") {
  Groups broker;
  broker.machine.options.reserve_bytes = 1u << 20;
  broker.one.Stop();
  broker.machine.options.create = false;
  broker.one.Start();
  broker.Create();
  const auto commit = broker.Commit(1);
  broker.machine.Run();
  CHECK(Groups::ErrorOf(commit) == 0);
  broker.machine.files.SetQuotaBytes(broker.machine.files.TotalBytes() + (200u << 10));  // too full even for a commit
  broker.machine.RunFor(absl::Seconds(1));
  const auto waits = broker.AskGroups<wire::JoinGroupResponse>(wire::JoinGroupRequest());
  const auto refused = broker.Commit(2);
  broker.machine.Run();
  CHECK(Groups::ErrorOf(refused) == wire::kCoordinatorNotAvailable);
  CHECK(waits->value().error_code == wire::kCoordinatorNotAvailable);
  CHECK(broker.Beat() == wire::kCoordinatorNotAvailable);  // the coordinator hasn't reloaded its log yet
  broker.machine.files.SetQuotaBytes(UINT64_MAX);
  broker.machine.RunFor(absl::Seconds(1));
  CHECK(broker.Fetched() == 1);
}

TEST_CASE("a coordinator learns of new topics, and fails all pending requests when it stops", "[groups]") {
  Groups broker;
  broker.Create();
  CHECK(broker.Beat() == 0);
  broker.one.CreateTopic("orders");
  broker.machine.Run();
  // At each metadata change, the fake coordinator writes the number of topics: here __consumer_offsets and "orders".
  CHECK(Values(broker.one.ReadNow(std::string(kGroupsTopic), 0).records) == std::vector<std::string>{"2"});
  const auto waits = broker.AskGroups<wire::JoinGroupResponse>(wire::JoinGroupRequest());
  const auto late = broker.Commit(1);
  GroupCoordinators* const coordinators = broker.one.replicas->groups();
  broker.one.replicas->Stop([] {});
  CHECK(waits->value().error_code == wire::kNotCoordinator);
  CHECK(Groups::ErrorOf(late) == wire::kNotCoordinator);
  CHECK(coordinators->Led().empty());
  CHECK(broker.Beat() == wire::kNotCoordinator);
}

TEST_CASE("A coordinator that may have lost leadership doesn't fence a static member", "[coordinator_shards]") {
  Groups groups;
  groups.Create({NodeId(1), NodeId(2)});
  groups.one.has_quorum = GENERATE(true, false);
  wire::HeartbeatRequest request;
  request.group_id = "g";
  request.group_instance_id = "instance";
  const auto response = groups.AskGroups<wire::HeartbeatResponse>(request);
  groups.machine.Run();
  CHECK(response->value().error_code == (groups.one.has_quorum ? wire::kFencedInstanceId : wire::kNotCoordinator));
}

TEST_CASE("a coordinator's short deadlines leave no distant timers behind") {
  Groups groups;
  groups.Create();
  const auto timers_after_joins = [&] {
    for (int i = 0; i < 20; ++i) {
      const auto joined = groups.AskGroups<wire::JoinGroupResponse>(wire::JoinGroupRequest());
      groups.machine.RunFor(2 * kJoinTime);
      REQUIRE(joined->value().generation_id == 1);
    }
    return groups.machine.executor.pending();
  };
  const size_t before = timers_after_joins();
  CHECK(timers_after_joins() < before + 5);
}

}  // namespace
}  // namespace quorate::broker
