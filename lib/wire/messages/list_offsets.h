// File: wire/messages/list_offsets.h
//
// Looks up offsets by timestamp. -1 is the latest offset, -2 the earliest, -3 that of the largest timestamp.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_LIST_OFFSETS_H_
#define QUORATE_WIRE_MESSAGES_LIST_OFFSETS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

// Special timestamps that request the two ends of a log.
inline constexpr int64_t kLatestTimestamp = -1;
inline constexpr int64_t kEarliestTimestamp = -2;

struct ListOffsetsRequest {
  static constexpr ApiKey kKey = ApiKey::kListOffsets;

  struct ListOffsetsPartition {
    int32_t partition_index = 0;
    int32_t current_leader_epoch = -1;
    int64_t timestamp = 0;
  };
  struct ListOffsetsTopic {
    std::string name;
    std::vector<ListOffsetsPartition> partitions;
  };

  int32_t replica_id = 0;
  int8_t isolation_level = 0;
  std::vector<ListOffsetsTopic> topics;
  int32_t timeout_ms = 0;
};

struct ListOffsetsResponse {
  static constexpr ApiKey kKey = ApiKey::kListOffsets;

  struct ListOffsetsPartitionResponse {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    int64_t timestamp = -1;
    int64_t offset = -1;
    int32_t leader_epoch = -1;
  };
  struct ListOffsetsTopicResponse {
    std::string name;
    std::vector<ListOffsetsPartitionResponse> partitions;
  };

  int32_t throttle_time_ms = 0;
  std::vector<ListOffsetsTopicResponse> topics;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_LIST_OFFSETS_H_
