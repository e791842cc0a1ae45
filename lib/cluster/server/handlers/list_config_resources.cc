// ListConfigResources: lists the brokers, their loggers and the topics in this node's metadata, and the groups that
// have settings.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/config_resources.h"
#include "cluster/server/ruling.h"
#include "metadata/image_state.h"
#include "wire/errors.h"
#include "wire/messages/configs.h"

namespace quorate::kafka {
namespace {

constexpr int16_t kVersionWithTypes = 1;  // version 0 can list only metrics subscriptions, and quorate has none

wire::ListConfigResourcesResponse List(const MetadataImage& image, std::vector<int8_t> types, int16_t version) {
  wire::ListConfigResourcesResponse response;
  if (version < kVersionWithTypes) return response;
  if (!std::all_of(types.begin(), types.end(), &IsResourceType)) {
    response.error_code = wire::kUnsupportedVersion;  // a newer client may know more types
    return response;
  }
  const auto wanted = [&](int8_t type) {
    return types.empty() || std::find(types.begin(), types.end(), type) != types.end();
  };
  for (const int8_t type : {kBrokerResource, kBrokerLoggerResource}) {
    if (!wanted(type)) continue;
    image.ForEachBroker([&](const BrokerInfo& broker) {
      response.config_resources.push_back({absl::StrCat(broker.id.value()), type});
      return true;
    });
  }
  if (wanted(kTopicResource)) {
    image.ForEachTopic([&](const TopicInfo& topic) {
      response.config_resources.push_back({std::string(topic.name), kTopicResource});
      return true;
    });
  }
  if (wanted(kGroupResource)) {
    image.state().configs().ForEachGroupFrom("", [&](const std::string& group, const ConfigMap& /*values*/) {
      response.config_resources.push_back({group, kGroupResource});
      return true;
    });
  }
  return response;
}

}  // namespace

void ServeListConfigResources(const Backend& backend, ApiTable* table) {
  table->Serve<wire::ListConfigResourcesRequest>(
      {.needs = OnCluster<kDescribeConfigs>},
      [backend](const Call& call, const wire::ListConfigResourcesRequest& request,
                Reply<wire::ListConfigResourcesResponse> reply) {
        std::move(reply)(List(*backend.requests->Image(), request.resource_types, call.version()));
      });
}

}  // namespace quorate::kafka
