// File: wire/messages/api_versions.h
//
// ApiVersions lists a server's APIs, versions and features. It is usually the first request on a connection. If the
// server doesn't know the request's version, it responds in version 0 (K-B2).
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_API_VERSIONS_H_
#define QUORATE_WIRE_MESSAGES_API_VERSIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct ApiVersionsRequest {
  static constexpr ApiKey kKey = ApiKey::kApiVersions;

  std::string client_software_name;
  std::string client_software_version;
  std::optional<std::string> cluster_id;
  int32_t node_id = -1;
};

struct ApiVersionsResponse {
  static constexpr ApiKey kKey = ApiKey::kApiVersions;

  struct ApiVersion {
    int16_t api_key = 0;
    int16_t min_version = 0;
    int16_t max_version = 0;
  };
  struct SupportedFeatureKey {
    std::string name;
    int16_t min_version = 0;
    int16_t max_version = 0;
  };
  struct FinalizedFeatureKey {
    std::string name;
    int16_t max_version_level = 0;
    int16_t min_version_level = 0;
  };

  ErrorCode error_code = kNone;
  std::vector<ApiVersion> api_keys;
  int32_t throttle_time_ms = 0;
  std::vector<SupportedFeatureKey> supported_features;
  int64_t finalized_features_epoch = -1;
  std::vector<FinalizedFeatureKey> finalized_features;
  bool zk_migration_ready = false;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_API_VERSIONS_H_
