#include "cluster/requests/admin_types.h"

#include <cstdint>
#include <optional>
#include <utility>

namespace quorate::requests {
namespace {

metadata::ConfigResource ToInner(const ConfigResource& resource) {
  return {static_cast<metadata::ConfigResourceType>(resource.type), resource.name};
}
ConfigResource ToPublic(const metadata::ConfigResource& resource) {
  return {static_cast<ConfigResource::Type>(resource.type), resource.name};
}

ConfigDescription ToPublic(const ConfigState& config) {
  ConfigDescription to;
  to.key = config.key;
  to.value = config.value;
  to.source = static_cast<ConfigSource>(config.source);
  to.sensitive = config.sensitive;
  to.read_only = config.read_only;
  to.documentation = config.documentation;
  for (const config::Setting& setting : config.synonyms) {
    to.synonyms.push_back({setting.name, config.sensitive ? std::nullopt : std::optional(setting.value),
                           static_cast<ConfigSource>(setting.source)});
  }
  return to;
}

}  // namespace

// ---- To requests ---------------------------------------------------------------------------------------

controller::CreateTopicsRequest ToRequest(const std::vector<NewTopic>& topics, bool validate_only) {
  controller::CreateTopicsRequest request;
  request.validate_only = validate_only;
  for (const NewTopic& topic : topics) {
    controller::CreateTopicsRequest::Topic to;
    to.name = topic.name;
    to.partitions = topic.partitions;
    to.replication_factor = topic.replication_factor;
    for (const std::vector<NodeId>& brokers : topic.assignments) {
      to.assignments.push_back(
          {static_cast<int32_t>(to.assignments.size()), ReplicaList(brokers.begin(), brokers.end())});
    }
    for (const auto& [key, value] : topic.configs) to.configs.push_back({key, value});
    request.topics.push_back(std::move(to));
  }
  return request;
}

controller::DeleteTopicsRequest ToRequest(const std::vector<std::string>& names) {
  controller::DeleteTopicsRequest request;
  for (const std::string& name : names) request.topics.emplace_back().name = name;
  return request;
}

controller::CreatePartitionsRequest ToRequest(const std::vector<NewPartitions>& topics, bool validate_only) {
  controller::CreatePartitionsRequest request;
  request.validate_only = validate_only;
  for (const NewPartitions& topic : topics) {
    controller::CreatePartitionsRequest::Topic& to = request.topics.emplace_back();
    to.name = topic.topic;
    to.count = topic.count;
    if (topic.assignments.has_value()) to.assignments.emplace(topic.assignments->begin(), topic.assignments->end());
  }
  return request;
}

controller::AlterConfigsRequest ToRequest(const std::vector<ResourceChange>& changes, bool validate_only) {
  controller::AlterConfigsRequest request;
  request.validate_only = validate_only;
  for (const ResourceChange& resource : changes) {
    controller::AlterConfigsRequest::Resource& to = request.resources.emplace_back();
    to.resource = ToInner(resource.resource);
    for (const ConfigChange& change : resource.changes) {
      const bool deletes = change.operation == ConfigChange::Operation::kDelete;
      to.changes.push_back({change.key, deletes ? std::nullopt : std::optional(change.value),
                            static_cast<controller::ConfigOperation>(change.operation)});
    }
  }
  return request;
}

DescribeConfigsRequest ToRequest(const std::vector<ConfigResource>& resources) {
  DescribeConfigsRequest request;
  for (const ConfigResource& resource : resources) request.resources.push_back({ToInner(resource)});
  return request;
}

// ---- From responses ------------------------------------------------------------------------------------

std::vector<TopicResult> ToResults(const controller::CreateTopicsResponse& response) {
  std::vector<TopicResult> results;
  for (const controller::CreateTopicsResponse::Topic& topic : response.topics) {
    TopicResult& result = results.emplace_back();
    result.name = topic.name;
    result.status = topic.status;
    if (!topic.status.ok()) continue;
    result.topic_id = topic.id.value();
    result.partitions = topic.partitions;
    result.replication_factor = static_cast<int16_t>(topic.replication_factor);
  }
  return results;
}

std::vector<TopicResult> ToResults(const controller::DeleteTopicsResponse& response) {
  std::vector<TopicResult> results;
  for (const controller::DeleteTopicsResponse::Topic& topic : response.topics) {
    results.push_back({topic.name, topic.status, topic.id.value(), 0, 0});
  }
  return results;
}

std::vector<TopicResult> ToResults(const controller::CreatePartitionsResponse& response) {
  std::vector<TopicResult> results;
  for (const controller::CreatePartitionsResponse::Topic& topic : response.topics) {
    results.push_back({topic.name, topic.status, Uuid(), 0, 0});
  }
  return results;
}

std::vector<ResourceResult> ToResults(const controller::AlterConfigsResponse& response) {
  std::vector<ResourceResult> results;
  for (const controller::AlterConfigsResponse::Resource& resource : response.resources) {
    results.push_back({ToPublic(resource.resource), resource.status});
  }
  return results;
}

std::vector<ResourceDescription> ToResults(const DescribeConfigsResponse& response) {
  std::vector<ResourceDescription> results;
  for (const DescribeConfigsResponse::Resource& resource : response.resources) {
    ResourceDescription& to = results.emplace_back();
    to.resource = ToPublic(resource.resource);
    to.status = resource.status;
    to.stale = response.stale;
    for (const ConfigState& config : resource.configs) to.configs.push_back(ToPublic(config));
  }
  return results;
}

}  // namespace quorate::requests
