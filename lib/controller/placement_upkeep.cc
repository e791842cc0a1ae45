#include "controller/placement_upkeep.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "controller/bounds.h"
#include "controller/configs.h"
#include "controller/owners.h"
#include "controller/placer.h"
#include "controller/raft_balance.h"
#include "metadata/hosting.h"
#include "metadata/placement_section.h"

namespace quorate::controller {
namespace {

// A suspect's return changes no record, so the balance looks again. This also limits how often a flapping broker gains.
constexpr absl::Duration kSuspectsRetry = absl::Seconds(5);
// Nodes often start together, and one pass for all moves fewer partitions than one for each. Each change prolongs the
// pause, but a node in a crash loop must not hold up the others for ever.
constexpr absl::Duration kPauseBeforePass = absl::Seconds(1);
constexpr absl::Duration kPauseBeforePassMax = absl::Seconds(5);
constexpr absl::Duration kPlacementTimersInterval = absl::Milliseconds(500);

}  // namespace

void PlacementUpkeep::Begin(const MetadataImage& image) {
  refusals_.Clear();
  histories_.Clear();
  absent_.Clear();
  pass_.reset();
  pass_due_ = pause_limit_ = Instant::Infinite();
  timers_due_ = metadata::PlacementOf(image).histories().empty() ? Instant::Infinite() : Instant();
  Restart(image);
}

void PlacementUpkeep::Restart(const MetadataImage& image) {
  if (metadata::PlacementOf(image).topics().empty()) return;
  must_pause_ = true;
  timers_due_ = Instant();
  WakeGroupBalance(image);
}

void PlacementUpkeep::WakeGroupBalance(const MetadataImage& image) {
  if (metadata::PlacementOf(image).groups().empty()) return;
  groups_may_move_ = true;
  if (timers_due_ == Instant::Infinite()) timers_due_ = Instant();
}

void PlacementUpkeep::Note(const metadata::Record& record, const MetadataImage& image) {
  if (const auto* state = std::get_if<metadata::BrokerRegistrationChangeRecord>(&record)) {
    NoteBroker(state->broker, image);
  } else if (const auto* registration = std::get_if<metadata::RegisterBrokerRecord>(&record)) {
    NoteBroker(registration->broker.id, image);
  } else if (const auto* history = std::get_if<metadata::NodeHistoryRecord>(&record)) {
    histories_.Note(*history);
    WakeGroupBalance(image);
  } else if (const auto* change = std::get_if<metadata::PartitionChangeRecord>(&record)) {
    if (metadata::PlacementOf(image).groups().Contains(change->id)) WakeGroupBalance(image);
  } else if (std::holds_alternative<metadata::FeatureLevelRecord>(record)) {
    WakeGroupBalance(image);  // it may confirm a recovery
  } else if (const auto* setting = std::get_if<metadata::ConfigRecord>(&record)) {
    if (setting->key == kCordonKey || setting->key == kDataPlaneKey) Restart(image);
  } else if (std::holds_alternative<metadata::UnregisterBrokerRecord>(record) ||
             std::holds_alternative<metadata::RemoveTopicRecord>(record) ||
             std::holds_alternative<metadata::PinRecord>(record) ||
             std::holds_alternative<metadata::RefusalsRecord>(record)) {
    Restart(image);
  }
}

void PlacementUpkeep::NoteBroker(NodeId id, const MetadataImage& image) {
  const BrokerInfo* const broker = image.FindBroker(id);
  if (broker == nullptr || !metadata::CanHost(*broker, TopicKind::kOwnership)) return;
  Restart(image);
  if (!broker->active()) return;
  absent_.Forget(id);
  // No replica list names a new worker, so nothing else gives it the partitions without an owner.
  if (metadata::IsWorker(*broker) && image.leaderless_count() > 0) pass_ = Pass();
}

Instant PlacementUpkeep::next_deadline() const {
  return must_pause_ || pass_.has_value() ? Instant() : std::min(timers_due_, pass_due_);
}

void PlacementUpkeep::OnTime(Instant now, const Sessions& sessions, Draft& draft) {
  if (std::exchange(must_pause_, false)) {
    pause_limit_ = std::min(pause_limit_, now + kPauseBeforePassMax);
    pass_due_ = pause_end_ = std::min(now + kPauseBeforePass, pause_limit_);
  }
  if (now >= timers_due_) RunTimers(now, sessions, draft);
  if (draft.size() > 0) return;
  if (!pass_.has_value() && now >= pass_due_) {
    pass_ = Pass();
    pass_due_ = Instant::Infinite();
  }
  if (pass_.has_value()) Step(now, draft);
}

void PlacementUpkeep::RunTimers(Instant now, const Sessions& sessions, Draft& draft) {
  histories_.OnTime(now, sessions, draft);
  refusals_.OnTime(now, config_, draft);
  if (absent_.Update(draft.image(), now) || draft.size() > 0) pass_due_ = std::max(now, pause_end_);
  absent_.Rebuild(now, draft);
  // The timers run once more after a look at the groups, so that a stream of reports causes only one look per interval.
  const bool looks_at_groups = groups_may_move_;
  if (looks_at_groups && draft.size() == 0 && now >= pause_end_) {
    if (balances()) BalanceGroups(config_, BalancePace::kGradual, draft);
    groups_may_move_ = draft.size() > 0 || draft.placer().has_suspects();
  }
  const metadata::PlacementSection& placement = metadata::PlacementOf(draft.image());
  const bool is_idle =
      placement.histories().empty() && placement.refusals().empty() && absent_.empty() && !looks_at_groups;
  timers_due_ = is_idle ? Instant::Infinite() : now + kPlacementTimersInterval;
}

void PlacementUpkeep::Step(Instant now, Draft& draft) {
  if (!pass_->is_repaired) Repair(draft);
  const bool is_paused = now < pause_end_;
  if (pass_->is_repaired && draft.size() == 0 && !is_paused && balances()) BalanceOwners(config_, draft);
  if (draft.size() > 0) pass_->has_changed = true;
  if (!pass_->is_repaired || draft.size() > 0) return;
  if (!is_paused) pause_limit_ = Instant::Infinite();
  if (draft.placer().has_suspects()) pass_due_ = std::min(pass_due_, now + kSuspectsRetry);
  // Only a pass without a change proves that all records were written.
  if (pass_->has_changed) pass_due_ = std::max(now, pause_end_);
  pass_.reset();
}

void PlacementUpkeep::Repair(Draft& draft) {
  const std::optional<PartitionId> from = std::exchange(pass_->resumes_at, std::nullopt);
  size_t visited = 0;
  const auto repair = [&](const TopicId& topic, TopicKind kind) {
    const int32_t count = kind == TopicKind::kOwnership ? draft.image().FindTopic(topic)->partition_count : 0;
    for (int32_t p = from.has_value() && from->topic == topic ? from->partition : 0; p < count; ++p) {
      if (++visited > 4 * config_.slice_records || draft.size() >= config_.slice_records ||
          draft.placer().checks() > config_.slice_records * kChecksPerRecord) {
        pass_->resumes_at = PartitionId{topic, p};
        return false;
      }
      RepairOwnership({topic, p}, absent_.overdue(), balances(), draft);
    }
    return true;
  };
  const auto& topics = metadata::PlacementOf(draft.image()).topics();
  if (from.has_value()) {
    topics.ForEachFrom(from->topic, repair);
  } else {
    topics.ForEach(repair);
  }
  pass_->is_repaired = !pass_->resumes_at.has_value();
}

}  // namespace quorate::controller
