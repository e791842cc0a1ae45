#include "cluster/reports/log_reporter.h"

#include <algorithm>
#include <span>
#include <utility>

#include "metadata/image_state.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kReportTimeout = absl::Seconds(5);
// A long round isn't repeated at once, because that would slow down the reports for which the controller still waits.
constexpr absl::Duration kPausePerRequest = absl::Milliseconds(10);
constexpr size_t kEarlierEpochsMax = 9;

// The controller needs the earlier epochs of an application's replica that has no place. They follow its report as
// further entries for the same partition.
size_t EarlierEpochsToReport(TopicKind kind, const PartitionInfo& partition, NodeId self) {
  const bool is_compared = kind == TopicKind::kReplicated && partition.leader == kNoNode;
  return is_compared && !metadata::HasClaim(partition, self) ? kEarlierEpochsMax : 0;
}

bool NeedsLogReport(const metadata::PartitionState& partition, NodeId self, metadata::LogDoubt worst_doubt) {
  if (partition.leader() != kNoNode) return partition.InElr(self);
  // A sole replica leads without a report, unless it has no place or may have lost records.
  const bool sole_reports = !partition.InIsr(self) || worst_doubt > metadata::LogDoubt::kCrashed;
  return (partition.replica_count() > 1 || sole_reports) && partition.HasReplica(self);
}

bool HasRoleOrMayGetOne(const PartitionInfo& partition, NodeId self) {
  return partition.leader == kNoNode || metadata::HasClaim(partition, self);
}

}  // namespace

LogReporter::LogReporter(NodeId self, Clock* clock, Executor* executor, requests::Requests* requests,
                         std::shared_ptr<LogSource> logs)
    : self_(self), clock_(clock), executor_(executor), requests_(requests), logs_(std::move(logs)) {}

bool LogReporter::MustWatch(const MetadataImage& image, const metadata::PartitionState& partition) const {
  return NeedsLogReport(partition, self_, logs_->worst_doubt()) &&
         image.KindOf(image.state().topics().IdOf(partition).topic) == logs_->kind();
}

void LogReporter::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const metadata::TopicsState& topics = image->state().topics();
  const MutexLock lock(mutex_);
  // A new epoch of the metadata log means a new active controller, which hasn't received the earlier reports.
  bool changed = delta.everything || delta.features_changed || !delta.brokers.empty() ||
                 image->provenance().epoch != image_->provenance().epoch;
  image_ = image;
  if (delta.everything) {
    watched_ = {};
    for (const PartitionId& id : offline_) watched_.Insert(id);
    for (const PartitionId& id : resigning_) watched_.Insert(id);
    if (const metadata::Holdings* held = topics.holdings.Find(self_); held != nullptr) {
      held->replicates.ForEachFrom(0, [&](metadata::Slot slot) {
        mutex_.AssertHeld();
        if (MustWatch(*image, topics.partitions[slot])) watched_.Insert(topics.IdOf(topics.partitions[slot]));
        return true;
      });
    }
  }
  for (const MetadataDelta::Topic& deleted : delta.topics_deleted) {
    watched_.EraseTopic(deleted.id);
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
        (resigning_.contains(id) || MustWatch(*image, topics.partitions[topic->SlotOf(id.partition)]))) {
      watched_.Insert(id);
      changed = true;
    } else {
      watched_.Erase(id);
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
  for (const PartitionId& id : logs_->ListOffline()) offline_.insert(id);
  for (const PartitionId& id : offline_) watched_.Insert(id);
  ReportSoonLocked();
}

void LogReporter::SetResigning(const PartitionId& id, bool resigns) {
  const MutexLock lock(mutex_);
  if (resigns) {
    resigning_.insert(id);
    watched_.Insert(id);
    return ReportSoonLocked();
  }
  resigning_.erase(id);
  const std::optional<PartitionInfo> partition = image_->FindPartition(id.topic, id.partition);
  if (!partition.has_value() || !HasRoleOrMayGetOne(*partition, self_)) watched_.Erase(id);
}

void LogReporter::Stop() {
  const MutexLock lock(mutex_);
  if (std::exchange(stopped_, true)) return;
  if (timer_ != Executor::kNoTimer) executor_->Cancel(timer_);
}

void LogReporter::ReportSoonLocked() {
  backoff_.Reset();
  if (batch_ == nullptr) ScheduleRoundLocked(absl::ZeroDuration());
}

void LogReporter::ScheduleRoundLocked(absl::Duration delay) {
  if (stopped_ || watched_.empty()) return;
  if (timer_ != Executor::kNoTimer) executor_->Cancel(timer_);
  timer_ = executor_->PostAt(clock_->Now() + delay, [self = shared_from_this()] {
    const MutexLock lock(self->mutex_);
    if (self->stopped_ || self->batch_ != nullptr) return;
    self->ReadBatchLocked(PartitionId());
  });
}

// After a crash of all brokers, they stay fenced until their partitions have lost their former leaders. Reports can't
// elect anybody meanwhile, and many of them would only delay that work. Torn, lost and offline logs don't wait.
bool LogReporter::AwaitsUnfencingLocked(const BrokerInfo& broker) const {
  return broker.fenced && watched_.size() > controller::kReportedLogsMax && offline_.empty() &&
         logs_->worst_doubt() <= metadata::LogDoubt::kCrashed;
}

