#include "broker/lifecycle/strays.h"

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
  // Take the list before the image, so that the image knows every listed partition that this incarnation created.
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
  // If the metadata assigns the partition to this broker again, this may be its last copy.
  const absl::Duration delay =
      IsAssigned(*image, key, context_->options.self) ? absl::InfiniteDuration() : context_->options.stray_delete_delay;
  const bool is_kept = delay == absl::InfiniteDuration();
  if (is_new) {
    Log(LogLevel::kWarning,
        absl::StrCat(
            "event=stray_directory path=", path, " deleted_in=", is_kept ? "never" : absl::FormatDuration(delay),
            " remedy=\"to get the records back, move it out of log.dirs and use quorate storage import-partition\""));
  }
  if (now - found->second < delay) {
    some_wait_ = some_wait_ || !is_kept;
    return false;
  }
  Log(LogLevel::kInfo, absl::StrCat("event=stray_partition_removed path=", path));
  return true;
}

}  // namespace quorate::broker
