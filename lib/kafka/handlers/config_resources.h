// File: kafka/handlers/config_resources.h
//
// Kafka's codes for the types of configuration resources. In quorate only topics and brokers have a configuration.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_KAFKA_HANDLERS_CONFIG_RESOURCES_H_
#define QUORATE_KAFKA_HANDLERS_CONFIG_RESOURCES_H_

#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "kafka/handlers/backend.h"
#include "quorate/status.h"
#include "requests/describe_configs.h"
#include "wire/errors.h"

namespace quorate::kafka {

inline constexpr int8_t kTopicResource = 2;
inline constexpr int8_t kBrokerResource = 4;
inline constexpr int8_t kBrokerLoggerResource = 8;
inline constexpr int8_t kClientMetricsResource = 16;
inline constexpr int8_t kGroupResource = 32;

inline bool IsResourceType(int8_t type) {
  return type == kTopicResource || type == kBrokerResource || type == kBrokerLoggerResource ||
         type == kClientMetricsResource || type == kGroupResource;
}

// Returns the error for a resource that is neither a topic nor a broker.
inline absl::Status UnknownResourceType(int8_t type) {
  return MakeKafkaError(wire::kInvalidRequest, absl::StrCat("Unknown resource type ", type));
}

// Returns the effective configuration of one topic or broker. See requests/describe_configs.h for the rules.
inline requests::DescribeConfigsResponse::Resource DescribeOne(const Backend& backend, const MetadataImage& image,
                                                               requests::DescribeConfigsRequest::Resource requested) {
  static const auto* const nothing = new config::Values;
  requests::DescribeConfigsRequest request;
  request.resources.push_back(std::move(requested));
  const config::Values& file = backend.properties == nullptr ? *nothing : *backend.properties;
  return std::move(requests::DescribeConfigs(request, image, backend.self, file).resources.front());
}

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_CONFIG_RESOURCES_H_
