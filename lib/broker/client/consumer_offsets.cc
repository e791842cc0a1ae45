#include "broker/client/consumer_offsets.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "cluster/client/errors.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

constexpr absl::Duration kCoordinatorRetryInterval = absl::Milliseconds(10);
constexpr absl::Duration kCoordinatorAttemptMax = absl::Seconds(10);
// A call may take this much longer than commit_timeout, so that its last attempt has time to finish.
constexpr absl::Duration kLastAttemptMax = absl::Seconds(15);

template <typename Topics>
wire::ErrorCode FirstPartitionError(const Topics& topics) {
  for (const auto& topic : topics) {
    for (const auto& partition : topic.partitions) {
      if (partition.error_code != wire::kNone) return partition.error_code;
    }
  }
  return wire::kNone;
}

wire::ErrorCode FirstError(const wire::OffsetCommitResponse& response) { return FirstPartitionError(response.topics); }

wire::ErrorCode FirstError(const wire::OffsetFetchResponse& response) {
  for (const auto& group : response.groups) {
    if (group.error_code != wire::kNone) return group.error_code;
    if (const wire::ErrorCode error = FirstPartitionError(group.topics); error != wire::kNone) return error;
  }
  return response.error_code;
}

// Whether this node's metadata has every topic in the commit request. If it does, an UNKNOWN_TOPIC_ID error from the
// coordinator only means that the coordinator's metadata is out of date.
bool KnowsTopics(LocalNode& node, const wire::OffsetCommitRequest& request) {
  const std::optional<NodeView> view = node.View();
  return view.has_value() && std::all_of(request.topics.begin(), request.topics.end(), [&](const auto& topic) {
           return view->image->FindTopic(TopicId(topic.topic_id)).has_value();
         });
}
bool KnowsTopics(LocalNode&, const wire::OffsetFetchRequest&) { return false; }

// One request to the group's coordinator, with its retries. `done` runs once, unless the node stops first.
template <typename Request, typename Response>
class CoordinatorCall : public std::enable_shared_from_this<CoordinatorCall<Request, Response>> {
 public:
  CoordinatorCall(std::shared_ptr<LocalNode> node, Request request, Instant deadline, LocalNode::Done<Response> done)
      : node_(std::move(node)), request_(std::move(request)), deadline_(deadline), done_(std::move(done)) {}

  void Attempt() {
    const std::optional<Instant> now = node_->Now();
    if (!now.has_value()) return std::move(done_)(NodeStopped());
    const auto self = this->shared_from_this();
    node_->ToCoordinator(std::shared_ptr<const Request>(self, &request_),
                         std::clamp(deadline_ - *now, kCoordinatorRetryInterval, kCoordinatorAttemptMax),
                         LocalNode::Done<Response>([self](absl::StatusOr<Response> response) {
                           response.ok() ? self->OnResponse(*std::move(response)) : self->RetryLater(response.status());
                         }));
  }

 private:
  void OnResponse(Response response) {
    const wire::ErrorCode error = FirstError(response);
    const RetryCondition condition = RetryConditionOfKafkaError(error);
    // If the coordinator doesn't know a topic, retry only if that topic exists in this node's metadata.
    const bool is_transient = condition != RetryCondition::kNone && condition != RetryCondition::kFreshMetadata;
    if (!is_transient && !(error == wire::kUnknownTopicId && KnowsTopics(*node_, request_))) {
      return std::move(done_)(std::move(response));
    }
    RetryLater(RecordError(error, Outcome::kUnknown, "the group's coordinator isn't ready"));
  }

  void RetryLater(const absl::Status& cause) {
    const std::optional<Instant> now = node_->Now();
    if (!now.has_value()) return;
    if (OutcomeOf(cause) == Outcome::kUnknown) outcome_ = Outcome::kUnknown;
    if (*now >= deadline_) return std::move(done_)(WithOutcome(cause, outcome_));
    node_->PostAt(std::min(*now + kCoordinatorRetryInterval, deadline_),
                  [self = this->shared_from_this()] { self->Attempt(); });
  }

  const std::shared_ptr<LocalNode> node_;
  const Request request_;
  const Instant deadline_;
  LocalNode::Done<Response> done_;
  Outcome outcome_ = Outcome::kNotApplied;  // kUnknown once any attempt may have applied
};

// Maps each topic to the indexes at which its partitions appear in a list. For example, the list [a-7, b-5, a-9] gives
// {a: [0, 2], b: [1]}.
using IndexesByTopic = std::map<std::string, std::vector<size_t>>;

IndexesByTopic IndexByTopic(const std::vector<TopicPartition>& partitions) {
  IndexesByTopic indexes;
  for (size_t i = 0; i < partitions.size(); ++i) indexes[partitions[i].topic].push_back(i);
  return indexes;
}

