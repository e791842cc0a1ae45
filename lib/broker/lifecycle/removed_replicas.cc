#include "broker/lifecycle/removed_replicas.h"

#include <optional>

#include "absl/strings/str_cat.h"

namespace quorate::broker {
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
    if (image == nullptr || removals == kRemovalsPerCheck) break;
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
                     " cause=\"the partition may have lost records that this log has; the next start sets it aside\""));
  } else if (table_->DeleteRemoved(id, info.partition_epoch)) {
    due_at_.erase(id);
    context_->log_sink->Write(LogLevel::kInfo, "broker", absl::StrCat("event=removed_replica_deleted ", name));
  }
}

}  // namespace quorate::broker
