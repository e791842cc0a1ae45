// DescribeAcls, CreateAcls and DeleteAcls (KIP-140, KIP-290). This file serves DescribeAcls from the cluster metadata.
// It forwards CreateAcls and DeleteAcls to the active controller, which validates and applies the changes
// (controller/security.cc).
#include <cstdint>
#include <utility>

#include "cluster/client/security_wire.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/ruling.h"
#include "controller/admin_decisions.h"
#include "quorate/status.h"
#include "wire/messages/security.h"

namespace quorate::kafka {
namespace {

// MirrorMaker and admin consoles rely on this error to detect that the cluster has no authorizer.
absl::Status SecurityDisabled() {
  return MakeKafkaError(wire::kSecurityDisabled, "No Authorizer is configured on the broker");
}

void RespondWithAcls(const absl::StatusOr<requests::FreshImage>& fresh, const AclFilter& filter,
                     Reply<wire::DescribeAclsResponse> reply) {
  wire::DescribeAclsResponse response;
  PutError(fresh.status(), &response);
  if (!fresh.ok()) return std::move(reply)(std::move(response), fresh.status());
  // The response groups the ACLs by resource pattern. ForEachAcl visits all ACLs of one pattern consecutively. So each
  // ACL either belongs to the last resource in the response, or starts a new resource.
  fresh->image->ForEachAcl(filter, [&resources = response.resources](const AclBinding& acl) {
    const auto type = static_cast<int8_t>(acl.resource_type);
    const auto pattern = static_cast<int8_t>(acl.pattern_type);
    if (resources.empty() || resources.back().resource_type != type || resources.back().pattern_type != pattern ||
        resources.back().resource_name != acl.resource_name) {
      resources.push_back({type, acl.resource_name, pattern, {}});
    }
    client::PutAclEntry(acl, &resources.back().acls.emplace_back());
    return true;
  });
  std::move(reply)(std::move(response));
}

void RespondToAclCreations(const absl::StatusOr<controller::CreateAclsResponse>& created, size_t count,
                           Reply<wire::CreateAclsResponse> reply) {
  wire::CreateAclsResponse response;
  response.results.resize(created.ok() ? created->results.size() : count);
  for (size_t i = 0; i < response.results.size(); ++i) {
    PutError(created.ok() ? created->results[i] : created.status(), &response.results[i]);
  }
  std::move(reply)(std::move(response), created.status());
}

void RespondToAclDeletions(const absl::StatusOr<controller::DeleteAclsResponse>& deleted, size_t count,
                           Reply<wire::DeleteAclsResponse> reply) {
  wire::DeleteAclsResponse response;
  response.filter_results.resize(deleted.ok() ? deleted->filters.size() : count);
  for (size_t i = 0; i < response.filter_results.size(); ++i) {
    PutError(deleted.ok() ? deleted->filters[i].status : deleted.status(), &response.filter_results[i]);
    if (!deleted.ok()) continue;
    for (const AclBinding& acl : deleted->filters[i].deleted) {
      auto& match = response.filter_results[i].matching_acls.emplace_back();
      match.resource_type = static_cast<int8_t>(acl.resource_type);
      match.resource_name = acl.resource_name;
      match.pattern_type = static_cast<int8_t>(acl.pattern_type);
      client::PutAclEntry(acl, &match);
    }
  }
  std::move(reply)(std::move(response), deleted.status());
}

}  // namespace

void ServeAcls(const Backend& backend, ApiTable* table) {
  requests::Requests* const requests = backend.requests;
  const bool is_enabled = table->has_authorizer();
  table->Serve<wire::DescribeAclsRequest>(
      {.needs = OnCluster<kDescribe>, .listeners = kAllListeners},
      [requests, is_enabled](const Call& call, const wire::DescribeAclsRequest& request,
                             Reply<wire::DescribeAclsResponse> reply) {
        const AclFilter filter = client::AclFilterOf(request);
        const absl::Status checked = is_enabled ? controller::CheckAclFilter(filter) : SecurityDisabled();
        if (!checked.ok()) return RespondWithAcls(checked, filter, std::move(reply));
        requests->FreshImage(call.context, [filter, reply = std::move(reply)](
                                               const absl::StatusOr<requests::FreshImage>& fresh) mutable {
          RespondWithAcls(fresh, filter, std::move(reply));
        });
      });
  table->Serve<wire::CreateAclsRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [requests, is_enabled](const Call& call, const wire::CreateAclsRequest& request,
                             Reply<wire::CreateAclsResponse> reply) {
        const size_t count = request.creations.size();
        if (!is_enabled) return RespondToAclCreations(SecurityDisabled(), count, std::move(reply));
        controller::CreateAclsRequest to;
        for (const auto& acl : request.creations) to.acls.push_back(client::AclOf(acl, acl.resource_pattern_type, acl));
        requests->Call(
            std::move(to), call.context,
            [count, reply = std::move(reply)](const absl::StatusOr<controller::CreateAclsResponse>& created) mutable {
              RespondToAclCreations(created, count, std::move(reply));
            });
      });
  table->Serve<wire::DeleteAclsRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [requests, is_enabled](const Call& call, const wire::DeleteAclsRequest& request,
                             Reply<wire::DeleteAclsResponse> reply) {
        const size_t count = request.filters.size();
        if (!is_enabled) return RespondToAclDeletions(SecurityDisabled(), count, std::move(reply));
        controller::DeleteAclsRequest to;
        for (const auto& filter : request.filters) to.filters.push_back(client::AclFilterOf(filter));
        requests->Call(
            std::move(to), call.context,
            [count, reply = std::move(reply)](const absl::StatusOr<controller::DeleteAclsResponse>& deleted) mutable {
              RespondToAclDeletions(deleted, count, std::move(reply));
            });
      });
}

}  // namespace quorate::kafka
