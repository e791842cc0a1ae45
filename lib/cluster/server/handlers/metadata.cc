// Metadata: lists brokers, topics and partition leaders. Every client sends this request when it starts, and again
// whenever a leader moves. This node responds from its local copy of the metadata, and contacts the controller only to
// auto-create topics.
#include "wire/messages/metadata.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "cluster/server/handlers/auto_create.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/listener_view.h"
#include "cluster/server/ruling.h"
#include "config/auto_creation.h"
#include "config/option_fields.h"
#include "controller/topics.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/hosting.h"
#include "wire/errors.h"

namespace quorate::kafka {
namespace {

using wire::MetadataRequest;
using wire::MetadataResponse;

constexpr int16_t kVersionWithNullForAll = 1;
constexpr int16_t kVersionWithListenerErrors = 6;
// The first version in which a request may name a topic by its id. Versions 10 and 11 have the topic id field too, but
// Kafka's own brokers mishandled that field.
constexpr int16_t kVersionWithTopicIds = 12;

MetadataResponse::Topic ShowTopic(const MetadataImage& image, const ListenerView& view, const TopicInfo& topic,
                                  int16_t version) {
  MetadataResponse::Topic shown;
  shown.name = std::string(topic.name);
  shown.topic_id = topic.id.value();
  shown.is_internal = IsInternalTopic(topic.name) || image.KindOf(topic.id) != TopicKind::kRecords;
  shown.partitions.reserve(static_cast<size_t>(topic.partition_count));
  image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& info) {
    ListenerView::Partition partition = view.Show(info);
    if (partition.error_code == wire::kListenerNotFound && version < kVersionWithListenerErrors) {
      partition.error_code = wire::kLeaderNotAvailable;
    }
    MetadataResponse::Partition& to = shown.partitions.emplace_back();
    to.error_code = partition.error_code;
    to.partition_index = id.partition;
    to.leader_id = partition.leader_id;
    to.leader_epoch = info.leader_epoch;
    to.replica_nodes = std::move(partition.replicas);
    to.isr_nodes = std::move(partition.isr);
    to.offline_replicas = std::move(partition.offline);
    return true;
  });
  return shown;
}

// Describes a requested topic, or returns an entry that holds the topic's error (K-M2).
MetadataResponse::Topic ShowRequested(const MetadataImage& image, const ListenerView& view,
                                      const MetadataRequest::Topic& requested, const Call& call) {
  const int16_t version = call.version();
  const bool by_id = !requested.name.has_value();
  const std::optional<TopicInfo> topic =
      by_id ? image.FindTopic(TopicId(requested.topic_id)) : image.FindTopic(*requested.name);
  MetadataResponse::Topic missing;
  missing.name = requested.name;
  missing.topic_id = by_id ? requested.topic_id : Uuid();
  if (by_id && (requested.topic_id.is_zero() || version < kVersionWithTopicIds)) {
    missing.error_code = wire::kInvalidRequest;
  } else if (by_id ? topic.has_value() && !Allows(call.context.topic_filter, topic->name)
                   : !Allows(call.context.topic_filter, *requested.name)) {
    missing.error_code = wire::kTopicAuthorizationFailed;
  } else if (topic.has_value() && call.software != Software::kQuorate &&
             image.KindOf(topic->id) != TopicKind::kRecords) {
    missing.error_code = wire::kInvalidTopicException;  // producers and consumers fail at once, instead of retrying
  } else if (topic.has_value()) {
    return ShowTopic(image, view, *topic, version);
  } else if (by_id) {
    missing.error_code = wire::kUnknownTopicId;
  } else {
    missing.error_code = controller::CheckTopicName(*requested.name).ok() ? wire::kUnknownTopicOrPartition
                                                                          : wire::kInvalidTopicException;
  }
  return missing;
}

bool IsForAllTopics(const MetadataRequest& request, int16_t version) {
  return !request.topics.has_value() || (version < kVersionWithNullForAll && request.topics->empty());
}

// Java's admin client needs all nodes, and asks for them without naming a topic. Producers and consumers must keep to
// the brokers with Kafka topics, because only those have the operator's settings for creating topics.
bool KeepsToRecordHosts(const MetadataImage& image, const Call& call, const MetadataRequest& request) {
  return call.software == Software::kJava && request.topics.has_value() && !request.topics->empty() &&
         metadata::CountHosts(image, TopicKind::kRecords) > 0;
}

