#include "wire/messages/group_offsets.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, OffsetCommitRequest::Partition& m) {
  f("PartitionIndex", m.partition_index);
  f("CommittedOffset", m.committed_offset);
  f("CommittedLeaderEpoch", m.committed_leader_epoch, Since(6));
  f("CommittedMetadata", m.committed_metadata);
}

void Describe(Fields& f, OffsetCommitRequest::Topic& m) {
  f("Name", m.name, Until(9));
  f("TopicId", m.topic_id, Since(10));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetCommitRequest& m) {
  f("GroupId", m.group_id);
  f("GenerationIdOrMemberEpoch", m.generation_id_or_member_epoch);
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id, Since(7));
  f("RetentionTimeMs", m.retention_time_ms, Until(4));
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(OffsetCommitRequest)

void Describe(Fields& f, OffsetCommitResponse::Partition& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, OffsetCommitResponse::Topic& m) {
  f("Name", m.name, Until(9));
  f("TopicId", m.topic_id, Since(10));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetCommitResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(3));
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(OffsetCommitResponse)

void Describe(Fields& f, OffsetFetchRequest::Topic& m) {
  f("Name", m.name);
  f("PartitionIndexes", m.partition_indexes);
}

void Describe(Fields& f, OffsetFetchRequest::Topics& m) {
  f("Name", m.name, Until(9));
  f("TopicId", m.topic_id, Since(10));
  f("PartitionIndexes", m.partition_indexes);
}

void Describe(Fields& f, OffsetFetchRequest::Group& m) {
  f("GroupId", m.group_id);
  f("MemberId", m.member_id, Since(9));
  f("MemberEpoch", m.member_epoch, Since(9));
  f("Topics", m.topics);
}

void Describe(Fields& f, OffsetFetchRequest& m) {
  f("GroupId", m.group_id, Until(7));
  f("Topics", m.topics, Until(7).NullableSince(2));
  f("Groups", m.groups, Since(8));
  f("RequireStable", m.require_stable, Since(7));
}

QUORATE_WIRE_MESSAGE(OffsetFetchRequest)

void Describe(Fields& f, OffsetFetchResponse::Partition& m) {
  f("PartitionIndex", m.partition_index);
  f("CommittedOffset", m.committed_offset);
  f("CommittedLeaderEpoch", m.committed_leader_epoch, Since(5));
  f("Metadata", m.metadata);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, OffsetFetchResponse::Topic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetFetchResponse::Partitions& m) {
  f("PartitionIndex", m.partition_index);
  f("CommittedOffset", m.committed_offset);
  f("CommittedLeaderEpoch", m.committed_leader_epoch);
  f("Metadata", m.metadata);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, OffsetFetchResponse::Topics& m) {
  f("Name", m.name, Until(9));
  f("TopicId", m.topic_id, Since(10));
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetFetchResponse::Group& m) {
  f("GroupId", m.group_id);
  f("Topics", m.topics);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, OffsetFetchResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(3));
  f("Topics", m.topics, Until(7));
  f("ErrorCode", m.error_code, Since(2).Until(7));
  f("Groups", m.groups, Since(8));
}

QUORATE_WIRE_MESSAGE(OffsetFetchResponse)

void Describe(Fields& f, OffsetDeleteRequest::Partition& m) { f("PartitionIndex", m.partition_index); }

void Describe(Fields& f, OffsetDeleteRequest::Topic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetDeleteRequest& m) {
  f("GroupId", m.group_id);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(OffsetDeleteRequest)

void Describe(Fields& f, OffsetDeleteResponse::Partition& m) {
  f("PartitionIndex", m.partition_index);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, OffsetDeleteResponse::Topic& m) {
  f("Name", m.name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, OffsetDeleteResponse& m) {
  f("ErrorCode", m.error_code);
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Topics", m.topics);
}

QUORATE_WIRE_MESSAGE(OffsetDeleteResponse)

}  // namespace quorate::wire
