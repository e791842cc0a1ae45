// Encodes and decodes the admin service's messages about ACLs, SCRAM users and client quotas. The decoded values are
// validated later, by the controller.
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"
#include "requests/admin_codec.h"
#include "requests/admin_wire.h"
#include "requests/strict_parse.h"

namespace quorate::requests {
namespace {

// Kafka's enum codes have eight bits. A plain cast could turn a larger number into a valid code, so a number out of
// range becomes the invalid code 0.
template <typename Enum>
Enum EnumFromWire(int32_t number) {
  return static_cast<Enum>(number >= 0 && number <= INT8_MAX ? number : 0);
}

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

void QuotaNameToWire(const QuotaName& part, v1::QuotaEntityName* out) {
  if (part.kind != QuotaName::Kind::kDefault) out->set_name(part.name);
}

QuotaName QuotaNameFromWire(const v1::QuotaEntityName& in) {
  return in.has_name() ? QuotaName::Of(in.name()) : QuotaName::Default();
}

template <typename Message>
absl::Status ParseChanges(absl::string_view bytes, Message* message, int (Message::*count)() const, bool* forwarded) {
  if (absl::Status parsed = ParseStrictly(bytes, message); !parsed.ok()) return parsed;
  *forwarded = message->forwarded();
  const auto changes = static_cast<size_t>((message->*count)());
  if (changes <= limits::kRecordsPerOperationMax) return absl::OkStatus();
  return Invalid(
      absl::StrCat("one request may have at most ", limits::kRecordsPerOperationMax, " changes, not ", changes));
}

v1::SecurityOutcome* AddOutcome(const absl::Status& status, v1::SecurityOutcomes* out) {
  v1::SecurityOutcome* outcome = out->add_outcomes();
  if (!status.ok()) requests::ToWire(status, outcome->mutable_error());
  return outcome;
}

absl::Status StatusOfOutcome(const v1::SecurityOutcome& in) {
  return in.has_error() ? requests::FromWire(in.error()) : absl::OkStatus();
}

std::string EncodeStatuses(const std::vector<absl::Status>& results) {
  v1::SecurityOutcomes out;
  for (const absl::Status& status : results) AddOutcome(status, &out);
  return out.SerializeAsString();
}

template <typename Response>
absl::StatusOr<Response> DecodeStatuses(absl::string_view bytes) {
  v1::SecurityOutcomes in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  Response response;
  for (const v1::SecurityOutcome& outcome : in.outcomes()) response.results.push_back(StatusOfOutcome(outcome));
  return response;
}

}  // namespace

// ---- ACLs ----------------------------------------------------------------------------------------------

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

// ---- SCRAM users ---------------------------------------------------------------------------------------

std::string EncodeAlterScramUsers(const controller::AlterScramUsersRequest& request) {
  v1::AlterScramUsersRequest out;
  for (const metadata::ScramCredentialRecord& change : request.changes) {
    v1::ScramUserChange* to = out.add_changes();
    to->set_name(change.name);
    to->set_mechanism(static_cast<uint8_t>(change.mechanism));
    if (!change.credential.has_value()) continue;
    v1::ScramUserChange::Credential* credential = to->mutable_credential();
    credential->set_salt(change.credential->salt);
    credential->set_stored_key(change.credential->stored_key);
    credential->set_server_key(change.credential->server_key);
    credential->set_iterations(change.credential->iterations);
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterScramUsersRequest> DecodeAlterScramUsers(absl::string_view bytes, bool* forwarded) {
  v1::AlterScramUsersRequest in;
  if (absl::Status bad = ParseChanges(bytes, &in, &v1::AlterScramUsersRequest::changes_size, forwarded); !bad.ok()) {
    return bad;
  }
  controller::AlterScramUsersRequest request;
  for (const v1::ScramUserChange& change : in.changes()) {
    request.changes.push_back({change.name(), EnumFromWire<ScramMechanism>(change.mechanism())});
    if (!change.has_credential()) continue;
    const v1::ScramUserChange::Credential& from = change.credential();
    request.changes.back().credential = {from.salt(), from.stored_key(), from.server_key(), from.iterations()};
  }
  return request;
}

std::string EncodeScramUsersAltered(const controller::AlterScramUsersResponse& response) {
  v1::SecurityOutcomes out;
  for (const auto& [name, status] : response.users) AddOutcome(status, &out)->set_user(name);
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterScramUsersResponse> DecodeScramUsersAltered(absl::string_view bytes) {
  v1::SecurityOutcomes in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::AlterScramUsersResponse response;
  for (const v1::SecurityOutcome& one : in.outcomes()) response.users.push_back({one.user(), StatusOfOutcome(one)});
  return response;
}

// ---- Client quotas -------------------------------------------------------------------------------------

std::string EncodeAlterClientQuotas(const controller::AlterClientQuotasRequest& request) {
  v1::AlterClientQuotasRequest out;
  out.set_validate_only(request.validate_only);
  for (const auto& [entity, values] : request.changes) {
    v1::QuotaChange* to = out.add_changes();
    if (entity.user.present()) QuotaNameToWire(entity.user, to->mutable_user());
    if (entity.client_id.present()) QuotaNameToWire(entity.client_id, to->mutable_client_id());
    if (entity.ip.present()) QuotaNameToWire(entity.ip, to->mutable_ip());
    for (const auto& [key, value] : values) {
      v1::QuotaChange::Value* entry = to->add_values();
      entry->set_key(key);
      if (value.has_value()) entry->set_value(*value);
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterClientQuotasRequest> DecodeAlterClientQuotas(absl::string_view bytes, bool* forwarded) {
  v1::AlterClientQuotasRequest in;
  if (absl::Status bad = ParseChanges(bytes, &in, &v1::AlterClientQuotasRequest::changes_size, forwarded); !bad.ok()) {
    return bad;
  }
  controller::AlterClientQuotasRequest request;
  request.validate_only = in.validate_only();
  for (const v1::QuotaChange& change : in.changes()) {
    ClientQuotaChange& to = request.changes.emplace_back();
    if (change.has_user()) to.entity.user = QuotaNameFromWire(change.user());
    if (change.has_client_id()) to.entity.client_id = QuotaNameFromWire(change.client_id());
    if (change.has_ip()) to.entity.ip = QuotaNameFromWire(change.ip());
    for (const v1::QuotaChange::Value& entry : change.values()) {
      if (!to.values.emplace(entry.key(), entry.has_value() ? std::optional(entry.value()) : std::nullopt).second) {
        return Invalid("the request changes the same quota of one entity twice");
      }
    }
  }
  return request;
}

std::string EncodeQuotasAltered(const controller::AlterClientQuotasResponse& response) {
  return EncodeStatuses(response.results);
}

absl::StatusOr<controller::AlterClientQuotasResponse> DecodeQuotasAltered(absl::string_view bytes) {
  return DecodeStatuses<controller::AlterClientQuotasResponse>(bytes);
}

}  // namespace quorate::requests
