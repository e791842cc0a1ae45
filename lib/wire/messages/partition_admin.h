// File: wire/messages/partition_admin.h
//
// The admin requests that elect leaders, reassign partitions and describe log directories.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_PARTITION_ADMIN_H_
#define QUORATE_WIRE_MESSAGES_PARTITION_ADMIN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct ElectLeadersRequest {
  static constexpr ApiKey kKey = ApiKey::kElectLeaders;

  struct TopicPartitions {
    std::string topic;
    std::vector<int32_t> partitions;
  };

  int8_t election_type = 0;
  std::optional<std::vector<TopicPartitions>> topic_partitions;
  int32_t timeout_ms = 60000;
};

struct ElectLeadersResponse {
  static constexpr ApiKey kKey = ApiKey::kElectLeaders;

  struct PartitionResult {
    int32_t partition_id = 0;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };
  struct ReplicaElectionResult {
    std::string topic;
    std::vector<PartitionResult> partition_result;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<ReplicaElectionResult> replica_election_results;
};

struct AlterPartitionReassignmentsRequest {
  static constexpr ApiKey kKey = ApiKey::kAlterPartitionReassignments;

  struct ReassignablePartition {
    int32_t partition_index = 0;
    std::optional<std::vector<int32_t>> replicas;
  };
  struct ReassignableTopic {
    std::string name;
    std::vector<ReassignablePartition> partitions;
  };

  int32_t timeout_ms = 60000;
  bool allow_replication_factor_change = true;
  std::vector<ReassignableTopic> topics;
};

struct AlterPartitionReassignmentsResponse {
  static constexpr ApiKey kKey = ApiKey::kAlterPartitionReassignments;

  struct ReassignablePartitionResponse {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };
  struct ReassignableTopicResponse {
    std::string name;
    std::vector<ReassignablePartitionResponse> partitions;
  };

  int32_t throttle_time_ms = 0;
  bool allow_replication_factor_change = true;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::vector<ReassignableTopicResponse> responses;
};

struct ListPartitionReassignmentsRequest {
  static constexpr ApiKey kKey = ApiKey::kListPartitionReassignments;

  struct ListPartitionReassignmentsTopics {
    std::string name;
    std::vector<int32_t> partition_indexes;
  };

  int32_t timeout_ms = 60000;
  std::optional<std::vector<ListPartitionReassignmentsTopics>> topics;
};

struct ListPartitionReassignmentsResponse {
  static constexpr ApiKey kKey = ApiKey::kListPartitionReassignments;

  struct OngoingPartitionReassignment {
    int32_t partition_index = 0;
    std::vector<int32_t> replicas;
    std::vector<int32_t> adding_replicas;
    std::vector<int32_t> removing_replicas;
  };
  struct OngoingTopicReassignment {
    std::string name;
    std::vector<OngoingPartitionReassignment> partitions;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::vector<OngoingTopicReassignment> topics;
};

struct DescribeLogDirsRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeLogDirs;

  struct DescribableLogDirTopic {
    std::string topic;
    std::vector<int32_t> partitions;
  };

  std::optional<std::vector<DescribableLogDirTopic>> topics;
};

struct DescribeLogDirsResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeLogDirs;

  struct DescribeLogDirsPartition {
    int32_t partition_index = 0;
    int64_t partition_size = 0;
    int64_t offset_lag = 0;
    bool is_future_key = false;
  };
  struct DescribeLogDirsTopic {
    std::string name;
    std::vector<DescribeLogDirsPartition> partitions;
  };
  struct DescribeLogDirsResult {
    ErrorCode error_code = kNone;
    std::string log_dir;
    std::vector<DescribeLogDirsTopic> topics;
    int64_t total_bytes = -1;
    int64_t usable_bytes = -1;
    bool is_cordoned = false;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<DescribeLogDirsResult> results;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_PARTITION_ADMIN_H_
