// Encodes and decodes the admin service's DescribeCluster, UpdateFeatures and UnregisterBroker messages.
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"
#include "requests/admin_codec.h"
#include "requests/admin_wire.h"
#include "requests/strict_parse.h"

namespace quorate::requests {

// ---- DescribeCluster -----------------------------------------------------------------------------------

absl::Status CheckDescribeCluster(absl::string_view bytes) {
  v1::DescribeClusterRequest in;
  return ParseStrictly(bytes, &in);
}

std::string EncodeCluster(const MetadataImage& image, const ClusterId& cluster, NodeId controller, bool stale) {
  v1::DescribeClusterResponse out;
  out.set_cluster_id(cluster.ToString());
  out.set_controller_id(controller.value());
  out.set_stale(stale);
  image.ForEachBroker([&](const BrokerInfo& broker) {
    v1::BrokerState* to = out.add_brokers();
    to->set_id(broker.id.value());
    to->set_epoch(broker.epoch.value());
    to->set_fenced(broker.fenced);
    to->set_in_controlled_shutdown(broker.in_controlled_shutdown);
    to->set_rack(broker.rack.value_or(""));
    for (const BrokerEndpoint& endpoint : broker.endpoints)
      ToWire(endpoint.address, endpoint.security, to->add_addresses());
    return true;
  });
  return out.SerializeAsString();
}

absl::StatusOr<ClusterDescription> DecodeCluster(absl::string_view bytes) {
  v1::DescribeClusterResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  absl::StatusOr<ClusterId> cluster = ClusterId::Parse(in.cluster_id());
  if (!cluster.ok()) return cluster.status();
  ClusterDescription out;
  out.cluster_id = *cluster;
  out.controller = NodeId(in.controller_id());
  out.stale = in.stale();
  for (const v1::BrokerState& broker : in.brokers()) {
    BrokerDescription to;
    to.id = NodeId(broker.id());
    to.epoch = broker.epoch();
    to.fenced = broker.fenced();
    to.in_controlled_shutdown = broker.in_controlled_shutdown();
    to.rack = broker.rack();
    for (const v1::NodeAddress& address : broker.addresses()) to.endpoints.push_back(FromWire(address));
    out.brokers.push_back(std::move(to));
  }
  return out;
}

// ---- UpdateFeatures ------------------------------------------------------------------------------------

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

// ---- UnregisterBroker ----------------------------------------------------------------------------------

std::string EncodeUnregisterBroker(const controller::UnregisterBrokerRequest& request) {
  v1::UnregisterBrokerRequest out;
  out.set_broker(request.broker.value());
  return out.SerializeAsString();
}

absl::StatusOr<controller::UnregisterBrokerRequest> DecodeUnregisterBroker(absl::string_view bytes, bool* forwarded) {
  v1::UnregisterBrokerRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.broker() < 0) return Invalid(absl::StrCat("broker is ", in.broker(), "; the id must be 0 or more"));
  return controller::UnregisterBrokerRequest{NodeId(in.broker())};
}

std::string EncodeUnregistered(const controller::UnregisterBrokerResponse&) { return std::string(); }

absl::StatusOr<controller::UnregisterBrokerResponse> DecodeUnregistered(absl::string_view bytes) {
  v1::UnregisterBrokerResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return controller::UnregisterBrokerResponse{};
}

}  // namespace quorate::requests