bool HostsNoRecords(const MetadataImage& image, NodeId node) {
  const BrokerInfo* const broker = image.FindBroker(node);
  return broker != nullptr && !metadata::CanHost(*broker, TopicKind::kRecords);
}

bool LacksListener(const MetadataImage& image, NodeId node, absl::string_view listener) {
  const BrokerInfo* const broker = image.FindBroker(node);
  const auto is_it = [&](const BrokerEndpoint& endpoint) { return endpoint.address.listener == listener; };
  return broker != nullptr && !broker->fenced && std::ranges::none_of(broker->endpoints, is_it);
}

// A health check on another listener sees these partitions' leaders. Brokers may differ in their listeners on purpose,
// so it takes a client that asks for such a topic to make that a problem.
void NoteMissingListener(const Backend& backend, const MetadataImage& image, const Call& call,
                         const MetadataResponse::Topic& topic) {
  for (const MetadataResponse::Partition& shown : topic.partitions) {
    if (shown.error_code == wire::kNone) continue;
    const std::optional<PartitionInfo> partition = image.FindPartition(TopicId(topic.topic_id), shown.partition_index);
    if (!partition.has_value() || !LacksListener(image, partition->leader, call.context.listener)) continue;
    const std::string listener(call.context.listener);
    const NodeId leader = partition->leader;
    return backend.problems->Note(
        backend.clock->Now(),
        MakeProblem(
            "listener_missing",
            absl::StrCat("clients of the listener ", listener, " can't use the topic ", topic.name.value_or(""),
                         ", because broker ", leader.value(), " lacks that listener"),
            absl::StrCat("Add ", listener, " to that broker's listeners and advertised.listeners, and restart it")),
        listener, [requests = backend.requests, leader, listener] {
          return LacksListener(*requests->Image(), leader, listener);
        });
  }
}

MetadataResponse MakeResponse(const Backend& backend, const MetadataImage& image, const Call& call,
                              const MetadataRequest& request) {
  const ListenerView view(image, call);
  MetadataResponse response;
  const bool only_record_hosts = KeepsToRecordHosts(image, call, request);
  for (const ListenerView::Broker& broker : view.reachable()) {
    if (only_record_hosts && HostsNoRecords(image, broker.info->id)) continue;
    MetadataResponse::Broker& shown = response.brokers.emplace_back();
    shown.node_id = broker.info->id.value();
    shown.host = broker.address->host;
    shown.port = broker.address->port;
    shown.rack = broker.info->rack;
  }
  response.cluster_id = ClusterText(backend);
  response.controller_id = view.ControllerId(backend.self);
  if (only_record_hosts && HostsNoRecords(image, NodeId(response.controller_id)))
    response.controller_id = response.brokers.empty() ? -1 : response.brokers.front().node_id;
  if (request.include_cluster_authorized_operations) response.cluster_authorized_operations = kAllClusterOperations;

  if (IsForAllTopics(request, call.version())) {
    image.ForEachTopic([&](const TopicInfo& topic) {
      // An application's topic is listed as internal, which keeps only Java's patterns away from it.
      const bool is_listed = call.software != Software::kOther || image.KindOf(topic.id) == TopicKind::kRecords;
      if (is_listed && Allows(call.context.topic_filter, topic.name)) {
        response.topics.push_back(ShowTopic(image, view, topic, call.version()));
      }
      return true;
    });
  } else {
    for (const MetadataRequest::Topic& requested : *request.topics) {
      response.topics.push_back(ShowRequested(image, view, requested, call));
      if (call.software != Software::kQuorate) NoteMissingListener(backend, image, call, response.topics.back());
    }
  }
  if (request.include_topic_authorized_operations) {
    for (MetadataResponse::Topic& topic : response.topics) {
      if (topic.error_code == wire::kNone) topic.topic_authorized_operations = kAllTopicOperations;
    }
  }
  return response;
}

// Removes the name of each requested topic that has an id, because the id takes precedence, as in Kafka. For example,
// the Java admin client sends an empty name instead of null with an id.
void PreferTopicIds(int16_t version, MetadataRequest* request) {
  if (version < kVersionWithTopicIds || !request->topics.has_value()) return;
  for (MetadataRequest::Topic& topic : *request->topics) {
    if (!topic.topic_id.is_zero()) topic.name.reset();
  }
}

