// File: broker/leader_range.h
//
// Looks up the start and end offsets of a leader's logs, for replicas whose own end is out of that range (K-R32). One
// lookup serves all partitions that are out of range at the same moment. It requests the ends first, then the starts.
// Then each replica gets its result, or backs off.
//
// Used once. The channel's callbacks keep it alive.
#ifndef QUORATE_BROKER_LEADER_RANGE_H_
#define QUORATE_BROKER_LEADER_RANGE_H_

#include <memory>
#include <utility>
#include <vector>

#include "broker/partition.h"
#include "broker/replication/replica_channel.h"

namespace quorate::broker {

class LeaderRangeLookup : public std::enable_shared_from_this<LeaderRangeLookup> {
 public:
  struct Entry {
    std::shared_ptr<PartitionHost> host;
    partition::FetchPosition requested;
    absl::Duration backoff;
    Offset start = kNoOffset;
    Offset end = kNoOffset;
  };
  struct Hooks {
    absl::AnyInvocable<bool()> is_stopped;  // if true, responses are dropped, and the channel isn't used any more
    Task done;
  };

  // `entries` are grouped by topic.
  LeaderRangeLookup(std::shared_ptr<HostContext> context, ReplicaChannel* channel, NodeId leader,
                    std::vector<Entry> entries)
      : context_(std::move(context)), channel_(channel), leader_(leader), entries_(std::move(entries)) {}

  void Begin(Hooks hooks);

 private:
  void Ask(int64_t timestamp);
  void OnAnswer(int64_t timestamp, const absl::StatusOr<Received<wire::ListOffsetsResponse>>& response);

  const std::shared_ptr<HostContext> context_;
  ReplicaChannel* const channel_;
  const NodeId leader_;
  std::vector<Entry> entries_;
  Hooks hooks_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_LEADER_RANGE_H_
