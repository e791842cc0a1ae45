#include "broker/coordinator/marker_writer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorate/status.h"

namespace quorate::broker {
namespace {

// A leader that has gone silent is replaced within about this time. Each further round doubles it, because a repeated
// marker is a further append, and a slow disk would never complete one in time.
constexpr absl::Duration kFirstMarkerTimeout = absl::Seconds(2);
constexpr int kMarkerTimeoutDoublingsMax = 4;
constexpr absl::Duration kMarkersLateAfter = absl::Minutes(1);

}  // namespace

// The calls of one round run concurrently, and the last one to end begins the next round.
struct MarkerWriter::Job {
  Mutex mutex;
  transactions::Markers markers QUORATE_GUARDED_BY(mutex);  // with the partitions that are left
  size_t calls QUORATE_GUARDED_BY(mutex) = 0;
  wire::ErrorCode last_error QUORATE_GUARDED_BY(mutex) = wire::kNone;
  int rounds = 0;
  Instant report_at;
  int32_t coordinator_epoch = -1;
  std::shared_ptr<const std::atomic<bool>> cancelled;
  Task done;
};

void MarkerWriter::Send(transactions::Markers markers, int32_t coordinator_epoch,
                        std::shared_ptr<const std::atomic<bool>> cancelled, Task done) {
  const auto job = std::make_shared<Job>();
  {
    const MutexLock lock(job->mutex);
    job->markers = std::move(markers);
  }
  job->report_at = context_->clock->Now() + kMarkersLateAfter;
  job->coordinator_epoch = coordinator_epoch;
  job->cancelled = std::move(cancelled);
  job->done = std::move(done);
  SendRound(job);
}

void MarkerWriter::SendRound(const std::shared_ptr<Job>& job) {
  if (job->cancelled->load()) return;
  const MetadataImagePtr image = table_->image();
  std::map<NodeId, wire::WriteTxnMarkersRequest> requests;
  {
    const MutexLock lock(job->mutex);
    transactions::Markers& markers = job->markers;
    const wire::WriteTxnMarkersRequest::WritableTxnMarker blank{
        markers.producer_id,    markers.producer_epoch,
        markers.commit,         {},
        job->coordinator_epoch, static_cast<int8_t>(markers.bumps_epoch ? transactions::kBumpsEpochs : 0)};
    for (auto& [name, indexes] : markers.partitions) {
      // The image has every topic that an earlier coordinator knew, so a partition that it lacks was deleted.
      const std::optional<TopicInfo> topic = image->FindTopic(name);
      indexes.erase(indexes.lower_bound(topic.has_value() ? topic->partition_count : INT32_MIN), indexes.end());
      for (const int32_t index : indexes) {
        const std::optional<PartitionInfo> info = image->FindPartition(topic->id, index);
        if (!info.has_value() || info->leader == kNoNode) {
          job->last_error = wire::kLeaderNotAvailable;
          continue;
        }
        auto& topics =
            requests.try_emplace(info->leader, wire::WriteTxnMarkersRequest{{blank}}).first->second.markers[0].topics;
        if (topics.empty() || topics.back().name != name) topics.push_back({name, {}});
        topics.back().partition_indexes.push_back(index);
      }
    }
    job->calls = requests.size() + 1;
  }
  for (auto& [leader, request] : requests) SendTo(leader, std::move(request), job);
  const wire::WriteTxnMarkersResponse nothing;
  EndCall(job, &nothing);
}

void MarkerWriter::SendTo(NodeId leader, wire::WriteTxnMarkersRequest request, const std::shared_ptr<Job>& job) {
  const std::shared_ptr<MarkerWriter> self = shared_from_this();
  if (leader == context_->options.self) {
    return Write(request,
                 [self, job](const wire::WriteTxnMarkersResponse& response) { self->EndCall(job, &response); });
  }
  if (channel_ == nullptr) return EndCall(job, nullptr);
  channel_->WriteTxnMarkers(leader, std::make_shared<const wire::WriteTxnMarkersRequest>(std::move(request)),
                            kFirstMarkerTimeout * (1 << std::min(job->rounds, kMarkerTimeoutDoublingsMax)),
                            [self, job](const absl::StatusOr<Received<wire::WriteTxnMarkersResponse>>& received) {
                              self->EndCall(job, received.ok() ? received->response.get() : nullptr);
                            });
}

void MarkerWriter::EndCall(const std::shared_ptr<Job>& job, const wire::WriteTxnMarkersResponse* response) {
  const Instant now = context_->clock->Now();
  std::string late;
  bool is_complete = false;
  {
    const MutexLock lock(job->mutex);
    transactions::TopicPartitions& left = job->markers.partitions;
    if (response == nullptr) job->last_error = wire::kNetworkException;
    if (response != nullptr && !response->markers.empty()) {
      for (const auto& topic : response->markers.front().topics) {
        for (const auto& [index, error] : topic.partitions) {
          // A partition that refuses the epoch has already seen this transaction end.
          if (error == wire::kNone || error == wire::kInvalidProducerEpoch) {
            left[topic.name].erase(index);
          } else {
            job->last_error = error;
          }
        }
      }
    }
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
  pending->response.markers.reserve(request.markers.size());  // slots don't move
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
      slots.partitions.reserve(topic.partition_indexes.size());
      for (const int32_t index : topic.partition_indexes) {
        slots.partitions.push_back({index, wire::kNone});
        pending->Expect();
        WriteOne(topic.name, index, marker, [pending, slot = &slots.partitions.back()](wire::ErrorCode error) {
          slot->error_code = error;
          pending->Done();
        });
      }
    }
  }
  pending->Done();
}

void MarkerWriter::WriteOne(const std::string& topic, int32_t index, const groups::MarkerRequest& marker, Done done) {
  if (marker.producer_id < 0 || marker.producer_epoch < 0) return std::move(done)(wire::kInvalidRequest);
  const PartitionTable::LookupResult found = table_->Find(absl::string_view(topic), index);
  if (found.error != wire::kNone) return std::move(done)(found.error);
  if (found.partition == nullptr) return std::move(done)(wire::kNotLeaderOrFollower);
  if (table_->image()->quorate_version() < kQuorateVersionTransactions)
    return std::move(done)(wire::kUnsupportedVersion);
  partition::Write write;
  write.deadline = context_->clock->Now() + context_->options.request_timeout;
  write.wall_ms = context_->WallMs();
  NewBatch batch = MakeMarkerBatch(marker, write.wall_ms);
  if (topic != kGroupsTopic || groups_ == nullptr) {
    return found.partition->Append(
        std::move(batch), write,
        [done = std::move(done)](wire::ErrorCode error, Offset) mutable { std::move(done)(error); });
  }
  // The group coordinator has to load its log again if the partition refuses one of its batches, so check first.
  found.partition->Do([groups = groups_, index, marker, info = batch.info, done = std::move(done)](
                          partition::Replica& replica, partition::Effects* /*out*/) mutable {
    wire::ErrorCode error = replica.CheckLeader(-1);
    if (error == wire::kNone) error = replica.producers().CheckEpochs(info);
    if (error != wire::kNone) return std::move(done)(error);
    groups->Handle(index, {}, marker, [done = std::move(done)](const groups::Response& response) mutable {
      const bool is_written = std::get<groups::MarkerResponse>(response).error_code == wire::kNone;
      std::move(done)(is_written ? wire::kNone : wire::kNotLeaderOrFollower);
    });
  });
}

}  // namespace quorate::broker
