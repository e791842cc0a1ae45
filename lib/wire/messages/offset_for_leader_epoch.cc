#include "wire/messages/offset_for_leader_epoch.h"

#include "wire/describe.h"

namespace quorate::wire {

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

}  // namespace quorate::wire
