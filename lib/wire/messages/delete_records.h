// File: wire/messages/delete_records.h
//
// Raises the log start offset of partitions.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_DELETE_RECORDS_H_
#define QUORATE_WIRE_MESSAGES_DELETE_RECORDS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct DeleteRecordsRequest {
  static constexpr ApiKey kKey = ApiKey::kDeleteRecords;

  struct DeleteRecordsPartition {
    int32_t partition_index = 0;
    int64_t offset = 0;
  };
  struct DeleteRecordsTopic {
    std::string name;
    std::vector<DeleteRecordsPartition> partitions;
  };

  std::vector<DeleteRecordsTopic> topics;
  int32_t timeout_ms = 0;
};

struct DeleteRecordsResponse {
  static constexpr ApiKey kKey = ApiKey::kDeleteRecords;

  struct DeleteRecordsPartitionResult {
    int32_t partition_index = 0;
    int64_t low_watermark = 0;
    ErrorCode error_code = kNone;
  };
  struct DeleteRecordsTopicResult {
    std::string name;
    std::vector<DeleteRecordsPartitionResult> partitions;
  };

  int32_t throttle_time_ms = 0;
  std::vector<DeleteRecordsTopicResult> topics;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_DELETE_RECORDS_H_
