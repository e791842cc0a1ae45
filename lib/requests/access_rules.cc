#include "requests/access_rules.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "config/option_fields.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "requests/methods.h"

namespace quorate::requests {
namespace rules {
namespace {

using enum AclOperation;
using controller::AlterConfigsRequest;
using controller::CreatePartitionsRequest;
using controller::CreateTopicsRequest;
using controller::DeleteTopicsRequest;
using security::Resource;

// Authorizes each item of a request separately. The response must have one result per item, in the request's order.
// `judge` returns an item's result, with an OK status if the item is allowed.
template <typename Request, typename Item, typename Response, typename Result, typename Judge>
Verdict EachItem(const RuleInput& input, std::vector<Item> Request::*items, std::vector<Result> Response::*results,
                 Judge judge) {
  const Request& request = *static_cast<const Request*>(input.request);
  std::vector<Result> judged;
  judged.reserve((request.*items).size());
  for (const Item& item : request.*items) judged.push_back(judge(item));
  if (std::ranges::all_of(judged, [](const Result& result) { return result.status.ok(); })) return {};

  Request rest = request;
  (rest.*items).clear();
  for (size_t i = 0; i < judged.size(); ++i) {
    if (judged[i].status.ok()) (rest.*items).push_back((request.*items)[i]);
  }
  Verdict verdict;
  if (!(rest.*items).empty()) verdict.rest = std::make_shared<const Request>(std::move(rest));
  verdict.merge = [results, judged = std::move(judged)](AnyResponse untyped) -> AnyResponse {
    if (untyped == nullptr) untyped = std::make_shared<Response>();
    std::vector<Result>& all = static_cast<Response*>(untyped.get())->*results;
    std::vector<Result> decided = std::exchange(all, judged);
    size_t next = 0;
    for (Result& result : all) {
      if (!result.status.ok()) continue;
      if (next < decided.size()) {
        result = std::move(decided[next++]);
      } else {
        result.status = MakeError(Reason::kCorruption, Outcome::kUnknown, "the controller's response lacks this item");
      }
    }
    return untyped;
  };
  return verdict;
}

Verdict JudgeCreateTopics(const RuleInput& p) {
  if (p.access.Allows(kCreate, Resource::Cluster())) return {};
  return EachItem(p, &CreateTopicsRequest::topics, &controller::CreateTopicsResponse::topics, [&](const auto& topic) {
    controller::CreateTopicsResponse::Topic result;
    result.name = topic.name;
    result.status = p.access.Check(kCreate, Resource::Topic(topic.name));
    return result;
  });
}

std::optional<TopicInfo> FindToDelete(const MetadataImage& image, const DeleteTopicsRequest::Topic& topic) {
  return topic.id.has_value() ? image.FindTopic(*topic.id) : image.FindTopic(topic.name.value_or(""));
}

// Authorizes the deletion of one topic. If the request gives only the topic's id, the result reveals the topic's name
// only to a client with DESCRIBE permission.
controller::DeleteTopicsResponse::Topic JudgeDeletion(const RuleInput& p, const DeleteTopicsRequest::Topic& topic) {
  controller::DeleteTopicsResponse::Topic result{topic.name.value_or(""), topic.id.value_or(TopicId()), {}};
  if (topic.name.has_value() == topic.id.has_value()) {
    result.status = MakeKafkaError(kafka_errors::kInvalidRequest, "Exactly one of topic name and id must be given.");
    return result;
  }
  const std::optional<TopicInfo> found = FindToDelete(p.image, topic);
  if (!found.has_value() && topic.id.has_value()) {
    result.status = MakeKafkaError(kafka_errors::kUnknownTopicId, "This server does not host this topic ID.");
    return result;
  }
  const Resource resource = Resource::Topic(found.has_value() ? found->name : absl::string_view(*topic.name));
  result.status = p.access.Check(kDescribe, resource);
  if (!result.status.ok()) return result;
  result.name = std::string(resource.name);
  result.status =
      found.has_value() || p.access.Allows(kDelete, resource)
          ? p.access.Check(kDelete, resource)
          : MakeKafkaError(kafka_errors::kUnknownTopicOrPartition, "This server does not host this topic-partition.");
  return result;
}

Verdict JudgeDeleteTopics(const RuleInput& p) {
  if (p.access.Allows(kDelete, Resource::Cluster())) return {};
  return EachItem(p, &DeleteTopicsRequest::topics, &controller::DeleteTopicsResponse::topics,
                  [&](const auto& topic) { return JudgeDeletion(p, topic); });
}

Verdict JudgeCreatePartitions(const RuleInput& p) {
  using Response = controller::CreatePartitionsResponse;
  return EachItem(p, &CreatePartitionsRequest::topics, &Response::topics, [&](const auto& topic) {
    return Response::Topic{topic.name, p.access.Check(kAlter, Resource::Topic(topic.name))};
  });
}

Resource ResourceOf(const metadata::ConfigResource& resource) {
  return resource.type == metadata::ConfigResourceType::kTopic ? Resource::Topic(resource.name) : Resource::Cluster();
}

Verdict JudgeAlterConfigs(const RuleInput& p) {
  using Response = controller::AlterConfigsResponse;
  return EachItem(p, &AlterConfigsRequest::resources, &Response::resources, [&](const auto& item) {
    return Response::Resource{item.resource, p.access.Check(kAlterConfigs, ResourceOf(item.resource))};
  });
}

Verdict JudgeDescribeConfigs(const RuleInput& p) {
  using Response = DescribeConfigsResponse;
  return EachItem(p, &DescribeConfigsRequest::resources, &Response::resources, [&](const auto& item) {
    return Response::Resource{item.resource, p.access.Check(kDescribeConfigs, ResourceOf(item.resource)), {}};
  });
}

template <AclOperation kOperation>
Verdict OnCluster(const RuleInput& p) {
  return {p.access.Check(kOperation, Resource::Cluster())};
}

Verdict JudgeDescribeCluster(const RuleInput& p) { return p.on_controller_listener ? OnCluster<kAlter>(p) : Verdict(); }

// This rule allows every request, because the request's handler removes the forbidden topics from the response. The
// client needs DESCRIBE to see a topic, and DESCRIBE_CONFIGS to see the topic's configs.
Verdict Filtered(const RuleInput& /*p*/) { return {}; }

constexpr std::pair<absl::string_view, Rule> kRules[] = {
    {kCreateTopics, &JudgeCreateTopics},
    {kDeleteTopics, &JudgeDeleteTopics},
    {kCreatePartitions, &JudgeCreatePartitions},
    {requests::kAlterConfigs, &JudgeAlterConfigs},
    {requests::kDescribeConfigs, &JudgeDescribeConfigs},
    {kListTopics, &Filtered},
    {kDescribeTopics, &Filtered},
    {kDescribeCluster, &JudgeDescribeCluster},
    {kDescribeQuorum, &OnCluster<kDescribe>},
    {kAlterClientQuotas, &OnCluster<AclOperation::kAlterConfigs>},
    {kCreateAcls, &OnCluster<kAlter>},
    {kDeleteAcls, &OnCluster<kAlter>},
    {kAlterScramUsers, &OnCluster<kAlter>},
    {kElectLeaders, &OnCluster<kAlter>},
    {kAlterReassignments, &OnCluster<kAlter>},
    {kUpdateFeatures, &OnCluster<kAlter>},
    {kUnregisterBroker, &OnCluster<kAlter>},
    {kAddController, &OnCluster<kAlter>},
    {kRemoveController, &OnCluster<kAlter>},
    {kTransferLeadership, &OnCluster<kAlter>},
    {kRegisterBroker, &OnCluster<kClusterAction>},
    {kBrokerHeartbeat, &OnCluster<kClusterAction>},
    {kAlterPartition, &OnCluster<kClusterAction>},
    {kAllocateProducerIds, &OnCluster<kClusterAction>},
    {kBrokerGone, &OnCluster<kClusterAction>},
    {kReportLogs, &OnCluster<kClusterAction>},
};

// ---- Mutations -----------------------------------------------------------------------------------------------

template <typename Request, typename Count>
double SumTopics(const void* untyped_request, const void* untyped_response, Count count) {
  const Request& request = *static_cast<const Request*>(untyped_request);
  const auto* const response = static_cast<const ResponseTo<Request>*>(untyped_response);
  if constexpr (requires { request.validate_only; }) {
    if (request.validate_only) return 0;
  }
  double sum = 0;
  for (size_t i = 0; i < request.topics.size(); ++i) {
    if (response != nullptr && i < response->topics.size() && !response->topics[i].status.ok()) continue;
    sum += static_cast<double>(std::max<int64_t>(count(request.topics[i]), 0));
  }
  return sum;
}

}  // namespace
}  // namespace rules

Rule FindRule(absl::string_view method) {
  for (const auto& [name, rule] : rules::kRules) {
    if (name == method) return rule;
  }
  return nullptr;
}

double CountMutations(const Row& row, const void* request, const void* response, const MetadataImage& image,
                      const config::Values& file) {
  if (row.method == kCreateTopics) {
    return rules::SumTopics<controller::CreateTopicsRequest>(request, response, [&](const auto& topic) -> int64_t {
      if (!topic.assignments.empty()) return static_cast<int64_t>(topic.assignments.size());
      return topic.partitions < 0 ? config::BrokerNumber(file, "num.partitions") : topic.partitions;
    });
  }
  if (row.method == kCreatePartitions) {
    return rules::SumTopics<controller::CreatePartitionsRequest>(request, response, [&](const auto& topic) -> int64_t {
      const std::optional<TopicInfo> found = image.FindTopic(topic.name);
      return int64_t{topic.count} - (found.has_value() ? found->partition_count : 0);
    });
  }
  if (row.method != kDeleteTopics) return 0;
  return rules::SumTopics<controller::DeleteTopicsRequest>(request, response, [&](const auto& topic) -> int64_t {
    const std::optional<TopicInfo> found = rules::FindToDelete(image, topic);
    return found.has_value() ? found->partition_count : 0;
  });
}

}  // namespace quorate::requests