// Removes duplicate topics from the request, so that each topic appears only once in the response (K-B6).
void DropRepeated(MetadataRequest* request) {
  if (!request->topics.has_value()) return;
  std::vector<MetadataRequest::Topic>& topics = *request->topics;
  std::vector<MetadataRequest::Topic> once;
  absl::flat_hash_set<std::pair<Uuid, std::string>> seen;
  for (MetadataRequest::Topic& topic : topics) {
    const Uuid id = topic.name.has_value() ? Uuid() : topic.topic_id;
    if (seen.emplace(id, topic.name.value_or("")).second) once.push_back(std::move(topic));
  }
  topics = std::move(once);
}

// The requested topics that the broker auto-creates (K-M3).
std::vector<std::string> TopicsToCreate(const Backend& backend, const MetadataImage& image,
                                        const MetadataRequest& request) {
  std::vector<std::string> names;
  if (!backend.auto_create_topics || !request.allow_auto_topic_creation || !request.topics.has_value()) return names;
  for (const MetadataRequest::Topic& topic : *request.topics) {
    // Skip internal topics. An internal topic needs special settings, so another handler creates it, such as the
    // FindCoordinator handler.
    if (!topic.name.has_value() || IsInternalTopic(*topic.name) || image.FindTopic(*topic.name).has_value()) continue;
    if (controller::CheckTopicName(*topic.name).ok()) names.push_back(*topic.name);
  }
  return names;
}

// Builds the request that auto-creates the topics `names`. A default that is set in this broker's file takes precedence
// over the controller's default, as in Kafka.
controller::CreateTopicsRequest AutoCreation(const config::Values& properties, std::vector<std::string> names) {
  const auto own_default = [&](const char* key) -> int32_t {
    return properties.contains(key) ? static_cast<int32_t>(config::BrokerNumber(properties, key)) : -1;
  };
  const int32_t partitions = own_default("num.partitions");
  const int32_t replication_factor = own_default("default.replication.factor");
  controller::CreateTopicsRequest creation;
  for (std::string& name : names) creation.topics.push_back({std::move(name), partitions, replication_factor});
  return creation;
}

// Shortens `missing`, the list of topics to auto-create, so that the cluster's total number of topics doesn't grow
// beyond quorate.auto.create.topics.max. Returns the topics that were removed from the list.
RefusedTopics TakeExcess(const Backend& backend, const MetadataImage& image, std::vector<std::string>* missing) {
  const size_t room = backend.auto_create_topics_max - std::min(image.topic_count(), backend.auto_create_topics_max);
  if (missing->size() > room) {
    constexpr absl::string_view kCause = "the cluster has reached quorate.auto.create.topics.max";
    LogFailedCreation(backend, (*missing)[room], missing->size() - room, kCause);
    NoteFailedCreation(backend, (*missing)[room], kCause);
  }
  RefusedTopics excess;
  for (; missing->size() > room; missing->pop_back())
    excess.emplace(std::move(missing->back()), wire::kPolicyViolation);
  return excess;
}

// Reports why topics weren't auto-created. With UNKNOWN_TOPIC_OR_PARTITION, the client would keep waiting for them.
MetadataResponse WithRefusals(MetadataResponse response, const RefusedTopics& refused) {
  if (refused.empty()) return response;
  for (MetadataResponse::Topic& topic : response.topics) {
    const auto found = refused.find(topic.name.value_or(""));
    if (topic.error_code == wire::kUnknownTopicOrPartition && found != refused.end()) topic.error_code = found->second;
  }
  return response;
}

// Returns true if `image` shows this broker as the leader of a requested partition that another replica can take over.
// While this broker's disk hangs, the handler closes the connection on such a request. Returns false for a request for
// all topics, so that admin tools can still inspect this broker.
bool LeadsReplaceably(const Backend& backend, const MetadataImage& image, const MetadataRequest& request) {
  if (!request.topics.has_value()) return false;
  return std::ranges::any_of(*request.topics, [&](const MetadataRequest::Topic& requested) {
    const std::optional<TopicInfo> topic =
        requested.name.has_value() ? image.FindTopic(*requested.name) : image.FindTopic(TopicId(requested.topic_id));
    if (!topic.has_value()) return false;
    bool leads = false;
    image.ForEachPartition(topic->id, [&](const PartitionId& /*id*/, const PartitionInfo& info) {
      leads = info.leader == backend.self && info.isr.size() > 1;
      return !leads;
    });
    return leads;
  });
}

