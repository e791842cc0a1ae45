#include "broker/replicas/housekeeping.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/simulation.h"
#include "broker/replicas/marker_search.h"
#include "quorate/status.h"

namespace quorate::broker {
namespace {

constexpr absl::Duration kIntervalMin = absl::Milliseconds(10);  // avoids a busy loop if log.cleaner.backoff.ms=0
// The longest sleep between two calls of CheckCompacted. If the compaction interval is lowered at run time, the new
// value takes effect within this time.
constexpr absl::Duration kCheckMax = absl::Seconds(15);

}  // namespace

void Housekeeping::Start() {
  After(context_->options.retention_check_interval, &Housekeeping::CheckAll);
  compacted_at_ = context_->clock->Now();
  After(std::min(context_->options.compaction_check_interval, kCheckMax), &Housekeeping::CheckCompacted);
}

void Housekeeping::After(absl::Duration interval, void (Housekeeping::*run)()) {
  if (stopped_) return;
  interval = std::max(interval, kIntervalMin);
  context_->executor->PostAt(context_->clock->Now() + interval, [weak = weak_from_this(), run] {
    const std::shared_ptr<Housekeeping> self = weak.lock();
    if (self != nullptr && !self->stopped_) (*self.*run)();
  });
}

void Housekeeping::CheckAll() {
  lease_->WhenCurrent([self = shared_from_this()] {
    self->CheckSome(std::make_shared<std::vector<journal::KnownPartition>>(self->context_->journal->Partitions()));
  });
}

void Housekeeping::CheckSome(std::shared_ptr<std::vector<journal::KnownPartition>> partitions) {
  TopicId topic;
  std::optional<partition::Settings> settings;  // cached for `topic`
  for (int i = 0; i < kPartitionsPerSlice; ++i) {
    if (stopped_) return;
    if (partitions->empty()) return After(context_->options.retention_check_interval, &Housekeeping::CheckAll);
    const MetadataImagePtr image = lease_->CurrentImage();
    if (image == nullptr) break;
    const journal::KnownPartition& known = partitions->back();
    if (std::exchange(topic, TopicId(known.key.topic)) != TopicId(known.key.topic)) {
      settings = table_->SettingsIn(*image, topic);
    }
    if (settings.has_value() && !image->has_unconfirmed_recovery()) Check(*image, known, *settings);
    partitions->pop_back();
  }
  lease_->WhenCurrent([self = shared_from_this(), partitions = std::move(partitions)]() mutable {
    self->CheckSome(std::move(partitions));
  });
}

void Housekeeping::Check(const MetadataImage& image, const journal::KnownPartition& known,
                         const partition::Settings& settings) {
  const std::shared_ptr<Partition> partition = table_->FindIfOpen({TopicId(known.key.topic), known.key.partition});
  if (partition != nullptr) ForgetProducers(partition.get(), settings);
  if (partition == nullptr) RaiseSoleWatermark(image, known);
  if (settings.delete_old) Retain(image, known.key, settings);
  // A partition that hasn't been opened since the broker started may still have records that are due for compaction.
  // Compaction must stop at the last stable offset, but an unopened partition doesn't have that offset in memory. So
  // pass the high watermark as the limit. Compaction then finds the ongoing transactions by reading the segments.
  if (settings.compact && partition == nullptr) Compact(known.key, settings, known.high_watermark);
}

// Raises the stored high watermark of an unopened partition that has only one replica. Retention and compaction stop at
// the high watermark that is stored on disk, and after a crash that value may be too low. With only one replica, the
// whole log is committed. So the function sets the high watermark to the log end offset, without the cost of opening
// the partition. Compaction uses the new value in a later pass, once the value is on disk.
void Housekeeping::RaiseSoleWatermark(const MetadataImage& image, const journal::KnownPartition& known) {
  if (known.high_watermark >= known.end) return;
  const std::optional<PartitionInfo> info = image.FindPartition(TopicId(known.key.topic), known.key.partition);
  if (!info.has_value() || info->replicas.size() != 1 || info->leader != context_->options.self) return;
  context_->journal->RaiseWatermark(known.key, known.end);
}

// Expires the partition's idle producers.
//
// As a side effect, Partition::Do opens the log. If the partition has only one replica, opening also raises the high
// watermark to the log end offset, so that retention can proceed. Check() relies on this side effect, because it skips
// RaiseSoleWatermark whenever a Partition object exists. The log may still be unopened then, because a rejected request
// can create the object without opening the log.
void Housekeeping::ForgetProducers(Partition* partition, const partition::Settings& settings) {
  partition->Do(
      [now_ms = context_->ExpiryMs(), after_ms = absl::ToInt64Milliseconds(ProducerExpiration(settings)),
       max = static_cast<size_t>(settings.producers_max)](partition::Replica& replica, partition::Effects* /*out*/) {
        replica.producers().Expire(now_ms, after_ms, max);
      });
}

// A follower normally takes its leader's log start offset. On a full disk it may be unable to fetch that offset.
bool Housekeeping::RetainsByAge(const MetadataImage& image, const journal::PartitionKey& key) const {
  const std::optional<PartitionInfo> info = image.FindPartition(TopicId(key.topic), key.partition);
  if (info.has_value() && info->leader == context_->options.self) return true;
  return ReasonOf(context_->journal->CheckAppendTo(key)) == Reason::kDiskFull;
}

void Housekeeping::Retain(const MetadataImage& image, const journal::PartitionKey& key,
                          const partition::Settings& settings) {
  journal::RetentionLimits limits;
  if (RetainsByAge(image, key)) limits.age = settings.retention;
  limits.now_ms_max = context_->ExpiryMs();
  if (settings.retention_bytes >= 0) limits.bytes = static_cast<uint64_t>(settings.retention_bytes);
  context_->journal->Retain(key, limits, [self = shared_from_this(), key](absl::StatusOr<Offset> start) {
    const PartitionId id{TopicId(key.topic), key.partition};
    const std::shared_ptr<Partition> partition = start.ok() ? self->table_->FindIfOpen(id) : nullptr;
    if (partition == nullptr) return;
    // Pass the new log start offset to the replica. Even a replica that is still opening needs it, because that replica
    // may already have read the old offset from disk.
    partition->Do([start = *start](partition::Replica& replica, partition::Effects* out) {
      if (replica.open()) replica.AdvanceLogStart(start, out);
    });
  });
}

absl::Duration Housekeeping::ProducerExpiration(const partition::Settings& settings) const {
  return settings.producer_id_expiration.value_or(context_->options.producer_id_expiration);
}

journal::CompactionLimits Housekeeping::LimitsOf(const partition::Settings& settings) const {
  journal::CompactionLimits limits;
  limits.min_dirty_ratio = settings.min_cleanable_dirty_ratio;
  limits.min_lag = settings.min_compaction_lag;
  limits.max_lag = settings.max_compaction_lag;
  // The journal counts a tombstone's time from this broker's clock. If that is behind, its correction would end the
  // time at once, and consumers would miss the deletion.
  const int64_t wall_ms = context_->WallMs();
  limits.delete_retention = settings.delete_retention + absl::Milliseconds(context_->StampMs(wall_ms) - wall_ms);
  limits.producer_expiration = ProducerExpiration(settings);
  limits.now_ms_max = context_->ExpiryMs();
  return limits;
}

void Housekeeping::CheckCompacted() {
  context_->marker_searches->DropIdle(context_->clock->Now());
  const std::vector<PartitionTable::Compacted> all = table_->CompactedPartitions();
  absl::Duration interval = context_->options.compaction_check_interval;
  if (!all.empty()) interval = all.front().rules->settings.compaction_interval.value_or(interval);
  const Instant now = context_->clock->Now();
  if (now >= compacted_at_ + interval) {
    if (!all.empty()) return lease_->WhenCurrent([self = shared_from_this()] { self->CompactAll(); });
    compacted_at_ = now;
  }
  After(std::min(compacted_at_ + interval - now, kCheckMax), &Housekeeping::CheckCompacted);
}

void Housekeeping::CompactAll() {
  const MetadataImagePtr image = table_->image();
  TopicId topic;
  std::optional<partition::Settings> settings;  // cached for `topic`
  for (const PartitionTable::Compacted& one : table_->CompactedPartitions()) {
    if (std::exchange(topic, one.partition->id().topic) != one.partition->id().topic)
      settings = table_->SettingsIn(*image, topic);
    if (!settings.has_value() || !settings->compact) continue;
    one.partition->Notify([self = shared_from_this(), key = one.partition->key(), settings = *settings](
                              partition::Replica& replica, partition::Effects* /*out*/) {
      // Compact even if the replica has closed its log. A failed append closes the log. On a full disk every append
      // fails, so a follower's log is closed most of the time, just when compaction is needed to free space.
      //
      // A closed replica has no last stable offset. Compaction then stops at the stored high watermark, and finds the
      // open transactions by reading the segments.
      self->Compact(key, settings, replica.open() ? replica.last_stable() : Offset(INT64_MAX));
    });
  }
  compacted_at_ = context_->clock->Now();
  const absl::Duration interval = context_->options.compaction_check_interval;
  After(std::min(settings.has_value() ? settings->compaction_interval.value_or(interval) : interval, kCheckMax),
        &Housekeeping::CheckCompacted);
}

void Housekeeping::Compact(const journal::PartitionKey& key, const partition::Settings& settings, Offset last_stable) {
  journal::CompactionLimits limits = LimitsOf(settings);
  limits.last_stable = last_stable;
  const MetadataImagePtr image = table_->image();
  const PartitionId id{TopicId(key.topic), key.partition};
  const std::optional<PartitionInfo> info = image->FindPartition(id.topic, id.partition);
  const absl::Duration absence_max = std::max(settings.delete_retention, context_->options.replica_lag_time_max);
  limits.compacted_elsewhere = info.has_value() ? polls_->CompactedElsewhere(id, *info, absence_max) : Offset(0);
  limits.permitted = [weak = weak_from_this(), topic = TopicId(key.topic), settings] {
    const std::shared_ptr<Housekeeping> self = weak.lock();
    return self != nullptr && self->MayCompact(topic, settings);
  };
  ++compactions_;
  context_->journal->Compact(key, std::move(limits), [weak = weak_from_this()](const absl::Status& /*status*/) {
    if (const std::shared_ptr<Housekeeping> self = weak.lock()) --self->compactions_;
  });
  if (!keeps_lease_.exchange(true)) After(MetadataLease::kRenewInterval, &Housekeeping::KeepLease);
}

bool Housekeeping::MayCompact(const TopicId& topic, const partition::Settings& settings) const {
  const MetadataImagePtr image = lease_->CurrentImage();
  if (image == nullptr || image->has_unconfirmed_recovery()) return false;
  const std::optional<partition::Settings> now = table_->SettingsIn(*image, topic);
  return now.has_value() && now->compact && now->min_compaction_lag <= settings.min_compaction_lag &&
         now->delete_retention <= settings.delete_retention && ProducerExpiration(*now) <= ProducerExpiration(settings);
}

void Housekeeping::KeepLease() {
  keeps_lease_ = false;
  if (compactions_ == 0 || keeps_lease_.exchange(true)) return;
  lease_->WhenCurrent(
      [self = shared_from_this()] { self->After(MetadataLease::kRenewInterval, &Housekeeping::KeepLease); });
}

}  // namespace quorate::broker
