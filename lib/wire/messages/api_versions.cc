#include "wire/messages/api_versions.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, ApiVersionsRequest& m) {
  f("ClientSoftwareName", m.client_software_name, Since(3));
  f("ClientSoftwareVersion", m.client_software_version, Since(3));
  f("ClusterId", m.cluster_id, Since(5));
  f("NodeId", m.node_id, Since(5));
}

QUORATE_WIRE_MESSAGE(ApiVersionsRequest)

void Describe(Fields& f, ApiVersionsResponse::ApiVersion& m) {
  f("ApiKey", m.api_key);
  f("MinVersion", m.min_version);
  f("MaxVersion", m.max_version);
}

void Describe(Fields& f, ApiVersionsResponse::SupportedFeatureKey& m) {
  f("Name", m.name);
  f("MinVersion", m.min_version);
  f("MaxVersion", m.max_version);
}

void Describe(Fields& f, ApiVersionsResponse::FinalizedFeatureKey& m) {
  f("Name", m.name);
  f("MaxVersionLevel", m.max_version_level);
  f("MinVersionLevel", m.min_version_level);
}

void Describe(Fields& f, ApiVersionsResponse& m) {
  f("ErrorCode", m.error_code);
  f("ApiKeys", m.api_keys);
  f("ThrottleTimeMs", m.throttle_time_ms, Since(1));
  f("SupportedFeatures", m.supported_features, Tag(0).Since(3));
  f("FinalizedFeaturesEpoch", m.finalized_features_epoch, Tag(1).Since(3).Default(-1));
  f("FinalizedFeatures", m.finalized_features, Tag(2).Since(3));
  f("ZkMigrationReady", m.zk_migration_ready, Tag(3).Since(3));
}

QUORATE_WIRE_MESSAGE(ApiVersionsResponse)

}  // namespace quorate::wire
