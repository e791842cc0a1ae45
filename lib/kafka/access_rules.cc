// Defines the ACL permissions that each Kafka API needs. The table kRules at the end of this file has one rule per API.
// Short rules are written directly in the table. Longer rules are functions that the table calls. The checks run in the
// same order as in Kafka. They run before the request's handler, so that a response can't reveal whether a forbidden
// resource exists. A super user's requests skip the rules.
#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "groups/requests.h"
#include "kafka/api_table.h"
#include "kafka/fill_error.h"
#include "kafka/guard.h"
#include "kafka/handlers/config_resources.h"
#include "security/authorizer.h"
#include "transactions/requests.h"
#include "wire/messages/cluster.h"
#include "wire/messages/metadata.h"
#include "wire/messages/partition_admin.h"
#include "wire/messages/quorate.h"
#include "wire/messages/quorum.h"
#include "wire/messages/security.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {

// ---- Ruling ---------------------------------------------------------------------------------------------------------
//
// A Ruling authorizes one request. Each rule below is a chain of calls to a Ruling's methods. Once the request is
// refused, the remaining calls do nothing:
//
//   ruling.Need(kRead, Resource::Group(request.group_id)).EachTopic(kRead, &Request::topics, &Response::topics);
//
// Only one thread may use a Ruling.

// The part of a Ruling that doesn't depend on the API.
class AnyRuling {
 public:
  AnyRuling(const GuardParts& guard_parts, const security::Access& client, const std::shared_ptr<Exchange>& exchange)
      : parts(guard_parts), access(client), call(exchange->call), exchange_(exchange) {}

  // Returns kNone, or the authorization error for the resource's type. A refusal is logged.
  [[nodiscard]] wire::ErrorCode Judge(AclOperation operation, security::Resource resource) const {
    return wire::ErrorCode{KafkaErrorOf(access.Check(operation, resource))};
  }
  // Like Judge, for a request item that names a topic. ACLs refer to topics by name, so an unknown topic id can't be
  // checked, and its item is refused. If the item were let through, the handler might find the topic in newer metadata,
  // and serve it without an ACL check.
  template <typename Topic>
  [[nodiscard]] wire::ErrorCode JudgeTopic(AclOperation operation, const Topic& topic) {
    if constexpr (requires { topic.topic_id; }) {
      if (!topic.topic_id.is_zero()) {
        const std::optional<TopicInfo> found = image().FindTopic(TopicId(topic.topic_id));
        return found.has_value() ? Judge(operation, security::Resource::Topic(found->name)) : wire::kUnknownTopicId;
      }
    }
    if constexpr (requires { topic.name; }) {
      return Judge(operation, security::Resource::Topic(topic.name));
    } else {
      return Judge(operation, security::Resource::Topic(topic.topic));
    }
  }
  // Whether the client may perform `operation` on the cluster. A refusal isn't logged, because the client may still be
  // authorized by a later check.
  [[nodiscard]] bool HasOnCluster(AclOperation operation) const {
    return access.Allows(operation, security::Resource::Cluster());
  }
  const MetadataImage& image() {
    if (image_ == nullptr) image_ = parts.image();
    return *image_;
  }
  [[nodiscard]] bool has_responded() const { return has_responded_; }

  const GuardParts& parts;
  const security::Access& access;
  Call& call;

 protected:
  const std::shared_ptr<Exchange>& exchange_;
  MetadataImagePtr image_;
  bool has_responded_ = false;
};

// If a response or one of its items has an authorization error, sets the error message to Kafka's text for that error.
template <typename Result>
void ExplainRefusal(Result* result) {
  if constexpr (requires { result->error_message; }) {
    for (const AclResourceType type : {AclResourceType::kTopic, AclResourceType::kGroup, AclResourceType::kCluster,
                                       AclResourceType::kTransactionalId}) {
      const absl::Status error = security::AuthorizationError(type);
      if (KafkaErrorOf(error) == result->error_code) result->error_message = std::string(error.message());
    }
  }
}

template <typename RequestType, typename ResponseType>
class Ruling : public AnyRuling {
 public:
  using Request = RequestType;
  using Response = ResponseType;

  Ruling(const AnyRuling& base, Request* decoded) : AnyRuling(base), request(*decoded) {}

