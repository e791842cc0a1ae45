#include "broker/coordinator/marker_writer.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "broker/replicas/remote_requests.h"
#include "quorate/status.h"

namespace quorate::broker {
namespace {

// The coordinator sends a transaction's commit or abort markers in rounds, until every partition has its marker. The
// timeout of the first round is about as long as a leader failover takes. Each further round doubles the timeout. Every
// retry appends another marker to the partition, so with a fixed timeout, markers could pile up faster than a slow disk
// writes them.
constexpr absl::Duration kFirstMarkerTimeout = absl::Seconds(2);
constexpr int kMarkerTimeoutDoublingsMax = 4;
constexpr absl::Duration kMarkersLateAfter = absl::Minutes(1);
constexpr wire::ErrorCode kPositionRefused = wire::kConcurrentTransactions;

wire::MarkerPosition CurrentMarkerPosition(const Partition& partition, const partition::Replica& replica) {
  if (replica.CheckLeader(-1) != wire::kNone) return {};
  return {partition.id().topic.value(), replica.assignment().leader_epoch, replica.end().value()};
}

partition::Verification AsVerification(const wire::MarkerPosition& position, const groups::MarkerRequest& marker) {
  return {position.leader_epoch, Offset(position.log_end), marker.coordinator_epoch};
}

// Returns whether the leader knows that the producer has had no marker since `position`.
bool IsCurrent(const wire::MarkerPosition& position, const groups::MarkerRequest& marker, const Partition& partition,
               const partition::Replica& replica) {
  const partition::Verification since = AsVerification(position, marker);
  return TopicId(position.topic_id) == partition.id().topic && since.log_end <= replica.end() &&
         replica.CheckVerified(since, marker.producer_id, marker.producer_epoch) == wire::kNone &&
         !replica.producers().MayHaveForgottenMarker(marker.producer_id, since.log_end);
}

template <typename Topics>
void AddMarkerTarget(const std::string& name, int32_t index, Topics* topics) {
  if (topics->empty() || topics->back().name != name) topics->push_back({name, {}});
  topics->back().partition_indexes.push_back(index);
}

}  // namespace

// The state of one Send call. Each round sends concurrent requests to the partitions' leaders. When the last of these
// requests finishes, the next round is scheduled.
struct MarkerWriter::Job {
  Mutex mutex;
  transactions::Markers markers QUORATE_GUARDED_BY(mutex);  // lists only the partitions still to write
  size_t calls QUORATE_GUARDED_BY(mutex) = 0;
  wire::ErrorCode last_error QUORATE_GUARDED_BY(mutex) = wire::kNone;
  int rounds = 0;
  Instant report_at;
  wire::WriteTxnMarkersRequest::WritableTxnMarker blank;  // the marker, without topics
  std::shared_ptr<const std::atomic<bool>> cancelled;
  Task done;
};

void MarkerWriter::Send(transactions::Markers markers, int32_t coordinator_epoch,
                        std::shared_ptr<const std::atomic<bool>> cancelled, Task done) {
  const auto job = std::make_shared<Job>();
  job->blank = {markers.producer_id, markers.producer_epoch,
                markers.commit,      {},
                coordinator_epoch,   static_cast<int8_t>(markers.bumps_epoch ? transactions::kBumpsEpochs : 0)};
  {
    const MutexLock lock(job->mutex);
    job->markers = std::move(markers);
  }
  job->report_at = context_->clock->Now() + kMarkersLateAfter;
  job->cancelled = std::move(cancelled);
  job->done = std::move(done);
  SendRound(job);
}

void MarkerWriter::SendRound(const std::shared_ptr<Job>& job) {
  if (job->cancelled->load()) return;
  const MetadataImagePtr image = table_->image();
  std::map<NodeId, Topics> requests;
  {
    const MutexLock lock(job->mutex);
    for (auto& [name, indexes] : job->markers.partitions) {
      // A partition that is missing from the metadata has been deleted, and needs no marker. Stale metadata can't be
      // the cause: the coordinator that added the partition to the transaction saw it in its own metadata, and this
      // broker's metadata is at least as new.
      const std::optional<TopicInfo> topic = image->FindTopic(name);
      indexes.erase(indexes.lower_bound(topic.has_value() ? topic->partition_count : INT32_MIN), indexes.end());
      for (const int32_t index : indexes) {
        const std::optional<PartitionInfo> info = image->FindPartition(topic->id, index);
        if (!info.has_value() || info->leader == kNoNode) {
          job->last_error = wire::kLeaderNotAvailable;
          continue;
        }
        AddMarkerTarget(name, index, &requests[info->leader]);
      }
    }
    job->calls = requests.size() + 1;
  }
  for (auto& [leader, topics] : requests) SendTo(leader, std::move(topics), job, /*may_repeat=*/true);
  EndCall(job);
}

void MarkerWriter::SendTo(NodeId leader, Topics topics, const std::shared_ptr<Job>& job, bool may_repeat) {
  if (job->blank.transaction_version < transactions::kBumpsEpochs) AddPositions(&topics);
  // This check follows AddPositions, so that a cancelled job can't use a position that its successor has learned.
  if (job->cancelled->load()) return;
  wire::WriteTxnMarkersRequest request{{job->blank}};
  request.markers.front().topics = std::move(topics);
  const auto finish = [self = shared_from_this(), job, leader,
                       may_repeat](const wire::WriteTxnMarkersResponse* response) {
    Topics refused = self->OnResponse(job.get(), response);
    if (refused.empty() || !may_repeat) return self->EndCall(job);
    self->SendTo(leader, std::move(refused), job, /*may_repeat=*/false);
  };
  if (leader == context_->options.self) {
    return Write(request, [finish](const wire::WriteTxnMarkersResponse& response) { finish(&response); });
  }
  if (channel_ == nullptr) return finish(nullptr);
  ReplicaChannel::Done<wire::WriteTxnMarkersResponse> done = [finish](const auto& received) {
    finish(received.ok() ? received->response.get() : nullptr);
  };
  const auto& first = request.markers.front().topics.front();
  const MetadataImagePtr image = table_->image();
  if (const std::optional<TopicInfo> topic = image->FindTopic(first.name)) {
    context_->remote->Watch({leader, {topic->id, first.partition_indexes.front()}, /*is_repeatable=*/true}, &done);
  }
  channel_->WriteTxnMarkers(leader, std::make_shared<const wire::WriteTxnMarkersRequest>(std::move(request)),
                            kFirstMarkerTimeout * (1 << std::min(job->rounds, kMarkerTimeoutDoublingsMax)),
                            std::move(done));
}

void MarkerWriter::AddPositions(Topics* topics) {
  const MetadataImagePtr image = table_->image();
  const MutexLock lock(mutex_);
  if (positions_.size() >= prune_at_) {
    std::erase_if(positions_, [&](const auto& topic) { return !image->FindTopic(topic.first).has_value(); });
    prune_at_ = 2 * positions_.size() + 1;
  }
  for (auto& topic : *topics) {
    auto& known = positions_[topic.name];
    for (const int32_t index : topic.partition_indexes) topic.positions.push_back(known[index]);
  }
}

void MarkerWriter::LearnPositions(const wire::WriteTxnMarkersResponse::WritableTxnMarkerTopicResult& topic) {
  if (topic.positions.size() != topic.partitions.size()) return;
  const MutexLock lock(mutex_);
  auto& known = positions_[topic.name];
  for (size_t i = 0; i < topic.partitions.size(); ++i) known[topic.partitions[i].partition_index] = topic.positions[i];
}

MarkerWriter::Topics MarkerWriter::OnResponse(Job* job, const wire::WriteTxnMarkersResponse* response) {
  Topics refused;
  const MutexLock lock(job->mutex);
  if (response == nullptr || response->markers.empty()) {
    job->last_error = wire::kNetworkException;
    return refused;
  }
  for (const auto& topic : response->markers.front().topics) {
    LearnPositions(topic);
    for (const auto& [index, error] : topic.partitions) {
      // INVALID_PRODUCER_EPOCH counts as success. It means that the partition has seen a newer epoch of the producer,
      // so this transaction has already ended there.
      if (error == wire::kNone || error == wire::kInvalidProducerEpoch) {
        job->markers.partitions[topic.name].erase(index);
      } else {
        job->last_error = error;
      }
      if (error == kPositionRefused) AddMarkerTarget(topic.name, index, &refused);
    }
  }
  return refused;
}

void MarkerWriter::EndCall(const std::shared_ptr<Job>& job) {
  const Instant now = context_->clock->Now();
  std::string late;
  bool is_complete = false;
  {
    const MutexLock lock(job->mutex);
    transactions::TopicPartitions& left = job->markers.partitions;
    if (--job->calls > 0) return;
    std::erase_if(left, [](const auto& topic) { return topic.second.empty(); });
    is_complete = left.empty();
    if (!is_complete && now >= job->report_at) {
      job->report_at = now + kMarkersLateAfter;
      late =
          absl::StrCat("event=markers_late producer=", job->markers.producer_id, " topic=", left.begin()->first,
                       " partition=", *left.begin()->second.begin(), " last_error=", KafkaErrorName(job->last_error));
    }
  }
  if (is_complete) return std::move(job->done)();
  if (!late.empty()) context_->log_sink->Write(LogLevel::kWarning, OfTransactions::kLogComponent, late);
  context_->executor->PostAt(now + context_->BackoffAfter(job->rounds++),
                             [self = shared_from_this(), job] { self->SendRound(job); });
}

void MarkerWriter::Write(const wire::WriteTxnMarkersRequest& request,
                         ResponseCallback<wire::WriteTxnMarkersResponse> respond) {
  const auto pending = PendingResponse<wire::WriteTxnMarkersResponse>::Make(std::move(respond));
  pending->response.markers.reserve(request.markers.size());  // keeps the `out` pointers valid
  for (const auto& wanted : request.markers) {
    const groups::MarkerRequest marker{wanted.producer_id, wanted.producer_epoch, wanted.transaction_result,
                                       wanted.coordinator_epoch,
                                       wanted.transaction_version >= transactions::kBumpsEpochs};
    auto& result = pending->response.markers.emplace_back();
    result.producer_id = wanted.producer_id;
    result.topics.reserve(wanted.topics.size());
    for (const auto& topic : wanted.topics) {
      auto& slots = result.topics.emplace_back();
      slots.name = topic.name;
      const size_t count = topic.partition_indexes.size();
      slots.partitions.resize(count);
      if (!topic.positions.empty()) slots.positions.resize(count);
      for (size_t i = 0; i < count; ++i) {
        slots.partitions[i] = {topic.partition_indexes[i], wire::kInvalidRequest};
        if (topic.positions.size() != slots.positions.size()) continue;
        pending->Expect();
        WriteOne(topic.name, topic.partition_indexes[i], marker,
                 topic.positions.empty() ? std::nullopt : std::optional(topic.positions[i]),
                 [pending, out = &slots, i](wire::ErrorCode error, wire::MarkerPosition position) {
                   out->partitions[i].error_code = error;
                   if (!out->positions.empty()) out->positions[i] = position;
                   pending->Done();
                 });
      }
    }
  }
  pending->Done();
}

void MarkerWriter::WriteOne(const std::string& topic, int32_t index, const groups::MarkerRequest& marker,
                            std::optional<wire::MarkerPosition> position, Done done) {
  if (marker.producer_id < 0 || marker.producer_epoch < 0) return std::move(done)(wire::kInvalidRequest, {});
  const PartitionTable::LookupResult found = table_->Find(absl::string_view(topic), index);
  if (found.error != wire::kNone) return std::move(done)(found.error, {});
  if (found.partition == nullptr) return std::move(done)(wire::kNotLeaderOrFollower, {});
  partition::Write write;
  write.deadline = context_->clock->Now() + context_->options.request_timeout;
  const int64_t wall_ms = context_->WallMs();
  write.wall_ms = context_->StampMs(wall_ms);
  // The partition holds this callback while the marker waits for its replicas, so the reference must be weak.
  auto finish = [weak = std::weak_ptr(found.partition), reports = position.has_value(), done = std::move(done)](
                    wire::ErrorCode error, Offset /*base*/) mutable {
    const std::shared_ptr<Partition> target =
        reports && (error == wire::kNone || error == kPositionRefused) ? weak.lock() : nullptr;
    if (target == nullptr) return std::move(done)(error, {});
    target->Do([target, error, done = std::move(done)](partition::Replica& replica, partition::Effects*) mutable {
      std::move(done)(error, CurrentMarkerPosition(*target, replica));
    });
  };
  found.partition->Do([target = found.partition, groups = topic == kGroupsTopic ? groups_ : nullptr, marker, position,
                       write, wall_ms,
                       finish = std::move(finish)](partition::Replica& replica, partition::Effects* out) mutable {
    NewBatch batch = MakeMarkerBatch(marker, wall_ms);
    wire::ErrorCode error = replica.CheckLeader(-1);
    if (error == wire::kNone) error = replica.producers().CheckEpochs(batch.info);
    if (error == wire::kNone && position.has_value() && !IsCurrent(*position, marker, *target, replica)) {
      return finish(kPositionRefused, kNoOffset);
    }
    write.refused = error;
    if (groups == nullptr) return target->AppendNow(std::move(batch), write, std::move(finish), out);
    // The group coordinator updates its state before it appends the marker, so a rejected marker forces it to reload
    // its log. The checks above make that rare. The append repeats them, because the marker may wait in between.
    if (error != wire::kNone) return finish(error, kNoOffset);
    groups->Handle(
        target->id().partition, {}, marker,
        [finish = std::move(finish)](const groups::Response& response) mutable {
          const bool is_written = std::get<groups::MarkerResponse>(response).error_code == wire::kNone;
          finish(is_written ? wire::kNone : wire::kNotLeaderOrFollower, kNoOffset);
        },
        position.has_value() ? std::optional(AsVerification(*position, marker)) : std::nullopt);
  });
}

}  // namespace quorate::broker
