// File: broker/leader_check.h
//
// Confirms with the quorum that this broker still leads a partition. A leader that was paused or cut off may have been
// deposed without knowing it. Clients give up or reset their position on some errors, so those need this proof first.
// A lease wouldn't do: a new leader is elected without waiting for one to end.
//
// Thread-safe.
#ifndef QUORATE_BROKER_LEADER_CHECK_H_
#define QUORATE_BROKER_LEADER_CHECK_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "broker/lifecycle/metadata_lease.h"
#include "broker/partition_table.h"
#include "broker/peer_contact.h"

namespace quorate::broker {

class LeaderCheck {
 public:
  LeaderCheck(std::weak_ptr<PartitionTable> table, MetadataLease::Barrier barrier, std::shared_ptr<PeerContact> contact)
      : table_(std::move(table)), barrier_(std::move(barrier)), contact_(std::move(contact)) {}

  // `done` runs once, on any thread, also inside the call. True: no leader epoch after `leader_epoch` had begun at the
  // time of the call, or the partition has no other replica.
  void Confirm(const PartitionId& id, int32_t leader_epoch, absl::AnyInvocable<void(bool) &&> done) const;

 private:
  const std::weak_ptr<PartitionTable> table_;  // the table's partitions own this object
  const MetadataLease::Barrier barrier_;
  const std::shared_ptr<PeerContact> contact_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_LEADER_CHECK_H_
