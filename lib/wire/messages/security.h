// File: wire/messages/security.h
//
// The requests about security: SASL and SCRAM users, ACLs, and client quotas.
#ifndef QUORATE_WIRE_MESSAGES_SECURITY_H_
#define QUORATE_WIRE_MESSAGES_SECURITY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

// ---- SASL -----------------------------------------------------------------------------------------------------------
//
// SASL authentication, and the administration of SCRAM users and their salted passwords (KIP-554).
//
// These types do no locking; their owner must synchronize access.

struct SaslHandshakeRequest {
  static constexpr ApiKey kKey = ApiKey::kSaslHandshake;

  std::string mechanism;
};

struct SaslHandshakeResponse {
  static constexpr ApiKey kKey = ApiKey::kSaslHandshake;

  ErrorCode error_code = kNone;
  std::vector<std::string> mechanisms;
};

struct SaslAuthenticateRequest {
  static constexpr ApiKey kKey = ApiKey::kSaslAuthenticate;

  std::string auth_bytes;
};

struct SaslAuthenticateResponse {
  static constexpr ApiKey kKey = ApiKey::kSaslAuthenticate;

  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::string auth_bytes;
  int64_t session_lifetime_ms = 0;
};

struct DescribeUserScramCredentialsRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeUserScramCredentials;

  struct UserName {
    std::string name;
  };

  std::optional<std::vector<UserName>> users;
};

struct DescribeUserScramCredentialsResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeUserScramCredentials;

  struct CredentialInfo {
    int8_t mechanism = 0;
    int32_t iterations = 0;
  };
  struct DescribeUserScramCredentialsResult {
    std::string user;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::vector<CredentialInfo> credential_infos;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::vector<DescribeUserScramCredentialsResult> results;
};

struct AlterUserScramCredentialsRequest {
  static constexpr ApiKey kKey = ApiKey::kAlterUserScramCredentials;

  struct ScramCredentialDeletion {
    std::string name;
    int8_t mechanism = 0;
  };
  struct ScramCredentialUpsertion {
    std::string name;
    int8_t mechanism = 0;
    int32_t iterations = 0;
    std::string salt;
    std::string salted_password;
  };

  std::vector<ScramCredentialDeletion> deletions;
  std::vector<ScramCredentialUpsertion> upsertions;
};

struct AlterUserScramCredentialsResponse {
  static constexpr ApiKey kKey = ApiKey::kAlterUserScramCredentials;

  struct AlterUserScramCredentialsResult {
    std::string user;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  std::vector<AlterUserScramCredentialsResult> results;
};

// ---- ACLs -----------------------------------------------------------------------------------------------------------
//
// The requests that describe, create and delete access control lists.
//
// These types do no locking; their owner must synchronize access.

struct DescribeAclsRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeAcls;

  int8_t resource_type_filter = 0;
  std::optional<std::string> resource_name_filter;
  int8_t pattern_type_filter = 3;
  std::optional<std::string> principal_filter;
  std::optional<std::string> host_filter;
  int8_t operation = 0;
  int8_t permission_type = 0;
};

struct DescribeAclsResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeAcls;

  struct AclDescription {
    std::string principal;
    std::string host;
    int8_t operation = 0;
    int8_t permission_type = 0;
  };
  struct DescribeAclsResource {
    int8_t resource_type = 0;
    std::string resource_name;
    int8_t pattern_type = 3;
    std::vector<AclDescription> acls;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::vector<DescribeAclsResource> resources;
};

struct CreateAclsRequest {
  static constexpr ApiKey kKey = ApiKey::kCreateAcls;

  struct AclCreation {
    int8_t resource_type = 0;
    std::string resource_name;
    int8_t resource_pattern_type = 3;
    std::string principal;
    std::string host;
    int8_t operation = 0;
    int8_t permission_type = 0;
  };

  std::vector<AclCreation> creations;
};

struct CreateAclsResponse {
  static constexpr ApiKey kKey = ApiKey::kCreateAcls;

  struct AclCreationResult {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  std::vector<AclCreationResult> results;
};

struct DeleteAclsRequest {
  static constexpr ApiKey kKey = ApiKey::kDeleteAcls;

  struct DeleteAclsFilter {
    int8_t resource_type_filter = 0;
    std::optional<std::string> resource_name_filter;
    int8_t pattern_type_filter = 3;
    std::optional<std::string> principal_filter;
    std::optional<std::string> host_filter;
    int8_t operation = 0;
    int8_t permission_type = 0;
  };

  std::vector<DeleteAclsFilter> filters;
};

struct DeleteAclsResponse {
  static constexpr ApiKey kKey = ApiKey::kDeleteAcls;

  struct DeleteAclsMatchingAcl {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    int8_t resource_type = 0;
    std::string resource_name;
    int8_t pattern_type = 3;
    std::string principal;
    std::string host;
    int8_t operation = 0;
    int8_t permission_type = 0;
  };
  struct DeleteAclsFilterResult {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::vector<DeleteAclsMatchingAcl> matching_acls;
  };

  int32_t throttle_time_ms = 0;
  std::vector<DeleteAclsFilterResult> filter_results;
};

// ---- Client quotas --------------------------------------------------------------------------------------------------
//
// The requests that describe and change the quotas of users and client ids.
//
// These types do no locking; their owner must synchronize access.

struct DescribeClientQuotasRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeClientQuotas;

  struct ComponentData {
    std::string entity_type;
    int8_t match_type = 0;
    std::optional<std::string> match;
  };

  std::vector<ComponentData> components;
  bool strict = false;
};

struct DescribeClientQuotasResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeClientQuotas;

  struct EntityData {
    std::string entity_type;
    std::optional<std::string> entity_name;
  };
  struct ValueData {
    std::string key;
    double value = 0;
  };
  struct EntryData {
    std::vector<EntityData> entity;
    std::vector<ValueData> values;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::optional<std::vector<EntryData>> entries = std::vector<EntryData>();
};

struct AlterClientQuotasRequest {
  static constexpr ApiKey kKey = ApiKey::kAlterClientQuotas;

  struct EntityData {
    std::string entity_type;
    std::optional<std::string> entity_name;
  };
  struct OpData {
    std::string key;
    double value = 0;
    bool remove = false;
  };
  struct EntryData {
    std::vector<EntityData> entity;
    std::vector<OpData> ops;
  };

  std::vector<EntryData> entries;
  bool validate_only = false;
};

struct AlterClientQuotasResponse {
  static constexpr ApiKey kKey = ApiKey::kAlterClientQuotas;

  struct EntityData {
    std::string entity_type;
    std::optional<std::string> entity_name;
  };
  struct EntryData {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::vector<EntityData> entity;
  };

  int32_t throttle_time_ms = 0;
  std::vector<EntryData> entries;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_SECURITY_H_
