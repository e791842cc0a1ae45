// File: broker/replication/fetchers.h
//
// The followers' side of replication: one fetch session per leader, shared by all local replicas that follow that
// leader. Each replica decides which offset to fetch from and which batches to accept (cluster/partition/following.h).
// This class sends the replicas' fetch positions to the leader, and passes the responses to the replicas.
//
//   auto fetchers = Fetchers::Make(context, channel);
//   context->hooks.on_fetch = …       // a callback that calls fetchers->OnChange
//   fetchers->SetBrokerEpoch(epoch);  // nothing is fetched until this broker has registered
//
// The follower writes a response's records to disk before it sends the next request, because the next request's fetch
// offsets acknowledge those records. One flush of the journal (the shared write-ahead log) covers all partitions of a
// response.
//
// The leader parks (holds) a request until it has data. A replica that starts to follow doesn't wait for the parked
// request to return. Instead, this class sends a new request that adds the replica's partition to the session. The new
// request supersedes the parked one (fetch_session_client.h).
//
// A request's cost depends on how many partitions have changed since the previous request. Responses are bounded in
// bytes, and nothing is fetched while the journal's write queue is full.
//
// A data directory is stuck if a write to it hangs, or if its queue stays full for as long as journal::kHungAfter. Its
// replicas then leave their sessions until it recovers, so that fetching continues for the other directories.
//
// After an error, only the affected partition backs off. The backoff doubles from 2 ms up to replica.fetch.backoff.ms
// (K-R36). The first delay is short, because the error often comes from a new leader that is about to learn of its
// election. If a leader is unreachable, the whole session backs off in the same way. The session's backoff ends early
// if that broker wins an election for a partition that this broker follows, because only live brokers are elected.
//
// A throttled replica outside the ISR needs the throttle's permission for each fetch. That permission is called a turn.
// These replicas wait for their turns in one queue, even if they follow different leaders. A waiting replica is removed
// from its fetch session, so that the session's other partitions aren't slowed down.
//
// Thread-safe. This class holds no lock while it calls a partition or the channel.
#ifndef QUORATE_BROKER_REPLICATION_FETCHERS_H_
#define QUORATE_BROKER_REPLICATION_FETCHERS_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/mutex.h"
#include "base/throttle.h"
#include "broker/replicas/partition.h"
#include "broker/replicas/pinned_frames.h"
#include "broker/replication/fetch_session_client.h"
#include "cluster/replication/replica_channel.h"
#include "quorate/environment.h"

namespace quorate::broker {

class Fetchers : public std::enable_shared_from_this<Fetchers> {
 public:
  using Position = partition::FetchPosition;

  // `channel` must stay valid until the last response arrives.
  static std::shared_ptr<Fetchers> Make(std::shared_ptr<BrokerContext> context, ReplicaChannel* channel);

  // Call it on the partition's strand (its serial executor) when the replica's fetch position may have changed.
  void OnChange(const std::shared_ptr<Partition>& partition, const partition::Replica& replica);
  // Sets this broker's epoch. A broker that is shutting down passes kNoBrokerEpoch. This method ignores that value, so
  // that fetching continues during the shutdown.
  void SetBrokerEpoch(BrokerEpoch epoch);
  // Sends no more requests, and drops later responses.
  void Stop();

 private:
  enum class Turn : uint8_t { kNone, kWaiting, kGranted };
  // A partition of which this broker is a follower.
  struct Follower {
    std::shared_ptr<Partition> partition;
    NodeId leader = kNoNode;
    bool writing = false;   // the fetched records are being written to disk
    bool repairs = false;   // the replica is replacing its corrupt records with the leader's
    bool is_stuck = false;  // the replica's directory is stuck
    bool declined = false;  // the stuck replica has dropped a response, and fetches no more
    int32_t leader_epoch = -1;
    Offset responded_from = kNoOffset;  // the fetch offset that the last response answered
    // Determines the backoff. Counts the consecutive responses for `responded_from` that carried an error code, a
    // diverging epoch or records. Responses with records count too, because the leader sends the same records again if
    // the replica rejects them.
    int errors = 0;
    Instant backoff_until;
    Turn turn = Turn::kNone;              // the throttle's permission to fetch
    Offset leader_watermark = kNoOffset;  // the high watermark in the last response
  };
  struct Leader {
    FetchSessionClient session;
    int in_flight = 0;
    int writing = 0;       // how many local replicas are writing this leader's records to disk
    bool sending = false;  // a thread is calling the channel
    // The requests in flight will return records that this broker has already received (see kRepeatedBytesMax).
    bool expects_repeats = false;
    int unchanged_requests = 0;  // consecutive requests without a new fetch position
    Instant last_sent;
    Instant not_before;  // the end of the backoff after a failed request
    int failures = 0;    // consecutive failed requests
    Instant timer_at = Instant::Infinite();
    // Partitions whose fetch offset is out of range. They wait for a lookup of the leader's log start and end offsets.
    absl::btree_map<PartitionId, Position> lost;
    bool requesting_offsets = false;
  };
  // One partition's part of a response.
  struct Delivery {
    std::shared_ptr<Partition> partition;
    Position requested;
    const wire::FetchResponse::PartitionData* data = nullptr;
    absl::Duration backoff;    // how long the partition backs off if this delivery fails
    bool is_repeated = false;  // the leader keeps sending records for the same offset
  };

