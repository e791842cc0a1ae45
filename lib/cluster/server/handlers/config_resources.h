// File: cluster/server/handlers/config_resources.h
//
// Kafka's codes for the types of configuration resources. Log levels are in broker_loggers.h.
//
// Any thread may call the functions. A ConfigDescriber is not thread-safe.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_CONFIG_RESOURCES_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_CONFIG_RESOURCES_H_

#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/memory_budget.h"
#include "base/request_bounds.h"
#include "cluster/requests/describe_configs.h"
#include "cluster/server/handlers/backend.h"
#include "quorate/status.h"
#include "security/authorizer.h"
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

// Whether the cluster's metadata hold the configuration of this type's resources.
inline bool IsStoredResource(int8_t type) {
  return type == kTopicResource || type == kBrokerResource || type == kGroupResource;
}

// Returns the error for a type of resource that has no configuration in quorate.
inline absl::Status UnknownResourceType(int8_t type) {
  return MakeKafkaError(wire::kInvalidRequest, absl::StrCat("Unknown resource type ", type));
}

// Returns the resource whose ACLs govern a request's item.
template <typename Item>
security::Resource ResourceOfConfig(const Item& item) {
  if (item.resource_type == kTopicResource) return security::Resource::Topic(item.resource_name);
  return item.resource_type == kGroupResource ? security::Resource::Group(item.resource_name)
                                              : security::Resource::Cluster();
}

// Describes the resources of one response, until it is full. See cluster/requests/describe_configs.h for the rules.
class ConfigDescriber {
 public:
  ConfigDescriber(const Backend& backend, const MetadataImage& image, bool with_synonyms, bool with_documentation)
      : backend_(backend), image_(image), request_{{}, with_synonyms, with_documentation} {}

  requests::DescribeConfigsResponse::Resource Describe(requests::DescribeConfigsRequest::Resource requested) {
    request_.resources.clear();
    request_.resources.push_back(std::move(requested));
    return std::move(
        requests::DescribeConfigs(request_, image_, backend_.self, PropertiesOf(backend_), &weight_).resources.front());
  }

 private:
  const Backend& backend_;
  const MetadataImage& image_;
  requests::DescribeConfigsRequest request_;
  MessageWeight weight_{MemoryBudget::OfProcess().one_message()};
};

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_CONFIG_RESOURCES_H_
