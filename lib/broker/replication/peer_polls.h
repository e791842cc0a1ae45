// File: broker/replication/peer_polls.h
//
// Asks the other nodes for the two facts that a broker needs before it deletes anything: their wall clocks, and how far
// they have compacted their replicas. The brokers are asked with ListOffsets (docs/internals/data-path.md). Fetches
// can't carry these facts, because idle partitions aren't fetched, and followers don't fetch from each other.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICATION_PEER_POLLS_H_
#define QUORATE_BROKER_REPLICATION_PEER_POLLS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "broker/replicas/partition_table.h"
#include "cluster/replication/replica_channel.h"

namespace quorate::broker {

class PeerPolls : public std::enable_shared_from_this<PeerPolls> {
 public:
  PeerPolls(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
            const ReplicasDependencies& dependencies)
      : context_(std::move(context)),
        table_(std::move(table)),
        channel_(dependencies.channel),
        controller_clock_(dependencies.controller_clock) {
    if (channel_ != nullptr) context_->expiry_clock->AwaitOthers();
  }

  // Call it when the broker may have been unfenced. Only then does its image list all the nodes to ask.
  void StartIfUnfenced();
  void Stop() { stopped_ = true; }

  // Returns the offset below which all other replicas have compacted the partition. A replica that can't be elected
  // stops counting once it has been silent for `absence_max`.
  [[nodiscard]] Offset CompactedElsewhere(const PartitionId& id, const PartitionInfo& info,
                                          absl::Duration absence_max) const;

  [[nodiscard]] static bool IsPoll(const wire::ListOffsetsRequest& request);
  [[nodiscard]] wire::ListOffsetsResponse Answer(const wire::ListOffsetsRequest& request) const;

 private:
  struct Report {
    Offset compacted{0};
    std::optional<Instant> silent_since = std::nullopt;
  };
  using Reports = absl::btree_map<std::pair<NodeId, PartitionId>, Report>;

  void BeginRound();
  void ListPartitions(const MetadataImage& image);
  void AskBroker(NodeId id);
  void OnBroker(NodeId id, const wire::ListOffsetsResponse& response);
  void OnClock(NodeId id, int64_t wall_ms);
  void OnNodeDone(bool has_answered);
  void SetClock();

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  ReplicaChannel* const channel_;
  const decltype(ReplicasDependencies::controller_clock) controller_clock_;
  std::atomic<bool> started_{false};
  std::atomic<bool> stopped_{false};

  // ---- On the executor ----
  std::map<NodeId, std::vector<PartitionId>> unasked_;
  std::map<NodeId, int64_t> origins_;  // this round's clocks; see ExpiryClock::OriginOf
  size_t awaited_ = 0;                 // the nodes that this round still waits for
  bool all_answered_ = true;
  bool has_unfenced_peer_ = false;
  absl::Duration interval_;
  std::optional<Instant> lonely_since_;
  Instant warn_at_;

  mutable Mutex mutex_;
  Reports reports_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_PEER_POLLS_H_
