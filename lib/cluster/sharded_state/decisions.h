// File: cluster/sharded_state/decisions.h
//
// When a node founds a group, changes its voters, and deletes a replica. docs/internals/raft-topics.md has the
// arguments.
//
// Pure functions.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_DECISIONS_H_
#define QUORATE_CLUSTER_SHARDED_STATE_DECISIONS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/sharded_state/plane.h"
#include "multiraft/log/log_entries.h"

namespace quorate::raft_topics {

// M-200. The replica that the node `self.id` with the disk `self.directory` creates by itself, if any. Its voters lack
// their addresses. `image` is current. `has_mark`: the disk has, or has had, a replica of the partition.
std::optional<multiraft::Definition> FirstReplica(const MetadataImage& image, const PartitionId& id,
                                                  const ReplicaKey& self, bool has_mark);

// What a leader sees of its group.
struct GroupView {
  NodeId leader = kNoNode;
  ReplicaList voters = {};   // committed
  ReplicaList in_sync = {};  // of these
  ReplicaList vacant = {};   // voters whose replica doesn't answer
  ReplicaList up = {};       // all hosts that the leader reaches
  std::vector<ReplicaKey> observers = {};
};

struct Step {
  enum class Kind : uint8_t { kAdd, kRemove, kDismiss };
  Kind kind = Kind::kAdd;
  ReplicaKey replica = {};  // only a dismissed observer has a directory
  friend bool operator==(const Step&, const Step&) = default;
};

// M-201. The next change toward `wanted`, if one is possible now. `failures` makes the additions take turns.
std::optional<Step> NextStep(const GroupView& group, const ReplicaList& wanted, size_t failures = 0);

// M-202. `image` is current. `saw_deletion`: this process has seen the topic leave the metadata.
// M-206. `was_recovered`: these are the first metadata since this directory's recovery.
KnownTopic::State StateOf(const MetadataImage& image, const KnownTopic& topic, bool saw_deletion,
                          bool was_recovered = false);

struct StoredReplica {
  NodeId node = kNoNode;
  const KnownTopic* topic = nullptr;  // null: unknown
  PartitionId id = {};                // if the topic is known
  LogPosition reach = {};             // GroupCatalog::Reach
  absl::Duration age = {};            // in this process
  bool is_removed = false;            // its group has committed that
  bool has_failed = false;            // it didn't open, or has halted
};

enum class Fate : uint8_t {
  kOpen,
  kWait,   // closed, until the metadata say more
  kStray,  // closed, until the operator decides
  kDelete,
  kSetAside,  // deleted, but its log, its snapshots and its database are kept
};

// M-202, M-203.
Fate FateOf(const MetadataImage& image, bool is_current, const StoredReplica& replica);

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_DECISIONS_H_
