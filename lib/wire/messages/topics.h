// File: wire/messages/topics.h
//
// The requests that create topics, delete topics and add partitions. The response has a separate result for each topic.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_TOPICS_H_
#define QUORATE_WIRE_MESSAGES_TOPICS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct CreateTopicsRequest {
  static constexpr ApiKey kKey = ApiKey::kCreateTopics;

  struct CreatableReplicaAssignment {
    int32_t partition_index = 0;
    std::vector<int32_t> broker_ids;
  };
  struct CreatableTopicConfig {
    std::string name;
    std::optional<std::string> value;
  };
  struct CreatableTopic {
    std::string name;
    int32_t num_partitions = 0;
    int16_t replication_factor = 0;
    std::vector<CreatableReplicaAssignment> assignments;
    std::vector<CreatableTopicConfig> configs;
  };

  std::vector<CreatableTopic> topics;
  int32_t timeout_ms = 60000;
  bool validate_only = false;
};

struct CreateTopicsResponse {
  static constexpr ApiKey kKey = ApiKey::kCreateTopics;

  struct CreatableTopicConfigs {
    std::string name;
    std::optional<std::string> value;
    bool read_only = false;
    int8_t config_source = -1;
    bool is_sensitive = false;
  };
  struct CreatableTopicResult {
    std::string name;
    Uuid topic_id;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    ErrorCode topic_config_error_code = kNone;
    int32_t num_partitions = -1;
    int16_t replication_factor = -1;
    std::optional<std::vector<CreatableTopicConfigs>> configs = std::vector<CreatableTopicConfigs>();
  };

  int32_t throttle_time_ms = 0;
  std::vector<CreatableTopicResult> topics;
};

struct DeleteTopicsRequest {
  static constexpr ApiKey kKey = ApiKey::kDeleteTopics;

  struct DeleteTopicState {
    std::optional<std::string> name;
    Uuid topic_id;
  };

  std::vector<DeleteTopicState> topics;
  std::vector<std::string> topic_names;
  int32_t timeout_ms = 0;
};

struct DeleteTopicsResponse {
  static constexpr ApiKey kKey = ApiKey::kDeleteTopics;

  struct DeletableTopicResult {
    std::optional<std::string> name;
    Uuid topic_id;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  std::vector<DeletableTopicResult> responses;
};

struct CreatePartitionsRequest {
  static constexpr ApiKey kKey = ApiKey::kCreatePartitions;

  struct CreatePartitionsAssignment {
    std::vector<int32_t> broker_ids;
  };
  struct CreatePartitionsTopic {
    std::string name;
    int32_t count = 0;
    std::optional<std::vector<CreatePartitionsAssignment>> assignments;
  };

  std::vector<CreatePartitionsTopic> topics;
  int32_t timeout_ms = 0;
  bool validate_only = false;
};

struct CreatePartitionsResponse {
  static constexpr ApiKey kKey = ApiKey::kCreatePartitions;

  struct CreatePartitionsTopicResult {
    std::string name;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  std::vector<CreatePartitionsTopicResult> results;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_TOPICS_H_
