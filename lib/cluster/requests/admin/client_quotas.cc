// AlterClientQuotas. The controller validates and decides it in controller/security.cc.
#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cluster/requests/admin/security_outcomes.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {
namespace {

void QuotaNameToWire(const QuotaName& part, v1::QuotaEntityName* out) {
  if (part.kind != QuotaName::Kind::kDefault) out->set_name(part.name);
}

QuotaName QuotaNameFromWire(const v1::QuotaEntityName& in) {
  return in.has_name() ? QuotaName::Of(in.name()) : QuotaName::Default();
}

}  // namespace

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

namespace {

void AuditClientQuotas(const controller::AlterClientQuotasRequest& request,
                       const controller::AlterClientQuotasResponse& response, AuditLines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.changes.size(), response.results.size()); ++i) {
    if (!response.results[i].ok()) continue;
    const std::string changes = absl::StrJoin(request.changes[i].values, " ", [](std::string* out, const auto& change) {
      if (!change.second.has_value()) return absl::StrAppend(out, "-", change.first);
      absl::StrAppendFormat(out, "%s=%.15g", change.first, *change.second);
    });
    lines->push_back(absl::StrCat("event=quota_changed entity=", LoggedText(request.changes[i].entity.ToString()),
                                  " changes=", LoggedText(changes)));
  }
}

}  // namespace

void AddClientQuotas(RequestTable* table) {
  AddProtoRequest<controller::AlterClientQuotasRequest>(
      table,
      {kAlterClientQuotas, &EncodeAlterClientQuotas, &DecodeAlterClientQuotas, &Alone<&EncodeQuotasAltered>,
       &DecodeQuotasAltered},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlterConfigs),
       .decide = &controller::Controller::AlterClientQuotas,
       .audit = &AuditClientQuotas,
       .repeatable = true,
       .flags = {.awaits_image = true}});
}

}  // namespace quorate::requests