void LogReporter::ReadBatchLocked(const PartitionId& from) {
  batch_.reset();
  // No retry is needed if the metadata lack this broker's registration, because that begins a new round of reports.
  const BrokerInfo* broker = image_->FindBroker(self_);
  if (broker == nullptr || broker->epoch != epoch_) return;
  if (AwaitsUnfencingLocked(*broker)) return;
  batch_ = std::make_shared<Batch>(Batch{{self_, epoch_}, std::nullopt});
  PartitionInfo partition;
  std::optional<PartitionId> at = watched_.First(from);
  for (size_t taken = 0; at.has_value() && taken < controller::kReportedLogsMax; at = watched_.After(*at), ++taken) {
    const metadata::PartitionState* state = image_->state().topics().FindState(*at);
    if (state == nullptr) continue;
    state->UnpackInto(partition);
    taken += EarlierEpochsToReport(logs_->kind(), partition, self_);
    if (taken >= controller::kReportedLogsMax) break;
    if (offline_.contains(*at)) {
      if (HasRoleOrMayGetOne(partition, self_))
        batch_->request.partitions.push_back({*at, partition.leader_epoch, {}, true});
    } else if (const std::optional<LogSource::Reading> dormant = logs_->ReadDormant(*at, partition)) {
      AddReadingLocked(*batch_, *at, partition, *dormant);
    } else if (unread_.insert(*at).second) {
      ++batch_->unread;
      logs_->Read(
          *at, partition,
          [self = shared_from_this(), batch = batch_, id = *at, partition](
              const std::optional<LogSource::Reading>& reading) { self->OnLogRead(batch, id, partition, reading); });
    }
  }
  batch_->next = at;
  if (batch_->unread == 0) return SendSoonLocked(batch_);
  if (logs_->patience() == absl::InfiniteDuration()) return;
  timer_ = executor_->PostAt(clock_->Now() + logs_->patience(),
                             [self = shared_from_this(), batch = batch_] { self->Send(batch); });
}

void LogReporter::OnLogRead(const BatchPtr& batch, const PartitionId& id, const PartitionInfo& partition,
                            const std::optional<LogSource::Reading>& reading) {
  const MutexLock lock(mutex_);
  if (stopped_) return;
  unread_.erase(id);
  if (reading.has_value()) AddReadingLocked(*batch, id, partition, *reading);
  if (--batch->unread == 0 || batch->was_sent) SendSoonLocked(batch);
  if (!batch->was_sent) return;
  // The controller ignores an outdated report, and the rounds since the change have skipped this log.
  const metadata::PartitionState* const now = image_->state().topics().FindState(id);
  if (batch->request.epoch != epoch_ || (now != nullptr && now->leader_epoch() != partition.leader_epoch))
    ReportSoonLocked();
}

void LogReporter::AddReadingLocked(Batch& batch, const PartitionId& id, const PartitionInfo& partition,
                                   const LogSource::Reading& reading) {
  const metadata::LogDoubt doubt = reading.doubt;
  const controller::ReplicaLog& log = reading.log;
  if (partition.leader == kNoNode || log.intact_end < log.end || doubt == metadata::LogDoubt::kLost)
    batch.request.partitions.push_back({id, partition.leader_epoch, log, reading.offline, doubt});
  const size_t epochs = std::min(reading.earlier.size(), EarlierEpochsToReport(logs_->kind(), partition, self_));
  for (const controller::ReplicaLog& earlier : std::span(reading.earlier).last(epochs))
    batch.request.partitions.push_back({id, partition.leader_epoch, earlier, false, doubt});
}

void LogReporter::SendSoonLocked(const BatchPtr& batch) {
  if (!std::exchange(batch->is_due, true)) executor_->Post([self = shared_from_this(), batch] { self->Send(batch); });
}

// Only a batch's first request continues the round. The next round repeats a late one that fails.
void LogReporter::Send(const BatchPtr& batch) {
  RelockableLock lock(mutex_);
  if (stopped_) return;
  batch->is_due = false;
  const bool is_first = !std::exchange(batch->was_sent, true);
  if (is_first && timer_ != Executor::kNoTimer) executor_->Cancel(std::exchange(timer_, Executor::kNoTimer));
  auto logs = std::exchange(batch->request.partitions, {});
  controller::ReportLogsRequest request = batch->request;
  request.partitions = std::move(logs);
  lock.Unlock();
  if (request.partitions.empty()) return is_first ? OnSent(true) : void();
  CallContext context;
  context.as_node = true;
  context.deadline = clock_->Now() + kReportTimeout;
  requests_->Call(
      std::move(request), context,
      [self = shared_from_this(), is_first](const absl::StatusOr<controller::ReportLogsResponse>& response) {
        if (is_first) self->OnSent(response.ok());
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
  const auto repeats = static_cast<int64_t>(ok ? watched_.size() / controller::kReportedLogsMax : 0);
  ScheduleRoundLocked(std::max(backoff_.Next(), std::min(kPausePerRequest * repeats, kPauseMax)));
}

}  // namespace quorate::node
