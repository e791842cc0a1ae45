// File: broker/dormant_isrs.h
//
// The ISRs of dormant partitions that this broker leads (docs/internals/data-path.md). Their logs are empty, so each
// active replica is in sync, and is proposed without a fetch. A broker that comes back opens none of them.
//
// A partition may wake while its proposal is in flight, and from then on the proposed members have to count (K-R22). So
// each proposal is kept until newer metadata supersedes it, and the replica inherits it.
//
// Not thread-safe: the partition table guards it with the lock under which it creates PartitionHosts.
#ifndef QUORATE_BROKER_DORMANT_ISRS_H_
#define QUORATE_BROKER_DORMANT_ISRS_H_

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "partition/replica.h"
#include "quorate/metadata.h"

namespace quorate::broker {

class DormantIsrs {
 public:
  using Proposal = partition::IsrProposal;
  struct Entry {
    PartitionId id;
    Proposal proposal;
  };

  explicit DormantIsrs(NodeId self) : self_(self) {}

  // The partition's ISR may lack an active broker.
  void Note(const PartitionId& id) { due_.push_back(id); }
  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  // Checks up to `looks` partitions, and returns their proposals. Each is returned once, unless Repeat requests it
  // again.
  std::vector<Entry> Take(const MetadataImage& image, size_t checks,
                          absl::FunctionRef<bool(const PartitionId&)> is_awake);
  // The proposal wasn't accepted. `is_void`: it never will be, so another one may be made.
  void Repeat(const PartitionId& id, bool is_void);
  // The partition wakes, and its replica takes over any proposal that may still be in flight.
  std::optional<Proposal> HandOver(const PartitionId& id);

 private:
  struct Pending {
    Proposal proposal;
    bool repeat = false;
  };

  std::optional<Proposal> Propose(const MetadataImage& image, const PartitionId& id);
  void ForgetOvertaken(const MetadataImage& image);

  const NodeId self_;
  std::deque<PartitionId> due_;
  absl::btree_map<PartitionId, Pending> pending_;
  std::deque<PartitionId> order_;  // keys of pending_, the oldest first; some are already erased there
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_DORMANT_ISRS_H_
