// What monitoring costs three brokers that have many topics and no records.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/health/monitor/node_health.h"
#include "cluster/health/routes.h"
#include "cluster/server/rpc_replica_channel.h"
#include "instance_trio.h"
#include "node/member_start.h"
#include "wire/messages/log_offsets.h"
#include "work.h"

namespace quorate::bench {
namespace {

constexpr int kProbedTopics = 2000;
constexpr int32_t kPartitionsPerRequest = 100;
constexpr int kListedTopics = 11;  // a request for each

std::string UnusedTopicName(int topic) { return absl::StrCat("topic-", topic); }

// The first instance leads all partitions, and the others follow.
absl::Status StartBrokers(InstanceTrio& trio, int topics, int32_t partitions) {
  const auto add_kafka = [](ClusterMemberOptions& options) {
    options.kafka = KafkaBroker(absl::StrCat("node-", options.id.value(), ":9092"));
  };
  if (absl::Status started = trio.Start(add_kafka); !started.ok()) return started;
  const std::vector<NodeId> replicas = {NodeId(1), NodeId(2), NodeId(3)};
  std::vector<NewTopic> wanted(static_cast<size_t>(topics));
  for (int topic = 0; auto& one : wanted) {
    one.name = UnusedTopicName(topic++);
    one.assignments.assign(static_cast<size_t>(partitions), replicas);
  }
  std::optional<absl::StatusOr<std::vector<TopicResult>>> created;
  trio.member(0).node()->CreateTopics(std::move(wanted), /*validate_only=*/false, absl::Seconds(30),
                                      [&created](auto results) { created = std::move(results); });
  if (absl::Status ended = trio.Await("CreateTopics", [&] { return created.has_value(); }); !ended.ok()) return ended;
  if (!created->ok()) return created->status();
  for (const TopicResult& result : **created) {
    if (!result.status.ok()) return result.status;
  }
  trio.RunFor(absl::Seconds(1));  // until all brokers have taken the topics in
  return absl::OkStatus();
}

// The requests take the topics in turn, and the guard ends before the second turn. So it counts only partitions that
// nobody has asked for before, and would count their opening on all three brokers.
class ListOffsetsWork final : public Work {
 public:
  static absl::StatusOr<std::unique_ptr<Work>> Make() {
    auto work = std::make_unique<ListOffsetsWork>();
    if (absl::Status started = StartBrokers(work->trio_, kListedTopics, kPartitionsPerRequest); !started.ok())
      return started;
    Node* const leader = work->trio_.member(0).node();
    work->channel_.emplace(work->client_.get(), leader->status().cluster_id, "", [leader] { return leader->image(); });
    return std::unique_ptr<Work>(std::move(work));
  }

  absl::Status Run(int64_t operations) override {
    for (int64_t done = 0; done < operations; done += kPartitionsPerRequest) {
      if (absl::Status listed = ListNextTopic(); !listed.ok()) return listed;
    }
    return absl::OkStatus();
  }

  [[nodiscard]] int64_t wake_ups() const override { return trio_.wake_ups(); }

 private:
  absl::Status ListNextTopic() {
    const auto request = std::make_shared<wire::ListOffsetsRequest>();
    request->replica_id = -1;  // a client
    auto& topic = request->topics.emplace_back();
    topic.name = UnusedTopicName(std::exchange(next_topic_, (next_topic_ + 1) % kListedTopics));
    for (int32_t partition = 0; partition < kPartitionsPerRequest; ++partition)
      topic.partitions.push_back({.partition_index = partition, .timestamp = wire::kLatestTimestamp});
    std::optional<absl::StatusOr<broker::Received<wire::ListOffsetsResponse>>> answer;
    channel_->ListOffsets(NodeId(1), request, absl::Seconds(30), [&answer](auto got) { answer = std::move(got); });
    if (absl::Status ended = trio_.Await("ListOffsets", [&] { return answer.has_value(); }); !ended.ok()) return ended;
    if (!answer->ok()) return answer->status();
    int32_t empty = 0;
    for (const auto& listed : (*answer)->response->topics) {
      for (const auto& partition : listed.partitions)
        empty += partition.error_code == wire::kNone && partition.offset == 0;
    }
    if (empty == kPartitionsPerRequest) return absl::OkStatus();
    return absl::InternalError(absl::StrCat("only ", empty, " partitions of ", topic.name, " end at offset 0"));
  }

  InstanceTrio trio_;
  const std::unique_ptr<RpcClient> client_ = trio_.network().MakeRpcClient();
  std::optional<kafka::RpcReplicaChannel> channel_;
  int next_topic_ = 0;
};

// A node without sockets has no HTTP listener and no periodic check, so these works make the calls of those two.
class HealthWork final : public Work {
 public:
  enum class Call { kProbe, kRound };

  explicit HealthWork(Call call) : call_(call) {}

  static absl::StatusOr<std::unique_ptr<Work>> Make(Call call) {
    auto work = std::make_unique<HealthWork>(call);
    if (absl::Status started = StartBrokers(work->trio_, kProbedTopics, 1); !started.ok()) return started;
    return std::unique_ptr<Work>(std::move(work));
  }

  absl::Status Run(int64_t operations) override {
    for (int64_t i = 0; i < operations; ++i) {
      if (absl::Status healthy = call_ == Call::kProbe ? Probe() : Round(); !healthy.ok()) return healthy;
    }
    return absl::OkStatus();
  }

  [[nodiscard]] int64_t wake_ups() const override { return trio_.wake_ups(); }

 private:
  absl::Status Probe() {
    const node::NodeHealth& health = node::HealthOfMember(trio_.member(0));
    if (absl::Status ready = health.Readiness(); !ready.ok()) return ready;
    const RollResult missing = health.CallRoll(http::SyncScope::kNode, absl::Seconds(2));
    return trio_.Await("the broker to be in sync", [&missing] { return missing().empty(); });
  }

  // An idle controller goes on writing records. Each makes a new image, which must not cause a scan of the topics.
  absl::Status Round() {
    trio_.RunFor(NodeOptions().metadata_idle_interval);
    for (int instance = 0; instance < InstanceTrio::kInstances; ++instance) {
      const std::vector<HealthProblem> problems = trio_.member(instance).Problems();
      if (!problems.empty()) return absl::InternalError(problems.front().message);
    }
    return absl::OkStatus();
  }

  const Call call_;
  InstanceTrio trio_;
};

}  // namespace

void AddMonitoringWorks(std::vector<WorkSpec>& works) {
  works.push_back({"list_offsets", "ListOffsets, for one of 100 partitions that have never been used",
                   int64_t{kListedTopics - 1} * kPartitionsPerRequest, kPartitionsPerRequest,
                   [](const std::string&) { return ListOffsetsWork::Make(); }});
  works.push_back({"health_probe", "the checks of /health/ready and /health/in-sync?scope=node, with 2,000 topics", 20,
                   1, [](const std::string&) { return HealthWork::Make(HealthWork::Call::kProbe); }});
  works.push_back({"health_round", "three such brokers idle until the next metadata record, and list their problems",
                   20, 1, [](const std::string&) { return HealthWork::Make(HealthWork::Call::kRound); }});
}

}  // namespace quorate::bench
