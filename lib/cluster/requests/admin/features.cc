// UpdateFeatures. The controller decides it in controller/features.cc.
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

std::string EncodeUpdateFeatures(const controller::UpdateFeaturesRequest& request) {
  v1::UpdateFeaturesRequest out;
  out.set_validate_only(request.validate_only);
  for (const controller::UpdateFeaturesRequest::Feature& feature : request.features) {
    v1::FeatureUpdate* to = out.add_updates();
    to->set_feature(feature.name);
    to->set_level(feature.level);
    to->set_allow_downgrade(feature.allow_downgrade);
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::UpdateFeaturesRequest> DecodeUpdateFeatures(absl::string_view bytes, bool* forwarded) {
  v1::UpdateFeaturesRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.updates_size() > static_cast<int>(limits::kFeaturesMax)) {
    return Invalid(
        absl::StrCat("one request may update at most ", limits::kFeaturesMax, " features, not ", in.updates_size()));
  }
  controller::UpdateFeaturesRequest request;
  request.validate_only = in.validate_only();
  for (const v1::FeatureUpdate& update : in.updates()) {
    if (absl::Status bad = CheckName(update.feature(), "a feature's name"); !bad.ok()) return bad;
    if (update.level() < INT16_MIN || update.level() > INT16_MAX)
      return Invalid("a feature's level must fit into 16 bits");
    request.features.push_back({update.feature(), static_cast<int16_t>(update.level()), update.allow_downgrade()});
  }
  return request;
}

std::string EncodeFeaturesUpdated(const controller::UpdateFeaturesResponse&) { return std::string(); }

absl::StatusOr<controller::UpdateFeaturesResponse> DecodeFeaturesUpdated(absl::string_view bytes) {
  v1::UpdateFeaturesResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return controller::UpdateFeaturesResponse{};
}

namespace {

void AuditFeatures(const controller::UpdateFeaturesRequest& request,
                   const controller::UpdateFeaturesResponse& /*response*/, AuditLines* lines) {
  if (request.validate_only) return;
  for (const controller::UpdateFeaturesRequest::Feature& feature : request.features) {
    lines->push_back(absl::StrCat("event=feature_set feature=", LoggedText(feature.name), " level=", feature.level));
  }
}

}  // namespace

void AddFeatures(RequestTable* table) {
  AddProtoRequest<controller::UpdateFeaturesRequest>(table,
                                                     {kUpdateFeatures, &EncodeUpdateFeatures, &DecodeUpdateFeatures,
                                                      &Alone<&EncodeFeaturesUpdated>, &DecodeFeaturesUpdated},
                                                     {.level = kQuorateVersionMin,
                                                      .needs = OnCluster(AclOperation::kAlter),
                                                      .decide = &controller::Controller::UpdateFeatures,
                                                      .audit = &AuditFeatures,
                                                      .repeatable = true});
}

}  // namespace quorate::requests
