// File: wire/messages/transaction_tools.h
//
// Requests with which tools investigate a hanging transaction (KIP-664).
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_TRANSACTION_TOOLS_H_
#define QUORATE_WIRE_MESSAGES_TRANSACTION_TOOLS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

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

#endif  // QUORATE_WIRE_MESSAGES_TRANSACTION_TOOLS_H_
