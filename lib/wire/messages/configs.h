// File: wire/messages/configs.h
//
// The requests that read and change the configurations of topics, brokers, groups and so on. AlterConfigs replaces a
// resource's whole configuration. IncrementalAlterConfigs changes only the keys that it names (KIP-339).
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_CONFIGS_H_
#define QUORATE_WIRE_MESSAGES_CONFIGS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct DescribeConfigsRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeConfigs;

  struct DescribeConfigsResource {
    int8_t resource_type = 0;
    std::string resource_name;
    std::optional<std::vector<std::string>> configuration_keys;
  };

  std::vector<DescribeConfigsResource> resources;
  bool include_synonyms = false;
  bool include_documentation = false;
};

struct DescribeConfigsResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeConfigs;

  struct DescribeConfigsSynonym {
    std::string name;
    std::optional<std::string> value;
    int8_t source = 0;
  };
  struct DescribeConfigsResourceResult {
    std::string name;
    std::optional<std::string> value;
    bool read_only = false;
    int8_t config_source = -1;
    bool is_sensitive = false;
    std::vector<DescribeConfigsSynonym> synonyms;
    int8_t config_type = 0;
    std::optional<std::string> documentation;
  };
  struct DescribeConfigsResult {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    int8_t resource_type = 0;
    std::string resource_name;
    std::vector<DescribeConfigsResourceResult> configs;
  };

  int32_t throttle_time_ms = 0;
  std::vector<DescribeConfigsResult> results;
};

struct AlterConfigsRequest {
  static constexpr ApiKey kKey = ApiKey::kAlterConfigs;

  struct AlterableConfig {
    std::string name;
    std::optional<std::string> value;
  };
  struct AlterConfigsResource {
    int8_t resource_type = 0;
    std::string resource_name;
    std::vector<AlterableConfig> configs;
  };

  std::vector<AlterConfigsResource> resources;
  bool validate_only = false;
};

struct AlterConfigsResponse {
  static constexpr ApiKey kKey = ApiKey::kAlterConfigs;

  struct AlterConfigsResourceResponse {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    int8_t resource_type = 0;
    std::string resource_name;
  };

  int32_t throttle_time_ms = 0;
  std::vector<AlterConfigsResourceResponse> responses;
};

struct IncrementalAlterConfigsRequest {
  static constexpr ApiKey kKey = ApiKey::kIncrementalAlterConfigs;

  struct AlterableConfig {
    std::string name;
    int8_t config_operation = 0;
    std::optional<std::string> value;
  };
  struct AlterConfigsResource {
    int8_t resource_type = 0;
    std::string resource_name;
    std::vector<AlterableConfig> configs;
  };

  std::vector<AlterConfigsResource> resources;
  bool validate_only = false;
};

struct IncrementalAlterConfigsResponse {
  static constexpr ApiKey kKey = ApiKey::kIncrementalAlterConfigs;

  struct AlterConfigsResourceResponse {
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    int8_t resource_type = 0;
    std::string resource_name;
  };

  int32_t throttle_time_ms = 0;
  std::vector<AlterConfigsResourceResponse> responses;
};

struct ListConfigResourcesRequest {
  static constexpr ApiKey kKey = ApiKey::kListConfigResources;

  std::vector<int8_t> resource_types;
};

struct ListConfigResourcesResponse {
  static constexpr ApiKey kKey = ApiKey::kListConfigResources;

  struct ConfigResource {
    std::string resource_name;
    int8_t resource_type = 16;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<ConfigResource> config_resources;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_CONFIGS_H_
