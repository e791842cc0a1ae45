// File: cluster/client/security_wire.h
//
// Converts ACLs and quota entities to and from Kafka's messages. The admin client and the server's request handlers
// both use these functions. They are templates, because several messages declare the same fields in different structs.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_CLIENT_SECURITY_WIRE_H_
#define QUORATE_CLUSTER_CLIENT_SECURITY_WIRE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/utf8.h"
#include "quorate/acl.h"
#include "quorate/client_quota.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::client {

// Builds an ACL from a Kafka message. The resource type and name come from `resource`. The principal, host, operation
// and permission come from `entry`. The caller may pass the same struct as `resource` and `entry`.
template <typename Resource, typename Entry>
AclBinding AclOf(const Resource& resource, int8_t pattern_type, const Entry& entry) {
  return {static_cast<AclResourceType>(resource.resource_type),
          resource.resource_name,
          static_cast<AclPatternType>(pattern_type),
          entry.principal,
          entry.host,
          static_cast<AclOperation>(entry.operation),
          static_cast<AclPermission>(entry.permission_type)};
}

template <typename Entry>
void PutAclEntry(const AclBinding& acl, Entry* entry) {
  entry->principal = acl.principal;
  entry->host = acl.host;
  entry->operation = static_cast<int8_t>(acl.operation);
  entry->permission_type = static_cast<int8_t>(acl.permission);
}

template <typename Filter>
AclFilter AclFilterOf(const Filter& filter) {
  return {static_cast<AclResourceType>(filter.resource_type_filter),
          filter.resource_name_filter,
          static_cast<AclPatternType>(filter.pattern_type_filter),
          filter.principal_filter,
          filter.host_filter,
          static_cast<AclOperation>(filter.operation),
          static_cast<AclPermission>(filter.permission_type)};
}

template <typename Filter>
Filter WireAclFilter(const AclFilter& filter) {
  return {static_cast<int8_t>(filter.resource_type),
          filter.resource_name,
          static_cast<int8_t>(filter.pattern_type),
          filter.principal,
          filter.host,
          static_cast<int8_t>(filter.operation),
          static_cast<int8_t>(filter.permission)};
}

// Maps Kafka's quota entity types to the fields of ClientQuotaEntity.
inline constexpr std::pair<absl::string_view, QuotaName ClientQuotaEntity::*> kQuotaEntityTypes[] = {
    {"user", &ClientQuotaEntity::user}, {"client-id", &ClientQuotaEntity::client_id}, {"ip", &ClientQuotaEntity::ip}};

// The match types of DescribeClientQuotas.
inline constexpr int8_t kMatchName = 0;
inline constexpr int8_t kMatchDefault = 1;
inline constexpr int8_t kMatchAny = 2;

// Returns the part of `entity` that `type` names, or null for an unknown type.
inline QuotaName* FindQuotaName(absl::string_view type, ClientQuotaEntity* entity) {
  for (const auto& [known, part] : kQuotaEntityTypes) {
    if (known == type) return &(entity->*part);
  }
  return nullptr;
}

template <typename Part>
absl::StatusOr<ClientQuotaEntity> QuotaEntityOf(const std::vector<Part>& parts) {
  ClientQuotaEntity entity;
  for (const Part& part : parts) {
    QuotaName* const name = FindQuotaName(part.entity_type, &entity);
    if (name == nullptr || name->present()) {
      return MakeKafkaError(wire::kInvalidRequest,
                            absl::StrCat(name == nullptr ? "Unhandled client quota entity type: "
                                                         : "Invalid client quota entity, duplicate entity entry ",
                                         ReadableText(part.entity_type.substr(0, 100))));
    }
    *name = part.entity_name.has_value() ? QuotaName::Of(*part.entity_name) : QuotaName::Default();
  }
  return entity;
}

// Appends the entity's user, client id and IP address to `parts`, if they are present. The message can't express a
// wildcard (QuotaName::Kind::kAny). A wildcard is therefore written as an empty name, which the server rejects.
template <typename Part>
void PutQuotaEntity(const ClientQuotaEntity& entity, std::vector<Part>* parts) {
  for (const auto& [type, member] : kQuotaEntityTypes) {
    const QuotaName& part = entity.*member;
    if (!part.present()) continue;
    parts->push_back(
        {std::string(type), part.kind == QuotaName::Kind::kDefault ? std::nullopt : std::optional(part.name)});
  }
}

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_SECURITY_WIRE_H_
