#include "wire/messages/raft.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, VoteRequest::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ReplicaEpoch", m.replica_epoch);
  f("ReplicaId", m.replica_id);
  f("ReplicaDirectoryId", m.replica_directory_id, Since(1));
  f("VoterDirectoryId", m.voter_directory_id, Since(1));
  f("LastOffsetEpoch", m.last_offset_epoch);
  f("LastOffset", m.last_offset);
  f("PreVote", m.pre_vote, Since(2));
}

void Describe(Fields& f, VoteRequest::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, VoteRequest& m) {
  f("ClusterId", m.cluster_id);
  f("VoterId", m.voter_id, Since(1));
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(VoteRequest)

void Describe(Fields& f, VoteResponse::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
  f("VoteGranted", m.vote_granted);
}

void Describe(Fields& f, VoteResponse::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, VoteResponse::NodeEndpoint& m) {
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, VoteResponse& m) {
  f("ErrorCode", m.error_code);
  f("Topics", m.topics);
  f("NodeEndpoints", m.node_endpoints, Tag(0).Since(1));
}

QUORATE_WIRE_MESSAGE(VoteResponse)

void Describe(Fields& f, BeginQuorumEpochRequest::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("VoterDirectoryId", m.voter_directory_id, Since(1));
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
}

void Describe(Fields& f, BeginQuorumEpochRequest::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, BeginQuorumEpochRequest::LeaderEndpoint& m) {
  f("Name", m.name);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, BeginQuorumEpochRequest& m) {
  f("ClusterId", m.cluster_id);
  f("VoterId", m.voter_id, Since(1));
  f("Topics", m.topics);
  f("LeaderEndpoints", m.leader_endpoints, Since(1));
}

QUORATE_WIRE_MESSAGE(BeginQuorumEpochRequest)

void Describe(Fields& f, BeginQuorumEpochResponse::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
}

void Describe(Fields& f, BeginQuorumEpochResponse::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, BeginQuorumEpochResponse::NodeEndpoint& m) {
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, BeginQuorumEpochResponse& m) {
  f("ErrorCode", m.error_code);
  f("Topics", m.topics);
  f("NodeEndpoints", m.node_endpoints, Tag(0).Since(1));
}

QUORATE_WIRE_MESSAGE(BeginQuorumEpochResponse)

void Describe(Fields& f, EndQuorumEpochRequest::ReplicaInfo& m) {
  f("CandidateId", m.candidate_id);
  f("CandidateDirectoryId", m.candidate_directory_id);
}

void Describe(Fields& f, EndQuorumEpochRequest::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
  f("PreferredSuccessors", m.preferred_successors, Until(0));
  f("PreferredCandidates", m.preferred_candidates, Since(1));
}

void Describe(Fields& f, EndQuorumEpochRequest::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, EndQuorumEpochRequest::LeaderEndpoint& m) {
  f("Name", m.name);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, EndQuorumEpochRequest& m) {
  f("ClusterId", m.cluster_id);
  f("Topics", m.topics);
  f("LeaderEndpoints", m.leader_endpoints, Since(1));
}

QUORATE_WIRE_MESSAGE(EndQuorumEpochRequest)

void Describe(Fields& f, EndQuorumEpochResponse::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
}

void Describe(Fields& f, EndQuorumEpochResponse::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, EndQuorumEpochResponse::NodeEndpoint& m) {
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, EndQuorumEpochResponse& m) {
  f("ErrorCode", m.error_code);
  f("Topics", m.topics);
  f("NodeEndpoints", m.node_endpoints, Tag(0).Since(1));
}

QUORATE_WIRE_MESSAGE(EndQuorumEpochResponse)

void Describe(Fields& f, FetchSnapshotRequest::SnapshotId& m) {
  f("EndOffset", m.end_offset);
  f("Epoch", m.epoch);
}

void Describe(Fields& f, FetchSnapshotRequest::PartitionSnapshot& m) {
  f("Partition", m.partition);
  f("CurrentLeaderEpoch", m.current_leader_epoch);
  f("SnapshotId", m.snapshot_id);
  f("Position", m.position);
  f("ReplicaDirectoryId", m.replica_directory_id, Tag(0).Since(1));
}

void Describe(Fields& f, FetchSnapshotRequest::TopicSnapshot& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, FetchSnapshotRequest& m) {
  f("ClusterId", m.cluster_id, Tag(0));
  f("ReplicaId", m.replica_id);
  f("MaxBytes", m.max_bytes);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(FetchSnapshotRequest)

void Describe(Fields& f, FetchSnapshotResponse::SnapshotId& m) {
  f("EndOffset", m.end_offset);
  f("Epoch", m.epoch);
}

void Describe(Fields& f, FetchSnapshotResponse::LeaderIdAndEpoch& m) {
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
}

void Describe(Fields& f, FetchSnapshotResponse::PartitionSnapshot& m) {
  f("Index", m.index);
  f("ErrorCode", m.error_code);
  f("SnapshotId", m.snapshot_id);
  f("CurrentLeader", m.current_leader, Tag(0));
  f("Size", m.size);
  f("Position", m.position);
  f("UnalignedRecords", m.unaligned_records);
}

void Describe(Fields& f, FetchSnapshotResponse::TopicSnapshot& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, FetchSnapshotResponse::NodeEndpoint& m) {
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, FetchSnapshotResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("Topics", m.topics);
  f("NodeEndpoints", m.node_endpoints, Tag(0).Since(1));
}

QUORATE_WIRE_MESSAGE(FetchSnapshotResponse)

}  // namespace quorate::wire