  Fetchers(std::shared_ptr<BrokerContext> context, ReplicaChannel* channel)
      : context_(std::move(context)), channel_(channel) {}

  // ---- With mutex_ held ----
  Leader& LeaderOf(NodeId id) QUORATE_REQUIRES(mutex_);
  void Update(Follower& follower, const PartitionId& id, const partition::Replica& replica) QUORATE_REQUIRES(mutex_);
  // Whether the throttle holds this follower back. If so, the follower is queued in awaiting_turn_.
  bool AwaitsTurn(Follower& follower, const PartitionId& id, const partition::Replica& replica)
      QUORATE_REQUIRES(mutex_);
  void EndTurn(Follower& follower, const wire::Records& records) QUORATE_REQUIRES(mutex_);
  void GrantTurnsAt(Instant when) QUORATE_REQUIRES(mutex_);
  void Leave(Follower& follower, const PartitionId& id) QUORATE_REQUIRES(mutex_);
  void SetWriting(Follower& follower, bool writing) QUORATE_REQUIRES(mutex_);
  void ResumeAt(Instant when, const std::shared_ptr<Partition>& partition) QUORATE_REQUIRES(mutex_);
  // When the next request may be sent; infinite while none is needed.
  [[nodiscard]] Instant NextRequestAt(const Leader& leader) const QUORATE_REQUIRES(mutex_);
  void ArmTimer(NodeId id, Leader& leader, Instant when) QUORATE_REQUIRES(mutex_);
  // Whether all directories that aren't stuck have space in their queues.
  [[nodiscard]] bool HasSpace() const QUORATE_REQUIRES(mutex_);
  void WaitForSpace() QUORATE_REQUIRES(mutex_);
  void CheckDirectoriesLater() QUORATE_REQUIRES(mutex_);
  // Splits a response into one delivery per partition.
  std::vector<Delivery> Sort(NodeId id, Leader& leader, uint64_t number, const wire::FetchResponse& response)
      QUORATE_REQUIRES(mutex_);

  // ---- Without mutex_ ----
  void GrantTurns();
  void CheckDirectories();
  void MarkStuck(const std::vector<journal::DirectoryState>& directories, bool is_overdue);
  void StopWaitingForSpace();
  void SendDue(NodeId id);
  void OnResponse(NodeId id, uint64_t number, absl::StatusOr<Received<wire::FetchResponse>> reply);
  // If `copies` is set, the stored batches don't keep the response in memory.
  void Deliver(Delivery delivery, bool copies);
  void RequestOffsets(NodeId id);

  const std::shared_ptr<BrokerContext> context_;
  ReplicaChannel* const channel_;
  PinnedFrames pinned_;

  Mutex mutex_;
  absl::btree_map<PartitionId, Follower> followers_ QUORATE_GUARDED_BY(mutex_);
  absl::btree_map<NodeId, std::unique_ptr<Leader>> leaders_ QUORATE_GUARDED_BY(mutex_);
  Throttle throttle_;
  // While this queue has entries, a call to GrantTurns is scheduled.
  std::deque<PartitionId> awaiting_turn_ QUORATE_GUARDED_BY(mutex_);
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  bool waiting_for_space_ QUORATE_GUARDED_BY(mutex_) = false;
  // The time of the pending call to Journal::WhenQueueSpace; infinite if there is none.
  Instant space_wanted_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
  // Set while a directory is stuck. Holds one partition of each of the other directories.
  std::optional<std::vector<journal::PartitionKey>> unstuck_ QUORATE_GUARDED_BY(mutex_);
  bool checks_directories_ QUORATE_GUARDED_BY(mutex_) = false;  // the timer for CheckDirectories is armed
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_FETCHERS_H_
