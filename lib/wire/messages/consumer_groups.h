// File: wire/messages/consumer_groups.h
//
// The messages for groups on the consumer protocol (KIP-848). A member uses a single API, ConsumerGroupHeartbeat, to
// join, get its assignment and leave.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_CONSUMER_GROUPS_H_
#define QUORATE_WIRE_MESSAGES_CONSUMER_GROUPS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct ConsumerGroupHeartbeatRequest {
  static constexpr ApiKey kKey = ApiKey::kConsumerGroupHeartbeat;

  struct TopicPartitions {
    Uuid topic_id;
    std::vector<int32_t> partitions;
  };

  std::string group_id;
  std::string member_id;
  int32_t member_epoch = 0;
  std::optional<std::string> instance_id;
  std::optional<std::string> rack_id;
  int32_t rebalance_timeout_ms = -1;
  std::optional<std::vector<std::string>> subscribed_topic_names;
  std::optional<std::string> subscribed_topic_regex;
  std::optional<std::string> server_assignor;
  std::optional<std::vector<TopicPartitions>> topic_partitions;
};

struct ConsumerGroupHeartbeatResponse {
  static constexpr ApiKey kKey = ApiKey::kConsumerGroupHeartbeat;

  struct TopicPartitions {
    Uuid topic_id;
    std::vector<int32_t> partitions;
  };
  struct Assignment {
    std::vector<TopicPartitions> topic_partitions;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::optional<std::string> member_id;
  int32_t member_epoch = 0;
  int32_t heartbeat_interval_ms = 0;
  std::optional<Assignment> assignment;
};

struct ConsumerGroupDescribeRequest {
  static constexpr ApiKey kKey = ApiKey::kConsumerGroupDescribe;

  std::vector<std::string> group_ids;
  bool include_authorized_operations = false;
};

struct ConsumerGroupDescribeResponse {
  static constexpr ApiKey kKey = ApiKey::kConsumerGroupDescribe;

  struct TopicPartitions {
    Uuid topic_id;
    std::string topic_name;
    std::vector<int32_t> partitions;
  };
  struct Assignment {
    std::vector<TopicPartitions> topic_partitions;
  };
  struct Member {
    std::string member_id;
    std::optional<std::string> instance_id;
    std::optional<std::string> rack_id;
    int32_t member_epoch = 0;
    std::string client_id;
    std::string client_host;
    std::vector<std::string> subscribed_topic_names;
    std::optional<std::string> subscribed_topic_regex;
    Assignment assignment;
    Assignment target_assignment;
    int8_t member_type = -1;
  };
  struct DescribedGroup {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::string group_id;
    std::string group_state;
    int32_t group_epoch = 0;
    int32_t assignment_epoch = 0;
    std::string assignor_name;
    std::vector<Member> members;
    int32_t authorized_operations = INT32_MIN;
  };

  int32_t throttle_time_ms = 0;
  std::vector<DescribedGroup> groups;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_CONSUMER_GROUPS_H_
