// The admin calls about topics and their partitions.
#include "wire/messages/topics.h"

#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "cluster/client/admin/calls.h"
#include "cluster/client/admin/sorting.h"
#include "cluster/client/errors.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_types.h"
#include "cluster/requests/methods.h"
#include "quorate/limits.h"
#include "wire/messages/partition_admin.h"

namespace quorate::client {
namespace {

std::vector<int32_t> ToNumbers(const std::vector<NodeId>& ids) {
  std::vector<int32_t> numbers;
  for (const NodeId id : ids) numbers.push_back(id.value());
  return numbers;
}

template <typename Response>
Results<TopicResult> FromRpc(const absl::StatusOr<Response>& response) {
  if (!response.ok()) return response.status();
  return requests::ToResults(*response);
}

// Puts the results in the order of `names`. Kafka returns its results in any order, and returns only one result for a
// repeated name.
Results<TopicResult> InOrderOf(const std::vector<std::string>& names, const std::map<std::string, TopicResult>& found) {
  std::vector<TopicResult> results;
  for (const std::string& name : names) {
    const auto result = found.find(name);
    if (result == found.end()) return MismatchedResponse();
    // Apache Kafka reports NOT_CONTROLLER per topic, although the error concerns the whole request. Fail the whole
    // attempt, so that the client retries on the new controller.
    if (KafkaErrorOf(result->second.status) == wire::kNotController) return result->second.status;
    results.push_back(result->second);
  }
  return results;
}

absl::Status EndlessList() { return MalformedResponse("the paged list of topics doesn't advance"); }

// Returns true if the cluster runs quorate, and false if it runs Apache Kafka.
absl::StatusOr<bool> IsQuorate(ClusterClient& cluster, const Deadline& deadline) {
  return cluster.Run<bool>(Route::AnyNode().OrRpc(), Effect::kNone, deadline,
                           [](const Server& server) { return server.is_quorate; });
}

// Fetches one page of a paginated result. Callers pass a new deadline for each page, because listing millions of topics
// can take longer than one timeout.
absl::StatusOr<std::string> FetchPage(ClusterClient& cluster, const char* method, const std::string& request,
                                      const Deadline& deadline) {
  return cluster.Run<std::string>(Route::AnyNode().OrRpc(), Effect::kNone, deadline, [&](const Server& server) {
    return cluster.connections().CallMethod(server, method, request);
  });
}

template <typename Topic>
void AddPartitions(const Topic& from, TopicDescription* topic) {
  topic->name = from.name.value_or("");
  topic->topic_id = from.topic_id;
  topic->status = StatusOf(from);
  for (const auto& partition : from.partitions) {
    PartitionDescription& to = topic->partitions.emplace_back();
    to.partition = partition.partition_index;
    to.leader = partition.leader_id < 0 ? kNoNode : NodeId(partition.leader_id);
    to.leader_epoch = partition.leader_epoch;
    to.replicas = ToNodeIds(partition.replica_nodes);
    to.isr = ToNodeIds(partition.isr_nodes);
    if constexpr (requires { partition.eligible_leader_replicas; }) {
      if (partition.eligible_leader_replicas.has_value()) to.elr = ToNodeIds(*partition.eligible_leader_replicas);
    }
  }
}

using TopicsByName = std::map<std::string, TopicDescription>;

absl::StatusOr<TopicsByName> DescribeKafkaPartitions(ClusterClient& cluster, const Server& server,
                                                     const std::optional<std::vector<std::string>>& names) {
  TopicsByName topics;
  wire::DescribeTopicPartitionsRequest request;
  for (const std::string& name : names.value_or(std::vector<std::string>())) {
    if (!name.empty()) {
      request.topics.push_back({name});
    } else {  // an empty name makes Kafka fail the whole request
      topics[name].status = MakeKafkaError(wire::kUnknownTopicOrPartition, "there is no topic ''");
    }
  }
  if (names.has_value() && request.topics.empty()) return topics;  // an empty request would ask for all topics
  while (true) {
    const auto page = cluster.connections().Exchange<wire::DescribeTopicPartitionsResponse>(server, request);
    if (ReasonOf(page.status()) == Reason::kUnsupportedVersion) break;
    if (!page.ok()) return page.status();
    for (const auto& topic : page->topics) AddPartitions(topic, &topics[topic.name.value_or("")]);
    if (!page->next_cursor.has_value()) return topics;
    request.cursor = {page->next_cursor->topic_name, page->next_cursor->partition_index};
  }
  // Kafka before 3.8 lacks DescribeTopicPartitions, so fall back to Metadata.
  const absl::StatusOr<wire::MetadataResponse> metadata = cluster.FetchMetadata(server, names);
  if (!metadata.ok()) return metadata.status();
  for (const auto& topic : metadata->topics) AddPartitions(topic, &topics[topic.name.value_or("")]);
  return topics;
}

Results<TopicDescription> DescribeKafkaTopics(ClusterClient& cluster, const Deadline& deadline,
                                              const std::optional<std::vector<std::string>>& names) {
  if (names.has_value() && names->empty()) return std::vector<TopicDescription>();
  absl::StatusOr<TopicsByName> found =
      cluster.Run<TopicsByName>(Route::AnyBroker(), Effect::kNone, deadline,
                                [&](const Server& server) { return DescribeKafkaPartitions(cluster, server, names); });
  if (!found.ok()) return found.status();
  std::vector<ConfigResource> resources;
  for (auto& [name, topic] : *found) {
    StableSort(&topic.partitions, [](const auto& a, const auto& b) { return a.partition < b.partition; });
    if (topic.partitions.empty()) continue;
    topic.replication_factor = static_cast<int16_t>(topic.partitions.front().replicas.size());
    resources.push_back({ConfigResource::Type::kTopic, name});
  }
  const Results<ResourceDescription> configs = DescribeConfigs(cluster, resources);
  if (!configs.ok()) return configs.status();
  for (const ResourceDescription& resource : *configs) {
    for (const ConfigDescription& config : resource.configs) {
      if (config.source == ConfigSource::kDefault) continue;
      (*found)[resource.resource.name].configs.emplace(config.key, config.value.value_or("null"));
    }
  }
  std::vector<TopicDescription> topics;
  if (names.has_value()) {
    for (const std::string& name : *names) {
      if (auto topic = found->extract(name)) topics.push_back(std::move(topic.mapped()));
    }
  } else {
    for (auto& [name, topic] : *found) topics.push_back(std::move(topic));
  }
  return topics;
}

Results<TopicDescription> DescribeQuorateTopics(ClusterClient& cluster, Deadline deadline,
                                                const std::optional<std::vector<std::string>>& names) {
  requests::DescribeTopicsCall call;
  call.names = names;
  call.with_elr = true;
  for (std::vector<TopicDescription> all;; deadline = cluster.NewDeadline()) {
    absl::StatusOr<requests::TopicsPage> page =
        Decoded(FetchPage(cluster, requests::kDescribeTopics, requests::EncodeDescribeTopics(call), deadline),
                &requests::DecodeTopics);
    if (!page.ok()) return page.status();
    std::move(page->topics.begin(), page->topics.end(), std::back_inserter(all));
    if (page->continue_after.empty()) return all;
    if (page->topics.empty() || page->continue_after == call.after) return EndlessList();
    call.after = page->continue_after;
  }
}

}  // namespace

// ---- Changes -------------------------------------------------------------------------------------------

Results<TopicResult> CreateTopics(ClusterClient& cluster, const std::vector<NewTopic>& topics, bool validate_only) {
  wire::CreateTopicsRequest request;
  request.validate_only = validate_only;
  std::vector<std::string> names;
  for (const NewTopic& topic : topics) {
    names.push_back(topic.name);
    request.topics.push_back({topic.name, topic.partitions, topic.replication_factor, {}, {}});
    wire::CreateTopicsRequest::CreatableTopic& to = request.topics.back();
    for (const std::vector<NodeId>& brokers : topic.assignments) {
      to.assignments.push_back({static_cast<int32_t>(to.assignments.size()), ToNumbers(brokers)});
    }
    for (const auto& [key, value] : topic.configs) to.configs.push_back({key, value});
  }
  const auto attempt = [&](const Server& server) -> Results<TopicResult> {
    if (server.needs_rpc()) {
      const std::string bytes = requests::EncodeCreateTopics(requests::ToRequest(topics, validate_only));
      return FromRpc(
          Decoded(cluster.connections().CallMethod(server, requests::kCreateTopics, bytes), &requests::DecodeCreated));
    }
    const auto response = cluster.connections().Exchange<wire::CreateTopicsResponse>(server, request, {.oldest = 5});
    if (!response.ok()) return response.status();
    std::map<std::string, TopicResult> found;
    for (const wire::CreateTopicsResponse::CreatableTopicResult& topic : response->topics) {
      found[topic.name] = topic.error_code == wire::kNone ? TopicResult{topic.name, absl::OkStatus(), topic.topic_id,
                                                                        topic.num_partitions, topic.replication_factor}
                                                          : TopicResult{topic.name, StatusOf(topic), Uuid(), 0, 0};
    }
    return InOrderOf(names, found);
  };
  return RunChange<TopicResult>(cluster, Route::Controller().OrRpc(), EffectOfChange(validate_only), attempt);
}

Results<TopicResult> DeleteTopics(ClusterClient& cluster, const std::vector<std::string>& names) {
  wire::DeleteTopicsRequest request;
  request.topic_names = names;  // versions up to 5 send `topic_names`, and later versions send `topics`
  for (const std::string& name : names) request.topics.push_back({name, Uuid()});
  const auto attempt = [&](const Server& server) -> Results<TopicResult> {
    if (server.needs_rpc()) {
      const std::string bytes = requests::EncodeDeleteTopics(requests::ToRequest(names));
      return FromRpc(
          Decoded(cluster.connections().CallMethod(server, requests::kDeleteTopics, bytes), &requests::DecodeDeleted));
    }
    const auto response = cluster.connections().Exchange<wire::DeleteTopicsResponse>(server, request, {.oldest = 4});
    if (!response.ok()) return response.status();
    std::map<std::string, TopicResult> found;
    for (const wire::DeleteTopicsResponse::DeletableTopicResult& topic : response->responses) {
      const std::string name = topic.name.value_or("");
      found[name] = {name, StatusOf(topic), topic.topic_id, 0, 0};
    }
    return InOrderOf(names, found);
  };
  return RunChange<TopicResult>(cluster, Route::Controller().OrRpc(), Effect::kOnce, attempt);
}

Results<TopicResult> CreatePartitions(ClusterClient& cluster, const std::vector<NewPartitions>& topics,
                                      bool validate_only) {
  wire::CreatePartitionsRequest request;
  request.validate_only = validate_only;
  std::vector<std::string> names;
  for (const NewPartitions& topic : topics) {
    names.push_back(topic.topic);
    request.topics.push_back({topic.topic, topic.count, std::nullopt});
    if (!topic.assignments.has_value()) continue;
    auto& assignments = request.topics.back().assignments.emplace();
    for (const std::vector<NodeId>& brokers : *topic.assignments) assignments.push_back({ToNumbers(brokers)});
  }
  const auto attempt = [&](const Server& server) -> Results<TopicResult> {
    if (server.needs_rpc()) {
      const std::string bytes = requests::EncodeCreatePartitions(requests::ToRequest(topics, validate_only));
      return FromRpc(Decoded(cluster.connections().CallMethod(server, requests::kCreatePartitions, bytes),
                             &requests::DecodePartitionsCreated));
    }
    const auto response =
        cluster.connections().Exchange<wire::CreatePartitionsResponse>(server, request, {.oldest = 2});
    if (!response.ok()) return response.status();
    std::map<std::string, TopicResult> found;
    for (const auto& topic : response->results) found[topic.name] = {topic.name, StatusOf(topic), Uuid(), 0, 0};
    return InOrderOf(names, found);
  };
  return RunChange<TopicResult>(cluster, Route::Controller().OrRpc(), EffectOfChange(validate_only), attempt);
}

Results<ElectionResult> ElectLeaders(ClusterClient& cluster, Election election,
                                     const std::optional<std::vector<PartitionName>>& partitions) {
  controller::ElectLeadersRequest rpc_request;
  wire::ElectLeadersRequest request;
  rpc_request.unclean = election == Election::kUnclean;
  request.election_type = rpc_request.unclean ? 1 : 0;
  std::map<PartitionName, size_t> order;
  if (partitions.has_value()) {
    rpc_request.partitions.emplace();
    std::vector<TopicPartition> all;
    for (const PartitionName& partition : *partitions) {
      rpc_request.partitions->push_back({partition.topic, partition.partition});
      all.push_back({partition.topic, partition.partition});
      order.emplace(partition, order.size());
    }
    request.topic_partitions.emplace();
    for (auto& [topic, indexes] : ByTopic(all)) request.topic_partitions->push_back({topic, std::move(indexes)});
  }
  const auto attempt = [&](const Server& server) -> Results<ElectionResult> {
    std::vector<ElectionResult> results;
    if (server.needs_rpc()) {
      const std::string bytes = requests::EncodeElectLeaders(rpc_request);
      const auto response =
          Decoded(cluster.connections().CallMethod(server, requests::kElectLeaders, bytes), &requests::DecodeElected);
      if (!response.ok()) return response.status();
      for (const auto& result : response->partitions)
        results.push_back({{result.topic, result.partition}, result.status});
      return results;
    }
    const auto response = cluster.connections().Exchange<wire::ElectLeadersResponse>(server, request, {.oldest = 2});
    if (!response.ok()) return response.status();
    for (const auto& topic : response->replica_election_results) {
      for (const auto& result : topic.partition_result) {
        results.push_back({{topic.topic, result.partition_id}, StatusOf(result)});
      }
    }
    if (partitions.has_value()) {
      StableSort(&results, [&](const auto& a, const auto& b) { return order[a.partition] < order[b.partition]; });
    }
    return results;
  };
  // The request is idempotent, because electing the current leader again changes nothing.
  return RunChange<ElectionResult>(cluster, Route::Controller().OrRpc(), Effect::kIdempotent, attempt);
}

// ---- Reads ---------------------------------------------------------------------------------------------

absl::StatusOr<TopicList> ListTopics(ClusterClient& cluster) {
  Deadline deadline = cluster.NewDeadline();
  const absl::StatusOr<bool> is_quorate = IsQuorate(cluster, deadline);
  if (!is_quorate.ok()) return is_quorate.status();
  TopicList all;
  if (!*is_quorate) {
    const auto metadata = cluster.Run<wire::MetadataResponse>(
        Route::AnyBroker(), Effect::kNone, deadline,
        [&](const Server& server) { return cluster.FetchMetadata(server, std::nullopt); });
    if (!metadata.ok()) return metadata.status();
    for (const wire::MetadataResponse::Topic& topic : metadata->topics) all.names.push_back(topic.name.value_or(""));
    StableSort(&all.names);
    return all;
  }
  for (requests::ListTopicsCall call{.in_pages = true};; deadline = cluster.NewDeadline()) {
    absl::StatusOr<requests::TopicNamesPage> page =
        Decoded(FetchPage(cluster, requests::kListTopics, requests::EncodeListTopics(call), deadline),
                &requests::DecodeTopicNames);
    if (!page.ok()) return page.status();
    std::move(page->names.begin(), page->names.end(), std::back_inserter(all.names));
    all.stale |= page->stale;
    if (page->continue_after.empty()) return all;
    if (page->names.empty() || page->continue_after == call.after) return EndlessList();
    call.after = page->continue_after;
  }
}

Results<TopicDescription> DescribeTopics(ClusterClient& cluster, const std::optional<std::vector<std::string>>& names) {
  const Deadline deadline = cluster.NewDeadline();
  const absl::StatusOr<bool> is_quorate = IsQuorate(cluster, deadline);
  if (!is_quorate.ok()) return is_quorate.status();
  if (!*is_quorate) return DescribeKafkaTopics(cluster, deadline, names);
  if (!names.has_value() || names->size() <= limits::kRecordsPerOperationMax) {
    return DescribeQuorateTopics(cluster, deadline, names);
  }
  // Split the names over several requests, because the server limits their number. Skip repeated names, so that each
  // topic is described only once.
  std::vector<std::vector<std::string>> batches(1);
  std::set<absl::string_view> seen;
  for (const std::string& name : *names) {
    if (!seen.insert(name).second) continue;
    if (batches.back().size() == limits::kRecordsPerOperationMax) batches.emplace_back();
    batches.back().push_back(name);
  }
  std::vector<TopicDescription> all;
  for (const std::vector<std::string>& batch : batches) {
    Results<TopicDescription> some = DescribeQuorateTopics(cluster, cluster.NewDeadline(), batch);
    if (!some.ok()) return some.status();
    std::move(some->begin(), some->end(), std::back_inserter(all));
  }
  return all;
}

}  // namespace quorate::client
