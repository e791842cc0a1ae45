#include "wire/messages/security.h"

#include "wire/describe.h"

namespace quorate::wire {

// ---- SASL -----------------------------------------------------------------------------------------------------------

void Describe(Fields& f, SaslHandshakeRequest& m) { f("Mechanism", m.mechanism); }

QUORATE_WIRE_MESSAGE(SaslHandshakeRequest)

void Describe(Fields& f, SaslHandshakeResponse& m) {
  f("ErrorCode", m.error_code);
  f("Mechanisms", m.mechanisms);
}

QUORATE_WIRE_MESSAGE(SaslHandshakeResponse)

void Describe(Fields& f, SaslAuthenticateRequest& m) { f("AuthBytes", m.auth_bytes, kBytes); }

QUORATE_WIRE_MESSAGE(SaslAuthenticateRequest)

void Describe(Fields& f, SaslAuthenticateResponse& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("AuthBytes", m.auth_bytes, kBytes);
  f("SessionLifetimeMs", m.session_lifetime_ms, Since(1));
}

QUORATE_WIRE_MESSAGE(SaslAuthenticateResponse)

void Describe(Fields& f, DescribeUserScramCredentialsRequest::UserName& m) { f("Name", m.name); }

void Describe(Fields& f, DescribeUserScramCredentialsRequest& m) { f("Users", m.users); }

QUORATE_WIRE_MESSAGE(DescribeUserScramCredentialsRequest)

void Describe(Fields& f, DescribeUserScramCredentialsResponse::CredentialInfo& m) {
  f("Mechanism", m.mechanism);
  f("Iterations", m.iterations);
}

void Describe(Fields& f, DescribeUserScramCredentialsResponse::DescribeUserScramCredentialsResult& m) {
  f("User", m.user);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("CredentialInfos", m.credential_infos);
}

void Describe(Fields& f, DescribeUserScramCredentialsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(DescribeUserScramCredentialsResponse)

void Describe(Fields& f, AlterUserScramCredentialsRequest::ScramCredentialDeletion& m) {
  f("Name", m.name);
  f("Mechanism", m.mechanism);
}

void Describe(Fields& f, AlterUserScramCredentialsRequest::ScramCredentialUpsertion& m) {
  f("Name", m.name);
  f("Mechanism", m.mechanism);
  f("Iterations", m.iterations);
  f("Salt", m.salt, kBytes);
  f("SaltedPassword", m.salted_password, kBytes);
}

void Describe(Fields& f, AlterUserScramCredentialsRequest& m) {
  f("Deletions", m.deletions);
  f("Upsertions", m.upsertions);
}

QUORATE_WIRE_MESSAGE(AlterUserScramCredentialsRequest)

void Describe(Fields& f, AlterUserScramCredentialsResponse::AlterUserScramCredentialsResult& m) {
  f("User", m.user);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, AlterUserScramCredentialsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(AlterUserScramCredentialsResponse)

// ---- ACLs -----------------------------------------------------------------------------------------------------------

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

// ---- Client quotas --------------------------------------------------------------------------------------------------

void Describe(Fields& f, DescribeClientQuotasRequest::ComponentData& m) {
  f("EntityType", m.entity_type);
  f("MatchType", m.match_type);
  f("Match", m.match);
}

void Describe(Fields& f, DescribeClientQuotasRequest& m) {
  f("Components", m.components);
  f("Strict", m.strict);
}

QUORATE_WIRE_MESSAGE(DescribeClientQuotasRequest)

void Describe(Fields& f, DescribeClientQuotasResponse::EntityData& m) {
  f("EntityType", m.entity_type);
  f("EntityName", m.entity_name);
}

void Describe(Fields& f, DescribeClientQuotasResponse::ValueData& m) {
  f("Key", m.key);
  f("Value", m.value);
}

void Describe(Fields& f, DescribeClientQuotasResponse::EntryData& m) {
  f("Entity", m.entity);
  f("Values", m.values);
}

void Describe(Fields& f, DescribeClientQuotasResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Entries", m.entries);
}

QUORATE_WIRE_MESSAGE(DescribeClientQuotasResponse)

void Describe(Fields& f, AlterClientQuotasRequest::EntityData& m) {
  f("EntityType", m.entity_type);
  f("EntityName", m.entity_name);
}

void Describe(Fields& f, AlterClientQuotasRequest::OpData& m) {
  f("Key", m.key);
  f("Value", m.value);
  f("Remove", m.remove);
}

void Describe(Fields& f, AlterClientQuotasRequest::EntryData& m) {
  f("Entity", m.entity);
  f("Ops", m.ops);
}

void Describe(Fields& f, AlterClientQuotasRequest& m) {
  f("Entries", m.entries);
  f("ValidateOnly", m.validate_only);
}

QUORATE_WIRE_MESSAGE(AlterClientQuotasRequest)

void Describe(Fields& f, AlterClientQuotasResponse::EntityData& m) {
  f("EntityType", m.entity_type);
  f("EntityName", m.entity_name);
}

void Describe(Fields& f, AlterClientQuotasResponse::EntryData& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Entity", m.entity);
}

void Describe(Fields& f, AlterClientQuotasResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Entries", m.entries);
}

QUORATE_WIRE_MESSAGE(AlterClientQuotasResponse)

}  // namespace quorate::wire
