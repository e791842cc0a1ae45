// File: broker/replicas/affected_partitions.h
//
// Finds the local partitions that a metadata change affects. There can be very many. A change may list thousands of
// partitions, and a deleted topic may have had a hundred thousand. A broker that joins or leaves the cluster affects
// all partitions that it shares with this node.
//
// Scanning so many partitions takes long, so the thread that applies metadata doesn't scan. It only queues the old and
// the new metadata image, by calling Add. The thread that acts on the change calls Take, which compares the images a
// few thousand partitions at a time.
//
// Changed partitions are scanned first, because clients may be waiting for their new leaders. The partitions of deleted
// topics come next. Partitions that are shared with a broker that joined or left are scanned last. A partition may be
// found more than once.
//
// A topic is unused on this node if none of its partitions is open or has a log here. The scan spends only a few
// nanoseconds on each partition of an unused topic, and reports such a partition in only two cases:
// * The partition must be opened at once, without waiting for a request (see MayBeDormant).
// * This node leads the partition, and must add a broker to its ISR.
//
// Any thread may call Add and empty(). Only one thread at a time may call Take.
#ifndef QUORATE_BROKER_REPLICAS_AFFECTED_PARTITIONS_H_
#define QUORATE_BROKER_REPLICAS_AFFECTED_PARTITIONS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "base/mutex.h"
#include "metadata/slot_set.h"
#include "quorate/metadata.h"

namespace quorate::broker {

// Whether a replica that has no log on this node can stay closed until a request arrives for it. A leader that opens a
// partition tells its followers to open it too.
inline bool MayBeDormant(LeaderRecoveryState recovery) { return recovery == LeaderRecoveryState::kRecovered; }

class AffectedPartitions {
 public:
  // Returns whether any partition of the topic has a Partition object or a log on this node. Take calls this function
  // without holding a lock.
  using IsUsed = std::function<bool(const TopicId&)>;

  AffectedPartitions(NodeId self, IsUsed is_used) : self_(self), is_used_(std::move(is_used)) {}

  // Queues the change from `before` to `now` for scanning. The call is cheap, because it only copies the lists in
  // `delta`.
  void Add(const MetadataImagePtr& before, const MetadataImagePtr& now, const MetadataDelta& delta);
  // Continues the scan, and appends the affected partitions to `found`. `checks` is roughly the number of partitions
  // that this call examines.
  void Take(size_t checks, std::vector<PartitionId>* found);
  // Whether nothing is left to scan.
  [[nodiscard]] bool empty() const;

 private:
  struct Changed {
    MetadataImagePtr before;
    MetadataImagePtr now;
    std::vector<PartitionId> partitions;
    size_t next = 0;
  };
  struct Gone {
    MetadataImagePtr before;
    TopicId topic;
    int32_t next = 0;
  };
  // A scan of all partitions that this node replicates.
  struct Sweep {
    bool everything = false;
    // Unless `everything` is set, the sweep reports only partitions that have a replica on one of these brokers.
    absl::btree_set<NodeId> brokers = {};
    bool has_begun = false;
    metadata::Slot next = 0;
    [[nodiscard]] bool is_due() const { return everything || !brokers.empty(); }
  };

  // These functions return the number of partitions that they checked.
  size_t Scan(Changed& changed, size_t checks, std::vector<PartitionId>* found) const;
  size_t Scan(Gone& gone, size_t checks, std::vector<PartitionId>* found) const;
  size_t ContinueSweep(size_t checks, std::vector<PartitionId>* found);

  const NodeId self_;
  const IsUsed is_used_;
  mutable Mutex mutex_;
  std::deque<Changed> changed_ QUORATE_GUARDED_BY(mutex_);
  std::deque<Gone> gone_ QUORATE_GUARDED_BY(mutex_);
  MetadataImagePtr newest_ QUORATE_GUARDED_BY(mutex_);
  Sweep sweep_ QUORATE_GUARDED_BY(mutex_);
  Sweep again_ QUORATE_GUARDED_BY(mutex_);         // the next sweep, for changes that arrive during sweep_
  uint64_t round_ QUORATE_GUARDED_BY(mutex_) = 0;  // incremented whenever Add restarts the sweep
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_AFFECTED_PARTITIONS_H_