// A Metadata request can auto-create missing topics. Returns the missing topics that the client may not create.
absl::flat_hash_set<std::string> Uncreatable(Ruling<wire::MetadataRequest>& r) {
  absl::flat_hash_set<std::string> names;
  // To use a topic for the first time isn't administration, so only the ACLs decide.
  const Access access = r.access.Restricted(false);
  if (!r.parts.auto_create_topics || !r.request.allow_auto_topic_creation ||
      access.Allows(kCreate, Resource::Cluster()))
    return names;
  for (const wire::MetadataRequest::Topic& topic : *r.request.topics) {
    if (!topic.name.has_value() || r.image().FindTopic(*topic.name).has_value()) continue;
    const Resource resource = Resource::Topic(*topic.name);
    if (access.Allows(kDescribe, resource) && !access.Demand(kCreate, resource)) names.insert(*topic.name);
  }
  return names;
}

void Authorize(Ruling<wire::MetadataRequest>& r) {
  if (!r.request.topics.has_value() || r.request.topics->empty()) {
    r.call.context.topic_filter = r.access.Quiet().FilterFor(kDescribe);
  } else {
    r.call.context.topic_filter = std::make_shared<const TopicFilter>(
        TopicFilter{[access = r.access, uncreatable = Uncreatable(r)](absl::string_view topic) {
          return !uncreatable.contains(topic) && access.Demand(kDescribe, Resource::Topic(topic));
        }});
  }
  r.Amend([access = r.access](wire::MetadataResponse& response) {
    NarrowForCluster(access, &response.cluster_authorized_operations);
    NarrowForTopics(access, &response.topics);
  });
}

}  // namespace

void ServeMetadata(const Backend& backend, ApiTable* table) {
  table->Serve<MetadataRequest>({.needs = Authorize}, [backend](const Call& call, MetadataRequest request,
                                                                Reply<MetadataResponse> reply) {
    const MetadataImagePtr image = backend.requests->Image();
    PreferTopicIds(call.version(), &request);
    DropRepeated(&request);
    if (backend.redirects_clients() && LeadsReplaceably(backend, *image, request))
      return std::move(reply).Close(kRedirected);
    std::vector<std::string> missing = TopicsToCreate(backend, *image, request);
    // The client asks one of the listed brokers next.
    if (HostsNoRecords(*image, backend.self) && KeepsToRecordHosts(*image, call, request)) missing.clear();
    std::erase_if(missing, [&](const std::string& name) { return !Allows(call.context.topic_filter, name); });
    if (missing.empty()) return std::move(reply)(MakeResponse(backend, *image, call, request));
    std::string example = missing.front();
    auto create = [backend, image, &call, request = std::move(request), missing = std::move(missing),
                   reply = std::move(reply)](const Backend* creator) mutable {
      if (creator == nullptr || !creator->auto_create_topics)
        return std::move(reply)(MakeResponse(backend, *image, call, request));
      std::erase_if(missing, std::bind_front(&config::IsExcludedFromAutoCreation, std::cref(PropertiesOf(*creator))));
      std::erase_if(missing,
                    [&](const std::string& name) { return metadata::FindDeletedTopic(*image, name) != nullptr; });
      RefusedTopics excess = TakeExcess(*creator, *image, &missing);
      if (missing.empty()) return std::move(reply)(WithRefusals(MakeResponse(backend, *image, call, request), excess));
      CreateTopicsAndThen(backend, call, AutoCreation(PropertiesOf(*creator), std::move(missing)),
                          [backend, &call, request = std::move(request), excess = std::move(excess),
                           reply = std::move(reply)](const MetadataImage& now, RefusedTopics refused) mutable {
                            excess.merge(refused);
                            std::move(reply)(WithRefusals(MakeResponse(backend, now, call, request), excess));
                          });
    };
    WithCreationSettings(backend, std::move(example), std::move(create));
  });
}

}  // namespace quorate::kafka
