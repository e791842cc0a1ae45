#include "wire/messages/topics.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, CreateTopicsRequest::CreatableReplicaAssignment& m) {
  f("PartitionIndex", m.partition_index);
  f("BrokerIds", m.broker_ids);
}

void Describe(Fields& f, CreateTopicsRequest::CreatableTopicConfig& m) {
  f("Name", m.name);
  f("Value", m.value);
}

void Describe(Fields& f, CreateTopicsRequest::CreatableTopic& m) {
  f("Name", m.name);
  f("NumPartitions", m.num_partitions);
  f("ReplicationFactor", m.replication_factor);
  f("Assignments", m.assignments);
  f("Configs", m.configs);
}

void Describe(Fields& f, CreateTopicsRequest& m) {
  f("Topics", m.topics);
  f("timeoutMs", m.timeout_ms);
  f("validateOnly", m.validate_only);
}

QUORATE_WIRE_MESSAGE(CreateTopicsRequest)

void Describe(Fields& f, CreateTopicsResponse::CreatableTopicConfigs& m) {
  f("Name", m.name);
  f("Value", m.value);
  f("ReadOnly", m.read_only);
  f("ConfigSource", m.config_source);
  f("IsSensitive", m.is_sensitive);
}

void Describe(Fields& f, CreateTopicsResponse::CreatableTopicResult& m) {
  f("Name", m.name);
  f("TopicId", m.topic_id, Since(7));
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("TopicConfigErrorCode", m.topic_config_error_code, Tag(0).Since(5));
  f("NumPartitions", m.num_partitions, Since(5));
  f("ReplicationFactor", m.replication_factor, Since(5));
  f("Configs", m.configs, Since(5));
}

void Describe(Fields& f, CreateTopicsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(CreateTopicsResponse)

void Describe(Fields& f, DeleteTopicsRequest::DeleteTopicState& m) {
  f("Name", m.name);
  f("TopicId", m.topic_id);
}

void Describe(Fields& f, DeleteTopicsRequest& m) {
  f("Topics", m.topics, Since(6));
  f("TopicNames", m.topic_names, Until(5));
  f("TimeoutMs", m.timeout_ms);
}

QUORATE_WIRE_MESSAGE(DeleteTopicsRequest)

void Describe(Fields& f, DeleteTopicsResponse::DeletableTopicResult& m) {
  f("Name", m.name, NullableSince(6));
  f("TopicId", m.topic_id, Since(6));
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message, Since(5));
}

void Describe(Fields& f, DeleteTopicsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Responses", m.responses);
}

QUORATE_WIRE_MESSAGE(DeleteTopicsResponse)

void Describe(Fields& f, CreatePartitionsRequest::CreatePartitionsAssignment& m) { f("BrokerIds", m.broker_ids); }

void Describe(Fields& f, CreatePartitionsRequest::CreatePartitionsTopic& m) {
  f("Name", m.name);
  f("Count", m.count);
  f("Assignments", m.assignments);
}

void Describe(Fields& f, CreatePartitionsRequest& m) {
  f("Topics", m.topics);
  f("TimeoutMs", m.timeout_ms);
  f("ValidateOnly", m.validate_only);
}

QUORATE_WIRE_MESSAGE(CreatePartitionsRequest)

void Describe(Fields& f, CreatePartitionsResponse::CreatePartitionsTopicResult& m) {
  f("Name", m.name);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, CreatePartitionsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(CreatePartitionsResponse)

}  // namespace quorate::wire
