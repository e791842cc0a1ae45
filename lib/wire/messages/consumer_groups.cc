#include "wire/messages/consumer_groups.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, ConsumerGroupHeartbeatRequest::TopicPartitions& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, ConsumerGroupHeartbeatRequest& m) {
  f("GroupId", m.group_id);
  f("MemberId", m.member_id);
  f("MemberEpoch", m.member_epoch);
  f("InstanceId", m.instance_id);
  f("RackId", m.rack_id);
  f("RebalanceTimeoutMs", m.rebalance_timeout_ms);
  f("SubscribedTopicNames", m.subscribed_topic_names);
  f("SubscribedTopicRegex", m.subscribed_topic_regex, Since(1));
  f("ServerAssignor", m.server_assignor);
  f("TopicPartitions", m.topic_partitions);
}

QUORATE_WIRE_MESSAGE(ConsumerGroupHeartbeatRequest)

void Describe(Fields& f, ConsumerGroupHeartbeatResponse::TopicPartitions& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, ConsumerGroupHeartbeatResponse::Assignment& m) { f("TopicPartitions", m.topic_partitions); }

void Describe(Fields& f, ConsumerGroupHeartbeatResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("MemberId", m.member_id);
  f("MemberEpoch", m.member_epoch);
  f("HeartbeatIntervalMs", m.heartbeat_interval_ms);
  f("Assignment", m.assignment);
}

QUORATE_WIRE_MESSAGE(ConsumerGroupHeartbeatResponse)

void Describe(Fields& f, ConsumerGroupDescribeRequest& m) {
  f("GroupIds", m.group_ids);
  f("IncludeAuthorizedOperations", m.include_authorized_operations);
}

QUORATE_WIRE_MESSAGE(ConsumerGroupDescribeRequest)

void Describe(Fields& f, ConsumerGroupDescribeResponse::TopicPartitions& m) {
  f("TopicId", m.topic_id);
  f("TopicName", m.topic_name);
  f("Partitions", m.partitions);
}

void Describe(Fields& f, ConsumerGroupDescribeResponse::Assignment& m) { f("TopicPartitions", m.topic_partitions); }

void Describe(Fields& f, ConsumerGroupDescribeResponse::Member& m) {
  f("MemberId", m.member_id);
  f("InstanceId", m.instance_id);
  f("RackId", m.rack_id);
  f("MemberEpoch", m.member_epoch);
  f("ClientId", m.client_id);
  f("ClientHost", m.client_host);
  f("SubscribedTopicNames", m.subscribed_topic_names);
  f("SubscribedTopicRegex", m.subscribed_topic_regex);
  f("Assignment", m.assignment);
  f("TargetAssignment", m.target_assignment);
  f("MemberType", m.member_type, Since(1));
}

void Describe(Fields& f, ConsumerGroupDescribeResponse::DescribedGroup& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("GroupId", m.group_id);
  f("GroupState", m.group_state);
  f("GroupEpoch", m.group_epoch);
  f("AssignmentEpoch", m.assignment_epoch);
  f("AssignorName", m.assignor_name);
  f("Members", m.members);
  f("AuthorizedOperations", m.authorized_operations);
}

void Describe(Fields& f, ConsumerGroupDescribeResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Groups", m.groups);
}

QUORATE_WIRE_MESSAGE(ConsumerGroupDescribeResponse)

}  // namespace quorate::wire
