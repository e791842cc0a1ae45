// File: metadata/raft_groups.h
//
// How the metadata describe a partition of TopicKind::kRaft. The assignment is a wish: the group's leader moves the
// voters toward it. The leader and the ISR repeat that leader's reports, and the controller only ever takes nodes out
// of them. Without a leader, the ISR is empty. PartitionInfo::leader_epoch counts the changes of that hint, and is not
// the group's epoch.
//
// Node and controller judge a report with the same function. A node therefore reports exactly while the controller has
// something to record, whichever messages or metadata were lost.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_RAFT_GROUPS_H_
#define QUORATE_METADATA_RAFT_GROUPS_H_

#include <cstdint>
#include <optional>

#include "metadata/records.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// A move adds a voter before it removes one.
inline constexpr auto kRaftReplicasMax = static_cast<int32_t>(limits::kVotersMax) - 1;
// The records that create one partition.
inline constexpr int32_t kRecordsPerRaftPartition = 2;

// M-206. In a request to create a topic, this setting names the id that the topic had in lost metadata. Its groups
// exist, so they get no founders. The setting isn't stored, and a controller of release 0.5 refuses it.
inline constexpr absl::string_view kRaftFormerIdKey = "quorate.raft.former.id";

// Null unless the partition exists, and is a Raft group.
const RaftGroupRecord* FindRaftGroup(const MetadataImage& image, const PartitionId& id);

// The replicas that aren't being removed. For a Raft group, these are the wanted voters.
ReplicaList StayingReplicas(const PartitionInfo& partition);

// Whether the group may be moved toward its assignment. After a recovery of the controllers, that needs the operator's
// confirmation, and a report that has replaced the restored assignment.
bool IsAssignmentInForce(const MetadataImage& image, const PartitionId& id);

// What a node knows of its replica's group. A node that doesn't lead leaves the lists empty. A founder that is about
// to begin names no voters, and itself as in sync (raft_founders.h).
struct GroupReport {
  PartitionId id = {};
  Epoch epoch = Epoch(0);
  ReplicaList voters = {};   // committed; in any order, and a node may be there twice
  ReplicaList in_sync = {};  // the voters that have caught up, with the leader
};

struct ReportedChange {
  PartitionChangeRecord partition;
  std::optional<RaftGroupRecord> group;
};

// The records that `reporter`'s report causes. Nullopt if the image says the same, or if the report can't count.
std::optional<ReportedChange> ChangeByReport(const MetadataImage& image, NodeId reporter, const GroupReport& report);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_RAFT_GROUPS_H_
