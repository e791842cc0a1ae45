#include "reports/log_reporter.h"

#include <algorithm>
#include <utility>

#include "metadata/image_state.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kReportTimeout = absl::Seconds(5);

bool NeedsLogReport(const metadata::PartitionState& partition, NodeId self, const broker::LogDoubts& doubts) {
  if (partition.leader() != kNoNode) return partition.InElr(self);
  // A sole replica leads without a report, unless it waits for its import or may have lost records.
  const bool sole_reports = partition.partition_epoch() == 0 || doubts.worst() > metadata::LogDoubt::kCrashed;
  return (partition.replica_count() > 1 || sole_reports) && partition.HasReplica(self);
}

bool HasRoleOrMayGetOne(const PartitionInfo& partition, NodeId self) {
  return partition.leader == kNoNode || metadata::HasClaim(partition, self);
}

}  // namespace

controller::ReplicaLog DescribeLog(const journal::PartitionState& state) {
  controller::ReplicaLog log{-1, state.end.value(), state.end.value()};
  // Report the last leader epoch that has records. A later epoch without records would make the log look newer than it
  // is. The controller could then elect this replica although it lacks committed records.
  for (const journal::EpochStart& epoch : state.epochs) {
    if (epoch.start < state.end) log.last_epoch = epoch.epoch.value();
  }
  // If retention has emptied the log, no epoch has records. Report an epoch anyway. Otherwise the controller would
  // prefer a stale replica that still holds the deleted records.
  if (log.last_epoch < 0 && state.end > Offset(0) && !state.epochs.empty())
    log.last_epoch = state.epochs.front().epoch.value();
  if (!state.damaged.empty()) {
    log.intact_end = std::min(state.damaged.front().begin, state.end).value();
  } else if (!state.damage.empty()) {
    log.intact_end = state.start.value();
  }
  return log;
}

LogReporter::LogReporter(NodeId self, Clock* clock, Executor* executor, journal::Journal* journal,
                         requests::Requests* requests, std::shared_ptr<const broker::LogDoubts> doubts)
    : self_(self),
      clock_(clock),
      executor_(executor),
      journal_(journal),
      requests_(requests),
      doubts_(std::move(doubts)) {}

void LogReporter::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const metadata::TopicsState& topics = image->state().topics();
  const MutexLock lock(mutex_);
  // A new epoch of the metadata log means a new active controller, which hasn't received the earlier reports.
  bool changed = delta.everything || delta.features_changed || !delta.brokers.empty() ||
                 image->provenance().epoch != image_->provenance().epoch;
  image_ = image;
  if (delta.everything) {
    watched_ = offline_;
    if (const metadata::Holdings* held = topics.holdings.Find(self_); held != nullptr) {
      held->replicates.ForEachFrom(0, [&](metadata::Slot slot) {
        mutex_.AssertHeld();
        if (NeedsLogReport(topics.partitions[slot], self_, *doubts_))
          watched_.insert(topics.IdOf(topics.partitions[slot]));
        return true;
      });
    }
  }
  for (const MetadataDelta::Topic& deleted : delta.topics_deleted) {
    watched_.erase(watched_.lower_bound({deleted.id, 0}), watched_.upper_bound({deleted.id, INT32_MAX}));
    offline_.erase(offline_.lower_bound({deleted.id, 0}), offline_.upper_bound({deleted.id, INT32_MAX}));
  }
  const metadata::TopicState* topic = nullptr;
  for (const PartitionId& id : delta.partitions) {
    if (offline_.contains(id)) continue;
    if (topic == nullptr || topic->id != id.topic) {
      const std::optional<metadata::Slot> slot = topics.FindTopicSlot(id.topic);
      topic = slot.has_value() ? &topics.topics[*slot] : nullptr;
    }
    if (topic != nullptr && id.partition < topic->partition_count &&
        NeedsLogReport(topics.partitions[topic->SlotOf(id.partition)], self_, *doubts_)) {
      watched_.insert(id);
      changed = true;
    } else {
      watched_.erase(id);
    }
  }
  if (changed) ReportSoonLocked();
}

void LogReporter::SetBrokerEpoch(BrokerEpoch epoch) {
  const MutexLock lock(mutex_);
  if (std::exchange(epoch_, epoch) != epoch) ReportSoonLocked();
}

void LogReporter::OnDirectoryFailed() {
  const MutexLock lock(mutex_);
  if (!stopped_) executor_->Post([self = shared_from_this()] { self->WatchOfflineReplicas(); });
}

void LogReporter::WatchOfflineReplicas() {
  const MutexLock lock(mutex_);
  if (stopped_) return;
  for (const journal::DirectoryState& directory : journal_->Directories()) {
    // Skip a directory whose disk hangs but hasn't failed, because the disk may recover.
    if (directory.status.ok() || ReasonOf(directory.status) == Reason::kDeadlineExceeded) continue;
    for (const journal::KnownPartition& known : directory.partitions) {
      offline_.insert({TopicId(known.key.topic), known.key.partition});
    }
  }
  watched_.insert(offline_.begin(), offline_.end());
  ReportSoonLocked();
}

