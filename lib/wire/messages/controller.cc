#include "wire/messages/controller.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, BrokerRegistrationRequest::Listener& m) {
  f("Name", m.name);
  f("Host", m.host);
  f("Port", m.port);
  f("SecurityProtocol", m.security_protocol);
}

void Describe(Fields& f, BrokerRegistrationRequest::Feature& m) {
  f("Name", m.name);
  f("MinSupportedVersion", m.min_supported_version);
  f("MaxSupportedVersion", m.max_supported_version);
}

void Describe(Fields& f, BrokerRegistrationRequest& m) {
  f("BrokerId", m.broker_id);
  f("ClusterId", m.cluster_id);
  f("IncarnationId", m.incarnation_id);
  f("Listeners", m.listeners);
  f("Features", m.features);
  f("Rack", m.rack);
  f("IsMigratingZkBroker", m.is_migrating_zk_broker, Since(1));
  f("LogDirs", m.log_dirs, Since(2));
  f("PreviousBrokerEpoch", m.previous_broker_epoch, Since(3));
}

QUORATE_WIRE_MESSAGE(BrokerRegistrationRequest)

void Describe(Fields& f, BrokerRegistrationResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("BrokerEpoch", m.broker_epoch);
}

QUORATE_WIRE_MESSAGE(BrokerRegistrationResponse)

void Describe(Fields& f, BrokerHeartbeatRequest& m) {
  f("BrokerId", m.broker_id);
  f("BrokerEpoch", m.broker_epoch);
  f("CurrentMetadataOffset", m.current_metadata_offset);
  f("WantFence", m.want_fence);
  f("WantShutDown", m.want_shut_down);
  f("OfflineLogDirs", m.offline_log_dirs, Tag(0).Since(1));
  f("CordonedLogDirs", m.cordoned_log_dirs, Tag(1).Since(2));
}

QUORATE_WIRE_MESSAGE(BrokerHeartbeatRequest)

void Describe(Fields& f, BrokerHeartbeatResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("IsCaughtUp", m.is_caught_up);
  f("IsFenced", m.is_fenced);
  f("ShouldShutDown", m.should_shut_down);
}

QUORATE_WIRE_MESSAGE(BrokerHeartbeatResponse)

void Describe(Fields& f, ControllerRegistrationRequest::Listener& m) {
  f("Name", m.name);
  f("Host", m.host);
  f("Port", m.port);
  f("SecurityProtocol", m.security_protocol);
}

void Describe(Fields& f, ControllerRegistrationRequest::Feature& m) {
  f("Name", m.name);
  f("MinSupportedVersion", m.min_supported_version);
  f("MaxSupportedVersion", m.max_supported_version);
}

void Describe(Fields& f, ControllerRegistrationRequest& m) {
  f("ControllerId", m.controller_id);
  f("IncarnationId", m.incarnation_id);
  f("ZkMigrationReady", m.zk_migration_ready);
  f("Listeners", m.listeners);
  f("Features", m.features);
}

QUORATE_WIRE_MESSAGE(ControllerRegistrationRequest)

void Describe(Fields& f, ControllerRegistrationResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

QUORATE_WIRE_MESSAGE(ControllerRegistrationResponse)

void Describe(Fields& f, AlterPartitionRequest::BrokerState& m) {
  f("BrokerId", m.broker_id);
  f("BrokerEpoch", m.broker_epoch);
}

void Describe(Fields& f, AlterPartitionRequest::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("LeaderEpoch", m.leader_epoch);
  f("NewIsr", m.new_isr, Until(2));
  f("NewIsrWithEpochs", m.new_isr_with_epochs, Since(3));
  f("LeaderRecoveryState", m.leader_recovery_state);
  f("PartitionEpoch", m.partition_epoch);
}

void Describe(Fields& f, AlterPartitionRequest::TopicData& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, AlterPartitionRequest& m) {
  f("BrokerId", m.broker_id);
  f("BrokerEpoch", m.broker_epoch);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(AlterPartitionRequest)

void Describe(Fields& f, AlterPartitionResponse::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
  f("Isr", m.isr);
  f("LeaderRecoveryState", m.leader_recovery_state);
  f("PartitionEpoch", m.partition_epoch);
}

void Describe(Fields& f, AlterPartitionResponse::TopicData& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, AlterPartitionResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(AlterPartitionResponse)

void Describe(Fields& f, AllocateProducerIdsRequest& m) {
  f("BrokerId", m.broker_id);
  f("BrokerEpoch", m.broker_epoch);
}

QUORATE_WIRE_MESSAGE(AllocateProducerIdsRequest)

void Describe(Fields& f, AllocateProducerIdsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ProducerIdStart", m.producer_id_start);
  f("ProducerIdLen", m.producer_id_len);
}

QUORATE_WIRE_MESSAGE(AllocateProducerIdsResponse)

void Describe(Fields& f, AssignReplicasToDirsRequest::PartitionData& m) { f("PartitionIndex", m.partition_index); }

void Describe(Fields& f, AssignReplicasToDirsRequest::TopicData& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, AssignReplicasToDirsRequest::DirectoryData& m) {
  f("Id", m.id);
  f("Topics", m.topics);
}

void Describe(Fields& f, AssignReplicasToDirsRequest& m) {
  f("BrokerId", m.broker_id);
  f("BrokerEpoch", m.broker_epoch);
  f("Directories", m.directories);
}

QUORATE_WIRE_MESSAGE(AssignReplicasToDirsRequest)

void Describe(Fields& f, AssignReplicasToDirsResponse::PartitionData& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, AssignReplicasToDirsResponse::TopicData& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, AssignReplicasToDirsResponse::DirectoryData& m) {
  f("Id", m.id);
  f("Topics", m.topics);
}

void Describe(Fields& f, AssignReplicasToDirsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("Directories", m.directories);
}

QUORATE_WIRE_MESSAGE(AssignReplicasToDirsResponse)

void Describe(Fields& f, EnvelopeRequest& m) {
  f("RequestData", m.request_data, kBytes);
  f("RequestPrincipal", m.request_principal, kBytes);
  f("ClientHostAddress", m.client_host_address, kBytes);
}

QUORATE_WIRE_MESSAGE(EnvelopeRequest)

void Describe(Fields& f, EnvelopeResponse& m) {
  f("ResponseData", m.response_data, kBytes);
  f("ErrorCode", m.error_code);
}

QUORATE_WIRE_MESSAGE(EnvelopeResponse)

}  // namespace quorate::wire
