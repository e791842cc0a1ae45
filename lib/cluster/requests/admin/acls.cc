// CreateAcls and DeleteAcls. The controller validates and decides them in controller/security.cc.
#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin/security_outcomes.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {
namespace {

void AclToWire(const AclFilter& filter, v1::Acl* out) {
  out->set_resource_type(static_cast<uint8_t>(filter.resource_type));
  if (filter.resource_name.has_value()) out->set_resource_name(*filter.resource_name);
  out->set_pattern_type(static_cast<uint8_t>(filter.pattern_type));
  if (filter.principal.has_value()) out->set_principal(*filter.principal);
  if (filter.host.has_value()) out->set_host(*filter.host);
  out->set_operation(static_cast<uint8_t>(filter.operation));
  out->set_permission(static_cast<uint8_t>(filter.permission));
}

AclBinding AclFromWire(const v1::Acl& in) {
  return {EnumFromWire<AclResourceType>(in.resource_type()),
          in.resource_name(),
          EnumFromWire<AclPatternType>(in.pattern_type()),
          in.principal(),
          in.host(),
          EnumFromWire<AclOperation>(in.operation()),
          EnumFromWire<AclPermission>(in.permission())};
}

AclFilter AclFilterFromWire(const v1::Acl& in) {
  AclFilter filter = AclFilter::Of(AclFromWire(in));
  if (!in.has_resource_name()) filter.resource_name.reset();
  if (!in.has_principal()) filter.principal.reset();
  if (!in.has_host()) filter.host.reset();
  return filter;
}

}  // namespace

std::string EncodeCreateAcls(const controller::CreateAclsRequest& request) {
  v1::CreateAclsRequest out;
  for (const AclBinding& acl : request.acls) AclToWire(AclFilter::Of(acl), out.add_acls());
  return out.SerializeAsString();
}

absl::StatusOr<controller::CreateAclsRequest> DecodeCreateAcls(absl::string_view bytes, bool* forwarded) {
  v1::CreateAclsRequest in;
  if (absl::Status bad = ParseChanges(bytes, &in, &v1::CreateAclsRequest::acls_size, forwarded); !bad.ok()) return bad;
  controller::CreateAclsRequest request;
  for (const v1::Acl& acl : in.acls()) request.acls.push_back(AclFromWire(acl));
  return request;
}

std::string EncodeAclsCreated(const controller::CreateAclsResponse& response) {
  return EncodeStatuses(response.results);
}

absl::StatusOr<controller::CreateAclsResponse> DecodeAclsCreated(absl::string_view bytes) {
  return DecodeStatuses<controller::CreateAclsResponse>(bytes);
}

std::string EncodeDeleteAcls(const controller::DeleteAclsRequest& request) {
  v1::DeleteAclsRequest out;
  for (const AclFilter& filter : request.filters) AclToWire(filter, out.add_filters());
  return out.SerializeAsString();
}

absl::StatusOr<controller::DeleteAclsRequest> DecodeDeleteAcls(absl::string_view bytes, bool* forwarded) {
  v1::DeleteAclsRequest in;
  if (absl::Status bad = ParseChanges(bytes, &in, &v1::DeleteAclsRequest::filters_size, forwarded); !bad.ok())
    return bad;
  controller::DeleteAclsRequest request;
  for (const v1::Acl& filter : in.filters()) request.filters.push_back(AclFilterFromWire(filter));
  return request;
}

std::string EncodeAclsDeleted(const controller::DeleteAclsResponse& response) {
  v1::SecurityOutcomes out;
  for (const controller::DeleteAclsResponse::Filter& filter : response.filters) {
    v1::SecurityOutcome* outcome = AddOutcome(filter.status, &out);
    for (const AclBinding& acl : filter.deleted) AclToWire(AclFilter::Of(acl), outcome->add_deleted());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::DeleteAclsResponse> DecodeAclsDeleted(absl::string_view bytes) {
  v1::SecurityOutcomes in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::DeleteAclsResponse response;
  for (const v1::SecurityOutcome& outcome : in.outcomes()) {
    response.filters.push_back({StatusOfOutcome(outcome)});
    for (const v1::Acl& acl : outcome.deleted()) response.filters.back().deleted.push_back(AclFromWire(acl));
  }
  return response;
}

namespace {

std::string LoggedAcl(const AclBinding& acl) {
  return absl::StrCat("resource=", AclName(acl.resource_type), ":", AclName(acl.pattern_type),
                      " name=", LoggedText(acl.resource_name), " for=", LoggedText(acl.principal),
                      " host=", LoggedText(acl.host), " operation=", AclName(acl.operation),
                      " permission=", AclName(acl.permission));
}

void AuditCreateAcls(const controller::CreateAclsRequest& request, const controller::CreateAclsResponse& response,
                     AuditLines* lines) {
  for (size_t i = 0; i < std::min(request.acls.size(), response.results.size()); ++i) {
    if (response.results[i].ok()) lines->push_back("event=acl_created " + LoggedAcl(request.acls[i]));
  }
}

void AuditDeleteAcls(const controller::DeleteAclsRequest& /*request*/, const controller::DeleteAclsResponse& response,
                     AuditLines* lines) {
  for (const controller::DeleteAclsResponse::Filter& filter : response.filters) {
    for (const AclBinding& acl : filter.deleted) lines->push_back("event=acl_deleted " + LoggedAcl(acl));
  }
}

}  // namespace

void AddAcls(RequestTable* table) {
  AddProtoRequest<controller::CreateAclsRequest>(
      table, {kCreateAcls, &EncodeCreateAcls, &DecodeCreateAcls, &Alone<&EncodeAclsCreated>, &DecodeAclsCreated},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &controller::Controller::CreateAcls,
       .audit = &AuditCreateAcls,
       .repeatable = true,
       .flags = {.awaits_image = true, .needs_authorizer = true}});
  // DeleteAcls isn't retried, because a retry wouldn't report the ACLs that the first attempt deleted.
  AddProtoRequest<controller::DeleteAclsRequest>(
      table, {kDeleteAcls, &EncodeDeleteAcls, &DecodeDeleteAcls, &Alone<&EncodeAclsDeleted>, &DecodeAclsDeleted},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &controller::Controller::DeleteAcls,
       .audit = &AuditDeleteAcls,
       .flags = {.awaits_image = true, .needs_authorizer = true}});
}

}  // namespace quorate::requests
