// File: wire/messages/transactions.h
//
// The requests that make up a transaction. They pass between the producer, the transaction coordinator, the group
// coordinator and the partition leaders.
//
// These types do no locking; their owner must synchronize access.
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

// A partition's log end, as its leader has reported it. This is quorate's extension of WriteTxnMarkers, which lets a
// leader recognize a late marker (broker/coordinator/marker_writer.h).
struct MarkerPosition {
  Uuid topic_id = {};
  int32_t leader_epoch = -1;
  int64_t log_end = -1;
};

struct WriteTxnMarkersRequest {
  static constexpr ApiKey kKey = ApiKey::kWriteTxnMarkers;

  struct WritableTxnMarkerTopic {
    std::string name;
    std::vector<int32_t> partition_indexes;
    std::vector<MarkerPosition> positions = {};  // empty, or one for each partition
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
    std::vector<MarkerPosition> positions = {};  // one for each partition, if the request had positions
  };
  struct WritableTxnMarkerResult {
    int64_t producer_id = 0;
    std::vector<WritableTxnMarkerTopicResult> topics;
  };

  std::vector<WritableTxnMarkerResult> markers;
};

// ---- InitProducerId -------------------------------------------------------------------------------------------------
//
// Assigns a producer id and epoch to an idempotent or transactional producer.
//
// These types do no locking; their owner must synchronize access.

struct InitProducerIdRequest {
  static constexpr ApiKey kKey = ApiKey::kInitProducerId;

  std::optional<std::string> transactional_id;
  int32_t transaction_timeout_ms = 0;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
};

struct InitProducerIdResponse {
  static constexpr ApiKey kKey = ApiKey::kInitProducerId;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  int64_t producer_id = -1;
  int16_t producer_epoch = 0;
};

// ---- Transaction tools ----------------------------------------------------------------------------------------------
//
// Admin tools use these requests to investigate a hanging transaction (KIP-664).
//
// These types do no locking; their owner must synchronize access.

struct DescribeProducersRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeProducers;

  struct TopicRequest {
    std::string name;
    std::vector<int32_t> partition_indexes;
  };

  std::vector<TopicRequest> topics;
};

struct DescribeProducersResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeProducers;

  struct ProducerState {
    int64_t producer_id = 0;
    int32_t producer_epoch = 0;
    int32_t last_sequence = -1;
    int64_t last_timestamp = -1;
    int32_t coordinator_epoch = 0;
    int64_t current_txn_start_offset = -1;
  };
  struct PartitionResponse {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::vector<ProducerState> active_producers;
  };
  struct TopicResponse {
    std::string name;
    std::vector<PartitionResponse> partitions;
  };

  int32_t throttle_time_ms = 0;
  std::vector<TopicResponse> topics;
};

struct DescribeTransactionsRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeTransactions;

  std::vector<std::string> transactional_ids;
};

struct DescribeTransactionsResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeTransactions;

  struct TopicData {
    std::string topic;
    std::vector<int32_t> partitions;
  };
  struct TransactionState {
    ErrorCode error_code = kNone;
    std::string transactional_id;
    std::string transaction_state;
    int32_t transaction_timeout_ms = 0;
    int64_t transaction_start_time_ms = 0;
    int64_t producer_id = 0;
    int16_t producer_epoch = 0;
    std::vector<TopicData> topics;
  };

  int32_t throttle_time_ms = 0;
  std::vector<TransactionState> transaction_states;
};

struct ListTransactionsRequest {
  static constexpr ApiKey kKey = ApiKey::kListTransactions;

  std::vector<std::string> state_filters;
  std::vector<int64_t> producer_id_filters;
  int64_t duration_filter = -1;
  std::optional<std::string> transactional_id_pattern;
};

struct ListTransactionsResponse {
  static constexpr ApiKey kKey = ApiKey::kListTransactions;

  struct TransactionState {
    std::string transactional_id;
    int64_t producer_id = 0;
    std::string transaction_state;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<std::string> unknown_state_filters;
  std::vector<TransactionState> transaction_states;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_TRANSACTIONS_H_
