#include "broker/replicas/strays.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate::broker {
namespace {

constexpr absl::Duration kStrayBackoff = absl::Seconds(1);
constexpr absl::Duration kStraySweepIntervalMax = absl::Minutes(5);
constexpr int kStrayFailuresPerLine = 60;

bool IsAssigned(const MetadataImage& image, const journal::PartitionKey& key, NodeId broker) {
  const std::optional<PartitionInfo> info = image.FindPartition(TopicId(key.topic), key.partition);
  return info.has_value() && info->HasReplica(broker);
}

}  // namespace

void Strays::OnMetadata() {
  if (started_ || table_->ImageIfUnfenced() == nullptr || started_.exchange(true)) return;
  lease_->WhenCurrent([self = shared_from_this()] { self->SetAside(); });
}

void Strays::After(absl::Duration delay, void (Strays::*run)()) {
  context_->executor->PostAt(context_->clock->Now() + delay, [weak = weak_from_this(), run] {
    if (const std::shared_ptr<Strays> self = weak.lock()) self->lease_->WhenCurrent([self, run] { (*self.*run)(); });
  });
}

void Strays::SetAside() {
  // A stray is a stored partition that the metadata don't assign to this broker. List the stored partitions first, and
  // read the metadata afterwards. In the opposite order, a partition created between the two steps would look like a
  // stray.
  const std::vector<journal::KnownPartition> stored = context_->journal->Partitions();
  const MetadataImagePtr image = lease_->CurrentImage();
  if (image == nullptr) return After(kStrayBackoff, &Strays::SetAside);
  std::vector<journal::PartitionKey> keys;
  for (const journal::KnownPartition& known : stored) {
    if (IsAssigned(*image, known.key, context_->options.self) || !table_->ClaimStray(known.key)) continue;
    keys.push_back(known.key);
    if (failures_ > 0) continue;
    Log(LogLevel::kWarning,
        absl::StrCat("event=stray_partition topic=", known.topic, " partition=", known.key.partition,
                     " topic_id=", known.key.topic.ToString(), " end=", known.end.value()));
  }
  if (keys.empty()) return OnSetAside(absl::OkStatus());
  context_->journal->SetAside(std::move(keys), [self = shared_from_this()](absl::Status status) {
    self->context_->executor->Post([self, status = std::move(status)] { self->OnSetAside(status); });
  });
}

void Strays::OnSetAside(const absl::Status& status) {
  table_->ReleaseStrays(status.ok());
  if (status.ok()) return lease_->WhenCurrent([self = shared_from_this()] { self->Sweep(); });
  if (failures_++ % kStrayFailuresPerLine == 0) {
    Log(LogLevel::kWarning, absl::StrCat("event=strays_not_set_aside cause=\"", status.message(), "\""));
  }
  After(kStrayBackoff, &Strays::SetAside);
}

void Strays::Sweep() {
  some_wait_ = false;
  const std::shared_ptr<Strays> self = shared_from_this();
  context_->journal->SweepStrays(
      [self](const journal::PartitionKey& key, const std::string& path) { return self->IsDue(key, path); },
      [self](const absl::Status& status) {
        const absl::Duration delay = self->context_->options.stray_delete_delay;
        if (!status.ok()) {
          self->Log(LogLevel::kWarning, absl::StrCat("event=strays_not_deleted cause=\"", status.message(), "\""));
          self->After(kStraySweepIntervalMax, &Strays::Sweep);
        } else if (self->some_wait_) {
          self->After(std::clamp(delay, kStrayBackoff, kStraySweepIntervalMax), &Strays::Sweep);
        }
      });
}

