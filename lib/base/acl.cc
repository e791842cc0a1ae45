#include "quorate/acl.h"

#include <cstddef>

#include "absl/strings/match.h"

namespace quorate {
namespace {

template <typename Enum, size_t kCount>
absl::string_view NameAmong(const absl::string_view (&names)[kCount], Enum value) {
  const auto index = static_cast<uint8_t>(value);
  return names[index < kCount ? index : 0];
}

}  // namespace

bool AclBinding::Covers(absl::string_view name) const {
  if (pattern_type == AclPatternType::kPrefixed) return absl::StartsWith(name, resource_name);
  return pattern_type == AclPatternType::kLiteral && (resource_name == name || resource_name == kAclWildcard);
}

AclFilter AclFilter::Of(const AclBinding& binding) {
  return {binding.resource_type, binding.resource_name, binding.pattern_type, binding.principal,
          binding.host,          binding.operation,     binding.permission};
}

bool AclFilter::Matches(const AclBinding& binding) const {
  if (resource_type != AclResourceType::kAny && resource_type != binding.resource_type) return false;
  if (operation != AclOperation::kAny && operation != binding.operation) return false;
  if (permission != AclPermission::kAny && permission != binding.permission) return false;
  if (principal.has_value() && *principal != binding.principal) return false;
  if (host.has_value() && *host != binding.host) return false;
  if (pattern_type == AclPatternType::kMatch) return !resource_name.has_value() || binding.Covers(*resource_name);
  if (pattern_type != AclPatternType::kAny && pattern_type != binding.pattern_type) return false;
  return !resource_name.has_value() || *resource_name == binding.resource_name;
}

absl::string_view AclName(AclResourceType type) {
  static constexpr absl::string_view kNames[] = {
      "UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"};
  return NameAmong(kNames, type);
}

absl::string_view AclName(AclPatternType type) {
  static constexpr absl::string_view kNames[] = {"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"};
  return NameAmong(kNames, type);
}

absl::string_view AclName(AclOperation operation) {
  static constexpr absl::string_view kNames[] = {"UNKNOWN",
                                                 "ANY",
                                                 "ALL",
                                                 "READ",
                                                 "WRITE",
                                                 "CREATE",
                                                 "DELETE",
                                                 "ALTER",
                                                 "DESCRIBE",
                                                 "CLUSTER_ACTION",
                                                 "DESCRIBE_CONFIGS",
                                                 "ALTER_CONFIGS",
                                                 "IDEMPOTENT_WRITE",
                                                 "CREATE_TOKENS",
                                                 "DESCRIBE_TOKENS",
                                                 "TWO_PHASE_COMMIT"};
  return NameAmong(kNames, operation);
}

absl::string_view AclName(AclPermission permission) {
  static constexpr absl::string_view kNames[] = {"UNKNOWN", "ANY", "DENY", "ALLOW"};
  return NameAmong(kNames, permission);
}

}  // namespace quorate
