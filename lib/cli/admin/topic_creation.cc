#include "cli/admin/topic_creation.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

absl::StatusOr<TopicResult> CreateOnce(const NewTopic& topic, AdminClient& admin) {
  absl::StatusOr<std::vector<TopicResult>> results = admin.CreateTopics({topic}, false);
  if (!results.ok()) return results.status();
  if (results->size() == 1) return std::move(results->front());
  return MakeError(Reason::kCorruption, Outcome::kUnknown, "The cluster's answer doesn't match the question");
}

bool IsAsAsked(const NewTopic& requested, const TopicDescription& there) {
  const auto count = static_cast<int32_t>(there.partitions.size());
  if (!requested.assignments.empty()) {
    return std::equal(
        requested.assignments.begin(), requested.assignments.end(), there.partitions.begin(), there.partitions.end(),
        [](const std::vector<NodeId>& replicas, const PartitionDescription& one) { return one.replicas == replicas; });
  }
  const bool has_configs = std::all_of(requested.configs.begin(), requested.configs.end(), [&](const auto& config) {
    const auto found = there.configs.find(config.first);
    return found == there.configs.end() || found->second == config.second;  // a default isn't shown
  });
  return has_configs && (requested.partitions < 0 || requested.partitions == count) &&
         (requested.replication_factor < 0 || requested.replication_factor == there.replication_factor);
}

}  // namespace

absl::StatusOr<TopicResult> CreateTopic(const NewTopic& topic, const ConnectionArgs& connection, AdminClient& admin,
                                        const Context& context) {
  const Instant deadline = context.clock->Now() + absl::Milliseconds(connection.timeout_ms);
  absl::StatusOr<TopicResult> first = CreateOnce(topic, admin);
  if (first.ok() || OutcomeOf(first.status()) != Outcome::kUnknown) return first;
  const int64_t left = absl::ToInt64Milliseconds(deadline - context.clock->Now());
  if (left <= 0) return first;
  ConnectionArgs rest = connection;
  rest.timeout_ms = left;
  rest.timeout_given = true;
  const absl::StatusOr<std::unique_ptr<AdminClient>> again = Connect(context, rest);
  if (!again.ok()) return first;
  absl::StatusOr<TopicResult> second = CreateOnce(topic, **again);
  if (!second.ok()) return first;  // the first attempt may have succeeded, so report its unknown outcome
  if (KafkaErrorOf(second->status) != kafka_errors::kTopicAlreadyExists) return second;
  const auto there = (*again)->DescribeTopics({{topic.name}});
  if (!there.ok() || there->size() != 1 || !there->front().status.ok() || !IsAsAsked(topic, there->front())) {
    return second;
  }
  Warn(context, absl::StrCat("the answer to the first try was lost (", first.status().message(),
                             "); the topic is there as it was asked for"));
  second->status = absl::OkStatus();
  second->topic_id = there->front().topic_id;
  second->partitions = static_cast<int32_t>(there->front().partitions.size());
  second->replication_factor = there->front().replication_factor;
  return second;
}

}  // namespace quorate::cli
