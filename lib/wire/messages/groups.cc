#include "wire/messages/groups.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, ListGroupsRequest& m) {
  f("StatesFilter", m.states_filter, Since(4));
  f("TypesFilter", m.types_filter, Since(5));
}

QUORATE_WIRE_MESSAGE(ListGroupsRequest)

void Describe(Fields& f, ListGroupsResponse::ListedGroup& m) {
  f("GroupId", m.group_id);
  f("ProtocolType", m.protocol_type);
  f("GroupState", m.group_state, Since(4));
  f("GroupType", m.group_type, Since(5));
}

void Describe(Fields& f, ListGroupsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(1));
  f("ErrorCode", m.error_code);
  f("Groups", m.groups);
}

QUORATE_WIRE_MESSAGE(ListGroupsResponse)

void Describe(Fields& f, DescribeGroupsRequest& m) {
  f("Groups", m.groups);
  f("IncludeAuthorizedOperations", m.include_authorized_operations, Since(3));
}

QUORATE_WIRE_MESSAGE(DescribeGroupsRequest)

void Describe(Fields& f, DescribeGroupsResponse::DescribedGroupMember& m) {
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id, Since(4));
  f("ClientId", m.client_id);
  f("ClientHost", m.client_host);
  f("MemberMetadata", m.member_metadata, kBytes);
  f("MemberAssignment", m.member_assignment, kBytes);
}

void Describe(Fields& f, DescribeGroupsResponse::DescribedGroup& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message, Since(6));
  f("GroupId", m.group_id);
  f("GroupState", m.group_state);
  f("ProtocolType", m.protocol_type);
  f("ProtocolData", m.protocol_data);
  f("Members", m.members);
  f("AuthorizedOperations", m.authorized_operations, Since(3));
}

void Describe(Fields& f, DescribeGroupsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(1));
  f("Groups", m.groups);
}

QUORATE_WIRE_MESSAGE(DescribeGroupsResponse)

void Describe(Fields& f, DeleteGroupsRequest& m) { f("GroupsNames", m.groups_names); }

QUORATE_WIRE_MESSAGE(DeleteGroupsRequest)

void Describe(Fields& f, DeleteGroupsResponse::DeletableGroupResult& m) {
  f("GroupId", m.group_id);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message, Since(3));
}

void Describe(Fields& f, DeleteGroupsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(DeleteGroupsResponse)

void Describe(Fields& f, JoinGroupRequest::Protocol& m) {
  f("Name", m.name);
  f("Metadata", m.metadata, kBytes);
}

void Describe(Fields& f, JoinGroupRequest& m) {
  f("GroupId", m.group_id);
  f("SessionTimeoutMs", m.session_timeout_ms);
  f("RebalanceTimeoutMs", m.rebalance_timeout_ms, Since(1));
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id, Since(5));
  f("ProtocolType", m.protocol_type);
  f("Protocols", m.protocols);
  f("Reason", m.reason, Since(8));
}

QUORATE_WIRE_MESSAGE(JoinGroupRequest)

void Describe(Fields& f, JoinGroupResponse::Member& m) {
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id, Since(5));
  f("Metadata", m.metadata, kBytes);
}

void Describe(Fields& f, JoinGroupResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(2));
  f("ErrorCode", m.error_code);
  f("GenerationId", m.generation_id);
  f("ProtocolType", m.protocol_type, Since(7));
  f("ProtocolName", m.protocol_name, NullableSince(7));
  f("Leader", m.leader);
  f("SkipAssignment", m.skip_assignment, Since(9));
  f("MemberId", m.member_id);
  f("Members", m.members);
}

QUORATE_WIRE_MESSAGE(JoinGroupResponse)

void Describe(Fields& f, SyncGroupRequest::Assignment& m) {
  f("MemberId", m.member_id);
  f("Assignment", m.assignment, kBytes);
}

void Describe(Fields& f, SyncGroupRequest& m) {
  f("GroupId", m.group_id);
  f("GenerationId", m.generation_id);
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id, Since(3));
  f("ProtocolType", m.protocol_type, Since(5));
  f("ProtocolName", m.protocol_name, Since(5));
  f("Assignments", m.assignments);
}

QUORATE_WIRE_MESSAGE(SyncGroupRequest)

void Describe(Fields& f, SyncGroupResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(1));
  f("ErrorCode", m.error_code);
  f("ProtocolType", m.protocol_type, Since(5));
  f("ProtocolName", m.protocol_name, Since(5));
  f("Assignment", m.assignment, kBytes);
}

QUORATE_WIRE_MESSAGE(SyncGroupResponse)

void Describe(Fields& f, HeartbeatRequest& m) {
  f("GroupId", m.group_id);
  f("GenerationId", m.generation_id);
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id, Since(3));
}

QUORATE_WIRE_MESSAGE(HeartbeatRequest)

void Describe(Fields& f, HeartbeatResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(1));
  f("ErrorCode", m.error_code);
}

QUORATE_WIRE_MESSAGE(HeartbeatResponse)

void Describe(Fields& f, LeaveGroupRequest::MemberIdentity& m) {
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id);
  f("Reason", m.reason, Since(5));
}

void Describe(Fields& f, LeaveGroupRequest& m) {
  f("GroupId", m.group_id);
  f("MemberId", m.member_id, Until(2));
  f("Members", m.members, Since(3));
}

QUORATE_WIRE_MESSAGE(LeaveGroupRequest)

void Describe(Fields& f, LeaveGroupResponse::MemberResponse& m) {
  f("MemberId", m.member_id);
  f("GroupInstanceId", m.group_instance_id);
  f("ErrorCode", m.error_code);
}

void Describe(Fields& f, LeaveGroupResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(1));
  f("ErrorCode", m.error_code);
  f("Members", m.members, Since(3));
}

QUORATE_WIRE_MESSAGE(LeaveGroupResponse)

}  // namespace quorate::wire
