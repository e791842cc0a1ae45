// File: wire/messages/group_offsets.h
//
// The requests that commit, fetch and delete a group's offsets.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_GROUP_OFFSETS_H_
#define QUORATE_WIRE_MESSAGES_GROUP_OFFSETS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct OffsetCommitRequest {
  static constexpr ApiKey kKey = ApiKey::kOffsetCommit;

  struct Partition {
    int32_t partition_index = 0;
    int64_t committed_offset = 0;
    int32_t committed_leader_epoch = -1;
    std::optional<std::string> committed_metadata;
  };
  struct Topic {
    std::string name;
    Uuid topic_id;
    std::vector<Partition> partitions;
  };

  std::string group_id;
  int32_t generation_id_or_member_epoch = -1;
  std::string member_id;
  std::optional<std::string> group_instance_id;
  int64_t retention_time_ms = -1;
  std::vector<Topic> topics;
};

struct OffsetCommitResponse {
  static constexpr ApiKey kKey = ApiKey::kOffsetCommit;

  struct Partition {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
  };
  struct Topic {
    std::string name;
    Uuid topic_id;
    std::vector<Partition> partitions;
  };

  int32_t throttle_time_ms = 0;
  std::vector<Topic> topics;
};

struct OffsetFetchRequest {
  static constexpr ApiKey kKey = ApiKey::kOffsetFetch;

  struct Topic {
    std::string name;
    std::vector<int32_t> partition_indexes;
  };
  struct Topics {
    std::string name;
    Uuid topic_id;
    std::vector<int32_t> partition_indexes;
  };
  struct Group {
    std::string group_id;
    std::optional<std::string> member_id;
    int32_t member_epoch = -1;
    std::optional<std::vector<Topics>> topics;
  };

  std::string group_id;
  std::optional<std::vector<Topic>> topics;
  std::vector<Group> groups;
  bool require_stable = false;
};

struct OffsetFetchResponse {
  static constexpr ApiKey kKey = ApiKey::kOffsetFetch;

  struct Partition {
    int32_t partition_index = 0;
    int64_t committed_offset = 0;
    int32_t committed_leader_epoch = -1;
    std::optional<std::string> metadata;
    ErrorCode error_code = kNone;
  };
  struct Topic {
    std::string name;
    std::vector<Partition> partitions;
  };
  struct Partitions {
    int32_t partition_index = 0;
    int64_t committed_offset = 0;
    int32_t committed_leader_epoch = -1;
    std::optional<std::string> metadata;
    ErrorCode error_code = kNone;
  };
  struct Topics {
    std::string name;
    Uuid topic_id;
    std::vector<Partitions> partitions;
  };
  struct Group {
    std::string group_id;
    std::vector<Topics> topics;
    ErrorCode error_code = kNone;
  };

  int32_t throttle_time_ms = 0;
  std::vector<Topic> topics;
  ErrorCode error_code = kNone;
  std::vector<Group> groups;
};

struct OffsetDeleteRequest {
  static constexpr ApiKey kKey = ApiKey::kOffsetDelete;

  struct Partition {
    int32_t partition_index = 0;
  };
  struct Topic {
    std::string name;
    std::vector<Partition> partitions;
  };

  std::string group_id;
  std::vector<Topic> topics;
};

struct OffsetDeleteResponse {
  static constexpr ApiKey kKey = ApiKey::kOffsetDelete;

  struct Partition {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
  };
  struct Topic {
    std::string name;
    std::vector<Partition> partitions;
  };

  ErrorCode error_code = kNone;
  int32_t throttle_time_ms = 0;
  std::vector<Topic> topics;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_GROUP_OFFSETS_H_
