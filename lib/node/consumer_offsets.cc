#include "node/consumer_offsets.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "node/record_errors.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kLateMax = absl::Seconds(15);  // beyond the deadline: the last try may take a while

// The partitions of each topic, as indexes into the application's list.
using Places = std::map<std::string, std::vector<size_t>>;

Places PlacesOf(const std::vector<TopicPartition>& partitions) {
  Places places;
  for (size_t i = 0; i < partitions.size(); ++i) places[partitions[i].topic].push_back(i);
  return places;
}

// The topic id, which newer versions use; zero for an unknown topic.
Uuid IdOf(const MetadataImage& image, const std::string& topic) {
  const std::optional<TopicInfo> info = image.FindTopic(topic);
  return info.has_value() ? info->id.value() : Uuid();
}

absl::Status GroupError(const std::string& group, wire::ErrorCode error) {
  return RecordError(
      error, Outcome::kUnknown,
      absl::StrCat(
          "the coordinator of the group ", group,
          error == wire::kUnknownMemberId ? " refuses: it has members, who commit for themselves" : " refuses"));
}

// The response has the topics and partitions in request order. A deleted topic (UNKNOWN_TOPIC_ID) has no positions.
absl::StatusOr<Positions> TakePositions(const std::string& group, const std::vector<TopicPartition>& partitions,
                                        const Places& places, const wire::OffsetFetchResponse& response) {
  if (response.groups.size() != 1 || response.groups[0].error_code != wire::kNone) {
    return GroupError(group, response.groups.empty() ? wire::kUnknownServerError : response.groups[0].error_code);
  }
  Positions positions;
  for (const TopicPartition& partition : partitions) positions.emplace_back(partition, kNoOffset);
  const std::vector<wire::OffsetFetchResponse::Topics>& topics = response.groups[0].topics;
  size_t at = 0;
  for (const auto& [name, indexes] : places) {
    if (at >= topics.size() || topics[at].partitions.size() != indexes.size()) {
      return GroupError(group, wire::kUnknownServerError);
    }
    for (size_t i = 0; i < indexes.size(); ++i) {
      const wire::OffsetFetchResponse::Partitions& found = topics[at].partitions[i];
      if (found.error_code != wire::kNone && found.error_code != wire::kUnknownTopicId) {
        return GroupError(group, found.error_code);
      }
      if (found.committed_offset >= 0) positions[indexes[i]].second = Offset(found.committed_offset);
    }
    ++at;
  }
  return positions;
}

}  // namespace

absl::Status ConsumerOffsets::CheckGroup(const std::vector<TopicPartition>& partitions) const {
  absl::string_view wrong;
  if (options_.group_id.empty()) wrong = "positions are kept for a group: ConsumerOptions::group_id names it";
  if (partitions.empty()) wrong = "no partition is named";
  for (const TopicPartition& partition : partitions) {
    if (partition.topic.empty() || partition.partition < 0) wrong = "a topic has a name, and partitions are from 0 on";
  }
  return wrong.empty() ? absl::OkStatus() : MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, wrong);
}

void ConsumerOffsets::Commit(Positions positions, Consumer::CommitDone done) {
  std::vector<TopicPartition> partitions;
  for (const auto& [partition, offset] : positions) partitions.push_back(partition);
  const auto told = std::make_shared<Consumer::CommitDone>(std::move(done));
  const auto tell = [told](absl::Status status) {
    if (*told) std::move (*told)(std::move(status));
  };
  const absl::Status wrong = CheckGroup(partitions);
  if (!wrong.ok()) return calls_->Refuse([tell, wrong] { tell(wrong); });
  QueuedCommit commit;
  commit.request.group_id = options_.group_id;
  access_->Enter([&](const RecordAccess::Parts& node) {
    commit.deadline = node.clock->Now() + options_.commit_timeout;
    const MetadataImagePtr image = node.image();
    for (const auto& [name, places] : PlacesOf(partitions)) {
      wire::OffsetCommitRequest::Topic& topic = commit.request.topics.emplace_back();
      topic.name = name;
      topic.topic_id = IdOf(*image, name);
      for (const size_t i : places) {
        topic.partitions.push_back({partitions[i].partition, positions[i].second.value(), -1, std::nullopt});
      }
    }
  });
  commit.id = calls_->Expect(options_.commit_timeout + kLateMax, tell);
  if (commit.id == 0) return;
  commit.done = [self = shared_from_this(), id = commit.id, tell](absl::StatusOr<groups::Response> response) {
    absl::Status status = response.status();
    if (response.ok()) {
      const wire::ErrorCode error = ErrorIn(*response);
      if (error != wire::kNone) status = GroupError(self->options_.group_id, error);
    }
    self->calls_->Finish(id, [tell, status] { tell(status); });
    {
      const std::lock_guard<std::mutex> lock(self->mutex_);
      self->commits_now_ = false;
    }
    self->BeginNextCommit();
  };
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    commits_.push_back(std::move(commit));
  }
  BeginNextCommit();
}

void ConsumerOffsets::BeginNextCommit() {
  QueuedCommit next;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // Skip the commits that have already failed, by timeout or because the consumer ended.
    while (!commits_.empty() && !calls_->IsInFlight(commits_.front().id)) commits_.pop_front();
    if (commits_.empty() || std::exchange(commits_now_, true)) return;
    next = std::move(commits_.front());
    commits_.pop_front();
  }
  CoordinatorCall::Begin(access_, std::move(next.request), next.deadline, std::move(next.done));
}

void ConsumerOffsets::Committed(const std::vector<TopicPartition>& partitions, Consumer::CommittedDone done) {
  const auto told = std::make_shared<Consumer::CommittedDone>(std::move(done));
  const auto tell = [told](absl::StatusOr<Positions> positions) {
    if (*told) std::move (*told)(std::move(positions));
  };
  const absl::Status wrong = CheckGroup(partitions);
  if (!wrong.ok()) return calls_->Refuse([tell, wrong] { tell(wrong); });
  const Places places = PlacesOf(partitions);
  wire::OffsetFetchRequest request;
  request.require_stable = true;
  wire::OffsetFetchRequest::Group& group = request.groups.emplace_back();
  group.group_id = options_.group_id;
  group.topics.emplace();
  Instant deadline;
  access_->Enter([&](const RecordAccess::Parts& node) {
    deadline = node.clock->Now() + options_.commit_timeout;
    const MetadataImagePtr image = node.image();
    for (const auto& [name, indexes] : places) {
      wire::OffsetFetchRequest::Topics& topic = group.topics->emplace_back();
      topic.name = name;
      topic.topic_id = IdOf(*image, name);
      for (const size_t i : indexes) topic.partition_indexes.push_back(partitions[i].partition);
    }
  });
  const uint64_t id =
      calls_->Expect(options_.commit_timeout + kLateMax, [tell](absl::Status why) { tell(std::move(why)); });
  if (id == 0) return;
  CoordinatorCall::Begin(
      access_, std::move(request), deadline,
      [self = shared_from_this(), id, tell, partitions, places](absl::StatusOr<groups::Response> response) {
        const auto take = [&]() -> absl::StatusOr<Positions> {
          if (!response.ok()) return response.status();
          return TakePositions(self->options_.group_id, partitions, places,
                               std::get<wire::OffsetFetchResponse>(*response));
        };
        self->calls_->Finish(id, [tell, positions = take()]() mutable { tell(std::move(positions)); });
      });
}

}  // namespace quorate::node
