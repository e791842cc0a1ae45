// File: cluster/partition/followers.h
//
// A leader's view of its followers: how far each follower's log is durable, and when the follower was last caught up.
// Only one thread at a time may use each object.
#ifndef QUORATE_CLUSTER_PARTITION_FOLLOWERS_H_
#define QUORATE_CLUSTER_PARTITION_FOLLOWERS_H_

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::partition {

inline bool Contains(const ReplicaList& list, NodeId id) {
  return std::find(list.begin(), list.end(), id) != list.end();
}

// The broker that holds another replica.
struct Peer {
  NodeId id = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  bool active = false;  // unfenced and not shutting down, so it may be in the ISR
  friend bool operator==(const Peer&, const Peer&) = default;
};

struct Follower {
  NodeId id = kNoNode;
  // The follower's log end offset on disk. It is kNoOffset until the follower fetches in this leader epoch.
  Offset end = kNoOffset;
  Offset start = kNoOffset;            // the follower's log start offset
  BrokerEpoch epoch = kNoBrokerEpoch;  // the broker epoch in its last fetch
  // When the follower was last caught up. Under steady load a follower may never be at the log end. So each fetch
  // records the leader's log end in leader_end_at_last_fetch. If the next fetch reaches that offset, the follower
  // counts as caught up at the time of the earlier fetch (K-R12).
  std::optional<Instant> caught_up;
  Offset leader_end_at_last_fetch = kNoOffset;
  Instant last_fetch;
  bool in_isr = false;
  bool just_left = false;  // the follower has left the ISR, and hasn't fetched since
  bool stalled = false;    // the follower held up the high watermark, and has made no progress since
  int stalls = 0;          // number of recent stalls; each doubles the wait before the follower may rejoin the ISR
  Instant rejoin_at;       // the follower must not rejoin the ISR before this time

  // A follower signals that it can't append by omitting its log start offset from its fetches. It does so while it
  // checks or repairs its log, and after a failed append.
  [[nodiscard]] bool CannotAppend() const { return end != kNoOffset && start == kNoOffset; }
  [[nodiscard]] bool IsCaughtUp(Offset leader_end, Instant now, absl::Duration lag_time_max) const {
    return end == leader_end || (caught_up.has_value() && now - *caught_up <= lag_time_max);
  }
};

// Counts each follower's stalls across all partitions that this broker leads. A follower stalls when it holds up the
// high watermark until a timeout expires. A follower with a full disk or a broken link stalls in one partition after
// another. Each stall therefore shortens the follower's next timeout, so that producers don't wait a full timeout in
// every partition.
//
// Implementations are thread-safe.
class StallCounts {
 public:
  virtual ~StallCounts() = default;
  virtual void OnStall(NodeId follower) = 0;
  // Resets the count. Call it when the follower has stored new records of any partition.
  virtual void OnProgress(NodeId follower) = 0;
  [[nodiscard]] virtual int StallsOf(NodeId follower) const = 0;
  // Returns until when records of any partition may still be on their way to the follower.
  [[nodiscard]] virtual Instant InTransitUntil(NodeId follower) const = 0;
};

class Followers {
 public:
  // Forgets all followers' progress, for a new leader. Followers in the ISR count as caught up at `now` (K-R2).
  void Reset(Instant now, const PartitionInfo& partition, NodeId self);
  // Adds and removes followers to match `partition`. The replicas may change within a leader epoch.
  void SetReplicas(const PartitionInfo& partition, NodeId self, Offset leader_end);
  void OnFetch(Instant now, NodeId id, BrokerEpoch epoch, Offset from, Offset start, Offset leader_end);
  // Call it before an append at `end`. Followers that have reached `end` count as caught up at `now`, not at the time
  // of their last fetch. That fetch may be long past, because followers stop fetching an idle partition.
  void OnAppend(Instant now, Offset end);
  // Call it when the follower has lost records that it had acknowledged.
  void MarkBehind(NodeId id);
  void MarkStalled(Instant now, NodeId id);

  [[nodiscard]] const Follower* Find(NodeId id) const;
  [[nodiscard]] const std::vector<Follower>& all() const { return followers_; }

 private:
  std::vector<Follower> followers_;
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_FOLLOWERS_H_
