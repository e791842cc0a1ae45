// File: controller/partition_sweeper.h
//
// Updates leaders and ISRs after a broker is unfenced, fenced or removed. A scan over the affected partitions is called
// a sweep. A sweep runs in bounded steps, which are called slices.
//
// The metadata record that changes the broker's state is written first. From then on, a fenced broker joins no ISR and
// gains no leadership. The partition records follow, starting with the partitions that the broker leads.
//
// The metadata itself shows which partitions still need a change: those with a fenced leader or ISR member, and those
// that have no leader although a replica could be elected. A new controller can therefore resume where the previous
// controller stopped. If a slice's records fail to commit, the slice is simply redone. This class only remembers each
// sweep's position, so that the next slice needn't scan from the beginning.
//
// If only a few partitions are affected, no sweep is needed. The code in registry.h then changes the partitions and the
// broker's state in one step.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_PARTITION_SWEEPER_H_
#define QUORATE_CONTROLLER_PARTITION_SWEEPER_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/unclean_recovery.h"
#include "metadata/records.h"
#include "metadata/slot_set.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Returns true if all partitions on these brokers can be changed in one slice.
bool FitsOneSlice(const ControllerConfig& config, const MetadataImage& image, const std::vector<NodeId>& brokers);

// Like FitsOneSlice, for removing one broker from its ISRs and from the lists of eligible leader replicas (ELRs).
bool DropFitsOneSlice(const ControllerConfig& config, const MetadataImage& image, NodeId broker);

class PartitionSweeper {
 public:
  PartitionSweeper(const ControllerConfig& config, const LogReports& reports, PartitionCounts* counts = nullptr)
      : config_(config), reports_(reports), counts_(counts) {}

  void Clear();
  // Call it when this controller becomes active. Queues the sweeps that the previous controller didn't finish.
  void Begin(const MetadataImage& image);
  // Call it when a broker has registered, been removed, or changed its state.
  void OnBrokerChanged(const MetadataImage& image, NodeId broker);
  // Call it when the rules for electing leaders may have changed.
  void OnRulesChanged(const MetadataImage& image);

  // Starts removing a fenced broker from every ISR and ELR, because the broker may have lost acknowledged records.
  // Returns true once the removal is complete. Until then the caller must keep calling Drop.
  bool Drop(const MetadataImage& image, NodeId broker);

  // Adds the records of the next slice to `draft`. Requires draft.is_settled(), which means that draft.image() already
  // reflects all records in `draft`.
  void Decide(Draft& draft) const;
  // Moves each sweep's position past the partitions that need no more changes. Call it after each metadata change. One
  // call scans at most one slice.
  void Advance(const MetadataImage& image);
  [[nodiscard]] bool pending() const { return !sweeps_.empty(); }
  // Whether a sweep still has to take leaderships from this broker, or remove the broker from ISRs or ELRs.
  [[nodiscard]] bool IsLeaving(NodeId broker) const;

 private:
  // The kinds of sweeps, the most urgent first.
  enum class Kind : uint8_t {
    kLeads,       // elects a new leader for each partition that the broker leads
    kLeaderless,  // elects a leader for each leaderless partition, on any broker
    kIsDropped,   // the broker leaves every ISR and ELR (see Drop)
    kIsInSync,    // the broker leaves the ISRs of the partitions that it follows
  };
  struct Sweep {
    Kind kind = Kind::kLeads;
    NodeId broker = kNoNode;
    metadata::Slot next = 0;  // the index of the next partition to check
  };
  class Scan;

  void Add(Kind kind, NodeId broker);
  void Remove(NodeId broker);

  const ControllerConfig& config_;
  const LogReports& reports_;
  PartitionCounts* const counts_;    // may be null
  std::vector<Sweep> sweeps_;        // the most urgent one first
  absl::btree_set<NodeId> dropped_;  // brokers whose kIsDropped sweep has finished
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_PARTITION_SWEEPER_H_
