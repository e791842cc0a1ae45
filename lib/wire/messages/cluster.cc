#include "wire/messages/cluster.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, DescribeClusterRequest& m) {
  f("IncludeClusterAuthorizedOperations", m.include_cluster_authorized_operations);
  f("EndpointType", m.endpoint_type, Since(1));
  f("IncludeFencedBrokers", m.include_fenced_brokers, Since(2));
}

QUORATE_WIRE_MESSAGE(DescribeClusterRequest)

void Describe(Fields& f, DescribeClusterResponse::DescribeClusterBroker& m) {
  f("BrokerId", m.broker_id);
  f("Host", m.host);
  f("Port", m.port);
  f("Rack", m.rack);
  f("IsFenced", m.is_fenced, Since(2));
}

void Describe(Fields& f, DescribeClusterResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("EndpointType", m.endpoint_type, Since(1));
  f("ClusterId", m.cluster_id);
  f("ControllerId", m.controller_id);
  f("Brokers", m.brokers);
  f("ClusterAuthorizedOperations", m.cluster_authorized_operations);
}

QUORATE_WIRE_MESSAGE(DescribeClusterResponse)

void Describe(Fields& f, DescribeTopicPartitionsRequest::TopicRequest& m) { f("Name", m.name); }

void Describe(Fields& f, DescribeTopicPartitionsRequest::Cursor& m) {
  f("TopicName", m.topic_name);
  f("PartitionIndex", m.partition_index);
}

void Describe(Fields& f, DescribeTopicPartitionsRequest& m) {
  f("Topics", m.topics);
  f("ResponsePartitionLimit", m.response_partition_limit);
  f("Cursor", m.cursor);
}

QUORATE_WIRE_MESSAGE(DescribeTopicPartitionsRequest)

void Describe(Fields& f, DescribeTopicPartitionsResponse::Partition& m) {
  f("ErrorCode", m.error_code);
  f("PartitionIndex", m.partition_index);
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
  f("ReplicaNodes", m.replica_nodes);
  f("IsrNodes", m.isr_nodes);
  f("EligibleLeaderReplicas", m.eligible_leader_replicas);
  f("LastKnownElr", m.last_known_elr);
  f("OfflineReplicas", m.offline_replicas);
}

void Describe(Fields& f, DescribeTopicPartitionsResponse::Topic& m) {
  f("ErrorCode", m.error_code);
  f("Name", m.name);
  f("TopicId", m.topic_id);
  f("IsInternal", m.is_internal);
  f("Partitions", m.partitions);
  f("TopicAuthorizedOperations", m.topic_authorized_operations);
}

void Describe(Fields& f, DescribeTopicPartitionsResponse::Cursor& m) {
  f("TopicName", m.topic_name);
  f("PartitionIndex", m.partition_index);
}

void Describe(Fields& f, DescribeTopicPartitionsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Topics", m.topics);
  f("NextCursor", m.next_cursor);
}

QUORATE_WIRE_MESSAGE(DescribeTopicPartitionsResponse)

}  // namespace quorate::wire
