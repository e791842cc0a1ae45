#include "wire/messages/transactions.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, AddPartitionsToTxnRequest::AddPartitionsToTxnTopic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, AddPartitionsToTxnRequest::AddPartitionsToTxnTransaction& m) {
  f("TransactionalId", m.transactional_id);
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
  f("VerifyOnly", m.verify_only);
  f("Topics", m.topics);
}

void Describe(Fields& f, AddPartitionsToTxnRequest& m) {
  f("Transactions", m.transactions, Since(4));
  f("V3AndBelowTransactionalId", m.v3_and_below_transactional_id, Until(3));
  f("V3AndBelowProducerId", m.v3_and_below_producer_id, Until(3));
  f("V3AndBelowProducerEpoch", m.v3_and_below_producer_epoch, Until(3));
  f("V3AndBelowTopics", m.v3_and_below_topics, Until(3));
}

QUORATE_WIRE_MESSAGE(AddPartitionsToTxnRequest)

void Describe(Fields& f, AddPartitionsToTxnResponse::AddPartitionsToTxnPartitionResult& m) {
  f("PartitionIndex", m.partition_index);
  f("PartitionErrorCode", m.partition_error_code);
}

void Describe(Fields& f, AddPartitionsToTxnResponse::AddPartitionsToTxnTopicResult& m) {
  f("Name", m.name);
  f("ResultsByPartition", m.results_by_partition);
}

void Describe(Fields& f, AddPartitionsToTxnResponse::AddPartitionsToTxnResult& m) {
  f("TransactionalId", m.transactional_id);
  f("TopicResults", m.topic_results);
}

void Describe(Fields& f, AddPartitionsToTxnResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code, Since(4));
  f("ResultsByTransaction", m.results_by_transaction, Since(4));
  f("ResultsByTopicV3AndBelow", m.results_by_topic_v3_and_below, Until(3));
}

QUORATE_WIRE_MESSAGE(AddPartitionsToTxnResponse)

void Describe(Fields& f, AddOffsetsToTxnRequest& m) {
  f("TransactionalId", m.transactional_id);
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
  f("GroupId", m.group_id);
}

QUORATE_WIRE_MESSAGE(AddOffsetsToTxnRequest)

void Describe(Fields& f, AddOffsetsToTxnResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
}

QUORATE_WIRE_MESSAGE(AddOffsetsToTxnResponse)

void Describe(Fields& f, EndTxnRequest& m) {
  f("TransactionalId", m.transactional_id);
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
  f("Committed", m.committed);
}

QUORATE_WIRE_MESSAGE(EndTxnRequest)

void Describe(Fields& f, EndTxnResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ProducerId", m.producer_id, Since(5));
  f("ProducerEpoch", m.producer_epoch, Since(5));
}

QUORATE_WIRE_MESSAGE(EndTxnResponse)

void Describe(Fields& f, TxnOffsetCommitRequest::Partition& m) {
  f("PartitionIndex", m.partition_index);
  f("CommittedOffset", m.committed_offset);
  f("CommittedLeaderEpoch", m.committed_leader_epoch, Since(2));
  f("CommittedMetadata", m.committed_metadata);
}

void Describe(Fields& f, TxnOffsetCommitRequest::Topic& m) {
  f("Name", m.name, Until(5));
  f("TopicId", m.topic_id, Since(6));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, TxnOffsetCommitRequest& m) {
  f("TransactionalId", m.transactional_id);
  f("GroupId", m.group_id);
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
  f("GenerationIdOrMemberEpoch", m.generation_id_or_member_epoch, Since(3));
  f("MemberId", m.member_id, Since(3));
  f("GroupInstanceId", m.group_instance_id, Since(3));
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(TxnOffsetCommitRequest)

void Describe(Fields& f, TxnOffsetCommitResponse::Partition& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, TxnOffsetCommitResponse::Topic& m) {
  f("Name", m.name, Until(5));
  f("TopicId", m.topic_id, Since(6));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, TxnOffsetCommitResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(TxnOffsetCommitResponse)

constexpr uint32_t kMarkerPositionsTag = 10'000;

void Describe(Fields& f, MarkerPosition& m) {
  f("TopicId", m.topic_id);
  f("LeaderEpoch", m.leader_epoch);
  f("LogEnd", m.log_end);
}

void Describe(Fields& f, WriteTxnMarkersRequest::WritableTxnMarkerTopic& m) {
  f("Name", m.name);
  f("PartitionIndexes", m.partition_indexes);
  f("Positions", m.positions, Tag(kMarkerPositionsTag).Since(2));
}

void Describe(Fields& f, WriteTxnMarkersRequest::WritableTxnMarker& m) {
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
  f("TransactionResult", m.transaction_result);
  f("Topics", m.topics);
  f("CoordinatorEpoch", m.coordinator_epoch);
  f("TransactionVersion", m.transaction_version, Since(2));
}

void Describe(Fields& f, WriteTxnMarkersRequest& m) { f("Markers", m.markers); }

QUORATE_WIRE_MESSAGE(WriteTxnMarkersRequest)

void Describe(Fields& f, WriteTxnMarkersResponse::WritableTxnMarkerPartitionResult& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, WriteTxnMarkersResponse::WritableTxnMarkerTopicResult& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
  f("Positions", m.positions, Tag(kMarkerPositionsTag).Since(2));
}

void Describe(Fields& f, WriteTxnMarkersResponse::WritableTxnMarkerResult& m) {
  f("ProducerId", m.producer_id);
  f("Topics", m.topics);
}

void Describe(Fields& f, WriteTxnMarkersResponse& m) { f("Markers", m.markers); }

QUORATE_WIRE_MESSAGE(WriteTxnMarkersResponse)

// ---- InitProducerId -------------------------------------------------------------------------------------------------

void Describe(Fields& f, InitProducerIdRequest& m) {
  f("TransactionalId", m.transactional_id);
  f("TransactionTimeoutMs", m.transaction_timeout_ms);
  f("ProducerId", m.producer_id, Since(3));
  f("ProducerEpoch", m.producer_epoch, Since(3));
}

QUORATE_WIRE_MESSAGE(InitProducerIdRequest)

void Describe(Fields& f, InitProducerIdResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
}

QUORATE_WIRE_MESSAGE(InitProducerIdResponse)

// ---- Transaction tools ----------------------------------------------------------------------------------------------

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
