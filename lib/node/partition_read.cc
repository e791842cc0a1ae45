#include "node/partition_read.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "node/record_errors.h"
#include "wire/errors.h"
#include "wire/messages/list_offsets.h"

namespace quorate::node {
namespace {

constexpr int16_t kReadVersion = 12;  // the last one that names topics
constexpr int16_t kFindVersion = 9;
constexpr int64_t kLatest = -1;
constexpr int64_t kEarliest = -2;
constexpr absl::Duration kWaitMax = absl::Minutes(5);
constexpr absl::Duration kReadBackoff = absl::Milliseconds(10);
constexpr absl::Duration kAskMax = absl::Seconds(5);
constexpr absl::Duration kTurnMax = absl::Seconds(1);  // only a limited number of reads may wait at another broker

int64_t TimestampOf(const ReadFrom& from) {
  switch (from.kind()) {
    case ReadFrom::Kind::kBeginning:
      return kEarliest;
    case ReadFrom::Kind::kTime:
      return std::max<int64_t>(absl::ToUnixMillis(from.time()), 0);
    default:
      return kLatest;
  }
}

}  // namespace

void PartitionRead::Begin(std::shared_ptr<RecordAccess> access, Question request, Done done) {
  const auto read = std::make_shared<PartitionRead>(std::move(access), std::move(request), std::move(done));
  if (read->request_.from.kind() == ReadFrom::Kind::kOffset) read->offset_ = read->request_.from.offset();
  read->Look();
}

void PartitionRead::Look() {
  const bool alive = access_->Enter([this](const RecordAccess::Parts& node) {
    if (deadline_.is_infinite()) {
      deadline_ = node.clock->Now() + std::clamp(request_.wait_max, absl::ZeroDuration(), kWaitMax);
    }
    const TopicPartition& wanted = request_.partition;
    const MetadataImagePtr image = node.image();
    const std::optional<TopicInfo> topic = image->FindTopic(wanted.topic);
    const std::optional<PartitionInfo> info =
        topic.has_value() ? image->FindPartition(topic->id, wanted.partition) : std::nullopt;
    if (!info.has_value() || node.replicas == nullptr) {
      return LookLater(RecordError(wire::kUnknownTopicOrPartition, Outcome::kNotApplied,
                                   absl::StrCat("there is no ", wanted.topic, "-", wanted.partition)));
    }
    topic_ = topic->id;
    leader_ = info->leader;
    leads_ = leader_ == node.self;
    is_here_ = info->HasReplica(node.self);
    if (offset_ != kNoOffset) return is_here_ ? Fetch(node) : FetchFromLeader(node);
    FindOffset(node, TimestampOf(request_.from), [self = shared_from_this()](Offset found) {
      if (found != kNoOffset) {
        self->offset_ = found;
        return self->Look();
      }
      // No record is that new, so start at the log end.
      self->access_->Enter([&](const RecordAccess::Parts& node) {
        self->FindOffset(node, kLatest, [self](Offset end) {
          self->offset_ = end;
          self->Look();
        });
      });
    });
  });
  if (!alive) std::move(done_)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node was shut down"));
}

void PartitionRead::LookLater(absl::Status why) {
  access_->Enter([&](const RecordAccess::Parts& node) {
    const Instant now = node.clock->Now();
    if (now >= deadline_) return std::move(done_)(std::move(why));
    node.worker->PostAt(std::min(now + kReadBackoff, deadline_), [self = shared_from_this()] { self->Look(); });
  });
}

// The leader may be dead, and have a successor soon.
void PartitionRead::OnUnreachable(const absl::Status& why) {
  Fail(wire::kNetworkException,
       absl::StrCat("its leader, broker ", leader_.value(), ", can't be asked: ", why.message()));
}

void PartitionRead::Fail(wire::ErrorCode kafka_error, absl::string_view text) {
  absl::Status status =
      RecordError(kafka_error, Outcome::kNotApplied,
                  absl::StrCat(request_.partition.topic, "-", request_.partition.partition, ": ", text));
  if (RetryConditionOfKafkaError(kafka_error) != RetryCondition::kNone) return LookLater(std::move(status));
  std::move(done_)(std::move(status));
}

// ---- Where to begin ------------------------------------------------------------------------------------

void PartitionRead::FindOffset(const RecordAccess::Parts& node, int64_t timestamp, std::function<void(Offset)> then) {
  if (leader_ == kNoNode) return Fail(wire::kLeaderNotAvailable, "nobody leads it at the moment");
  wire::ListOffsetsRequest request;
  request.replica_id = -1;
  request.isolation_level = request_.read_committed ? 1 : 0;
  request.timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(kAskMax));
  request.topics.push_back({request_.partition.topic, {{request_.partition.partition, -1, timestamp}}});
  if (leads_) {
    return node.replicas->ListOffsets({}, kFindVersion, std::move(request),
                                      [self = shared_from_this(), then](const wire::ListOffsetsResponse& response) {
                                        self->OnOffsets(response, then);
                                      });
  }
  using Answer = absl::StatusOr<broker::Received<wire::ListOffsetsResponse>>;
  node.channel->ListOffsets(leader_, std::make_shared<const wire::ListOffsetsRequest>(std::move(request)), kAskMax,
                            [self = shared_from_this(), then](const Answer& reply) {
                              if (!reply.ok()) return self->OnUnreachable(reply.status());
                              self->OnOffsets(*reply->response, then);
                            });
}

