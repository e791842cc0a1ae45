// FindCoordinator: returns the broker that coordinates a group or a transactional id. The first request for a group
// creates the topic __consumer_offsets. The first request for a transactional id creates __transaction_state.
#include "wire/messages/find_coordinator.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/server/handlers/auto_create.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/listener_view.h"
#include "cluster/server/ruling.h"
#include "config/option_fields.h"
#include "metadata/hosting.h"
#include "wire/coordinator_key.h"
#include "wire/errors.h"

namespace quorate::kafka {
namespace {

using wire::FindCoordinatorRequest;
using wire::FindCoordinatorResponse;
using Coordinator = FindCoordinatorResponse::Coordinator;

enum KeyType : int8_t { kGroup = 0, kTransaction = 1, kShare = 2 };

constexpr int16_t kVersionWithSeveralKeys = 4;

// Returns the name of the topic that holds the coordinator's state. The name is empty for a share coordinator, because
// only brokers need one, and they find it in their own metadata.
absl::string_view InternalTopicOf(int8_t type) {
  if (type == kGroup) return wire::kGroupsTopic;
  return type == kTransaction ? wire::kTransactionsTopic : "";
}

Coordinator Refuse(const std::string& key, wire::ErrorCode error, absl::string_view message) {
  return {key, -1, "", -1, error, std::string(message)};
}

Coordinator Find(const MetadataImage& image, const ListenerView& view, const std::string& key, int8_t type) {
  if (type != kGroup && type != kTransaction && type != kShare) {
    return Refuse(key, wire::kInvalidRequest, absl::StrCat("There is no coordinator of type ", type, "."));
  }
  const std::optional<TopicInfo> topic = image.FindTopic(InternalTopicOf(type));
  if (topic.has_value()) {
    const int32_t index = wire::CoordinatorPartition(key, topic->partition_count);
    const std::optional<PartitionInfo> partition = image.FindPartition(topic->id, index);
    const ListenerView::Broker* const leader = partition.has_value() ? view.Find(partition->leader) : nullptr;
    if (leader != nullptr) {
      return {key, leader->info->id.value(), leader->address->host, leader->address->port, wire::kNone, ""};
    }
  }
  return Refuse(key, wire::kCoordinatorNotAvailable, "The coordinator is not available.");
}

bool Names(const FindCoordinatorResponse& response, NodeId broker) {
  const auto names = [broker](const auto& found) {
    return found.error_code == wire::kNone && found.node_id == broker.value() && !found.host.empty();
  };
  return names(response) || std::ranges::any_of(response.coordinators, names);
}

FindCoordinatorResponse MakeResponse(const MetadataImage& image, const Call& call,
                                     const FindCoordinatorRequest& request) {
  const ListenerView view(image, call);
  FindCoordinatorResponse response;
  if (call.version() >= kVersionWithSeveralKeys) {
    for (const std::string& key : request.coordinator_keys) {
      response.coordinators.push_back(Find(image, view, key, request.key_type));
    }
    return response;
  }
  Coordinator found = Find(image, view, request.key, request.key_type);
  response.error_code = found.error_code;
  response.error_message = found.error_code == wire::kNone ? "NONE" : found.error_message;  // as in Kafka
  response.node_id = found.node_id;
  response.host = std::move(found.host);
  response.port = found.port;
  return response;
}

// `prefix` is the common prefix of the broker configs for this topic, such as "offsets.topic.".
controller::CreateTopicsRequest InternalTopic(absl::string_view name, absl::string_view prefix,
                                              absl::string_view compression, const config::Values& properties,
                                              const MetadataImage& image) {
  const auto number = [&](absl::string_view key) {
    return config::BrokerNumber(properties, absl::StrCat(prefix, key));
  };
  controller::CreateTopicsRequest::Topic topic;
  topic.name = std::string(name);
  topic.partitions = static_cast<int32_t>(number("num.partitions"));
  topic.replication_factor = static_cast<int32_t>(number("replication.factor"));
  // The default replication factor is three. Lower the default if the cluster has fewer brokers, because a small
  // cluster could otherwise never create the topic. An explicitly configured factor is never lowered.
  if (!properties.contains(absl::StrCat(prefix, "replication.factor"))) {
    topic.replication_factor =
        std::min(topic.replication_factor, static_cast<int32_t>(metadata::CountHosts(image, TopicKind::kRecords)));
  }
  // The topic config segment.bytes has a minimum. If the broker's configuration asks for a smaller segment size, use
  // that minimum, because creating the topic would otherwise fail.
  const int64_t segment_bytes =
      std::max(number("segment.bytes"), config::FindKey(config::Resource::kTopic, "segment.bytes")->min);
  topic.configs = {{"cleanup.policy", "compact"},
                   {"compression.type", std::string(compression)},
                   {"segment.bytes", absl::StrCat(segment_bytes)}};
  controller::CreateTopicsRequest request;
  request.topics.push_back(std::move(topic));
  return request;
}

// The same for a topic that sets its own min.insync.replicas, and allows no unclean election.
controller::CreateTopicsRequest GuardedInternalTopic(absl::string_view name, absl::string_view prefix,
                                                     const config::Values& properties, const MetadataImage& image) {
  controller::CreateTopicsRequest request = InternalTopic(name, prefix, "uncompressed", properties, image);
  const int64_t min_isr = config::BrokerNumber(properties, absl::StrCat(prefix, "min.isr"));
  auto& configs = request.topics.front().configs;
  configs.insert(configs.end(), {"min.insync.replicas", absl::StrCat(min_isr)});
  configs.insert(configs.end(), {"unclean.leader.election.enable", "false"});
  return request;
}

void Authorize(Ruling<wire::FindCoordinatorRequest>& r) {
  const auto judge = [&](const std::string& key) {
    if (r.request.key_type == 0) return r.Judge(kDescribe, Resource::Group(key));
    if (r.request.key_type == 1) return r.Judge(kDescribe, Resource::TransactionalId(key));
    return r.Judge(kClusterAction, Resource::Cluster());
  };
  if (r.call.version() >= kVersionWithSeveralKeys) {
    r.Each(&wire::FindCoordinatorRequest::coordinator_keys, &wire::FindCoordinatorResponse::coordinators, judge);
  } else if (const wire::ErrorCode error = judge(r.request.key); error != wire::kNone) {
    r.Respond(r.Refusal(r.request, error));
  }
}

}  // namespace

const config::Values& PropertiesOf(const Backend& backend) {
  static const auto* const kNothingSet = new config::Values;
  return backend.properties != nullptr ? *backend.properties : *kNothingSet;
}

controller::CreateTopicsRequest GroupsTopic(const config::Values& properties, const MetadataImage& image) {
  return InternalTopic(wire::kGroupsTopic, "offsets.topic.", "producer", properties, image);
}

controller::CreateTopicsRequest TransactionsTopic(const config::Values& properties, const MetadataImage& image) {
  return GuardedInternalTopic(wire::kTransactionsTopic, "transaction.state.log.", properties, image);
}

controller::CreateTopicsRequest ShareStateTopic(const config::Values& properties, const MetadataImage& image) {
  return GuardedInternalTopic(wire::kShareStateTopic, "share.coordinator.state.topic.", properties, image);
}

void ServeFindCoordinator(const Backend& backend, ApiTable* table) {
  table->Serve<FindCoordinatorRequest>({.needs = Authorize}, [backend](const Call& call, FindCoordinatorRequest request,
                                                                       Reply<FindCoordinatorResponse> reply) {
    const MetadataImagePtr image = backend.requests->Image();
    const bool has_keys = call.version() < kVersionWithSeveralKeys || !request.coordinator_keys.empty();
    const absl::string_view topic = InternalTopicOf(request.key_type);
    if (topic.empty() || !has_keys || image->FindTopic(topic).has_value()) {
      FindCoordinatorResponse response = MakeResponse(*image, call, request);
      if (backend.redirects_clients() && Names(response, backend.self)) return std::move(reply).Close(kRedirected);
      return std::move(reply)(std::move(response));
    }
    auto create = [backend, image, &call, request = std::move(request),
                   reply = std::move(reply)](const Backend* creator) mutable {
      if (creator == nullptr) return std::move(reply)(MakeResponse(*image, call, request));
      const auto make_topic = request.key_type == kGroup ? GroupsTopic : TransactionsTopic;
      CreateTopicsAndThen(backend, call, make_topic(PropertiesOf(*creator), *image),
                          [&call, request = std::move(request), reply = std::move(reply)](
                              const MetadataImage& now, const RefusedTopics& /*refused*/) mutable {
                            std::move(reply)(MakeResponse(now, call, request));
                          });
    };
    WithCreationSettings(backend, std::string(topic), std::move(create));
  });
}

}  // namespace quorate::kafka
