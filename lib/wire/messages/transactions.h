// File: wire/messages/transactions.h
//
// The requests of a transaction, between a producer, its coordinator, its group's coordinator and the leaders of its
// partitions.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_TRANSACTIONS_H_
#define QUORATE_WIRE_MESSAGES_TRANSACTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct AddPartitionsToTxnRequest {
  static constexpr ApiKey kKey = ApiKey::kAddPartitionsToTxn;

  struct AddPartitionsToTxnTopic {
    std::string name;
    std::vector<int32_t> partitions;
  };
  struct AddPartitionsToTxnTransaction {
    std::string transactional_id;
    int64_t producer_id = 0;
    int16_t producer_epoch = 0;
    bool verify_only = false;
    std::vector<AddPartitionsToTxnTopic> topics;
  };

  std::vector<AddPartitionsToTxnTransaction> transactions;
  std::string v3_and_below_transactional_id;
  int64_t v3_and_below_producer_id = 0;
  int16_t v3_and_below_producer_epoch = 0;
  std::vector<AddPartitionsToTxnTopic> v3_and_below_topics;
};

struct AddPartitionsToTxnResponse {
  static constexpr ApiKey kKey = ApiKey::kAddPartitionsToTxn;

  struct AddPartitionsToTxnPartitionResult {
    int32_t partition_index = 0;
    ErrorCode partition_error_code = kNone;
  };
  struct AddPartitionsToTxnTopicResult {
    std::string name;
    std::vector<AddPartitionsToTxnPartitionResult> results_by_partition;
  };
  struct AddPartitionsToTxnResult {
    std::string transactional_id;
    std::vector<AddPartitionsToTxnTopicResult> topic_results;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<AddPartitionsToTxnResult> results_by_transaction;
  std::vector<AddPartitionsToTxnTopicResult> results_by_topic_v3_and_below;
};

struct AddOffsetsToTxnRequest {
  static constexpr ApiKey kKey = ApiKey::kAddOffsetsToTxn;

  std::string transactional_id;
  int64_t producer_id = 0;
  int16_t producer_epoch = 0;
  std::string group_id;
};

struct AddOffsetsToTxnResponse {
  static constexpr ApiKey kKey = ApiKey::kAddOffsetsToTxn;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
};

struct EndTxnRequest {
  static constexpr ApiKey kKey = ApiKey::kEndTxn;

  std::string transactional_id;
  int64_t producer_id = 0;
  int16_t producer_epoch = 0;
  bool committed = false;
};

struct EndTxnResponse {
  static constexpr ApiKey kKey = ApiKey::kEndTxn;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
};

struct TxnOffsetCommitRequest {
  static constexpr ApiKey kKey = ApiKey::kTxnOffsetCommit;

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

  std::string transactional_id;
  std::string group_id;
  int64_t producer_id = 0;
  int16_t producer_epoch = 0;
  int32_t generation_id_or_member_epoch = -1;
  std::string member_id;
  std::optional<std::string> group_instance_id;
  std::vector<Topic> topics;
};

struct TxnOffsetCommitResponse {
  static constexpr ApiKey kKey = ApiKey::kTxnOffsetCommit;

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

struct WriteTxnMarkersRequest {
  static constexpr ApiKey kKey = ApiKey::kWriteTxnMarkers;

  struct WritableTxnMarkerTopic {
    std::string name;
    std::vector<int32_t> partition_indexes;
  };
  struct WritableTxnMarker {
    int64_t producer_id = 0;
    int16_t producer_epoch = 0;
    bool transaction_result = false;
    std::vector<WritableTxnMarkerTopic> topics;
    int32_t coordinator_epoch = 0;
    int8_t transaction_version = 0;
  };

  std::vector<WritableTxnMarker> markers;
};

struct WriteTxnMarkersResponse {
  static constexpr ApiKey kKey = ApiKey::kWriteTxnMarkers;

  struct WritableTxnMarkerPartitionResult {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
  };
  struct WritableTxnMarkerTopicResult {
    std::string name;
    std::vector<WritableTxnMarkerPartitionResult> partitions;
  };
  struct WritableTxnMarkerResult {
    int64_t producer_id = 0;
    std::vector<WritableTxnMarkerTopicResult> topics;
  };

  std::vector<WritableTxnMarkerResult> markers;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_TRANSACTIONS_H_
