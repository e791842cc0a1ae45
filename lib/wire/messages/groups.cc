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

}  // namespace quorate::wire
