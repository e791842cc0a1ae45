#include "node/coordinator_call.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "broker/coordinator/group_coordinators.h"
#include "broker/replication/consumer_channel.h"
#include "kafka/handlers/coordinator_key.h"
#include "node/record_errors.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

constexpr int16_t kVersion = 10;
constexpr absl::Duration kBackoff = absl::Milliseconds(10);
constexpr absl::Duration kCoordinatorTryMax = absl::Seconds(10);

// Whether a retry, perhaps at another broker, may succeed. For a group, an unknown topic is a final error.
bool IsForNow(wire::ErrorCode error) {
  const RetryCondition condition = RetryConditionOfKafkaError(error);
  return condition != RetryCondition::kNone && condition != RetryCondition::kFreshMetadata;
}

}  // namespace

wire::ErrorCode ErrorIn(const groups::Response& response) {
  const auto first = [](const auto& topics) -> wire::ErrorCode {
    for (const auto& topic : topics) {
      for (const auto& partition : topic.partitions) {
        if (partition.error_code != wire::kNone) return partition.error_code;
      }
    }
    return wire::kNone;
  };
  if (const auto* commit = std::get_if<wire::OffsetCommitResponse>(&response)) return first(commit->topics);
  const auto& fetch = std::get<wire::OffsetFetchResponse>(response);
  for (const auto& group : fetch.groups) {
    if (group.error_code != wire::kNone) return group.error_code;
    if (const wire::ErrorCode error = first(group.topics); error != wire::kNone) return error;
  }
  return fetch.error_code;
}

void CoordinatorCall::Begin(std::shared_ptr<RecordAccess> access, groups::Request request, Instant deadline,
                            Done done) {
  std::make_shared<CoordinatorCall>(std::move(access), std::move(request), deadline, std::move(done))->Look();
}

void CoordinatorCall::Look() {
  const bool alive = access_->Enter([this](const RecordAccess::Parts& node) {
    const MetadataImagePtr image = node.image();
    const std::optional<TopicInfo> topic = image->FindTopic(broker::kGroupsTopic);
    if (node.replicas == nullptr || node.replicas->groups() == nullptr || image->broker_count() == 0) {
      return LookLater(
          RecordError(wire::kCoordinatorNotAvailable, Outcome::kNotApplied, "this broker isn't in service yet"));
    }
    if (!topic.has_value()) {
      // Retry whatever the outcome: another broker may have been faster, or this one may soon learn of the topic.
      return node.create_groups_topic([self = shared_from_this()] {
        self->LookLater(RecordError(wire::kCoordinatorNotAvailable, Outcome::kNotApplied,
                                    absl::StrCat(broker::kGroupsTopic, " couldn't be created")));
      });
    }
    const int32_t partition = kafka::CoordinatorPartition(groups::GroupOf(request_), topic->partition_count);
    const std::optional<PartitionInfo> info = image->FindPartition(topic->id, partition);
    if (!info.has_value() || info->leader == kNoNode) {
      return LookLater(RecordError(wire::kCoordinatorNotAvailable, Outcome::kNotApplied,
                                   "the group has no coordinator at the moment"));
    }
    Ask(node, partition, info->leader);
  });
  if (!alive) std::move(done_)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node was shut down"));
}

void CoordinatorCall::LookLater(absl::Status why) {
  access_->Enter([&](const RecordAccess::Parts& node) {
    const Instant now = node.clock->Now();
    if (now >= deadline_) return std::move(done_)(std::move(why));
    node.worker->PostAt(std::min(now + kBackoff, deadline_), [self = shared_from_this()] { self->Look(); });
  });
}

void CoordinatorCall::Ask(const RecordAccess::Parts& node, int32_t partition, NodeId coordinator) {
  if (coordinator == node.self) {
    return node.replicas->groups()->Handle(
        partition, {kVersion, "", "/in-process"}, request_,
        [self = shared_from_this()](groups::Response response) { self->OnAnswer(std::move(response)); });
  }
  const absl::Duration timeout = std::clamp(deadline_ - node.clock->Now(), kBackoff, kCoordinatorTryMax);
  const auto take = [self = shared_from_this()](const auto& reply) {
    reply.ok() ? self->OnAnswer(*reply->response) : self->LookLater(reply.status());
  };
  const std::shared_ptr<const CoordinatorCall> self = shared_from_this();  // owns the request
  if (const auto* commit = std::get_if<wire::OffsetCommitRequest>(&request_)) {
    return node.consumers->Commit(coordinator, {self, commit}, timeout, take);
  }
  node.consumers->Committed(coordinator, {self, &std::get<wire::OffsetFetchRequest>(request_)}, timeout, take);
}

// Whether this node knows all topics of the commit. Then a coordinator that doesn't will soon learn of them.
bool CoordinatorCall::KnowsTopics() const {
  const auto* commit = std::get_if<wire::OffsetCommitRequest>(&request_);
  bool all = commit != nullptr;
  access_->Enter([&](const RecordAccess::Parts& node) {
    const MetadataImagePtr image = node.image();
    for (size_t i = 0; all && i < commit->topics.size(); ++i) {
      all = image->FindTopic(TopicId(commit->topics[i].topic_id)).has_value();
    }
  });
  return all;
}

void CoordinatorCall::OnAnswer(groups::Response response) {
  const wire::ErrorCode error = ErrorIn(response);
  const bool is_behind = error == wire::kUnknownTopicId && KnowsTopics();
  if (!IsForNow(error) && !is_behind) return std::move(done_)(std::move(response));
  LookLater(RecordError(error, Outcome::kUnknown, "the group's coordinator isn't ready"));
}

}  // namespace quorate::node
