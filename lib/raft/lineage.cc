#include "raft/lineage.h"

#include <algorithm>
#include <iterator>

#include "quorate/limits.h"
#include "raft/quorum_notes.h"

namespace quorate::raft {
namespace {

// An earlier release would copy the notes from a snapshot into its records, and let them go stale.
constexpr int16_t kLineageLevel = 3;
constexpr int64_t kLineageEpochsMax = 32;

}  // namespace

RecoveredState::VotersAt Lineage::TakeFrom(RecoveredState::VotersAt voters) {
  epochs_.clear();
  for (const ReplicaKey& key : voters.removed) {
    if (const auto epoch = EpochNotedIn(key)) epochs_.push_back(*epoch);
  }
  std::erase_if(voters.removed, [](const ReplicaKey& key) { return EpochNotedIn(key).has_value(); });
  return voters;
}

RecoveredState::VotersAt Lineage::AddTo(RecoveredState::VotersAt voters, Offset end) const {
  const auto after = std::ranges::find_if(epochs_, [&](const auto& each) { return each.start >= end; });
  const int64_t room = static_cast<int64_t>(limits::kRemovedVotersMax) - std::ssize(voters.removed);
  const auto count = std::min<int64_t>({after - epochs_.begin(), kLineageEpochsMax, room});
  if (count > 0) std::transform(after - count, after, std::back_inserter(voters.removed), EpochNote);
  return voters;
}

void Lineage::Append(const RecoveredState::EpochStart& epoch, int16_t level) {
  if (level < kLineageLevel) return epochs_.clear();
  epochs_.push_back({epoch.epoch, epoch.start, epoch.fingerprint & kNotedFingerprintMask});
}

void Lineage::TruncateTo(Offset end) {
  while (!epochs_.empty() && epochs_.back().start >= end) epochs_.pop_back();
}

void Lineage::TrimTo(Offset start) {
  const auto kept = std::ranges::find_if(epochs_, [&](const auto& each) { return each.start >= start; });
  if (kept - epochs_.begin() > kLineageEpochsMax) epochs_.erase(epochs_.begin(), kept - kLineageEpochsMax);
}

std::optional<LogPosition> Lineage::FindDivergence(LogPosition end, uint32_t fingerprint) const {
  const auto next = std::ranges::find_if(epochs_, [&](const auto& each) { return each.epoch > end.epoch; });
  if (next != epochs_.begin()) {
    const RecoveredState::EpochStart& own = *std::prev(next);
    fingerprint &= kNotedFingerprintMask;
    const bool was_led_twice =
        own.start >= end.end || (fingerprint != 0 && own.fingerprint != 0 && fingerprint != own.fingerprint);
    // This log has no record of the other one's last epoch.
    if (own.epoch != end.epoch || was_led_twice) return LogPosition{end.epoch - 1, end.end};
  }
  if (next != epochs_.end() && next->start < end.end) return LogPosition{end.epoch, next->start};
  return std::nullopt;
}

}  // namespace quorate::raft
