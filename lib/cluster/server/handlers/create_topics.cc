// CreateTopics. Each topic succeeds or fails on its own. The active controller does the work, in controller/topics.cc.
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/config_resources.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/ruling.h"
#include "wire/errors.h"
#include "wire/messages/topics.h"

namespace quorate::kafka {
namespace {

using wire::CreateTopicsRequest;
using wire::CreateTopicsResponse;
using Result = CreateTopicsResponse::CreatableTopicResult;

constexpr int16_t kVersionWithConfigs = 5;  // from this version on, the response lists the configs

controller::CreateTopicsRequest ToController(const CreateTopicsRequest& request) {
  controller::CreateTopicsRequest requested;
  requested.validate_only = request.validate_only;
  for (const CreateTopicsRequest::CreatableTopic& topic : request.topics) {
    controller::CreateTopicsRequest::Topic& to = requested.topics.emplace_back();
    to.name = topic.name;
    to.partitions = topic.num_partitions;
    to.replication_factor = topic.replication_factor;
    for (const CreateTopicsRequest::CreatableReplicaAssignment& assignment : topic.assignments) {
      controller::CreateTopicsRequest::Assignment& brokers = to.assignments.emplace_back();
      brokers.partition = assignment.partition_index;
      for (const int32_t id : assignment.broker_ids) brokers.brokers.push_back(NodeId(id));
    }
    for (const CreateTopicsRequest::CreatableTopicConfig& config : topic.configs) {
      to.configs.push_back({config.name, config.value});
    }
  }
  return requested;
}

// Adds the effective configuration of the new topic (KIP-525). `own` holds the configs that the request set.
void ShowConfigs(ConfigDescriber& describer, const ConfigMap& own, Result* result) {
  const auto described = describer.Describe(
      {{metadata::ConfigResourceType::kTopic, result->name}, {}, own, static_cast<size_t>(result->replication_factor)});
  result->topic_config_error_code = ErrorCodeOf(described.status);
  result->configs.emplace();
  for (const requests::ConfigState& config : described.configs) {
    result->configs->push_back(
        {config.key, config.value, config.read_only, static_cast<int8_t>(config.source), config.sensitive});
  }
}

Result Refused(const std::string& name, const absl::Status& status) {
  Result result;
  result.name = name;
  result.error_code = ErrorCodeOf(status);
  result.error_message = ErrorMessageOf(status);
  return result;
}

Result FromController(const controller::CreateTopicsResponse::Topic& topic) {
  if (!topic.status.ok()) return Refused(topic.name, topic.status);
  Result result;
  result.name = topic.name;
  result.topic_id = topic.id.value();
  result.num_partitions = topic.partitions;
  result.replication_factor = static_cast<int16_t>(topic.replication_factor);
  return result;
}

CreateTopicsResponse MakeResponse(const Backend& backend, int16_t version, const std::vector<ConfigMap>& configs,
                                  const controller::CreateTopicsResponse& reply) {
  const MetadataImagePtr image = backend.requests->Image();
  CreateTopicsResponse response;
  ConfigDescriber describer(backend, *image, /*with_synonyms=*/false, /*with_documentation=*/false);
  // If the request names a topic twice, the response lists it only once.
  absl::flat_hash_set<std::string> responded;
  for (size_t i = 0; i < reply.topics.size(); ++i) {
    if (!responded.insert(reply.topics[i].name).second) continue;
    Result& result = response.topics.emplace_back(FromController(reply.topics[i]));
    if (version < kVersionWithConfigs || result.error_code != wire::kNone || i >= configs.size()) continue;
    ShowConfigs(describer, configs[i], &result);
  }
  return response;
}

// lib/cluster/requests checks the permission to create the topic. This rule hides the new topic's configs from a client
// without DESCRIBE_CONFIGS.
void Authorize(Ruling<wire::CreateTopicsRequest>& r) {
  r.Amend([access = r.access](wire::CreateTopicsResponse& response) {
    for (wire::CreateTopicsResponse::CreatableTopicResult& topic : response.topics) {
      if (topic.error_code != wire::kNone || access.Allows(kDescribeConfigs, Resource::Topic(topic.name))) continue;
      topic.topic_config_error_code = wire::kTopicAuthorizationFailed;
      topic.num_partitions = topic.replication_factor = -1;
      topic.configs.emplace();
    }
  });
}

}  // namespace

void ServeCreateTopics(const Backend& backend, ApiTable* table) {
  table->Serve<CreateTopicsRequest>(
      {.needs = Authorize, .listeners = kAllListeners},
      [backend](const Call& call, const CreateTopicsRequest& request, Reply<CreateTopicsResponse> reply) {
        std::vector<std::string> names;
        std::vector<ConfigMap> configs;
        for (const CreateTopicsRequest::CreatableTopic& topic : request.topics) {
          names.push_back(topic.name);
          ConfigMap& own = configs.emplace_back();
          for (const auto& config : topic.configs) own.insert_or_assign(config.name, config.value.value_or(""));
        }
        backend.requests->Call(
            ToController(request), WithTimeout(backend, call, request.timeout_ms, /*quota_error_since=*/6),
            [backend, version = call.version(), names = std::move(names), configs = std::move(configs),
             reply = std::move(reply)](const absl::StatusOr<controller::CreateTopicsResponse>& result) mutable {
              if (result.ok()) {
                return std::move(reply)(MakeResponse(backend, version, configs, *result));
              }
              CreateTopicsResponse response;
              for (const std::string& name : names) {
                response.topics.push_back(Refused(name, result.status()));
              }
              std::move(reply)(std::move(response), result.status());
            });
      });
}

}  // namespace quorate::kafka
