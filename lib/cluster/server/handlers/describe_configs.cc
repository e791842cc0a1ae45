// DescribeConfigs: returns the configuration of topics, brokers and groups. The code in
// cluster/requests/describe_configs.cc computes each value from the cluster metadata and this node's static
// configuration.

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/requests/controller_problems_key.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/broker_loggers.h"
#include "cluster/server/handlers/config_resources.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"
#include "wire/errors.h"
#include "wire/messages/configs.h"

namespace quorate::kafka {
namespace {

using wire::DescribeConfigsRequest;
using wire::DescribeConfigsResponse;
using RequestedResource = DescribeConfigsRequest::DescribeConfigsResource;

DescribeConfigsResponse::DescribeConfigsResourceResult Show(const requests::ConfigState& config,
                                                            const DescribeConfigsRequest& request) {
  DescribeConfigsResponse::DescribeConfigsResourceResult shown;
  shown.name = config.key;
  shown.value = config.value;
  shown.read_only = config.read_only;
  shown.config_source = static_cast<int8_t>(config.source);
  shown.is_sensitive = config.sensitive;
  shown.config_type = static_cast<int8_t>(config.type);
  if (request.include_documentation) shown.documentation = config.documentation;
  for (const config::Setting& setting : config.synonyms) {
    DescribeConfigsResponse::DescribeConfigsSynonym& synonym = shown.synonyms.emplace_back();
    synonym.name = setting.name;
    if (!config.sensitive) synonym.value = setting.value;
    synonym.source = static_cast<int8_t>(setting.source);
  }
  return shown;
}

DescribeConfigsResponse::DescribeConfigsResult Describe(const Backend& backend, ConfigDescriber& describer,
                                                        const DescribeConfigsRequest& request,
                                                        const RequestedResource& requested) {
  DescribeConfigsResponse::DescribeConfigsResult result;
  result.resource_type = requested.resource_type;
  result.resource_name = requested.resource_name;
  absl::Status status;
  if (requested.resource_type == kBrokerLoggerResource) {
    status = DescribeLoggers(backend, requested, &result);
  } else if (!IsStoredResource(requested.resource_type)) {
    status = UnknownResourceType(requested.resource_type);
  } else {
    const metadata::ConfigResource resource{static_cast<metadata::ConfigResourceType>(requested.resource_type),
                                            requested.resource_name};
    const std::vector<std::string> keys = requested.configuration_keys.value_or(std::vector<std::string>());
    requests::DescribeConfigsResponse::Resource found = describer.Describe({resource, keys});
    if (backend.own_configs.describe != nullptr) requests::AddOwnConfigs(backend.own_configs.describe, keys, &found);
    status = found.status;
    result.configs.reserve(found.configs.size());
    for (const requests::ConfigState& config : found.configs) result.configs.push_back(Show(config, request));
  }
  result.error_code = ErrorCodeOf(status);
  result.error_message = ErrorMessageOf(status).value_or("");  // never null, as in Kafka
  return result;
}

DescribeConfigsResponse MakeResponse(const Backend& backend, const MetadataImage& image,
                                     const DescribeConfigsRequest& request) {
  DescribeConfigsResponse response;
  response.results.reserve(request.resources.size());
  ConfigDescriber describer(backend, image, request.include_synonyms, request.include_documentation);
  for (const RequestedResource& requested : request.resources)
    response.results.push_back(Describe(backend, describer, request, requested));
  return response;
}

bool AsksForControllerProblems(const DescribeConfigsRequest& request) {
  if (request.resources.size() != 1) return false;
  const RequestedResource& only = request.resources.front();
  return only.resource_type == static_cast<int8_t>(metadata::ConfigResourceType::kBroker) &&
         only.resource_name.empty() &&
         only.configuration_keys == std::vector<std::string>{requests::kControllerProblemsKey};
}

void RelayControllerProblems(const Backend& backend, Reply<DescribeConfigsResponse> reply) {
  backend.own_configs.ask_controllers([reply = std::move(reply)](std::string text) mutable {
    DescribeConfigsResponse response;
    auto& result = response.results.emplace_back();
    result.resource_type = static_cast<int8_t>(metadata::ConfigResourceType::kBroker);
    requests::ConfigState config;
    config.key = requests::kControllerProblemsKey;
    config.value = std::move(text);
    config.read_only = true;
    result.configs.push_back(Show(config, {}));
    std::move(reply)(std::move(response));
  });
}

void Authorize(Ruling<wire::DescribeConfigsRequest>& r) {
  r.Each(&wire::DescribeConfigsRequest::resources, &wire::DescribeConfigsResponse::results,
         [&](const auto& item) { return r.Judge(kDescribeConfigs, ResourceOfConfig(item)); });
}

void DropRepeatedItems(wire::DescribeConfigsRequest* request) {
  DropRepeatsOfLongList(&request->resources, [](const auto& resource) {
    return std::tuple(resource.resource_type, resource.resource_name, resource.configuration_keys);
  });
}

}  // namespace

void ServeDescribeConfigs(const Backend& backend, ApiTable* table) {
  table->Serve<DescribeConfigsRequest>(
      {.needs = Authorize, .listeners = kAllListeners, .drop_repeats = DropRepeatedItems},
      [backend](const Call& call, DescribeConfigsRequest request, Reply<DescribeConfigsResponse> reply) {
        if (backend.own_configs.ask_controllers != nullptr && AsksForControllerProblems(request))
          return RelayControllerProblems(backend, std::move(reply));
        // Log levels are wanted most when the quorum is in trouble, and they don't depend on it.
        const auto is_logger = [](const auto& resource) { return resource.resource_type == kBrokerLoggerResource; };
        if (std::ranges::all_of(request.resources, is_logger))
          return std::move(reply)(MakeResponse(backend, *backend.requests->Image(), request));
        // The client may have just changed a config through another broker. Fetch the latest metadata first, so that
        // the response includes that change.
        backend.requests->FreshImage(call.context, [backend, request = std::move(request), reply = std::move(reply)](
                                                       const absl::StatusOr<requests::FreshImage>& fresh) mutable {
          const MetadataImagePtr image = fresh.ok() ? fresh->image : backend.requests->Image();
          std::move(reply)(MakeResponse(backend, *image, request));
        });
      });
}

}  // namespace quorate::kafka
