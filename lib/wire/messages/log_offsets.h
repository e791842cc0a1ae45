// File: wire/messages/log_offsets.h
//
// The requests about the offsets of a partition's log: ListOffsets, OffsetForLeaderEpoch and DeleteRecords.
#ifndef QUORATE_WIRE_MESSAGES_LOG_OFFSETS_H_
#define QUORATE_WIRE_MESSAGES_LOG_OFFSETS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

// ---- ListOffsets ----------------------------------------------------------------------------------------------------
//
// Looks up offsets by timestamp. The timestamp -1 asks for the latest offset, -2 for the earliest, and -3 for the
// offset of the record with the largest timestamp.
//
// These types do no locking; their owner must synchronize access.

// These special timestamps ask for the latest and the earliest offset of a log.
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

// ---- OffsetForLeaderEpoch -------------------------------------------------------------------------------------------
//
// Finds where a leader epoch ends in the log, so that clients and followers can detect a truncation.
//
// These types do no locking; their owner must synchronize access.

struct OffsetForLeaderEpochRequest {
  static constexpr ApiKey kKey = ApiKey::kOffsetForLeaderEpoch;

  struct OffsetForLeaderPartition {
    int32_t partition = 0;
    int32_t current_leader_epoch = -1;
    int32_t leader_epoch = 0;
  };
  struct OffsetForLeaderTopic {
    std::string topic;
    std::vector<OffsetForLeaderPartition> partitions;
  };

  int32_t replica_id = -2;
  std::vector<OffsetForLeaderTopic> topics;
};

struct OffsetForLeaderEpochResponse {
  static constexpr ApiKey kKey = ApiKey::kOffsetForLeaderEpoch;

  struct EpochEndOffset {
    ErrorCode error_code = kNone;
    int32_t partition = 0;
    int32_t leader_epoch = -1;
    int64_t end_offset = -1;
  };
  struct OffsetForLeaderTopicResult {
    std::string topic;
    std::vector<EpochEndOffset> partitions;
  };

  int32_t throttle_time_ms = 0;
  std::vector<OffsetForLeaderTopicResult> topics;
};

// ---- DeleteRecords --------------------------------------------------------------------------------------------------
//
// Raises the log start offset of partitions.
//
// These types do no locking; their owner must synchronize access.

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

#endif  // QUORATE_WIRE_MESSAGES_LOG_OFFSETS_H_
