// File: controller/upkeep.h
//
// The changes that partitions need once a broker came into service, went out of it, or was removed, a slice at a
// time. The record that says so of the broker comes first, and takes effect for all its partitions: it gets into no
// ISR and leads nothing new. Its partitions follow, those that it leads first.
//
// The image says by itself what is left: a leader or a member of an ISR that is out of service, a partition without a
// leader that could have one. So a new controller goes on where the former one ended, whatever that one had in mind,
// and a slice that the log refused is decided again. All that is kept here are places up to which nothing is left, so
// that nobody walks from the beginning each time.
//
// When few partitions are concerned there is nothing to do here: registry.h changes them in the decision itself.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_UPKEEP_H_
#define QUORATE_CONTROLLER_UPKEEP_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/log_recovery.h"
#include "metadata/records.h"
#include "metadata/slot_set.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Whether the partitions that these brokers replicate can be changed in one decision.
bool FitsOneSlice(const ControllerConfig& config, const MetadataImage& image, const std::vector<NodeId>& brokers);

// The same for taking one broker out of its ISRs and ELRs.
bool DropFitsOneSlice(const ControllerConfig& config, const MetadataImage& image, NodeId broker);

class Upkeep {
 public:
  Upkeep(const ControllerConfig& config, const LogReports& reports) : config_(config), reports_(reports) {}

  void Clear();
  // Whatever a former controller left.
  void Begin(const MetadataImage& image);
  // This broker registered, was removed, or changed its state.
  void Note(const MetadataImage& image, NodeId broker);
  // The rules for electing leaders may have changed.
  void NoteRules(const MetadataImage& image);

  // Takes a broker that is out of service, and may have lost what it acknowledged, out of every ISR and
  // ELR. False: it isn't done yet; ask again.
  bool Drop(const MetadataImage& image, NodeId broker);

  // Adds the records of the next slice. The draft must be settled.
  void Decide(Draft& draft) const;
  // Forgets what is done. After each change of the image; costs what there is to look at, up to a slice.
  void Advance(const MetadataImage& image);
  [[nodiscard]] bool pending() const { return !sweeps_.empty(); }
  // Whether partitions wait that this broker shall leave.
  [[nodiscard]] bool IsLeaving(NodeId broker) const;

 private:
  // In the order of their urgency.
  enum class Kind : uint8_t {
    kLeads,       // partitions that the broker leads get another leader
    kLeaderless,  // those without one, of any broker, get one
    kIsDropped,   // see Drop
    kIsInSync,    // it leaves the ISRs of others
  };
  struct Sweep {
    Kind kind = Kind::kLeads;
    NodeId broker = kNoNode;
    metadata::Slot next = 0;  // nothing is left below
  };
  class Look;

  void Add(Kind kind, NodeId broker);
  void Remove(NodeId broker);

  const ControllerConfig& config_;
  const LogReports& reports_;
  std::vector<Sweep> sweeps_;  // the most urgent one first
  absl::btree_set<NodeId> dropped_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_UPKEEP_H_
