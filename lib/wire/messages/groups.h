// File: wire/messages/groups.h
//
// Groups as tools see them.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_GROUPS_H_
#define QUORATE_WIRE_MESSAGES_GROUPS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct ListGroupsRequest {
  static constexpr ApiKey kKey = ApiKey::kListGroups;

  std::vector<std::string> states_filter;
  std::vector<std::string> types_filter;
};

struct ListGroupsResponse {
  static constexpr ApiKey kKey = ApiKey::kListGroups;

  struct ListedGroup {
    std::string group_id;
    std::string protocol_type;
    std::string group_state;
    std::string group_type;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<ListedGroup> groups;
};

struct DescribeGroupsRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeGroups;

  std::vector<std::string> groups;
  bool include_authorized_operations = false;
};

struct DescribeGroupsResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeGroups;

  struct DescribedGroupMember {
    std::string member_id;
    std::optional<std::string> group_instance_id;
    std::string client_id;
    std::string client_host;
    std::string member_metadata;
    std::string member_assignment;
  };
  struct DescribedGroup {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::string group_id;
    std::string group_state;
    std::string protocol_type;
    std::string protocol_data;
    std::vector<DescribedGroupMember> members;
    int32_t authorized_operations = INT32_MIN;
  };

  int32_t throttle_time_ms = 0;
  std::vector<DescribedGroup> groups;
};

struct DeleteGroupsRequest {
  static constexpr ApiKey kKey = ApiKey::kDeleteGroups;

  std::vector<std::string> groups_names;
};

struct DeleteGroupsResponse {
  static constexpr ApiKey kKey = ApiKey::kDeleteGroups;

  struct DeletableGroupResult {
    std::string group_id;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  std::vector<DeletableGroupResult> results;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_GROUPS_H_
