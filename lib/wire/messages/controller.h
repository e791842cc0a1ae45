// File: wire/messages/controller.h
//
// Requests from brokers and controllers to the active controller.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_CONTROLLER_H_
#define QUORATE_WIRE_MESSAGES_CONTROLLER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct BrokerRegistrationRequest {
  static constexpr ApiKey kKey = ApiKey::kBrokerRegistration;

  struct Listener {
    std::string name;
    std::string host;
    uint16_t port = 0;
    int16_t security_protocol = 0;
  };
  struct Feature {
    std::string name;
    int16_t min_supported_version = 0;
    int16_t max_supported_version = 0;
  };

  int32_t broker_id = 0;
  std::string cluster_id;
  Uuid incarnation_id;
  std::vector<Listener> listeners;
  std::vector<Feature> features;
  std::optional<std::string> rack;
  bool is_migrating_zk_broker = false;
  std::vector<Uuid> log_dirs;
  int64_t previous_broker_epoch = -1;
};

struct BrokerRegistrationResponse {
  static constexpr ApiKey kKey = ApiKey::kBrokerRegistration;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  int64_t broker_epoch = -1;
};

struct BrokerHeartbeatRequest {
  static constexpr ApiKey kKey = ApiKey::kBrokerHeartbeat;

  int32_t broker_id = 0;
  int64_t broker_epoch = -1;
  int64_t current_metadata_offset = 0;
  bool want_fence = false;
  bool want_shut_down = false;
  std::vector<Uuid> offline_log_dirs;
  std::optional<std::vector<Uuid>> cordoned_log_dirs;
};

struct BrokerHeartbeatResponse {
  static constexpr ApiKey kKey = ApiKey::kBrokerHeartbeat;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  bool is_caught_up = false;
  bool is_fenced = true;
  bool should_shut_down = false;
};

struct ControllerRegistrationRequest {
  static constexpr ApiKey kKey = ApiKey::kControllerRegistration;

  struct Listener {
    std::string name;
    std::string host;
    uint16_t port = 0;
    int16_t security_protocol = 0;
  };
  struct Feature {
    std::string name;
    int16_t min_supported_version = 0;
    int16_t max_supported_version = 0;
  };

  int32_t controller_id = 0;
  Uuid incarnation_id;
  bool zk_migration_ready = false;
  std::vector<Listener> listeners;
  std::vector<Feature> features;
};

struct ControllerRegistrationResponse {
  static constexpr ApiKey kKey = ApiKey::kControllerRegistration;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
};

struct AlterPartitionRequest {
  static constexpr ApiKey kKey = ApiKey::kAlterPartition;

  struct BrokerState {
    int32_t broker_id = 0;
    int64_t broker_epoch = -1;
  };
  struct PartitionData {
    int32_t partition_index = 0;
    int32_t leader_epoch = 0;
    std::vector<int32_t> new_isr;
    std::vector<BrokerState> new_isr_with_epochs;
    int8_t leader_recovery_state = 0;
    int32_t partition_epoch = 0;
  };
  struct TopicData {
    Uuid topic_id;
    std::vector<PartitionData> partitions;
  };

  int32_t broker_id = 0;
  int64_t broker_epoch = -1;
  std::vector<TopicData> topics;
};

struct AlterPartitionResponse {
  static constexpr ApiKey kKey = ApiKey::kAlterPartition;

  struct PartitionData {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
    std::vector<int32_t> isr;
    int8_t leader_recovery_state = 0;
    int32_t partition_epoch = 0;
  };
  struct TopicData {
    Uuid topic_id;
    std::vector<PartitionData> partitions;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<TopicData> topics;
};

struct AllocateProducerIdsRequest {
  static constexpr ApiKey kKey = ApiKey::kAllocateProducerIds;

  int32_t broker_id = 0;
  int64_t broker_epoch = -1;
};

struct AllocateProducerIdsResponse {
  static constexpr ApiKey kKey = ApiKey::kAllocateProducerIds;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  int64_t producer_id_start = 0;
  int32_t producer_id_len = 0;
};

struct AssignReplicasToDirsRequest {
  static constexpr ApiKey kKey = ApiKey::kAssignReplicasToDirs;

  struct PartitionData {
    int32_t partition_index = 0;
  };
  struct TopicData {
    Uuid topic_id;
    std::vector<PartitionData> partitions;
  };
  struct DirectoryData {
    Uuid id;
    std::vector<TopicData> topics;
  };

  int32_t broker_id = 0;
  int64_t broker_epoch = -1;
  std::vector<DirectoryData> directories;
};

struct AssignReplicasToDirsResponse {
  static constexpr ApiKey kKey = ApiKey::kAssignReplicasToDirs;

  struct PartitionData {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
  };
  struct TopicData {
    Uuid topic_id;
    std::vector<PartitionData> partitions;
  };
  struct DirectoryData {
    Uuid id;
    std::vector<TopicData> topics;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<DirectoryData> directories;
};

struct EnvelopeRequest {
  static constexpr ApiKey kKey = ApiKey::kEnvelope;

  std::string request_data;
  std::optional<std::string> request_principal;
  std::string client_host_address;
};

struct EnvelopeResponse {
  static constexpr ApiKey kKey = ApiKey::kEnvelope;

  std::optional<std::string> response_data;
  ErrorCode error_code = kNone;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_CONTROLLER_H_
