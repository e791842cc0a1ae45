// File: kafka/handlers/effective_configs.h
//
// The effective configuration of one topic or broker, for responses that show it (requests/describe_configs.h has the
// rules).
//
// Any thread.
#ifndef QUORATE_KAFKA_HANDLERS_EFFECTIVE_CONFIGS_H_
#define QUORATE_KAFKA_HANDLERS_EFFECTIVE_CONFIGS_H_

#include <utility>

#include "kafka/handlers/backend.h"
#include "requests/describe_configs.h"

namespace quorate::kafka {

inline requests::DescribeConfigsResponse::Resource DescribeOne(const Backend& backend, const MetadataImage& image,
                                                               requests::DescribeConfigsRequest::Resource requested) {
  static const auto* const nothing = new config::Values;
  requests::DescribeConfigsRequest request;
  request.resources.push_back(std::move(requested));
  const config::Values& file = backend.properties == nullptr ? *nothing : *backend.properties;
  return std::move(requests::DescribeConfigs(request, image, backend.self, file).resources.front());
}

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_EFFECTIVE_CONFIGS_H_