bool Strays::IsDue(const journal::PartitionKey& key, const std::string& path) {
  const MetadataImagePtr image = lease_->CurrentImage();
  if (image == nullptr) {
    some_wait_ = true;
    return false;
  }
  const Instant now = context_->clock->Now();
  const auto [found, is_new] = found_at_.try_emplace(path, now);
  // The metadata may have assigned the partition to this broker again. Then the stray is never deleted, because it may
  // be the partition's last copy.
  const absl::Duration delay =
      IsAssigned(*image, key, context_->options.self) ? absl::InfiniteDuration() : context_->options.stray_delete_delay;
  const bool is_kept = delay == absl::InfiniteDuration();
  if (is_new) {
    Log(LogLevel::kWarning,
        absl::StrCat(
            "event=stray_directory path=", path, " deleted_in=", is_kept ? "never" : absl::FormatDuration(delay),
            " remedy=\"to get the records back, move it out of log.dirs and use quorate storage import-partition\""));
  }
  if (now - found->second < delay || image->has_unconfirmed_recovery()) {
    some_wait_ = some_wait_ || !is_kept;
    return false;
  }
  Log(LogLevel::kInfo, absl::StrCat("event=stray_partition_removed path=", path));
  return true;
}

// ---- Removed replicas -----------------------------------------------------------------------------------------------

namespace {

constexpr absl::Duration kRemovedCheckInterval = absl::Seconds(2);
constexpr int kRemovalsPerCheck = 1000;

}  // namespace

void RemovedReplicas::Add(const PartitionId& id) {
  due_at_.insert_or_assign(id, context_->clock->Now() + kDelay);
  CheckLater();
}

void RemovedReplicas::CheckLater() {
  if (due_at_.empty() || std::exchange(scheduled_, true)) return;
  context_->executor->PostAt(context_->clock->Now() + kRemovedCheckInterval, [weak = weak_from_this()] {
    if (const std::shared_ptr<RemovedReplicas> self = weak.lock()) self->lease_->WhenCurrent([self] { self->Check(); });
  });
}

void RemovedReplicas::Check() {
  scheduled_ = false;
  const MetadataImagePtr image = lease_->CurrentImage();
  const Instant now = context_->clock->Now();
  absl::erase_if(due_at_, [this](const auto& entry) { return !table_->HasRemoved(entry.first); });
  int removals = 0;
  for (const auto& [id, due_at] : due_at_) {
    if (image == nullptr || image->has_unconfirmed_recovery() || removals == kRemovalsPerCheck) break;
    const std::optional<PartitionInfo> info = image->FindPartition(id.topic, id.partition);
    if (now < due_at || !info.has_value() || info->HasReplica(context_->options.self)) continue;
    if (info->leader == kNoNode || info->isr.size() < info->replicas.size()) continue;
    ++removals;
    context_->journal->Open({id.topic.value(), id.partition}, [self = shared_from_this(), id = id, info = *info](
                                                                  absl::StatusOr<journal::PartitionState> log) {
      if (!log.ok()) return;
      self->context_->executor->Post(
          [self, id, info, log = *std::move(log)] { self->DeleteUnlessLastCopy(id, info, log); });
    });
  }
  CheckLater();
}

void RemovedReplicas::DeleteUnlessLastCopy(const PartitionId& id, const PartitionInfo& info,
                                           const journal::PartitionState& log) {
  const MetadataImagePtr image = lease_->CurrentImage();
  const std::optional<TopicInfo> topic = image == nullptr ? std::nullopt : image->FindTopic(id.topic);
  if (!topic.has_value() || !due_at_.contains(id)) return;
  const std::string name = absl::StrCat("topic=", topic->name, " partition=", id.partition, " end=", log.end.value());
  const int32_t last_epoch = log.epochs.empty() ? -1 : log.epochs.back().epoch.value();
  if (log.start < log.end && last_epoch < info.lossy_leader_epoch) {
    due_at_.erase(id);
    context_->log_sink->Write(
        LogLevel::kWarning, "broker",
        absl::StrCat("event=removed_replica_kept ", name,
                     " cause=\"this log may hold the last copy of some records; the broker moves it to a stray "
                     "directory at its next start\""));
  } else if (table_->DeleteRemoved(id, info.partition_epoch)) {
    due_at_.erase(id);
    context_->log_sink->Write(LogLevel::kInfo, "broker", absl::StrCat("event=removed_replica_deleted ", name));
  }
}

}  // namespace quorate::broker
