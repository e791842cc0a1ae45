#include "cluster/server/api_versions.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/string_view.h"
#include "metadata/derived_features.h"
#include "quorate/cluster_name.h"
#include "wire/errors.h"
#include "wire/messages/quorate.h"

namespace quorate::kafka {
namespace {

// Whether `text` has only letters, digits, `-` and `.`, and begins and ends with a letter or digit.
bool IsSoftwareText(absl::string_view text) {
  const auto inside = [](char c) { return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '.'; };
  return !text.empty() && std::all_of(text.begin(), text.end(), inside) &&
         absl::ascii_isalnum(static_cast<unsigned char>(text.front())) &&
         absl::ascii_isalnum(static_cast<unsigned char>(text.back()));
}

// Returns the error with which to refuse the request, or kNone if the request is acceptable (K-B7).
wire::ErrorCode CheckApiVersionsRequest(const NodeFacts& facts, int16_t version,
                                        const wire::ApiVersionsRequest& request) {
  if (version >= 3 &&
      !(IsSoftwareText(request.client_software_name) && IsSoftwareText(request.client_software_version)))
    return wire::kInvalidRequest;
  if (request.node_id != -1 && !request.cluster_id.has_value()) return wire::kInvalidRequest;
  // The request may name the cluster and the node that the client expects to reach. If either doesn't match, the client
  // has a stale address and must bootstrap again (KIP-1242).
  if (request.cluster_id.has_value()) {
    const absl::StatusOr<ClusterId> requested = ParseClusterId(*request.cluster_id);  // need not be a UUID
    if (!requested.ok() || *requested != facts.cluster_id) return wire::kRebootstrapRequired;
  }
  if (request.node_id != -1 && request.node_id != facts.node_id.value()) return wire::kRebootstrapRequired;
  return wire::kNone;
}

wire::ApiVersionsResponse::ApiVersion RangeOf(const wire::Api& api, int16_t newest) {
  return {static_cast<int16_t>(api.key), api.min_version, newest};
}

void AddFeatures(const NodeFacts& facts, int16_t version, wire::ApiVersionsResponse* response) {
  for (const FeatureRange& feature : facts.supported_features) {
    // Older Java clients fail on a feature whose minimum level is 0. Such a feature is therefore listed only in
    // response versions 4 and later (K-B8).
    if (feature.min == 0 && version < 4) continue;
    response->supported_features.push_back({feature.name, feature.min, feature.max});
  }
  const MetadataImagePtr image = facts.image == nullptr ? nullptr : facts.image();
  if (image == nullptr) return;
  image->ForEachFeature([response](absl::string_view name, int16_t level) {
    response->finalized_features.push_back({std::string(name), level, level});
    return true;
  });
  // Clients show only the features that are listed as supported.
  if (const int16_t level = image->FeatureLevel(kUnconfirmedRecoveryFeature); level > 0) {
    response->supported_features.push_back({std::string(kUnconfirmedRecoveryFeature), 1, level});
  }
  for (const auto& [name, level] : metadata::kDerivedFeatures) {
    response->supported_features.push_back({std::string(name), level, level});
    response->finalized_features.push_back({std::string(name), level, level});
  }
  // The epoch is the offset of the last metadata record that this node has applied. If two brokers report different
  // feature levels, a client can compare their epochs to find the newer levels.
  response->finalized_features_epoch = image->provenance().end.value() - 1;
}

}  // namespace

wire::ApiVersionsResponse DescribeApis(const ApiTable& table, Listeners listener, const NodeFacts& facts,
                                       int16_t version, const wire::ApiVersionsRequest& request) {
  wire::ApiVersionsResponse response;
  response.error_code = CheckApiVersionsRequest(facts, version, request);
  if (response.error_code != wire::kNone) return response;
  const wire::Api& self = wire::ApiOf(wire::ApiKey::kApiVersions);
  response.api_keys.push_back(RangeOf(self, self.max_version));
  for (const auto& [key, row] : table.rows()) {
    // List quorate's own APIs only for its own client, because other vendors use the same keys for other APIs.
    if (wire::IsQuorateApi(static_cast<int16_t>(key)) && request.client_software_name != wire::kQuorateSoftwareName) {
      continue;
    }
    if ((row.options.listeners & listener) != 0) response.api_keys.push_back(RangeOf(*row.api, row.newest()));
  }
  std::sort(response.api_keys.begin(), response.api_keys.end(),
            [](const auto& a, const auto& b) { return a.api_key < b.api_key; });
  if (version >= 3) AddFeatures(facts, version, &response);
  if (facts.identity != nullptr && request.client_software_name == wire::kQuorateSoftwareName)
    response.identity = EncodeIdentity(facts.identity());
  return response;
}

wire::ApiVersionsResponse UnknownVersionOfApiVersions() {
  wire::ApiVersionsResponse response;
  response.error_code = wire::kUnsupportedVersion;
  const wire::Api& self = wire::ApiOf(wire::ApiKey::kApiVersions);
  response.api_keys.push_back(RangeOf(self, self.max_version));
  return response;
}

}  // namespace quorate::kafka
