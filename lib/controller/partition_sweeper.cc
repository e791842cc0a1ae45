#include "controller/partition_sweeper.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "base/invariant.h"
#include "controller/bounds.h"
#include "controller/election.h"
#include "controller/partition_change.h"
#include "controller/placer.h"
#include "metadata/image_state.h"
#include "metadata/log_doubt.h"

namespace quorate::controller {
namespace {

using metadata::PartitionChangeRecord;
using metadata::PartitionState;
using metadata::Slot;
using metadata::SlotSet;
using metadata::TopicsState;

}  // namespace

bool FitsOneSlice(const ControllerConfig& config, const MetadataImage& image, const std::vector<NodeId>& brokers) {
  size_t in_sync = 0;
  size_t replicas = 0;
  for (const NodeId broker : brokers) {
    in_sync += image.IsrCount(broker);
    replicas += image.ReplicaCount(broker);
  }
  return in_sync <= config.slice_records && replicas <= config.slice_records * kChecksPerRecord;
}

bool DropFitsOneSlice(const ControllerConfig& config, const MetadataImage& image, NodeId broker) {
  if (!FitsOneSlice(config, image, {broker})) return false;
  const TopicsState& topics = image.state().topics();
  const metadata::Holdings* held = topics.holdings.Find(broker);
  if (held == nullptr) return true;
  size_t changes = held->in_isr;
  held->replicates.ForEachFrom(0, [&](Slot slot) {
    if (topics.partitions[slot].InElr(broker)) ++changes;
    return changes <= config.slice_records;
  });
  return changes <= config.slice_records;
}

// When a broker's state changes, the controller checks all affected partitions. This check is called a sweep. A Scan
// object runs one bounded step of a sweep. Most partitions need no change, so a Scan first looks at each partition's
// compact PartitionState in place. It builds a full PartitionInfo only if the partition may need a change.
class PartitionSweeper::Scan {
 public:
  Scan(const ControllerConfig& config, const LogReports& reports, Placer& placer)
      : image_(placer.image()),
        placer_(placer),
        reports_(reports),
        topics_(image_.state().topics()),
        unclean_(config, image_) {
    image_.ForEachBroker([&](const BrokerInfo& broker) {
      if (broker.active()) active_.insert(broker.id);
      if (metadata::DoubtOf(broker) != metadata::LogDoubt::kNone) doubted_.insert(broker.id);
      return true;
    });
    left_ = config.slice_records * kChecksPerRecord;
  }

  // Calls take(slot, record) for each partition that needs a change, starting at the index sweep.next. Stops when
  // `take` returns false or the step's budget (left_) is used up. Returns the index at which it stopped, or nullopt if
  // it reached the end.
  std::optional<Slot> Walk(const Sweep& sweep, absl::FunctionRef<bool(Slot, PartitionChangeRecord)> take) {
    std::optional<Slot> stopped;
    const SlotSet* slots = SlotsOf(sweep);
    if (slots == nullptr) return stopped;
    slots->ForEachFrom(sweep.next, [&](Slot slot) {
      const PartitionState& partition = topics_.partitions[slot];
      const bool concerned = Concerns(sweep, partition);
      const size_t cost = concerned ? kChecksPerRecord / 2 : 1;
      const bool goes_on = left_ >= cost && (!concerned || Change(sweep, slot, partition, take));
      left_ -= std::min(left_, cost);
      if (!goes_on) stopped = slot;
      return goes_on;
    });
    return stopped;
  }

 private:
  [[nodiscard]] const SlotSet* SlotsOf(const Sweep& sweep) const {
    if (sweep.kind == Kind::kLeaderless) return &topics_.leaderless;
    const metadata::Holdings* held = topics_.holdings.Find(sweep.broker);
    return held == nullptr ? nullptr : &held->replicates;
  }

  // Whether every active replica is a doubted member of a larger ISR, as after a crash of all brokers. Only reports can
  // then elect a leader (metadata::MustReportLog), so the partition needn't be unpacked.
  [[nodiscard]] bool AwaitsReports(const PartitionState& partition) const {
    size_t members = 0;
    for (size_t i = 0; i < partition.replica_count(); ++i) {
      const bool must_report = partition.in_isr(i) && doubted_.contains(partition.replica(i));
      if (!must_report && active_.contains(partition.replica(i))) return false;
      if (partition.in_isr(i)) ++members;
    }
    return members > 1 && image_.KindOf(topics_.IdOf(partition).topic) == TopicKind::kRecords;
  }

  [[nodiscard]] bool Concerns(const Sweep& sweep, const PartitionState& partition) const {
    switch (sweep.kind) {
      case Kind::kLeads:
        return partition.leader() == sweep.broker;
      case Kind::kLeaderless:
        for (size_t i = 0; i < partition.replica_count(); ++i) {
          if (active_.contains(partition.replica(i))) return true;
        }
        return false;
      case Kind::kIsDropped:
        return partition.InIsr(sweep.broker) || partition.InElr(sweep.broker);
      case Kind::kIsInSync:
        return partition.leader() != kNoNode && partition.InIsr(sweep.broker);
    }
    return false;
  }

