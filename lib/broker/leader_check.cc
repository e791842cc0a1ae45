#include "broker/leader_check.h"

#include <optional>

namespace quorate::broker {

void LeaderCheck::Confirm(const PartitionId& id, int32_t leader_epoch, absl::AnyInvocable<void(bool) &&> done) const {
  const std::shared_ptr<PartitionTable> table = table_.lock();
  if (table == nullptr) return std::move(done)(false);
  const std::optional<PartitionInfo> known = table->image()->FindPartition(id.topic, id.partition);
  if (barrier_ == nullptr || (known.has_value() && known->replicas.size() == 1)) return std::move(done)(true);
  if (contact_->isolated() || table->ImageIfUnfenced() == nullptr) return std::move(done)(false);
  barrier_([table, id, leader_epoch, done = std::move(done)](const absl::StatusOr<Offset>& barrier) mutable {
    const MetadataImagePtr image = table->image();
    const std::optional<PartitionInfo> now = image->FindPartition(id.topic, id.partition);
    const bool is_current = barrier.ok() && image->provenance().end >= *barrier;
    std::move(done)(is_current && now.has_value() && now->leader_epoch == leader_epoch);
  });
}

}  // namespace quorate::broker
