#include "wire/messages/partition_admin.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, ElectLeadersRequest::TopicPartitions& m) {
  f("Topic", m.topic);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, ElectLeadersRequest& m) {
  f("ElectionType", m.election_type, Since(1));
  f("TopicPartitions", m.topic_partitions);
  f("TimeoutMs", m.timeout_ms);
}

QUORATE_WIRE_MESSAGE(ElectLeadersRequest)

void Describe(Fields& f, ElectLeadersResponse::PartitionResult& m) {
  f("PartitionId", m.partition_id);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, ElectLeadersResponse::ReplicaElectionResult& m) {
  f("Topic", m.topic);
  f("PartitionResult", m.partition_result);
}

void Describe(Fields& f, ElectLeadersResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code, Since(1));
  f("ReplicaElectionResults", m.replica_election_results);
}

QUORATE_WIRE_MESSAGE(ElectLeadersResponse)

void Describe(Fields& f, AlterPartitionReassignmentsRequest::ReassignablePartition& m) {
  f("PartitionIndex", m.partition_index);
  f("Replicas", m.replicas);
}

void Describe(Fields& f, AlterPartitionReassignmentsRequest::ReassignableTopic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, AlterPartitionReassignmentsRequest& m) {
  f("TimeoutMs", m.timeout_ms);
  f("AllowReplicationFactorChange", m.allow_replication_factor_change, Since(1));
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(AlterPartitionReassignmentsRequest)

void Describe(Fields& f, AlterPartitionReassignmentsResponse::ReassignablePartitionResponse& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, AlterPartitionReassignmentsResponse::ReassignableTopicResponse& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, AlterPartitionReassignmentsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("AllowReplicationFactorChange", m.allow_replication_factor_change, Since(1));
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Responses", m.responses);
}

QUORATE_WIRE_MESSAGE(AlterPartitionReassignmentsResponse)

void Describe(Fields& f, ListPartitionReassignmentsRequest::ListPartitionReassignmentsTopics& m) {
  f("Name", m.name);
  f("PartitionIndexes", m.partition_indexes);
}

void Describe(Fields& f, ListPartitionReassignmentsRequest& m) {
  f("TimeoutMs", m.timeout_ms);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(ListPartitionReassignmentsRequest)

void Describe(Fields& f, ListPartitionReassignmentsResponse::OngoingPartitionReassignment& m) {
  f("PartitionIndex", m.partition_index);
  f("Replicas", m.replicas);
  f("AddingReplicas", m.adding_replicas);
  f("RemovingReplicas", m.removing_replicas);
}

void Describe(Fields& f, ListPartitionReassignmentsResponse::OngoingTopicReassignment& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, ListPartitionReassignmentsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(ListPartitionReassignmentsResponse)

void Describe(Fields& f, DescribeLogDirsRequest::DescribableLogDirTopic& m) {
  f("Topic", m.topic);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DescribeLogDirsRequest& m) { f("Topics", m.topics); }

QUORATE_WIRE_MESSAGE(DescribeLogDirsRequest)

void Describe(Fields& f, DescribeLogDirsResponse::DescribeLogDirsPartition& m) {
  f("PartitionIndex", m.partition_index);
  f("PartitionSize", m.partition_size);
  f("OffsetLag", m.offset_lag);
  f("IsFutureKey", m.is_future_key);
}

void Describe(Fields& f, DescribeLogDirsResponse::DescribeLogDirsTopic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DescribeLogDirsResponse::DescribeLogDirsResult& m) {
  f("ErrorCode", m.error_code);
  f("LogDir", m.log_dir);
  f("Topics", m.topics);
  f("TotalBytes", m.total_bytes, Since(4));
  f("UsableBytes", m.usable_bytes, Since(4));
  f("IsCordoned", m.is_cordoned, Since(5));
}

void Describe(Fields& f, DescribeLogDirsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code, Since(3));
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(DescribeLogDirsResponse)

}  // namespace quorate::wire