std::vector<TopicPartition> PartitionsOf(const EpochPositions& positions) {
  std::vector<TopicPartition> partitions;
  for (const EpochPosition& position : positions) partitions.push_back(position.partition);
  return partitions;
}

// Returns the topic's id, which newer API versions send instead of the name. Returns zero for an unknown topic.
Uuid TopicIdOf(const MetadataImage& image, const std::string& topic) {
  const std::optional<TopicInfo> info = image.FindTopic(topic);
  return info.has_value() ? info->id.value() : Uuid();
}

absl::Status GroupError(const std::string& group, wire::ErrorCode error) {
  if (error == wire::kNone) return absl::OkStatus();
  return RecordError(
      error, Outcome::kUnknown,
      absl::StrCat("the coordinator of the group ", group,
                   error == wire::kUnknownMemberId ? " refuses the commit: only the group's members may commit"
                                                   : " refuses the request"));
}

// Extracts the committed offsets from the response, which lists the topics and partitions in request order. The
// partitions of a deleted topic (UNKNOWN_TOPIC_ID) get kNoOffset.
absl::StatusOr<EpochPositions> PositionsOf(const std::string& group, const std::vector<TopicPartition>& partitions,
                                           const absl::StatusOr<wire::OffsetFetchResponse>& response) {
  if (!response.ok()) return response.status();
  if (response->groups.size() != 1) return MismatchedResponse();
  if (response->groups[0].error_code != wire::kNone) return GroupError(group, response->groups[0].error_code);
  EpochPositions positions;
  for (const TopicPartition& partition : partitions) positions.push_back({partition, kNoOffset});
  const std::vector<wire::OffsetFetchResponse::Topics>& topics = response->groups[0].topics;
  size_t at = 0;
  for (const auto& [name, indexes] : IndexByTopic(partitions)) {
    if (at >= topics.size() || topics[at].partitions.size() != indexes.size()) return MismatchedResponse();
    for (size_t i = 0; i < indexes.size(); ++i) {
      const wire::OffsetFetchResponse::Partitions& found = topics[at].partitions[i];
      if (found.error_code != wire::kNone && found.error_code != wire::kUnknownTopicId) {
        return GroupError(group, found.error_code);
      }
      if (found.committed_offset < 0) continue;
      positions[indexes[i]].offset = Offset(found.committed_offset);
      positions[indexes[i]].epoch = Epoch(found.committed_leader_epoch);
    }
    ++at;
  }
  return positions;
}

}  // namespace

absl::Status ConsumerOffsets::CheckArguments(const std::vector<TopicPartition>& partitions) const {
  absl::string_view wrong;
  if (options_.group_id.empty()) wrong = "committed offsets need a group: set ConsumerOptions::group_id";
  if (partitions.empty()) wrong = "the list of partitions must not be empty";
  for (const TopicPartition& partition : partitions) {
    if (partition.topic.empty() || partition.partition < 0) wrong = "a topic name is empty or a partition is negative";
  }
  return wrong.empty() ? absl::OkStatus() : MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, wrong);
}

void ConsumerOffsets::Commit(const EpochPositions& positions, const Membership& member, const TopicIds& topics,
                             Consumer::CommitDone done) {
  const auto report = [done = std::make_shared<Consumer::CommitDone>(std::move(done))](absl::Status status) {
    if (*done) std::exchange(*done, nullptr)(std::move(status));
  };
  const absl::Status invalid = CheckArguments(PartitionsOf(positions));
  if (!invalid.ok()) return calls_->Refuse([report, invalid] { report(invalid); });
  QueuedCommit commit;
  // Closing the consumer doesn't stop a commit that is in flight.
  commit.id = calls_->Add(options_.commit_timeout + kLastAttemptMax, report, Outcome::kUnknown);
  if (commit.id == 0) return;
  commit.done = [calls = calls_, id = commit.id, report](const absl::Status& status) {
    calls->Complete(id, [report, status] { report(status); });
  };
  Enqueue(std::move(commit), positions, member, topics);
}

void ConsumerOffsets::AutoCommit(const EpochPositions& positions, const Membership& member, const TopicIds& topics) {
  if (!positions.empty()) Enqueue(QueuedCommit(), positions, member, topics);
}

void ConsumerOffsets::Enqueue(QueuedCommit commit, const EpochPositions& positions, const Membership& member,
                              const TopicIds& topics) {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return;  // the node has stopped, and has already failed the call
  commit.deadline = view->now + options_.commit_timeout;
  commit.request.group_id = options_.group_id;
  commit.request.generation_id_or_member_epoch = member.generation;
  commit.request.member_id = member.member_id;
  for (const auto& [name, indexes] : IndexByTopic(PartitionsOf(positions))) {
    wire::OffsetCommitRequest::Topic& topic = commit.request.topics.emplace_back();
    topic.name = name;
    const auto known = topics.find(name);
    topic.topic_id = known != topics.end() ? known->second.value() : TopicIdOf(*view->image, name);
    for (const size_t i : indexes) {
      const auto& [partition, offset, epoch] = positions[i];
      topic.partitions.push_back({partition.partition, offset.value(), epoch.value(), std::nullopt});
    }
  }
  {
    const MutexLock lock(mutex_);
    commits_.push_back(std::move(commit));
  }
  StartNextCommit();
}

