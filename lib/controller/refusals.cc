#include "controller/refusals.h"

#include <algorithm>
#include <utility>

#include "controller/errors.h"
#include "metadata/placement_section.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

// The pause before a move doubles from one second to 32.
constexpr int32_t kCountedRefusalsMax = metadata::kHarmlessRefusals + 6;
// Longer than the pause after which a node tries a failed shard again.
constexpr absl::Duration kCalmAfterRefusal = absl::Seconds(15);
// A partition whose calls hang takes longer to fail. It must then be calm for that much longer.
constexpr absl::Duration kRelapseMax = absl::Minutes(2);
// The cause of a refusal may pass without a restart of the node.
constexpr absl::Duration kRefusalMemory = absl::Minutes(10);

}  // namespace

int32_t RecordRefusal(const PartitionId& id, const PartitionInfo& current, Draft& draft) {
  const MetadataImage& image = draft.image();
  const metadata::RefusalsRecord* const known = metadata::PlacementOf(image).refusals().Find(id);
  metadata::RefusalsRecord record = known != nullptr ? *known : metadata::RefusalsRecord{id};
  if (record.is_recent && record.leader_epoch == current.leader_epoch) return record.count;
  std::erase_if(record.nodes, [&](const metadata::Refuser& refuser) {
    return refuser.node == current.leader || image.FindBroker(refuser.node) == nullptr;
  });
  if (record.nodes.size() >= limits::kReplicasMax) record.nodes.erase(record.nodes.begin());
  record.nodes.push_back({current.leader, image.FindBroker(current.leader)->epoch});
  // A replicated leader also resigns when it loses its followers. Such failovers must stay fast, however many there
  // are.
  if (!record.is_recent && image.KindOf(id.topic) == TopicKind::kReplicated) record.count = 0;
  record.leader_epoch = current.leader_epoch;
  record.is_recent = true;
  const int32_t count = record.count = std::min(record.count, kCountedRefusalsMax - 1) + 1;
  draft.Add(std::move(record));
  return count;
}

Refusals::Timer& Refusals::TimerOf(const PartitionId& id, int32_t leader_epoch, Instant now) {
  Timer& timer = timers_[id];
  if (timer.leader_epoch >= leader_epoch) return timer;
  const bool relapses = timer.leader_epoch >= 0 && now - timer.last <= kRelapseMax;
  timer = {leader_epoch, now, now, relapses ? now - timer.last : absl::ZeroDuration()};
  return timer;
}

absl::Status Refusals::OnResignation(const PartitionId& id, const PartitionInfo& current, Instant now, Draft& draft) {
  const int32_t count = std::min(RecordRefusal(id, current, draft), kCountedRefusalsMax);
  if (count == 0) return absl::OkStatus();
  Timer& timer = TimerOf(id, current.leader_epoch, now);
  timer.last = now;
  const int32_t doublings = count - metadata::kHarmlessRefusals - 1;
  if (doublings < 0 || now - timer.first >= absl::Seconds(1 << doublings)) return absl::OkStatus();
  return MakeKafkaError(kIneligibleReplica,
                        "Other leaders have given the partition up too, so it moves after a pause.");
}

void Refusals::OnTime(Instant now, const ControllerConfig& config, Draft& draft) {
  const auto& all = metadata::PlacementOf(draft.image()).refusals();
  std::erase_if(timers_, [&](const auto& timer) { return !all.Contains(timer.first); });
  all.ForEach([&](const PartitionId& id, const metadata::RefusalsRecord& refusals) {
    const Timer& timer = TimerOf(id, refusals.leader_epoch, now);
    const absl::Duration calm = now - timer.last;
    if (calm >= kRefusalMemory) {
      draft.Add(metadata::RefusalsRecord{id});
    } else if (refusals.is_recent && calm >= kCalmAfterRefusal + timer.relapse) {
      metadata::RefusalsRecord aged = refusals;
      aged.is_recent = false;
      draft.Add(std::move(aged));
    }
    return draft.size() < config.slice_records;
  });
}

}  // namespace quorate::controller
