// File: broker/lifecycle/removed_replicas.h
//
// Deletes the logs of replicas that a reassignment has removed from this broker. The controller may have counted on a
// replica whose disk was lost a moment before, so a log stays for longer than a broker's default session, and then
// until current metadata show all of the partition's replicas in sync. After a lossy election it may hold the last copy
// of some records. Then it stays, and the next start sets it aside as a stray.
//
// Threads: the executor.
#ifndef QUORATE_BROKER_LIFECYCLE_REMOVED_REPLICAS_H_
#define QUORATE_BROKER_LIFECYCLE_REMOVED_REPLICAS_H_

#include <memory>
#include <utility>

#include "absl/container/btree_map.h"
#include "broker/lifecycle/metadata_lease.h"
#include "broker/partition_table.h"

namespace quorate::broker {

class RemovedReplicas : public std::enable_shared_from_this<RemovedReplicas> {
 public:
  static constexpr absl::Duration kDelay = absl::Seconds(10);

  RemovedReplicas(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                  std::shared_ptr<MetadataLease> lease)
      : context_(std::move(context)), table_(std::move(table)), lease_(std::move(lease)) {}

  // Doesn't call the table, so the caller may hold the table's lock.
  void Add(const PartitionId& id);

 private:
  void CheckLater();
  void Check();
  void DeleteUnlessLastCopy(const PartitionId& id, const PartitionInfo& info, const journal::PartitionState& log);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<MetadataLease> lease_;
  absl::btree_map<PartitionId, Instant> due_at_;
  bool scheduled_ = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_LIFECYCLE_REMOVED_REPLICAS_H_