void LogReporter::Stop() {
  const MutexLock lock(mutex_);
  if (std::exchange(stopped_, true)) return;
  if (timer_ != Executor::kNoTimer) executor_->Cancel(timer_);
}

void LogReporter::ReportSoonLocked() {
  backoff_.Reset();
  if (!batch_.has_value()) ScheduleRoundLocked(absl::ZeroDuration());
}

void LogReporter::ScheduleRoundLocked(absl::Duration delay) {
  if (stopped_ || watched_.empty()) return;
  if (timer_ != Executor::kNoTimer) executor_->Cancel(timer_);
  timer_ = executor_->PostAt(clock_->Now() + delay, [self = shared_from_this()] {
    const MutexLock lock(self->mutex_);
    if (self->stopped_ || self->batch_.has_value()) return;
    self->ReadBatchLocked(PartitionId());
  });
}

void LogReporter::ReadBatchLocked(const PartitionId& from) {
  batch_.reset();
  // Stop if the metadata lacks this broker's current registration, or if quorate.version is too low for log reports.
  // No retry is needed, because a change to the registration or the version triggers a new round of reports.
  const BrokerInfo* broker = image_->FindBroker(self_);
  if (broker == nullptr || broker->epoch != epoch_ || image_->quorate_version() < kQuorateVersionElr) return;
  batch_ = Batch{{self_, epoch_}, std::nullopt, 1};
  auto at = watched_.lower_bound(from);
  for (size_t taken = 0; at != watched_.end() && taken < controller::kReportedLogsMax; ++at, ++taken) {
    std::optional<PartitionInfo> partition = image_->FindPartition(at->topic, at->partition);
    if (!partition.has_value()) continue;
    const journal::PartitionKey key{at->topic.value(), at->partition};
    if (offline_.contains(*at)) {
      if (HasRoleOrMayGetOne(*partition, self_))
        batch_->request.partitions.push_back({*at, partition->leader_epoch, {}, true});
    } else if (journal_->Has(key)) {
      ++batch_->unread;
      journal_->Open(
          key, [self = shared_from_this(), id = *at, partition = *std::move(partition)](
                   const absl::StatusOr<journal::PartitionState>& state) { self->OnLogRead(id, partition, state); });
    } else if (!AwaitsImport(*partition)) {
      AddLocked(*at, *partition, {});
    }
  }
  if (at != watched_.end()) batch_->next = *at;
  FinishReadLocked();
}

void LogReporter::OnLogRead(const PartitionId& id, const PartitionInfo& partition,
                            const absl::StatusOr<journal::PartitionState>& state) {
  const MutexLock lock(mutex_);
  if (stopped_) return;
  // Don't report a log that can't be read. If it were reported as empty, the controller could elect a worse replica.
  // The same holds for a log that isn't imported yet. An import gives even an empty log an epoch.
  if (state.ok() && !(AwaitsImport(partition) && state->epochs.empty() && state->end == Offset(0))) {
    AddLocked(id, partition, DescribeLog(*state));
  }
  FinishReadLocked();
}

void LogReporter::AddLocked(const PartitionId& id, const PartitionInfo& partition, const controller::ReplicaLog& log) {
  const bool knows_doubts = image_->quorate_version() >= metadata::kQuorateVersionDoubts;
  const metadata::LogDoubt doubt = knows_doubts ? doubts_->Of(id) : metadata::LogDoubt::kNone;
  if (partition.leader == kNoNode || log.intact_end < log.end || doubt == metadata::LogDoubt::kLost)
    batch_->request.partitions.push_back({id, partition.leader_epoch, log, false, doubt});
}

void LogReporter::FinishReadLocked() {
  if (--batch_->unread == 0) executor_->Post([self = shared_from_this()] { self->Send(); });
}

void LogReporter::Send() {
  RelockableLock lock(mutex_);
  if (stopped_) return;
  controller::ReportLogsRequest request = std::move(batch_->request);
  lock.Unlock();
  if (request.partitions.empty()) return OnSent(true);
  CallContext context;
  context.as_node = true;
  context.deadline = clock_->Now() + kReportTimeout;
  requests_->Call(std::move(request), context,
                  [self = shared_from_this()](const absl::StatusOr<controller::ReportLogsResponse>& response) {
                    self->OnSent(response.ok());
                  });
}

void LogReporter::OnSent(bool ok) {
  const MutexLock lock(mutex_);
  if (stopped_) return;
  if (ok && batch_->next.has_value()) {
    executor_->Post([self = shared_from_this(), next = *batch_->next] {
      const MutexLock again(self->mutex_);
      if (!self->stopped_) self->ReadBatchLocked(next);
    });
    return;
  }
  batch_.reset();
  ScheduleRoundLocked(backoff_.Next());
}

}  // namespace quorate::node
