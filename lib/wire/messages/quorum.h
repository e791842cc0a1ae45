// File: wire/messages/quorum.h
//
// The admin requests that describe the quorum, change its voters, update features and unregister brokers.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_QUORUM_H_
#define QUORATE_WIRE_MESSAGES_QUORUM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct DescribeQuorumRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeQuorum;

  struct PartitionData {
    int32_t partition_index = 0;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };

  std::vector<TopicData> topics;
};

struct DescribeQuorumResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeQuorum;

  struct ReplicaState {
    int32_t replica_id = 0;
    Uuid replica_directory_id;
    int64_t log_end_offset = 0;
    int64_t last_fetch_timestamp = -1;
    int64_t last_caught_up_timestamp = -1;
  };
  struct PartitionData {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
    int64_t high_watermark = 0;
    std::vector<ReplicaState> current_voters;
    std::vector<ReplicaState> observers;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };
  struct Listener {
    std::string name;
    std::string host;
    uint16_t port = 0;
  };
  struct Node {
    int32_t node_id = 0;
    std::vector<Listener> listeners;
  };

  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::vector<TopicData> topics;
  std::vector<Node> nodes;
};

struct AddRaftVoterRequest {
  static constexpr ApiKey kKey = ApiKey::kAddRaftVoter;

  struct Listener {
    std::string name;
    std::string host;
    uint16_t port = 0;
  };

  std::optional<std::string> cluster_id;
  int32_t timeout_ms = 0;
  int32_t voter_id = 0;
  Uuid voter_directory_id;
  std::vector<Listener> listeners;
  bool ack_when_committed = true;
};

struct AddRaftVoterResponse {
  static constexpr ApiKey kKey = ApiKey::kAddRaftVoter;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
};

struct RemoveRaftVoterRequest {
  static constexpr ApiKey kKey = ApiKey::kRemoveRaftVoter;

  std::optional<std::string> cluster_id;
  int32_t voter_id = 0;
  Uuid voter_directory_id;
};

struct RemoveRaftVoterResponse {
  static constexpr ApiKey kKey = ApiKey::kRemoveRaftVoter;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
};

struct UpdateFeaturesRequest {
  static constexpr ApiKey kKey = ApiKey::kUpdateFeatures;

  struct FeatureUpdateKey {
    std::string feature;
    int16_t max_version_level = 0;
    bool allow_downgrade = false;
    int8_t upgrade_type = 1;
  };

  int32_t timeout_ms = 60000;
  std::vector<FeatureUpdateKey> feature_updates;
  bool validate_only = false;
};

struct UpdateFeaturesResponse {
  static constexpr ApiKey kKey = ApiKey::kUpdateFeatures;

  struct UpdatableFeatureResult {
    std::string feature;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::vector<UpdatableFeatureResult> results;
};

struct UnregisterBrokerRequest {
  static constexpr ApiKey kKey = ApiKey::kUnregisterBroker;

  int32_t broker_id = 0;
};

struct UnregisterBrokerResponse {
  static constexpr ApiKey kKey = ApiKey::kUnregisterBroker;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_QUORUM_H_