  // Refuses the whole request unless the operation is allowed.
  Ruling& Need(AclOperation operation, security::Resource resource = security::Resource::Cluster()) {
    if (has_responded_) return *this;
    if (const wire::ErrorCode error = Judge(operation, resource); error != wire::kNone)
      Respond(Refusal(request, error));
    return *this;
  }

  // Calls `judge` on each item. A refused item is removed from the request, and its error is appended to the response.
  template <typename Item, typename Result, typename ItemJudge>
  Ruling& Each(std::vector<Item> Request::*items, std::vector<Result> Response::*results, ItemJudge judge) {
    if (has_responded_) return *this;
    std::vector<Result> refused;
    const size_t removed = std::erase_if(request.*items, [&](const Item& item) {
      const wire::ErrorCode error = judge(item);
      if (error == wire::kNone) return false;
      Request part;
      (part.*items).push_back(item);
      Response response = RefusalOfItems(part, error);
      for (Result& result : response.*results) ExplainRefusal(&refused.emplace_back(std::move(result)));
      return true;
    });
    if (removed == 0) return *this;
    Amend([results, refused = std::move(refused)](Response& response) mutable {
      std::move(refused.begin(), refused.end(), std::back_inserter(response.*results));
    });
    if ((request.*items).empty()) Respond(Response());
    return *this;
  }
  template <typename Item, typename Result>
  Ruling& EachTopic(AclOperation operation, std::vector<Item> Request::*topics,
                    std::vector<Result> Response::*results) {
    return Each(topics, results, [this, operation](const Item& topic) { return this->JudgeTopic(operation, topic); });
  }
  // Like Each, for a list of group ids or transactional ids.
  template <typename Result>
  Ruling& EachName(AclOperation operation, AclResourceType type, std::vector<std::string> Request::*names,
                   std::vector<Result> Response::*results) {
    return Each(names, results, [&](const std::string& name) { return Judge(operation, {type, name}); });
  }

  // Registers the function `change`, which will edit the handler's response. The functions run in the order of
  // their registration. They run when the handler responds, possibly on another thread, so `change` must not refer to
  // this Ruling.
  template <typename Change>
  Ruling& Amend(Change change) {
    if (has_responded_) return *this;
    exchange_->amendments.emplace_back(
        [change = std::move(change)](void* response) mutable { change(*static_cast<Response*>(response)); });
    return *this;
  }

  void Respond(Response response) {
    has_responded_ = true;
    Reply<Response> reply(exchange_);
    if constexpr (std::is_same_v<Request, wire::ProduceRequest>) {
      if (request.acks == 0) return std::move(reply).Close("a Produce with acks=0 wasn't authorized");
    }
    std::move(reply)(std::move(response));
  }

  [[nodiscard]] Response Refusal(const Request& refused, wire::ErrorCode error) const {
    Response response;
    if constexpr (std::is_constructible_v<groups::Request, Request>) {
      response = std::get<Response>(groups::Refuse(refused, call.version(), error));
    } else {
      FillError(refused, error, &response);
    }
    ExplainRefusal(&response);
    return response;
  }

  Request& request;

 private:
  [[nodiscard]] Response RefusalOfItems(const Request& part, wire::ErrorCode error) const {
    if constexpr (std::is_same_v<Request, wire::OffsetDeleteRequest>) {
      Response response;
      FillError(part, error, &response);
      return response;
    } else {
      return Refusal(part, error);
    }
  }
};

}  // namespace quorate::kafka

// ---- The rules ------------------------------------------------------------------------------------------------------

#define QUORATE_RULING(Api) Ruling<wire::Api##Request, wire::Api##Response>

