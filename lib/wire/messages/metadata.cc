#include "wire/messages/metadata.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, MetadataRequest::Topic& m) {
  f("TopicId", m.topic_id, Since(10));
  f("Name", m.name, NullableSince(10));
}

void Describe(Fields& f, MetadataRequest& m) {
  f("Topics", m.topics, NullableSince(1));
  f("AllowAutoTopicCreation", m.allow_auto_topic_creation, Since(4));
  f("IncludeClusterAuthorizedOperations", m.include_cluster_authorized_operations, Since(8).Until(10));
  f("IncludeTopicAuthorizedOperations", m.include_topic_authorized_operations, Since(8));
}

QUORATE_WIRE_MESSAGE(MetadataRequest)

void Describe(Fields& f, MetadataResponse::Broker& m) {
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
  f("Rack", m.rack, Since(1));
}

void Describe(Fields& f, MetadataResponse::Partition& m) {
  f("ErrorCode", m.error_code);
  f("PartitionIndex", m.partition_index);
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch, Since(7));
  f("ReplicaNodes", m.replica_nodes);
  f("IsrNodes", m.isr_nodes);
  f("OfflineReplicas", m.offline_replicas, Since(5));
}

void Describe(Fields& f, MetadataResponse::Topic& m) {
  f("ErrorCode", m.error_code);
  f("Name", m.name, NullableSince(12));
  f("TopicId", m.topic_id, Since(10));
  f("IsInternal", m.is_internal, Since(1));
  f("Partitions", m.partitions);
  f("TopicAuthorizedOperations", m.topic_authorized_operations, Since(8));
}

void Describe(Fields& f, MetadataResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(3));
  f("Brokers", m.brokers);
  f("ClusterId", m.cluster_id, Since(2));
  f("ControllerId", m.controller_id, Since(1));
  f("Topics", m.topics);
  f("ClusterAuthorizedOperations", m.cluster_authorized_operations, Since(8).Until(10));
  f("ErrorCode", m.error_code, Since(13));
}

QUORATE_WIRE_MESSAGE(MetadataResponse)

}  // namespace quorate::wire
