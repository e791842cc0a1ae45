// File: wire/messages/acls.h
//
// Access control lists (ACLs).
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_ACLS_H_
#define QUORATE_WIRE_MESSAGES_ACLS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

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

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_ACLS_H_