  bool Change(const Sweep& sweep, Slot slot, const PartitionState& partition,
              absl::FunctionRef<bool(Slot, PartitionChangeRecord)> take) {
    if (sweep.kind == Kind::kLeaderless && AwaitsReports(partition)) return true;
    const PartitionId id = topics_.IdOf(partition);
    partition.UnpackInto(current_);
    target_.isr = current_.isr;
    target_.mode = unclean_.ModeOf(id.topic);
    target_.distrusted = sweep.kind == Kind::kIsDropped ? sweep.broker : kNoNode;
    target_.best_log = reports_.BestActive(image_, id, current_);
    const auto can_lead = [&](NodeId replica) {
      return active_.contains(replica) && !reports_.IsOffline(image_, id, replica);
    };
    auto record = BuildPartitionChange(id, current_, target_, can_lead, RulesOf(placer_, id.topic));
    return !record.has_value() || take(slot, *std::move(record));
  }

  const MetadataImage& image_;
  Placer& placer_;
  const LogReports& reports_;
  const TopicsState& topics_;
  UncleanElections unclean_;
  absl::flat_hash_set<NodeId> active_;
  absl::flat_hash_set<NodeId> doubted_;
  size_t left_ = 0;  // the number of partition checks that this step may still make
  // Scratch space for the current partition. These are members so that their lists are allocated only once.
  PartitionInfo current_;
  PartitionTarget target_;
};

void PartitionSweeper::Clear() {
  sweeps_.clear();
  dropped_.clear();
}

void PartitionSweeper::Begin(const MetadataImage& image) {
  Clear();
  OnRulesChanged(image);
  image.state().topics().holdings.ForEach([&](NodeId broker, const metadata::Holdings&) {
    OnBrokerChanged(image, broker);
    return true;
  });
}

void PartitionSweeper::OnRulesChanged(const MetadataImage& image) {
  if (image.leaderless_count() > 0) Add(Kind::kLeaderless, kNoNode);
}

void PartitionSweeper::OnBrokerChanged(const MetadataImage& image, NodeId broker) {
  dropped_.erase(broker);
  const BrokerInfo* info = image.FindBroker(broker);
  if (info != nullptr && info->active()) {
    Remove(broker);
    OnRulesChanged(image);
    return;
  }
  if (image.LeaderCount(broker) > 0) Add(Kind::kLeads, broker);
  if (info == nullptr && image.ReplicaCount(broker) > 0) Add(Kind::kIsDropped, broker);
  if (info != nullptr && image.IsrCount(broker) > 0) Add(Kind::kIsInSync, broker);
}

bool PartitionSweeper::Drop(const MetadataImage& image, NodeId broker) {
  if (dropped_.contains(broker)) return true;
  const BrokerInfo* info = image.FindBroker(broker);
  if (info == nullptr || info->fenced) Add(Kind::kIsDropped, broker);
  return false;
}

// Queues a sweep, unless the same sweep is already queued. If a kLeaderless sweep is already queued, it restarts from
// the beginning. The restart is needed because a partition that it has already checked may now be able to get a leader.
void PartitionSweeper::Add(Kind kind, NodeId broker) {
  const auto same = [&](const Sweep& sweep) { return sweep.kind == kind && sweep.broker == broker; };
  const auto known = std::find_if(sweeps_.begin(), sweeps_.end(), same);
  if (known != sweeps_.end()) {
    if (kind == Kind::kLeaderless) known->next = 0;
    return;
  }
  const auto behind =
      std::find_if(sweeps_.begin(), sweeps_.end(), [&](const Sweep& sweep) { return sweep.kind > kind; });
  sweeps_.insert(behind, {kind, broker, 0});
}

void PartitionSweeper::Remove(NodeId broker) {
  std::erase_if(sweeps_, [&](const Sweep& sweep) { return sweep.broker == broker && sweep.kind != Kind::kLeaderless; });
}

bool PartitionSweeper::IsLeaving(NodeId broker) const {
  return std::any_of(sweeps_.begin(), sweeps_.end(), [&](const Sweep& sweep) { return sweep.broker == broker; });
}

// Adds the changes of the first queued sweep to `draft`, the records that the controller is about to write. The other
// sweeps must wait. They could change the same partitions, and wouldn't see the first sweep's changes.
void PartitionSweeper::Decide(Draft& draft) const {
  if (sweeps_.empty() || !QUORATE_INVARIANT(draft.is_settled(), "records=", draft.size())) return;
  const size_t end = draft.size() + config_.slice_records;
  draft.Reserve(end);
  Scan(config_, reports_, draft.placer()).Walk(sweeps_.front(), [&](Slot, PartitionChangeRecord record) {
    draft.Add(std::move(record));
    return draft.size() < end;
  });
}

void PartitionSweeper::Advance(const MetadataImage& image) {
  if (sweeps_.empty()) return;
  Placer placer(image, {}, counts_);
  Scan scan(config_, reports_, placer);
  while (!sweeps_.empty()) {
    Sweep& first = sweeps_.front();
    const std::optional<Slot> left = scan.Walk(first, [](Slot, const PartitionChangeRecord&) { return false; });
    if (left.has_value()) {
      first.next = *left;
      return;
    }
    if (first.kind == Kind::kIsDropped) dropped_.insert(first.broker);
    sweeps_.erase(sweeps_.begin());
  }
}

}  // namespace quorate::controller