void ConsumerOffsets::AfterCommits(Task task) {
  {
    const MutexLock lock(mutex_);
    commits_.emplace_back().task = std::move(task);
  }
  StartNextCommit();
}

bool ConsumerOffsets::IsCommitting() {
  const MutexLock lock(mutex_);
  return commit_in_flight_;
}

void ConsumerOffsets::StartNextCommit() {
  const auto self = shared_from_this();  // a commit's callback may destroy the consumer while the loop runs
  RelockableLock lock(mutex_);
  // A commit can end inside Start, for example if there is no coordinator. The running loop then starts the next
  // commit, because a recursion through thousands of queued commits would overflow the stack.
  if (std::exchange(starts_commits_, true)) return;
  while (!commits_.empty()) {
    // Skip the commits that have already failed, by timeout or because the consumer was closed.
    if (commits_.front().id != 0 && !calls_->IsPending(commits_.front().id)) {
      commits_.pop_front();
      continue;
    }
    if (std::exchange(commit_in_flight_, true)) break;
    QueuedCommit next = std::move(commits_.front());
    commits_.pop_front();
    lock.Unlock();
    Start(std::move(next));
    lock.Lock();
  }
  starts_commits_ = false;
}

void ConsumerOffsets::Start(QueuedCommit next) {
  if (next.task) {
    std::move(next.task)();
    return OnCommitEnded();
  }
  auto on_response = [self = shared_from_this(),
                      done = std::move(next.done)](const absl::StatusOr<wire::OffsetCommitResponse>& response) mutable {
    if (done) {
      std::move(done)(response.ok() ? GroupError(self->options_.group_id, FirstError(*response)) : response.status());
    }
    self->OnCommitEnded();
  };
  using Call = CoordinatorCall<wire::OffsetCommitRequest, wire::OffsetCommitResponse>;
  std::make_shared<Call>(node_, std::move(next.request), next.deadline, std::move(on_response))->Attempt();
}

void ConsumerOffsets::OnCommitEnded() {
  {
    const MutexLock lock(mutex_);
    commit_in_flight_ = false;
  }
  StartNextCommit();
}

void ConsumerOffsets::Committed(const std::vector<TopicPartition>& partitions, LocalNode::Done<EpochPositions> done) {
  const auto report = [done = std::make_shared<LocalNode::Done<EpochPositions>>(std::move(done))](
                          absl::StatusOr<EpochPositions> positions) {
    if (*done) std::exchange(*done, nullptr)(std::move(positions));
  };
  const absl::Status invalid = CheckArguments(partitions);
  if (!invalid.ok()) return calls_->Refuse([report, invalid] { report(invalid); });
  const uint64_t id = calls_->Add(options_.commit_timeout + kLastAttemptMax,
                                  [report](absl::Status cause) { report(std::move(cause)); });
  if (id == 0) return;
  FetchCommitted(node_, options_, partitions, [calls = calls_, id, report](absl::StatusOr<EpochPositions> positions) {
    calls->Complete(id, [report, positions = std::move(positions)]() mutable { report(std::move(positions)); });
  });
}

void FetchCommitted(const std::shared_ptr<LocalNode>& node, const ConsumerOptions& options,
                    const std::vector<TopicPartition>& partitions, LocalNode::Done<EpochPositions> done) {
  const std::optional<NodeView> view = node->View();
  if (!view.has_value()) return;
  wire::OffsetFetchRequest request;
  request.require_stable = true;
  wire::OffsetFetchRequest::Group& group = request.groups.emplace_back();
  group.group_id = options.group_id;
  group.topics.emplace();
  for (const auto& [name, indexes] : IndexByTopic(partitions)) {
    wire::OffsetFetchRequest::Topics& topic = group.topics->emplace_back();
    topic.name = name;
    topic.topic_id = TopicIdOf(*view->image, name);
    for (const size_t i : indexes) topic.partition_indexes.push_back(partitions[i].partition);
  }
  auto on_response = [group_id = options.group_id, partitions,
                      done = std::move(done)](const absl::StatusOr<wire::OffsetFetchResponse>& response) mutable {
    std::move(done)(PositionsOf(group_id, partitions, response));
  };
  using Call = CoordinatorCall<wire::OffsetFetchRequest, wire::OffsetFetchResponse>;
  std::make_shared<Call>(node, std::move(request), view->now + options.commit_timeout, std::move(on_response))
      ->Attempt();
}

}  // namespace quorate::client
