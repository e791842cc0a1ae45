// File: broker/replicas/metadata_lease.h
//
// The metadata lease is a short-lived proof that this broker's metadata are current. Retention, compaction, producer
// expiry and the removal of unassigned partitions run only while the broker holds the lease. Otherwise the broker could
// delete data according to outdated settings. Settings may be outdated after the broker starts from an old snapshot,
// loses contact with the quorum, or wakes from a pause.
//
// To get the lease, the broker sends a read barrier, which asks the quorum for the committed offset of the metadata
// log. The lease becomes valid when this broker's image (its view of the metadata) reaches that offset. The image must
// also show this broker as unfenced in its current broker epoch. The lease expires a few seconds after the barrier was
// sent.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_METADATA_LEASE_H_
#define QUORATE_BROKER_REPLICAS_METADATA_LEASE_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "broker/replicas/partition_table.h"

namespace quorate::broker {

class MetadataLease : public std::enable_shared_from_this<MetadataLease> {
 public:
  using Barrier = std::function<void(ChannelDone<Offset>)>;  // see ReplicasDependencies::metadata_barrier

  static constexpr absl::Duration kDuration = absl::Seconds(5);
  // A lease younger than this interval isn't renewed. A failed renewal is retried after this interval.
  static constexpr absl::Duration kRenewInterval = absl::Seconds(1);

  MetadataLease(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table, Barrier barrier)
      : context_(std::move(context)), table_(std::move(table)), barrier_(std::move(barrier)) {}

  // Returns the newest image, or null if the lease doesn't hold.
  [[nodiscard]] MetadataImagePtr CurrentImage() const { return ImageWithin(kDuration); }
  // Runs `task` on the executor once the lease has been renewed, however long that takes. Stop drops the waiting tasks.
  // A caller must not have more than one task waiting.
  void WhenCurrent(Task task);
  void Stop();

 private:
  struct Grant {
    Instant since;
    // The same moment as `since`, but on the wall clock. Unlike the monotonic clock, the wall clock keeps running while
    // the machine is suspended.
    absl::Time wall_since;
    Offset barrier;
  };

  [[nodiscard]] MetadataImagePtr ImageWithin(absl::Duration age) const;
  void Renew();
  void OnBarrier(Grant grant, const absl::StatusOr<Offset>& barrier);
  void RunWaiting();

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const Barrier barrier_;

  mutable Mutex mutex_;
  std::optional<Grant> grant_ QUORATE_GUARDED_BY(mutex_);
  // While a task is waiting here, a renewal is in flight or scheduled.
  std::vector<Task> waiting_ QUORATE_GUARDED_BY(mutex_);
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_METADATA_LEASE_H_
