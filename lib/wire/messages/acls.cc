#include "wire/messages/acls.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, DescribeAclsRequest& m) {
  f("ResourceTypeFilter", m.resource_type_filter);
  f("ResourceNameFilter", m.resource_name_filter);
  f("PatternTypeFilter", m.pattern_type_filter);
  f("PrincipalFilter", m.principal_filter);
  f("HostFilter", m.host_filter);
  f("Operation", m.operation);
  f("PermissionType", m.permission_type);
}

QUORATE_WIRE_MESSAGE(DescribeAclsRequest)

void Describe(Fields& f, DescribeAclsResponse::AclDescription& m) {
  f("Principal", m.principal);
  f("Host", m.host);
  f("Operation", m.operation);
  f("PermissionType", m.permission_type);
}

void Describe(Fields& f, DescribeAclsResponse::DescribeAclsResource& m) {
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
  f("PatternType", m.pattern_type);
  f("Acls", m.acls);
}

void Describe(Fields& f, DescribeAclsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Resources", m.resources);
}

QUORATE_WIRE_MESSAGE(DescribeAclsResponse)

void Describe(Fields& f, CreateAclsRequest::AclCreation& m) {
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
  f("ResourcePatternType", m.resource_pattern_type);
  f("Principal", m.principal);
  f("Host", m.host);
  f("Operation", m.operation);
  f("PermissionType", m.permission_type);
}

void Describe(Fields& f, CreateAclsRequest& m) { f("Creations", m.creations); }

QUORATE_WIRE_MESSAGE(CreateAclsRequest)

void Describe(Fields& f, CreateAclsResponse::AclCreationResult& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, CreateAclsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(CreateAclsResponse)

void Describe(Fields& f, DeleteAclsRequest::DeleteAclsFilter& m) {
  f("ResourceTypeFilter", m.resource_type_filter);
  f("ResourceNameFilter", m.resource_name_filter);
  f("PatternTypeFilter", m.pattern_type_filter);
  f("PrincipalFilter", m.principal_filter);
  f("HostFilter", m.host_filter);
  f("Operation", m.operation);
  f("PermissionType", m.permission_type);
}

void Describe(Fields& f, DeleteAclsRequest& m) { f("Filters", m.filters); }

QUORATE_WIRE_MESSAGE(DeleteAclsRequest)

void Describe(Fields& f, DeleteAclsResponse::DeleteAclsMatchingAcl& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("ResourceType", m.resource_type);
  f("ResourceName", m.resource_name);
  f("PatternType", m.pattern_type);
  f("Principal", m.principal);
  f("Host", m.host);
  f("Operation", m.operation);
  f("PermissionType", m.permission_type);
}

void Describe(Fields& f, DeleteAclsResponse::DeleteAclsFilterResult& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("MatchingAcls", m.matching_acls);
}

void Describe(Fields& f, DeleteAclsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("FilterResults", m.filter_results);
}

QUORATE_WIRE_MESSAGE(DeleteAclsResponse)

}  // namespace quorate::wire
