// File: broker/replication/wakeups.h
//
// Lets a leader wake up its followers. A follower's replica may be dormant (not opened yet), and a dormant replica
// doesn't fetch (docs/internals/data-path.md). A broker opens a dormant replica when any request for that partition
// arrives, and the replica then starts to fetch. So the leader wakes a follower by sending it an ordinary ListOffsets
// request. Any request would do, but ListOffsets is the cheapest.
//
// A response doesn't prove that the replica is open. The follower may not know the topic yet, or may know an older
// topic of that name. So the leader repeats the wake-up until it sees a fetch. The backoff starts at 2 ms and doubles
// up to replica.fetch.backoff.ms. The backoff is longer if many wake-ups are pending. At most one request to each
// follower is in flight, and it covers up to a thousand partitions.
//
// Thread-safe. Partitions and the channel are called without a lock held.
#ifndef QUORATE_BROKER_REPLICATION_WAKEUPS_H_
#define QUORATE_BROKER_REPLICATION_WAKEUPS_H_

#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_set.h"
#include "base/mutex.h"
#include "broker/replicas/partition.h"
#include "cluster/replication/replica_channel.h"

namespace quorate::broker {

class Wakeups : public std::enable_shared_from_this<Wakeups> {
 public:
  // `channel` must stay valid until the last response arrives.
  Wakeups(std::shared_ptr<BrokerContext> context, ReplicaChannel* channel)
      : context_(std::move(context)), channel_(channel) {}

  // Call it whenever `replica` may have followers to wake. It must run on the partition's strand (serial executor).
  void OnChange(const std::shared_ptr<Partition>& partition, const partition::Replica& replica);
  // Allows wake-ups to be sent. Call it once this broker is registered.
  void Start();
  void Stop();

 private:
  struct Call {
    std::shared_ptr<Partition> partition;
    int tries = 0;
  };
  struct Follower {
    std::deque<Call> due;
    // The partitions whose wake-up is queued, in flight, or in backoff. The key isn't the partition's id, because a
    // closed Partition and its successor share that id.
    absl::flat_hash_set<const Partition*> called;
    bool busy = false;  // a request is in flight
  };

  void SendDue(NodeId id);
  void OnResponse(NodeId id, std::vector<Call> calls);
  void RepeatIfSilent(NodeId id, Call call, const partition::Replica& replica);

  const std::shared_ptr<BrokerContext> context_;
  ReplicaChannel* const channel_;

  Mutex mutex_;
  absl::btree_map<NodeId, Follower> followers_ QUORATE_GUARDED_BY(mutex_);
  bool started_ QUORATE_GUARDED_BY(mutex_) = false;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_WAKEUPS_H_
