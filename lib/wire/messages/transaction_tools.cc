#include "wire/messages/transaction_tools.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, DescribeProducersRequest::TopicRequest& m) {
  f("Name", m.name);
  f("PartitionIndexes", m.partition_indexes);
}

void Describe(Fields& f, DescribeProducersRequest& m) { f("Topics", m.topics); }

QUORATE_WIRE_MESSAGE(DescribeProducersRequest)

void Describe(Fields& f, DescribeProducersResponse::ProducerState& m) {
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
  f("LastSequence", m.last_sequence);
  f("LastTimestamp", m.last_timestamp);
  f("CoordinatorEpoch", m.coordinator_epoch);
  f("CurrentTxnStartOffset", m.current_txn_start_offset);
}

void Describe(Fields& f, DescribeProducersResponse::PartitionResponse& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("ActiveProducers", m.active_producers);
}

void Describe(Fields& f, DescribeProducersResponse::TopicResponse& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DescribeProducersResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(DescribeProducersResponse)

void Describe(Fields& f, DescribeTransactionsRequest& m) { f("TransactionalIds", m.transactional_ids); }

QUORATE_WIRE_MESSAGE(DescribeTransactionsRequest)

void Describe(Fields& f, DescribeTransactionsResponse::TopicData& m) {
  f("Topic", m.topic);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DescribeTransactionsResponse::TransactionState& m) {
  f("ErrorCode", m.error_code);
  f("TransactionalId", m.transactional_id);
  f("TransactionState", m.transaction_state);
  f("TransactionTimeoutMs", m.transaction_timeout_ms);
  f("TransactionStartTimeMs", m.transaction_start_time_ms);
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
  f("Topics", m.topics);
}

void Describe(Fields& f, DescribeTransactionsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("TransactionStates", m.transaction_states);
}

QUORATE_WIRE_MESSAGE(DescribeTransactionsResponse)

void Describe(Fields& f, ListTransactionsRequest& m) {
  f("StateFilters", m.state_filters);
  f("ProducerIdFilters", m.producer_id_filters);
  f("DurationFilter", m.duration_filter, Since(1));
  f("TransactionalIdPattern", m.transactional_id_pattern, Since(2));
}

QUORATE_WIRE_MESSAGE(ListTransactionsRequest)

void Describe(Fields& f, ListTransactionsResponse::TransactionState& m) {
  f("TransactionalId", m.transactional_id);
  f("ProducerId", m.producer_id);
  f("TransactionState", m.transaction_state);
}

void Describe(Fields& f, ListTransactionsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("UnknownStateFilters", m.unknown_state_filters);
  f("TransactionStates", m.transaction_states);
}

QUORATE_WIRE_MESSAGE(ListTransactionsResponse)

}  // namespace quorate::wire
