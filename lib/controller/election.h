// File: controller/election.h
//
// Who should lead a partition (kraft: KIP-631; unclean: KIP-106, KIP-704). A leader comes from the ISR,
// or else from the eligible leader replicas (KIP-966): both have every committed record. Any other election may lose
// records, and says so in its result.
//
// Pure functions.
#ifndef QUORATE_CONTROLLER_ELECTION_H_
#define QUORATE_CONTROLLER_ELECTION_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "controller/config.h"
#include "quorate/metadata.h"

namespace quorate::controller {

enum class ElectionMode : uint8_t {
  kOnline,     // keep the leader if it will do, else the first replica that will
  kPreferred,  // the first replica of all if it will do, else as kOnline
  kUnclean,    // as kOnline, and if nobody will, the first acceptable replica outside the ISR
  kRecovery,   // as kOnline, and if no replica can prove that it is complete, the one with the best log
};

// May this broker lead? In general: registered, unfenced, not in controlled shutdown. Events override it
// for the broker that they are about, whose record isn't in the image yet.
using Acceptable = absl::FunctionRef<bool(NodeId)>;
// That general case.
bool IsActive(const MetadataImage& image, NodeId broker);

struct Election {
  NodeId leader = kNoNode;
  bool unclean = false;
  bool recovered = false;  // no replica could prove that it is complete, and this one has the best log
  friend bool operator==(const Election&, const Election&) = default;
};

// `isr` is the one that the partition is going to have; `current` the partition as it is.
Election Elect(const PartitionInfo& current, const ReplicaList& isr, ElectionMode mode, Acceptable acceptable);
// The same with `elr`, the eligible replicas. `best_log` is the replica known to have the best log, or kNoNode.
// Only an unclean election takes one of the `doubted` replicas.
Election Elect(const PartitionInfo& current, const ReplicaList& isr, const ReplicaList& elr, NodeId best_log,
               ElectionMode mode, Acceptable acceptable, const ReplicaList& doubted = {});

inline constexpr absl::string_view kUncleanElectionKey = "unclean.leader.election.enable";

// Whether a partition may get a leader from outside its ISR when no member can lead (unclean.leader.election.enable).
// The topic's setting applies, else the default for all brokers, else the controller's own file.
//
// Called for one partition after another. Those of a topic are usually consecutive, so its setting is looked up once.
// Lives for one decision; not thread-safe.
class UncleanElections {
 public:
  UncleanElections(const ControllerConfig& config, const MetadataImage& image);

  // kUnclean or kOnline.
  ElectionMode ModeOf(const TopicId& topic);

 private:
  const MetadataImage& image_;
  const bool by_default_;  // for topics without their own setting
  TopicId last_;
  bool last_allowed_ = false;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_ELECTION_H_