void PartitionRead::OnOffsets(const wire::ListOffsetsResponse& response, const std::function<void(Offset)>& then) {
  if (response.topics.size() != 1 || response.topics[0].partitions.size() != 1) {
    return Fail(wire::kUnknownServerError, "its leader's answer can't be read");
  }
  const wire::ListOffsetsResponse::ListOffsetsPartitionResponse& found = response.topics[0].partitions[0];
  if (found.error_code != wire::kNone) return Fail(found.error_code, "its leader doesn't say where to begin");
  then(Offset(found.offset));
}

// ---- Records -------------------------------------------------------------------------------------------

void PartitionRead::Fetch(const RecordAccess::Parts& node) {
  node.replicas->Fetch(
      {}, kReadVersion, MakeFetch(deadline_ - node.clock->Now()),
      [self = shared_from_this()](wire::FetchResponse response) { self->OnFetched(std::move(response)); });
}

void PartitionRead::FetchFromLeader(const RecordAccess::Parts& node) {
  if (leader_ == kNoNode) return Fail(wire::kLeaderNotAvailable, "nobody leads it at the moment");
  const absl::Duration wait = std::min(deadline_ - node.clock->Now(), kTurnMax);
  using Answer = absl::StatusOr<broker::Received<wire::FetchResponse>>;
  node.consumers->Read(leader_, std::make_shared<const wire::FetchRequest>(MakeFetch(wait)), kTurnMax + kAskMax,
                       [self = shared_from_this()](const Answer& response) {
                         response.ok() ? self->OnFetched(*response->response) : self->OnUnreachable(response.status());
                       });
}

wire::FetchRequest PartitionRead::MakeFetch(absl::Duration wait) const {
  wire::FetchRequest request;
  request.max_wait_ms = static_cast<int32_t>(std::max<int64_t>(absl::ToInt64Milliseconds(wait), 0));
  request.min_bytes = 1;
  request.max_bytes = request_.bytes_max;
  request.isolation_level = request_.read_committed ? 1 : 0;
  wire::FetchRequest::FetchTopic& topic = request.topics.emplace_back();
  topic.topic = request_.partition.topic;
  topic.topic_id = topic_.value();
  wire::FetchRequest::FetchPartition& partition = topic.partitions.emplace_back();
  partition.partition = request_.partition.partition;
  partition.fetch_offset = offset_.value();
  partition.partition_max_bytes = request_.bytes_max;
  return request;
}

void PartitionRead::OnFetched(wire::FetchResponse response) {
  if (response.responses.size() != 1 || response.responses[0].partitions.size() != 1) {
    return Fail(wire::kNotLeaderOrFollower, "it is being closed");
  }
  wire::FetchResponse::PartitionData& data = response.responses[0].partitions[0];
  if (data.error_code == wire::kNone) {
    if (!is_here_ && data.records.empty() && GoesOnWaiting()) return;
    return std::move(done_)(RawRecords{offset_, std::move(data)});
  }
  if (data.error_code == wire::kOffsetOutOfRange && is_here_ && !leads_) return AskLeaderForRange();
  Fail(data.error_code, absl::StrCat("nothing can be read at offset ", offset_.value()));
}

bool PartitionRead::GoesOnWaiting() {
  bool early = false;
  access_->Enter([&](const RecordAccess::Parts& node) {
    early = node.clock->Now() < deadline_;
    if (early) node.worker->Post([self = shared_from_this()] { self->Look(); });
  });
  return early;
}

// A follower may not yet have an offset that the leader has.
void PartitionRead::AskLeaderForRange() {
  const auto refuse = [](PartitionRead& self) {
    self.Fail(wire::kOffsetOutOfRange, absl::StrCat("there is no offset ", self.offset_.value()));
  };
  access_->Enter([&](const RecordAccess::Parts& node) {
    FindOffset(node, kEarliest, [self = shared_from_this(), refuse](Offset start) {
      if (self->offset_ < start) return refuse(*self);
      self->access_->Enter([&](const RecordAccess::Parts& node) {
        self->FindOffset(node, kLatest, [self, refuse](Offset end) {
          if (self->offset_ > end) return refuse(*self);
          self->Fail(wire::kOffsetNotAvailable,
                     absl::StrCat("this replica is still behind offset ", self->offset_.value()));
        });
      });
    });
  });
}

}  // namespace quorate::node
