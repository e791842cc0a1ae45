// File: broker/dormant_isrs.h
//
// The ISRs of dormant partitions that this broker leads (docs/partitions.md). Their logs are empty, so each replica in
// service has everything, and is proposed without a fetch: a broker that comes back opens none of them.
//
// A partition may wake while its proposal is on the way, and from then on the proposed members have to count (K-R22).
// So each proposal is kept until the metadata have overtaken it, and the replica inherits it.
//
// Not thread-safe: the partition table guards it with the lock under which it makes hosts.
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

  // The partition's ISR may lack a broker in service.
  void Note(const PartitionId& id) { due_.push_back(id); }
  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  // The proposals that so many looks find. Each is handed out once, unless Repeat asks for it.
  std::vector<Entry> Take(const MetadataImage& image, size_t looks,
                          absl::FunctionRef<bool(const PartitionId&)> is_awake);
  // The proposal wasn't taken. `is_void`: and never will be, so that another one may be made.
  void Repeat(const PartitionId& id, bool is_void);
  // The partition wakes, and its replica takes over what may still be on the way.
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
  std::deque<PartitionId> order_;  // of pending_, the oldest first; some are gone from there
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_DORMANT_ISRS_H_
