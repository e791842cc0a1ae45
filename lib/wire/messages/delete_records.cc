#include "wire/messages/delete_records.h"

#include "wire/describe.h"

namespace quorate::wire {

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
