#include "wire/messages/fetch.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, FetchRequest::ReplicaState& m) {
  f("ReplicaId", m.replica_id);
  f("ReplicaEpoch", m.replica_epoch);
}

void Describe(Fields& f, FetchRequest::FetchPartition& m) {
  f("Partition", m.partition);
  f("CurrentLeaderEpoch", m.current_leader_epoch, Since(9));
  f("FetchOffset", m.fetch_offset);
  f("LastFetchedEpoch", m.last_fetched_epoch, Since(12));
  f("LogStartOffset", m.log_start_offset, Since(5));
  f("PartitionMaxBytes", m.partition_max_bytes);
  f("ReplicaDirectoryId", m.replica_directory_id, Tag(0).Since(17));
  f("HighWatermark", m.high_watermark, Tag(1).Since(18).Default(INT64_MAX));
}

void Describe(Fields& f, FetchRequest::FetchTopic& m) {
  f("Topic", m.topic, Until(12));
  f("TopicId", m.topic_id, Since(13));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, FetchRequest::ForgottenTopic& m) {
  f("Topic", m.topic, Until(12));
  f("TopicId", m.topic_id, Since(13));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, FetchRequest& m) {
  f("ClusterId", m.cluster_id, Tag(0).Since(12));
  f("ReplicaId", m.replica_id, Until(14));
  f("ReplicaState", m.replica_state, Tag(1).Since(15));
  f("MaxWaitMs", m.max_wait_ms);
  f("MinBytes", m.min_bytes);
  f("MaxBytes", m.max_bytes);
  f("IsolationLevel", m.isolation_level);
  f("SessionId", m.session_id, Since(7));
  f("SessionEpoch", m.session_epoch, Since(7));
  f("Topics", m.topics);
  f("ForgottenTopicsData", m.forgotten_topics_data, Since(7));
  f("RackId", m.rack_id, Since(11));
}

QUORATE_WIRE_MESSAGE(FetchRequest)

void Describe(Fields& f, FetchResponse::EpochEndOffset& m) {
  f("Epoch", m.epoch);
  f("EndOffset", m.end_offset);
}

void Describe(Fields& f, FetchResponse::LeaderIdAndEpoch& m) {
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
}

void Describe(Fields& f, FetchResponse::SnapshotId& m) {
  f("EndOffset", m.end_offset);
  f("Epoch", m.epoch);
}

void Describe(Fields& f, FetchResponse::AbortedTransaction& m) {
  f("ProducerId", m.producer_id);
  f("FirstOffset", m.first_offset);
}

void Describe(Fields& f, FetchResponse::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("HighWatermark", m.high_watermark);
  f("LastStableOffset", m.last_stable_offset);
  f("LogStartOffset", m.log_start_offset, Since(5));
  f("DivergingEpoch", m.diverging_epoch, Tag(0).Since(12));
  f("CurrentLeader", m.current_leader, Tag(1).Since(12));
  f("SnapshotId", m.snapshot_id, Tag(2).Since(12));
  f("AbortedTransactions", m.aborted_transactions);
  f("PreferredReadReplica", m.preferred_read_replica, Since(11));
  f("Records", m.records);
}

void Describe(Fields& f, FetchResponse::FetchableTopicResponse& m) {
  f("Topic", m.topic, Until(12));
  f("TopicId", m.topic_id, Since(13));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, FetchResponse::NodeEndpoint& m) {
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
  f("Rack", m.rack);
}

void Describe(Fields& f, FetchResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code, Since(7));
  f("SessionId", m.session_id, Since(7));
  f("Responses", m.responses);
  f("NodeEndpoints", m.node_endpoints, Tag(0).Since(16));
}

QUORATE_WIRE_MESSAGE(FetchResponse)

}  // namespace quorate::wire
