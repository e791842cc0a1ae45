// DescribeClientQuotas and AlterClientQuotas (KIP-546). This file serves DescribeClientQuotas from the cluster
// metadata. It forwards AlterClientQuotas to the active controller, which validates and applies the changes
// (controller/security.cc).
#include <cstddef>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "cluster/client/security_wire.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/ruling.h"
#include "quorate/status.h"
#include "wire/messages/security.h"

namespace quorate::kafka {
namespace {

absl::StatusOr<ClientQuotaFilter> ToQuotaFilter(const wire::DescribeClientQuotasRequest& request) {
  const auto invalid = [](absl::string_view why) { return MakeKafkaError(wire::kInvalidRequest, why); };
  ClientQuotaFilter filter{.strict = request.strict};
  for (const auto& [type, match_type, match] : request.components) {
    if (type.empty()) return invalid("Invalid empty entity type.");
    QuotaName* const part = client::FindQuotaName(type, &filter.entity);
    if (part == nullptr) {
      return MakeKafkaError(wire::kUnsupportedVersion, "Unsupported entity type " + ReadableText(type.substr(0, 100)));
    }
    if (part->present())
      return invalid(absl::StrCat("Entity type ", type, " cannot appear more than once in the filter."));
    if (match_type < client::kMatchName || match_type > client::kMatchAny) {
      return invalid(absl::StrCat("Unknown match type ", match_type));
    }
    if (match.has_value() != (match_type == client::kMatchName)) {
      return invalid("A filter must have a match string if, and only if, its match type is MATCH_TYPE_EXACT.");
    }
    *part = match_type == client::kMatchDefault ? QuotaName::Default() : QuotaName::Any();
    if (match.has_value()) *part = QuotaName::Of(*match);
  }
  if (filter.entity.ip.present() && request.components.size() > 1) {
    return invalid("An IP filter component should not be used with a user or clientId filter component.");
  }
  return filter;
}

void RespondWithQuotas(const absl::StatusOr<requests::FreshImage>& fresh, const ClientQuotaFilter& filter,
                       Reply<wire::DescribeClientQuotasResponse> reply) {
  wire::DescribeClientQuotasResponse response;
  if (!fresh.ok()) {
    PutError(fresh.status(), &response);
    response.entries.reset();
    return std::move(reply)(std::move(response), fresh.status());
  }
  fresh->image->ForEachClientQuota(filter, [&](const ClientQuota& quota) {
    auto& entry = response.entries->emplace_back();
    client::PutQuotaEntity(quota.entity, &entry.entity);
    for (const auto& [key, value] : quota.values) entry.values.push_back({key, value});
    return true;
  });
  std::move(reply)(std::move(response));
}

absl::StatusOr<ClientQuotaChange> ToQuotaChange(const wire::AlterClientQuotasRequest::EntryData& entry) {
  absl::StatusOr<ClientQuotaEntity> entity = client::QuotaEntityOf(entry.entity);
  if (!entity.ok()) return entity.status();
  ClientQuotaChange change{*std::move(entity)};
  for (const auto& op : entry.ops) {
    if (!change.values.emplace(op.key, op.remove ? std::nullopt : std::optional(op.value)).second) {
      return MakeKafkaError(wire::kInvalidRequest, "Duplicate quota key " + ReadableText(op.key.substr(0, 100)));
    }
  }
  return change;
}

// Refuses the malformed entries, and forwards the others to the controller. The results are in request order.
void AlterQuotas(requests::Requests* requests, const Call& call, const wire::AlterClientQuotasRequest& request,
                 Reply<wire::AlterClientQuotasResponse> reply) {
  controller::AlterClientQuotasRequest to{.validate_only = request.validate_only};
  wire::AlterClientQuotasResponse response;
  std::vector<size_t> places;  // for each forwarded entry, its index in `response.entries`
  for (const auto& entry : request.entries) {
    auto& result = response.entries.emplace_back();
    for (const auto& part : entry.entity) result.entity.push_back({part.entity_type, part.entity_name});
    absl::StatusOr<ClientQuotaChange> change = ToQuotaChange(entry);
    PutError(change.status(), &result);
    if (!change.ok()) continue;
    places.push_back(response.entries.size() - 1);
    to.changes.push_back(*std::move(change));
  }
  if (places.empty()) return std::move(reply)(std::move(response));
  requests->Call(std::move(to), call.context,
                 [response = std::move(response), places = std::move(places),
                  reply = std::move(reply)](absl::StatusOr<controller::AlterClientQuotasResponse> altered) mutable {
                   if (altered.ok() && altered->results.size() != places.size()) {
                     altered = MakeKafkaError(wire::kUnknownServerError,
                                              "The controller returned the wrong number of results");
                   }
                   for (size_t i = 0; i < places.size(); ++i) {
                     PutError(altered.ok() ? altered->results[i] : altered.status(), &response.entries[places[i]]);
                   }
                   std::move(reply)(std::move(response), altered.status());
                 });
}

}  // namespace

void ServeClientQuotas(const Backend& backend, ApiTable* table) {
  requests::Requests* const requests = backend.requests;
  table->Serve<wire::DescribeClientQuotasRequest>(
      {.needs = OnCluster<kDescribeConfigs>, .listeners = kAllListeners},
      [requests](const Call& call, const wire::DescribeClientQuotasRequest& request,
                 Reply<wire::DescribeClientQuotasResponse> reply) {
        const absl::StatusOr<ClientQuotaFilter> filter = ToQuotaFilter(request);
        if (!filter.ok()) return RespondWithQuotas(filter.status(), {}, std::move(reply));
        requests->FreshImage(call.context, [filter = *filter, reply = std::move(reply)](
                                               const absl::StatusOr<requests::FreshImage>& fresh) mutable {
          RespondWithQuotas(fresh, filter, std::move(reply));
        });
      });
  table->Serve<wire::AlterClientQuotasRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [requests](const Call& call, const wire::AlterClientQuotasRequest& request,
                 Reply<wire::AlterClientQuotasResponse> reply) {
        AlterQuotas(requests, call, request, std::move(reply));
      });
}

}  // namespace quorate::kafka
