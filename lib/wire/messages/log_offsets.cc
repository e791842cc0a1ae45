#include "wire/messages/log_offsets.h"

#include "wire/describe.h"

namespace quorate::wire {

// ---- ListOffsets ----------------------------------------------------------------------------------------------------

void Describe(Fields& f, ListOffsetsRequest::ListOffsetsPartition& m) {
  f("PartitionIndex", m.partition_index);
  f("CurrentLeaderEpoch", m.current_leader_epoch, Since(4));
  f("Timestamp", m.timestamp);
}

void Describe(Fields& f, ListOffsetsRequest::ListOffsetsTopic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, ListOffsetsRequest& m) {
  f("ReplicaId", m.replica_id);
  f("IsolationLevel", m.isolation_level, Since(2));
  f("Topics", m.topics);
  f("TimeoutMs", m.timeout_ms, Since(10));
}

QUORATE_WIRE_MESSAGE(ListOffsetsRequest)

void Describe(Fields& f, ListOffsetsResponse::ListOffsetsPartitionResponse& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
  f("Timestamp", m.timestamp);
  f("Offset", m.offset);
  f("LeaderEpoch", m.leader_epoch, Since(4));
}

void Describe(Fields& f, ListOffsetsResponse::ListOffsetsTopicResponse& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, ListOffsetsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(2));
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(ListOffsetsResponse)

// ---- OffsetForLeaderEpoch -------------------------------------------------------------------------------------------

void Describe(Fields& f, OffsetForLeaderEpochRequest::OffsetForLeaderPartition& m) {
  f("Partition", m.partition);
  f("CurrentLeaderEpoch", m.current_leader_epoch);
  f("LeaderEpoch", m.leader_epoch);
}

void Describe(Fields& f, OffsetForLeaderEpochRequest::OffsetForLeaderTopic& m) {
  f("Topic", m.topic);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetForLeaderEpochRequest& m) {
  f("ReplicaId", m.replica_id, Since(3));
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(OffsetForLeaderEpochRequest)

void Describe(Fields& f, OffsetForLeaderEpochResponse::EpochEndOffset& m) {
  f("ErrorCode", m.error_code);
  f("Partition", m.partition);
  f("LeaderEpoch", m.leader_epoch);
  f("EndOffset", m.end_offset);
}

void Describe(Fields& f, OffsetForLeaderEpochResponse::OffsetForLeaderTopicResult& m) {
  f("Topic", m.topic);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetForLeaderEpochResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(OffsetForLeaderEpochResponse)

// ---- DeleteRecords --------------------------------------------------------------------------------------------------

void Describe(Fields& f, DeleteRecordsRequest::DeleteRecordsPartition& m) {
  f("PartitionIndex", m.partition_index);
  f("Offset", m.offset);
}

void Describe(Fields& f, DeleteRecordsRequest::DeleteRecordsTopic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DeleteRecordsRequest& m) {
  f("Topics", m.topics);
  f("TimeoutMs", m.timeout_ms);
}

QUORATE_WIRE_MESSAGE(DeleteRecordsRequest)

void Describe(Fields& f, DeleteRecordsResponse::DeleteRecordsPartitionResult& m) {
  f("PartitionIndex", m.partition_index);
  f("LowWatermark", m.low_watermark);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, DeleteRecordsResponse::DeleteRecordsTopicResult& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, DeleteRecordsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(DeleteRecordsResponse)

}  // namespace quorate::wire