namespace quorate::kafka {

namespace rules {
namespace {

using enum AclOperation;
using security::Access;
using security::Resource;

// `operations` is a response's bit mask of authorized operations. The handler sets the bit of every operation that
// exists for the resource's type. This function clears the bits of the operations that the client may not perform.
void Narrow(const Access& access, Resource resource, int32_t* operations) {
  if (*operations != INT32_MIN) *operations &= static_cast<int32_t>(access.OperationsOn(resource) & INT32_MAX);
}

void NarrowForCluster(const Access& access, int32_t* operations) {
  if (*operations != INT32_MIN && !access.Allows(kDescribe, Resource::Cluster())) *operations = 0;
  Narrow(access, Resource::Cluster(), operations);
}

template <typename Topic>
void NarrowForTopics(const Access& access, std::vector<Topic>* topics) {
  for (Topic& topic : *topics) {
    if (topic.name.has_value()) Narrow(access, Resource::Topic(*topic.name), &topic.topic_authorized_operations);
  }
}

// ---- Records -------------------------------------------------------------------------------------------------

void Produce(QUORATE_RULING(Produce) & r) {
  if (r.request.transactional_id.has_value()) r.Need(kWrite, Resource::TransactionalId(*r.request.transactional_id));
  r.EachTopic(kWrite, &wire::ProduceRequest::topic_data, &wire::ProduceResponse::responses);
}

// A consumer's topics can't be checked here, because an incremental fetch doesn't name all the partitions in its fetch
// session. This rule sets a topic filter instead. The fetch session applies that filter each time it reads.
void Fetch(QUORATE_RULING(Fetch) & r) {
  if (!IsFromFollower(r.request)) {
    r.call.context.topic_filter = r.access.FilterFor(kRead);
  } else if (!r.access.Demand(kClusterAction, Resource::Cluster())) {
    r.Respond(r.Refusal(r.request, wire::kTopicAuthorizationFailed));
  }
}

// The request's replica id is honoured only if the client has the permission CLUSTER_ACTION. Otherwise the request is
// treated as if it came from a consumer. A client that posed as a replica could do two kinds of harm. It could learn
// the log end offset. It could also make a dead broker look alive, because a replica's request counts as evidence that
// the replica is running.
void ListOffsets(QUORATE_RULING(ListOffsets) & r) {
  if (r.request.replica_id >= 0 && r.HasOnCluster(kClusterAction)) return;
  r.request.replica_id = std::min(r.request.replica_id, -1);
  r.EachTopic(kDescribe, &wire::ListOffsetsRequest::topics, &wire::ListOffsetsResponse::topics);
}

void OffsetForLeaderEpoch(QUORATE_RULING(OffsetForLeaderEpoch) & r) {
  if (r.HasOnCluster(kClusterAction)) return;
  r.EachTopic(kDescribe, &wire::OffsetForLeaderEpochRequest::topics, &wire::OffsetForLeaderEpochResponse::topics);
}

// ---- Topics and configurations -------------------------------------------------------------------------------

// A Metadata request can auto-create missing topics. Returns the missing topics that the client may not create.
absl::flat_hash_set<std::string> Uncreatable(QUORATE_RULING(Metadata) & r) {
  absl::flat_hash_set<std::string> names;
  if (!r.parts.auto_create_topics || !r.request.allow_auto_topic_creation || r.HasOnCluster(kCreate)) return names;
  for (const wire::MetadataRequest::Topic& topic : *r.request.topics) {
    if (!topic.name.has_value() || r.image().FindTopic(*topic.name).has_value()) continue;
    const Resource resource = Resource::Topic(*topic.name);
    if (r.access.Allows(kDescribe, resource) && !r.access.Demand(kCreate, resource)) names.insert(*topic.name);
  }
  return names;
}

void Metadata(QUORATE_RULING(Metadata) & r) {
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

void DescribeTopicPartitions(QUORATE_RULING(DescribeTopicPartitions) & r) {
  r.call.context.topic_filter = (r.request.topics.empty() ? r.access.Quiet() : r.access).FilterFor(kDescribe);
  r.Amend([access = r.access](auto& response) { NarrowForTopics(access, &response.topics); });
}

void DescribeCluster(QUORATE_RULING(DescribeCluster) & r) {
  if (r.call.listener == kControllerListeners) r.Need(kAlter);
  r.Amend([access = r.access](auto& response) { NarrowForCluster(access, &response.cluster_authorized_operations); });
}

// The permission to create the topic is checked in requests/access_rules.cc. This rule hides the new topic's configs
// from a client without DESCRIBE_CONFIGS.
void CreateTopics(QUORATE_RULING(CreateTopics) & r) {
  r.Amend([access = r.access](wire::CreateTopicsResponse& response) {
    for (wire::CreateTopicsResponse::CreatableTopicResult& topic : response.topics) {
      if (topic.error_code != wire::kNone || access.Allows(kDescribeConfigs, Resource::Topic(topic.name))) continue;
      topic.topic_config_error_code = wire::kTopicAuthorizationFailed;
      topic.num_partitions = topic.replication_factor = -1;
      topic.configs.emplace();
    }
  });
}

template <typename Item>
Resource ResourceOfConfig(const Item& item) {
  if (item.resource_type == kTopicResource) return Resource::Topic(item.resource_name);
  return item.resource_type == kGroupResource ? Resource::Group(item.resource_name) : Resource::Cluster();
}

void DescribeConfigs(QUORATE_RULING(DescribeConfigs) & r) {
  r.Each(&wire::DescribeConfigsRequest::resources, &wire::DescribeConfigsResponse::results,
         [&](const auto& item) { return r.Judge(kDescribeConfigs, ResourceOfConfig(item)); });
}

// The handler forwards changes to topic and broker configs to lib/requests, which authorizes them
// (requests/access_rules.cc). This rule authorizes the changes to all other types of resource.
template <typename Request, typename Response>
void AlterConfigs(Ruling<Request, Response>& r) {
  r.Each(&Request::resources, &Response::responses, [&](const auto& item) {
    const bool has_row = item.resource_type == kTopicResource || item.resource_type == kBrokerResource;
    return has_row ? wire::kNone : r.Judge(kAlterConfigs, ResourceOfConfig(item));
  });
}

// ---- Groups --------------------------------------------------------------------------------------------------

void FindCoordinator(QUORATE_RULING(FindCoordinator) & r) {
  constexpr int16_t kVersionWithKeyList = 4;
  const auto judge = [&](const std::string& key) {
    if (r.request.key_type == 0) return r.Judge(kDescribe, Resource::Group(key));
    if (r.request.key_type == 1) return r.Judge(kDescribe, Resource::TransactionalId(key));
    return r.Judge(kClusterAction, Resource::Cluster());
  };
  if (r.call.version() >= kVersionWithKeyList) {
    r.Each(&wire::FindCoordinatorRequest::coordinator_keys, &wire::FindCoordinatorResponse::coordinators, judge);
  } else if (const wire::ErrorCode error = judge(r.request.key); error != wire::kNone) {
    r.Respond(r.Refusal(r.request, error));
  }
}

void ConsumerGroupHeartbeat(QUORATE_RULING(ConsumerGroupHeartbeat) & r) {
  r.Need(kRead, Resource::Group(r.request.group_id));
  if (r.request.subscribed_topic_names.has_value()) {
    for (const std::string& topic : *r.request.subscribed_topic_names) r.Need(kDescribe, Resource::Topic(topic));
  }
  r.call.context.topic_filter = r.access.Quiet().FilterFor(kDescribe);
}

// Hides the offsets of topics that the client may not describe. If the client requested all topics (`is_listing`), the
// response omits each forbidden topic. If the client named a forbidden topic, that topic's partitions get an error.
template <typename Topic>
void HideOffsets(const Access& access, const MetadataImage& image, bool is_listing, std::vector<Topic>* topics) {
  const auto judge = [&](const Topic& topic) {
    absl::string_view name = topic.name;
    if constexpr (requires { topic.topic_id; }) {
      if (!topic.topic_id.is_zero()) {
        const std::optional<TopicInfo> found = image.FindTopic(TopicId(topic.topic_id));
        if (found.has_value()) name = found->name;
        if (name.empty()) return wire::kUnknownTopicId;
      }
    }
    const bool allows = (is_listing ? access.Quiet() : access).Demand(kDescribe, Resource::Topic(name));
    return allows ? wire::kNone : wire::kTopicAuthorizationFailed;
  };
  if (is_listing) std::erase_if(*topics, [&](const Topic& topic) { return judge(topic) != wire::kNone; });
  for (Topic& topic : *topics) {
    const wire::ErrorCode error = is_listing ? wire::kNone : judge(topic);
    if (error == wire::kNone) continue;
    for (auto& partition : topic.partitions) partition = {partition.partition_index, -1, -1, "", error};
  }
}

void OffsetFetch(QUORATE_RULING(OffsetFetch) & r) {
  constexpr int16_t kVersionWithGroupList = 8;
  if (r.call.version() < kVersionWithGroupList) {
    r.Need(kDescribe, Resource::Group(r.request.group_id));
  } else {
    r.Each(&wire::OffsetFetchRequest::groups, &wire::OffsetFetchResponse::groups,
           [&](const auto& group) { return r.Judge(kDescribe, Resource::Group(group.group_id)); });
  }
  // listings[i] is true if the client requested all topics for group i. Each() has removed the refused groups from the
  // request, and will add them at the end of the response. So the remaining groups have the same index in both.
  std::vector<bool> listings;
  for (const auto& group : r.request.groups) listings.push_back(!group.topics.has_value());
  r.Amend([access = r.access, image = r.parts.image, listings,
           is_listing = !r.request.topics.has_value()](wire::OffsetFetchResponse& response) {
    const MetadataImagePtr now = image();
    HideOffsets(access, *now, is_listing, &response.topics);
    for (size_t i = 0; i < response.groups.size(); ++i) {
      HideOffsets(access, *now, i >= listings.size() || listings[i], &response.groups[i].topics);
    }
  });
}

void DescribeGroups(QUORATE_RULING(DescribeGroups) & r) {
  r.EachName(kDescribe, AclResourceType::kGroup, &wire::DescribeGroupsRequest::groups,
             &wire::DescribeGroupsResponse::groups);
  r.Amend([access = r.access](wire::DescribeGroupsResponse& response) {
    for (auto& group : response.groups) Narrow(access, Resource::Group(group.group_id), &group.authorized_operations);
  });
}

bool HasHiddenTopic(const Access& access, const wire::ConsumerGroupDescribeResponse::DescribedGroup& group) {
  for (const auto& member : group.members) {
    for (const auto* assignment : {&member.assignment, &member.target_assignment}) {
      for (const auto& topic : assignment->topic_partitions) {
        if (!access.Demand(kDescribe, Resource::Topic(topic.topic_name))) return true;
      }
    }
  }
  return false;
}

void ConsumerGroupDescribe(QUORATE_RULING(ConsumerGroupDescribe) & r) {
  r.EachName(kDescribe, AclResourceType::kGroup, &wire::ConsumerGroupDescribeRequest::group_ids,
             &wire::ConsumerGroupDescribeResponse::groups);
  r.Amend([access = r.access](wire::ConsumerGroupDescribeResponse& response) {
    for (auto& group : response.groups) {
      Narrow(access, Resource::Group(group.group_id), &group.authorized_operations);
      if (!HasHiddenTopic(access, group)) continue;
      wire::ConsumerGroupDescribeResponse::DescribedGroup hidden;
      hidden.group_id = group.group_id;
      hidden.error_code = wire::kTopicAuthorizationFailed;
      hidden.error_message = "The group has described topic(s) that the client is not authorized to describe.";
      group = std::move(hidden);
    }
  });
}

void ListGroups(QUORATE_RULING(ListGroups) & r) {
  if (r.HasOnCluster(kDescribe)) return;
  r.Amend([access = r.access](wire::ListGroupsResponse& response) {
    std::erase_if(response.groups,
                  [&](const auto& group) { return !access.Allows(kDescribe, Resource::Group(group.group_id)); });
  });
}

// ---- Transactions --------------------------------------------------------------------------------------------

void InitProducerId(QUORATE_RULING(InitProducerId) & r) {
  if (r.request.transactional_id.has_value()) {
    r.Need(kWrite, Resource::TransactionalId(*r.request.transactional_id));
  } else if (!r.access.AllowsOnSome(kWrite, AclResourceType::kTopic)) {
    r.Need(kIdempotentWrite);
  }
}

// The request is all or nothing: if one topic is refused, no partition is added.
void AddPartitionsToTxn(QUORATE_RULING(AddPartitionsToTxn) & r) {
  if (r.call.version() >= transactions::kAddVersionOfBrokers) {
    r.Need(kClusterAction);
    return;
  }
  if (r.Need(kWrite, Resource::TransactionalId(r.request.v3_and_below_transactional_id)).has_responded()) return;
  wire::AddPartitionsToTxnResponse refusal = r.Refusal(r.request, wire::kOperationNotAttempted);
  bool is_refused = false;
  for (auto& topic : refusal.results_by_topic_v3_and_below) {
    if (r.JudgeTopic(kWrite, topic) == wire::kNone) continue;
    is_refused = true;
    for (auto& partition : topic.results_by_partition) partition.partition_error_code = wire::kTopicAuthorizationFailed;
  }
  if (is_refused) r.Respond(std::move(refusal));
}

void DescribeTransactions(QUORATE_RULING(DescribeTransactions) & r) {
  r.EachName(kDescribe, AclResourceType::kTransactionalId, &wire::DescribeTransactionsRequest::transactional_ids,
             &wire::DescribeTransactionsResponse::transaction_states);
  r.Amend([access = r.access](wire::DescribeTransactionsResponse& response) {
    for (auto& state : response.transaction_states) {
      std::erase_if(state.topics,
                    [&](const auto& topic) { return !access.Allows(kDescribe, Resource::Topic(topic.topic)); });
    }
  });
}

void ListTransactions(QUORATE_RULING(ListTransactions) & r) {
  r.Amend([access = r.access](wire::ListTransactionsResponse& response) {
    std::erase_if(response.transaction_states, [&](const auto& state) {
      return !access.Allows(kDescribe, Resource::TransactionalId(state.transactional_id));
    });
  });
}

// ---- The table -----------------------------------------------------------------------------------------------

struct Rule {
  wire::ApiKey key;
  AccessRule apply;
};

template <typename Typed, typename Steps>
constexpr Rule MakeRule(Steps /*steps*/) {
  return {Typed::Request::kKey,
          [](const GuardParts& parts, const Access& access, const std::shared_ptr<Exchange>& exchange, void* request) {
            // If the authorizer isn't ready yet, close the connection. Every kind of client retries after a disconnect.
            // An error response isn't an option, because many APIs have no retriable error.
            if (const absl::Status early = access.readiness(); !early.ok()) {
              exchange->Close(early.message());
              return false;
            }
            Typed ruling(AnyRuling(parts, access, exchange), static_cast<typename Typed::Request*>(request));
            Steps()(ruling);
            return !ruling.has_responded();
          }};
}

bool Pass(const GuardParts&, const Access&, const std::shared_ptr<Exchange>&, void*) { return true; }

// Builds a table entry. In the code that is passed to this macro, `r` is the Ruling, Q the request type and A the
// response type. If r.Need() gets no resource, it checks the permission on the cluster.
#define QUORATE_RULE(Api, ...)                                \
  MakeRule<QUORATE_RULING(Api)>([](QUORATE_RULING(Api) & r) { \
    using Q [[maybe_unused]] = wire::Api##Request;            \
    using A [[maybe_unused]] = wire::Api##Response;           \
    __VA_ARGS__;                                              \
  })
#define QUORATE_GROUP Resource::Group(r.request.group_id)
#define QUORATE_TRANSACTIONAL_ID Resource::TransactionalId(r.request.transactional_id)

// The rule for an API that needs no permission.
constexpr Rule Open(wire::ApiKey key) { return {key, &Pass}; }
// The rule for an API whose handler only forwards the request to the module lib/requests. This rule checks nothing,
// because lib/requests authorizes the request itself. The required permissions are listed in a row of the table in
// requests/access_rules.cc.
constexpr Rule ByRow(wire::ApiKey key) { return {key, &Pass}; }

// clang-format off
constexpr Rule kRules[] = {
    Open(wire::ApiKey::kSaslHandshake),
    Open(wire::ApiKey::kSaslAuthenticate),

    QUORATE_RULE(Produce, Produce(r)),
    QUORATE_RULE(Fetch, Fetch(r)),
    QUORATE_RULE(ListOffsets, ListOffsets(r)),
    QUORATE_RULE(OffsetForLeaderEpoch, OffsetForLeaderEpoch(r)),
    QUORATE_RULE(DeleteRecords, r.EachTopic(kDelete, &Q::topics, &A::topics)),
    QUORATE_RULE(DescribeProducers, r.EachTopic(kRead, &Q::topics, &A::topics)),

    QUORATE_RULE(Metadata, Metadata(r)),
    QUORATE_RULE(DescribeTopicPartitions, DescribeTopicPartitions(r)),
    QUORATE_RULE(CreateTopics, CreateTopics(r)),
    ByRow(wire::ApiKey::kDeleteTopics),
    ByRow(wire::ApiKey::kCreatePartitions),
    QUORATE_RULE(DescribeConfigs, DescribeConfigs(r)),
    QUORATE_RULE(AlterConfigs, AlterConfigs(r)),
    QUORATE_RULE(IncrementalAlterConfigs, AlterConfigs(r)),
    QUORATE_RULE(ListConfigResources, r.Need(kDescribeConfigs)),

    QUORATE_RULE(FindCoordinator, FindCoordinator(r)),
    QUORATE_RULE(JoinGroup, r.Need(kRead, QUORATE_GROUP)),
    QUORATE_RULE(SyncGroup, r.Need(kRead, QUORATE_GROUP)),
    QUORATE_RULE(Heartbeat, r.Need(kRead, QUORATE_GROUP)),
    QUORATE_RULE(LeaveGroup, r.Need(kRead, QUORATE_GROUP)),
    QUORATE_RULE(ConsumerGroupHeartbeat, ConsumerGroupHeartbeat(r)),
    QUORATE_RULE(OffsetCommit, r.Need(kRead, QUORATE_GROUP).EachTopic(kRead, &Q::topics, &A::topics)),
    QUORATE_RULE(OffsetFetch, OffsetFetch(r)),
    QUORATE_RULE(OffsetDelete, r.Need(kDelete, QUORATE_GROUP).EachTopic(kRead, &Q::topics, &A::topics)),
    QUORATE_RULE(DescribeGroups, DescribeGroups(r)),
    QUORATE_RULE(ConsumerGroupDescribe, ConsumerGroupDescribe(r)),
    QUORATE_RULE(ListGroups, ListGroups(r)),
    QUORATE_RULE(DeleteGroups, r.EachName(kDelete, AclResourceType::kGroup, &Q::groups_names, &A::results)),

    QUORATE_RULE(InitProducerId, InitProducerId(r)),
    QUORATE_RULE(AddPartitionsToTxn, AddPartitionsToTxn(r)),
    QUORATE_RULE(AddOffsetsToTxn, r.Need(kWrite, QUORATE_TRANSACTIONAL_ID).Need(kRead, QUORATE_GROUP)),
    QUORATE_RULE(TxnOffsetCommit, r.Need(kWrite, QUORATE_TRANSACTIONAL_ID).Need(kRead, QUORATE_GROUP)
                                   .EachTopic(kRead, &Q::topics, &A::topics)),
    QUORATE_RULE(EndTxn, r.Need(kWrite, QUORATE_TRANSACTIONAL_ID)),
    QUORATE_RULE(WriteTxnMarkers, if (!r.HasOnCluster(kAlter)) r.Need(kClusterAction)),
    QUORATE_RULE(DescribeTransactions, DescribeTransactions(r)),
    QUORATE_RULE(ListTransactions, ListTransactions(r)),

    QUORATE_RULE(DescribeCluster, DescribeCluster(r)),
    QUORATE_RULE(DescribeLogDirs, r.Need(kDescribe)),
    QUORATE_RULE(ListPartitionReassignments, r.Need(kDescribe)),
    QUORATE_RULE(DescribeAcls, r.Need(kDescribe)),
    QUORATE_RULE(DescribeUserScramCredentials, r.Need(kDescribe)),
    QUORATE_RULE(DescribeClientQuotas, r.Need(kDescribeConfigs)),
    ByRow(wire::ApiKey::kCreateAcls),
    ByRow(wire::ApiKey::kDeleteAcls),
    ByRow(wire::ApiKey::kAlterUserScramCredentials),
    ByRow(wire::ApiKey::kAlterClientQuotas),
    ByRow(wire::ApiKey::kAlterPartitionReassignments),
    ByRow(wire::ApiKey::kElectLeaders),
    ByRow(wire::ApiKey::kUpdateFeatures),
    ByRow(wire::ApiKey::kUnregisterBroker),
    ByRow(wire::ApiKey::kDescribeQuorum),
    ByRow(wire::ApiKey::kAddRaftVoter),
    ByRow(wire::ApiKey::kRemoveRaftVoter),
    ByRow(wire::ApiKey::kQuorateAdmin),
};
// clang-format on

#undef QUORATE_TRANSACTIONAL_ID
#undef QUORATE_GROUP
#undef QUORATE_RULE
#undef QUORATE_RULING

}  // namespace
}  // namespace rules

AccessRule FindAccessRule(wire::ApiKey key) {
  for (const rules::Rule& rule : rules::kRules) {
    if (rule.key == key) return rule.apply;
  }
  return nullptr;
}

}  // namespace quorate::kafka
