// File: cluster/sharded_state/admin/desk_calls.h
//
// What the functions of quorate/raft_topics_admin.h share. cluster/sharded_state/replica_desk.h is the other end.
//
// The functions block, and any thread may call them.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_ADMIN_DESK_CALLS_H_
#define QUORATE_CLUSTER_SHARDED_STATE_ADMIN_DESK_CALLS_H_

#include <map>
#include <string>
#include <vector>

#include "quorate/raft_topics_admin.h"
#include "wire/messages/raft_replicas.h"

namespace quorate::raft_topics {

// Fails for a topic of another kind.
absl::StatusOr<TopicDescription> DescribeRaftTopic(AdminClient& admin, const std::string& name);
wire::RaftReplicasRequest DeskRequest(int8_t action, const Uuid& topic, int32_t partition);
absl::StatusOr<wire::RaftReplicasResponse> CallDesk(AdminClient& admin, NodeId instance,
                                                    const wire::RaftReplicasRequest& request, bool tries_once = false);
// The pure part of DescribeRaftPartitions. `lists` has the running instances' answers to kListReplicas.
absl::StatusOr<std::vector<RaftPartitionDescription>> JudgePartitions(
    const TopicDescription& topic, const std::map<NodeId, wire::RaftReplicasResponse>& lists);

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_ADMIN_DESK_CALLS_H_
