#include "wire/messages/list_offsets.h"

#include "wire/describe.h"

namespace quorate::wire {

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

}  // namespace quorate::wire
