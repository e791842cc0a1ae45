// AdminClient's calls about ACLs, SCRAM users and client quotas.
#include "quorate/security.h"

#include <map>
#include <set>
#include <utility>

#include "cluster/client/admin/calls.h"
#include "cluster/client/admin/sorting.h"
#include "cluster/client/errors.h"
#include "cluster/client/security_wire.h"
#include "security/sasl.h"
#include "wire/messages/security.h"

namespace quorate::client {

Results<absl::Status> CreateAcls(ClusterClient& cluster, const std::vector<AclBinding>& acls) {
  wire::CreateAclsRequest request;
  for (const AclBinding& acl : acls) {
    auto& creation = request.creations.emplace_back();
    creation.resource_type = static_cast<int8_t>(acl.resource_type);
    creation.resource_name = acl.resource_name;
    creation.resource_pattern_type = static_cast<int8_t>(acl.pattern_type);
    PutAclEntry(acl, &creation);
  }
  const auto attempt = [&](const Server& server) -> Results<absl::Status> {
    const auto response = cluster.connections().Exchange<wire::CreateAclsResponse>(server, request);
    if (!response.ok()) return response.status();
    if (response->results.size() != acls.size()) return MismatchedResponse();
    std::vector<absl::Status> results;
    for (const auto& result : response->results) results.push_back(StatusOf(result));
    return results;
  };
  return RunChange<absl::Status>(cluster, Route::Controller(), Effect::kIdempotent, attempt);
}

Results<DeletedAcls> DeleteAcls(ClusterClient& cluster, const std::vector<AclFilter>& filters) {
  wire::DeleteAclsRequest request;
  for (const AclFilter& filter : filters) {
    request.filters.push_back(WireAclFilter<wire::DeleteAclsRequest::DeleteAclsFilter>(filter));
  }
  const auto attempt = [&](const Server& server) -> Results<DeletedAcls> {
    const auto response = cluster.connections().Exchange<wire::DeleteAclsResponse>(server, request);
    if (!response.ok()) return response.status();
    if (response->filter_results.size() != filters.size()) return MismatchedResponse();
    std::vector<DeletedAcls> results;
    for (const auto& filter : response->filter_results) {
      results.push_back({StatusOf(filter)});
      for (const auto& acl : filter.matching_acls) {
        results.back().status.Update(StatusOf(acl));
        if (acl.error_code == wire::kNone) results.back().acls.push_back(AclOf(acl, acl.pattern_type, acl));
      }
    }
    return results;
  };
  return RunChange<DeletedAcls>(cluster, Route::Controller(), Effect::kOnce, attempt);
}

Results<AclBinding> DescribeAcls(ClusterClient& cluster, const AclFilter& filter) {
  const auto response = cluster.Send<wire::DescribeAclsResponse>(WireAclFilter<wire::DescribeAclsRequest>(filter),
                                                                 Route::AnyNode(), Effect::kNone);
  if (!response.ok()) return response.status();
  std::vector<AclBinding> acls;
  for (const auto& resource : response->resources) {
    for (const auto& entry : resource.acls) acls.push_back(AclOf(resource, resource.pattern_type, entry));
  }
  StableSort(&acls);
  return acls;
}

Results<absl::Status> AlterScramUsers(ClusterClient& cluster, const std::vector<ScramUserChange>& changes) {
  wire::AlterUserScramCredentialsRequest request;
  for (const auto& [name, mechanism, password, iterations] : changes) {
    if (!password.has_value()) {
      request.deletions.push_back({name, static_cast<int8_t>(mechanism)});
      continue;
    }
    if (password->empty()) return MakeKafkaError(wire::kUnacceptableCredential, "Password must not be empty");
    const std::string salt = RandomSecret();
    // Skip the key derivation if the parameters are invalid. The server refuses them anyway, and a huge iteration count
    // would take hours.
    const bool is_valid = IsKnown(mechanism) && iterations >= kScramIterationsMin && iterations <= kScramIterationsMax;
    request.upsertions.push_back(
        {name, static_cast<int8_t>(mechanism), iterations, salt,
         is_valid ? SaltPassword(static_cast<SaslMechanism>(mechanism), *password, salt, iterations) : ""});
  }
  const auto attempt = [&](const Server& server) -> Results<absl::Status> {
    const auto response = cluster.connections().Exchange<wire::AlterUserScramCredentialsResponse>(server, request);
    if (!response.ok()) return response.status();
    std::map<std::string, absl::Status> by_name;
    for (const auto& result : response->results) by_name[result.user] = StatusOf(result);
    std::vector<absl::Status> results;
    for (const ScramUserChange& change : changes) {
      if (!by_name.contains(change.name)) return MismatchedResponse();
      results.push_back(by_name[change.name]);
    }
    return results;
  };
  return RunChange<absl::Status>(cluster, Route::Controller(),
                                 request.deletions.empty() ? Effect::kIdempotent : Effect::kOnce, attempt);
}

Results<ScramUserDescription> DescribeScramUsers(ClusterClient& cluster, const std::vector<std::string>& names) {
  wire::DescribeUserScramCredentialsRequest request;
  if (!names.empty()) request.users.emplace();
  for (const std::string& name : std::set(names.begin(), names.end())) request.users->push_back({name});
  const auto response =
      cluster.Send<wire::DescribeUserScramCredentialsResponse>(request, Route::AnyNode(), Effect::kNone);
  if (!response.ok()) return response.status();
  std::vector<ScramUserDescription> users;
  for (const auto& result : response->results) {
    users.push_back({result.user, StatusOf(result)});
    for (const auto& info : result.credential_infos) {
      users.back().iterations[static_cast<ScramMechanism>(info.mechanism)] = info.iterations;
    }
  }
  StableSortBy(&users, &ScramUserDescription::name);
  return users;
}

Results<absl::Status> AlterClientQuotas(ClusterClient& cluster, const std::vector<ClientQuotaChange>& changes,
                                        bool validate_only) {
  wire::AlterClientQuotasRequest request;
  request.validate_only = validate_only;
  for (const ClientQuotaChange& change : changes) {
    auto& entry = request.entries.emplace_back();
    PutQuotaEntity(change.entity, &entry.entity);
    for (const auto& [key, value] : change.values) entry.ops.push_back({key, value.value_or(0), !value.has_value()});
  }
  const auto attempt = [&](const Server& server) -> Results<absl::Status> {
    const auto response = cluster.connections().Exchange<wire::AlterClientQuotasResponse>(server, request);
    if (!response.ok()) return response.status();
    // Kafka responds in any order, so match the results to the request by entity.
    std::map<ClientQuotaEntity, absl::Status> by_entity;
    for (const auto& entry : response->entries) {
      const absl::StatusOr<ClientQuotaEntity> entity = QuotaEntityOf(entry.entity);
      if (entity.ok()) by_entity[*entity] = StatusOf(entry);
    }
    std::vector<absl::Status> results;
    for (const auto& entry : request.entries) {
      const auto found = by_entity.find(*QuotaEntityOf(entry.entity));
      if (found == by_entity.end()) return MismatchedResponse();
      results.push_back(found->second);
    }
    return results;
  };
  return RunChange<absl::Status>(cluster, Route::Controller(), validate_only ? Effect::kNone : Effect::kIdempotent,
                                 attempt);
}

Results<ClientQuota> DescribeClientQuotas(ClusterClient& cluster, const ClientQuotaFilter& filter) {
  wire::DescribeClientQuotasRequest request;
  request.strict = filter.strict;
  for (const auto& [type, member] : kQuotaEntityTypes) {
    const QuotaName& part = filter.entity.*member;
    if (part.kind == QuotaName::Kind::kNamed) {
      request.components.push_back({std::string(type), kMatchName, part.name});
    } else if (part.present()) {
      request.components.push_back(
          {std::string(type), part.kind == QuotaName::Kind::kDefault ? kMatchDefault : kMatchAny, std::nullopt});
    }
  }
  const auto response = cluster.Send<wire::DescribeClientQuotasResponse>(request, Route::AnyNode(), Effect::kNone);
  if (!response.ok()) return response.status();
  std::vector<ClientQuota> quotas;
  if (!response->entries.has_value()) return quotas;
  for (const auto& entry : *response->entries) {
    const absl::StatusOr<ClientQuotaEntity> entity = QuotaEntityOf(entry.entity);
    if (!entity.ok()) return MalformedResponse(entity.status().message());
    quotas.push_back({*entity});
    for (const auto& value : entry.values) quotas.back().values[value.key] = value.value;
  }
  StableSortBy(&quotas, &ClientQuota::entity);
  return quotas;
}

}  // namespace quorate::client
