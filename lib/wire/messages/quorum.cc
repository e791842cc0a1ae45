#include "wire/messages/quorum.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, DescribeQuorumRequest::PartitionData& m) { f("PartitionIndex", m.partition_index); }

void Describe(Fields& f, DescribeQuorumRequest::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DescribeQuorumRequest& m) { f("Topics", m.topics); }

QUORATE_WIRE_MESSAGE(DescribeQuorumRequest)

void Describe(Fields& f, DescribeQuorumResponse::ReplicaState& m) {
  f("ReplicaId", m.replica_id);
  f("ReplicaDirectoryId", m.replica_directory_id, Since(2));
  f("LogEndOffset", m.log_end_offset);
  f("LastFetchTimestamp", m.last_fetch_timestamp, Since(1));
  f("LastCaughtUpTimestamp", m.last_caught_up_timestamp, Since(1));
}

void Describe(Fields& f, DescribeQuorumResponse::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message, Since(2));
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
  f("HighWatermark", m.high_watermark);
  f("CurrentVoters", m.current_voters);
  f("Observers", m.observers);
}

void Describe(Fields& f, DescribeQuorumResponse::TopicData& m) {
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DescribeQuorumResponse::Listener& m) {
  f("Name", m.name);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, DescribeQuorumResponse::Node& m) {
  f("NodeId", m.node_id);
  f("Listeners", m.listeners);
}

void Describe(Fields& f, DescribeQuorumResponse& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message, Since(2));
  f("Topics", m.topics);
  f("Nodes", m.nodes, Since(2));
}

QUORATE_WIRE_MESSAGE(DescribeQuorumResponse)

void Describe(Fields& f, AddRaftVoterRequest::Listener& m) {
  f("Name", m.name);
  f("Host", m.host);
  f("Port", m.port);
}

void Describe(Fields& f, AddRaftVoterRequest& m) {
  f("ClusterId", m.cluster_id);
  f("TimeoutMs", m.timeout_ms);
  f("VoterId", m.voter_id);
  f("VoterDirectoryId", m.voter_directory_id);
  f("Listeners", m.listeners);
  f("AckWhenCommitted", m.ack_when_committed, Since(1));
}

QUORATE_WIRE_MESSAGE(AddRaftVoterRequest)

void Describe(Fields& f, AddRaftVoterResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

QUORATE_WIRE_MESSAGE(AddRaftVoterResponse)

void Describe(Fields& f, RemoveRaftVoterRequest& m) {
  f("ClusterId", m.cluster_id);
  f("VoterId", m.voter_id);
  f("VoterDirectoryId", m.voter_directory_id);
}

QUORATE_WIRE_MESSAGE(RemoveRaftVoterRequest)

void Describe(Fields& f, RemoveRaftVoterResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

QUORATE_WIRE_MESSAGE(RemoveRaftVoterResponse)

void Describe(Fields& f, UpdateFeaturesRequest::FeatureUpdateKey& m) {
  f("Feature", m.feature);
  f("MaxVersionLevel", m.max_version_level);
  f("AllowDowngrade", m.allow_downgrade, Until(0));
  f("UpgradeType", m.upgrade_type, Since(1));
}

void Describe(Fields& f, UpdateFeaturesRequest& m) {
  f("timeoutMs", m.timeout_ms);
  f("FeatureUpdates", m.feature_updates);
  f("ValidateOnly", m.validate_only, Since(1));
}

QUORATE_WIRE_MESSAGE(UpdateFeaturesRequest)

void Describe(Fields& f, UpdateFeaturesResponse::UpdatableFeatureResult& m) {
  f("Feature", m.feature);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, UpdateFeaturesResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Results", m.results, Until(1));
}

QUORATE_WIRE_MESSAGE(UpdateFeaturesResponse)

void Describe(Fields& f, UnregisterBrokerRequest& m) { f("BrokerId", m.broker_id); }

QUORATE_WIRE_MESSAGE(UnregisterBrokerRequest)

void Describe(Fields& f, UnregisterBrokerResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

QUORATE_WIRE_MESSAGE(UnregisterBrokerResponse)

}  // namespace quorate::wire
