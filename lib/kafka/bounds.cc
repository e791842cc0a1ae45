#include "kafka/bounds.h"

#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/request_bounds.h"
#include "kafka/api_table.h"
#include "wire/codec.h"
#include "wire/messages/configs.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/produce.h"
#include "wire/messages/quorum.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {
namespace {

// A request above this weight counts against the budget of queued requests with its weight too, so that the server
// reads no further heavy requests while it works on a few.
constexpr uint64_t kLightRequestBytesMax = 1u << 20;

// Whether requests of the API wait for those of other clients, and so must not keep the server from reading them.
bool WaitsForOtherClients(wire::ApiKey key) {
  return key == wire::ApiKey::kFetch || key == wire::ApiKey::kJoinGroup || key == wire::ApiKey::kSyncGroup;
}

// A batch's topic, by id or name, and partition. A marker has its producer id too.
using BatchTarget = std::tuple<Uuid, absl::string_view, int32_t, int64_t>;

template <typename Visit>
void ForEachBatchTarget(wire::ApiKey key, wire::Value request, Visit visit) {
  if (key == wire::ApiKey::kProduce) {
    for (const auto& topic : request.As<wire::ProduceRequest>().topic_data) {
      for (const auto& each : topic.partition_data) visit(BatchTarget(topic.topic_id, topic.name, each.index, -1));
    }
  } else if (key == wire::ApiKey::kWriteTxnMarkers) {
    for (const auto& marker : request.As<wire::WriteTxnMarkersRequest>().markers) {
      for (const auto& topic : marker.topics) {
        for (const int32_t index : topic.partition_indexes)
          visit(BatchTarget(Uuid(), topic.name, index, marker.producer_id));
      }
    }
  }
}

// A batch on its way to the disk takes far more memory than any other item, so batches are weighed on their own. One
// partition's batches are appended in a row, possibly by the journal's thread, so that too many look like a hung disk.
absl::Status CheckBatchCount(wire::ApiKey key, wire::Value request, uint64_t weight_max) {
  constexpr uint64_t kQueuedBatchBytes = 1024;
  constexpr uint64_t kRepeatsMax = 1000;
  uint64_t batches = 0;
  ForEachBatchTarget(key, request, [&](const BatchTarget& /*target*/) { ++batches; });
  if (batches <= kRepeatsMax) return absl::OkStatus();
  if (MessageWeight weight(weight_max); !weight.AddBytes(batches * kQueuedBatchBytes)) {
    return absl::InvalidArgumentError(absl::StrCat("the request writes too many batches: ", weight.Objection()));
  }
  absl::flat_hash_set<BatchTarget> targets(batches);
  ForEachBatchTarget(key, request, [&](const BatchTarget& target) { targets.insert(target); });
  if (batches - targets.size() <= kRepeatsMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the request repeats partitions more than ", kRepeatsMax, " times; split it"));
}

template <typename Item, typename KeyOf = std::identity>
void KeepFirstOfEach(std::vector<Item>* items, KeyOf key_of = {}) {
  std::set<std::decay_t<std::invoke_result_t<KeyOf, const Item&>>> seen;
  std::erase_if(*items, [&](const Item& item) { return !seen.insert(std::invoke(key_of, item)).second; });
}

// A few repeats cost little, and get a result each, as in Kafka.
template <typename Item, typename KeyOf = std::identity>
void DropRepeatsOfLongList(std::vector<Item>* items, KeyOf key_of = {}) {
  constexpr size_t kShortListMax = 8;
  if (items->size() > kShortListMax) KeepFirstOfEach(items, key_of);
}

using NamedPartitions = std::map<std::pair<Uuid, std::string>, std::set<int32_t>>;

template <typename Topic>
void KeepNewPartitions(std::vector<Topic>* topics, NamedPartitions* named) {
  for (Topic& topic : *topics) {
    Uuid id;
    if constexpr (requires { topic.topic_id; }) id = topic.topic_id;
    std::set<int32_t>& seen = (*named)[{id, topic.name}];
    std::erase_if(topic.partition_indexes, [&](int32_t index) { return !seen.insert(index).second; });
  }
}

// A group may appear twice with different partitions.
void DropRepeatedOffsets(wire::OffsetFetchRequest* request) {
  std::map<std::string, NamedPartitions> named;
  if (request->topics.has_value()) KeepNewPartitions(&*request->topics, &named[request->group_id]);
  for (auto& group : request->groups) {
    if (group.topics.has_value()) KeepNewPartitions(&*group.topics, &named[group.group_id]);
  }
  std::set<std::string> listed;
  std::erase_if(request->groups,
                [&](const auto& group) { return !group.topics.has_value() && !listed.insert(group.group_id).second; });
}

// Answers a repeated item once (K-B6). A response is then in proportion to the state that the node holds anyway.
void DropRepeatedItems(wire::ApiKey key, wire::Value request) {
  switch (key) {
    case wire::ApiKey::kDescribeGroups:
      return DropRepeatsOfLongList(&request.As<wire::DescribeGroupsRequest>().groups);
    case wire::ApiKey::kConsumerGroupDescribe:
      return DropRepeatsOfLongList(&request.As<wire::ConsumerGroupDescribeRequest>().group_ids);
    case wire::ApiKey::kDeleteGroups:  // a second deletion would report the deleted group as not found
      return KeepFirstOfEach(&request.As<wire::DeleteGroupsRequest>().groups_names);
    case wire::ApiKey::kDescribeTransactions:
      return DropRepeatsOfLongList(&request.As<wire::DescribeTransactionsRequest>().transactional_ids);
    case wire::ApiKey::kOffsetFetch:
      return DropRepeatedOffsets(&request.As<wire::OffsetFetchRequest>());
    case wire::ApiKey::kDescribeConfigs:
      return DropRepeatsOfLongList(&request.As<wire::DescribeConfigsRequest>().resources, [](const auto& resource) {
        return std::tuple(resource.resource_type, resource.resource_name, resource.configuration_keys);
      });
    case wire::ApiKey::kDescribeProducers: {
      NamedPartitions named;
      return KeepNewPartitions(&request.As<wire::DescribeProducersRequest>().topics, &named);
    }
    case wire::ApiKey::kDescribeQuorum: {
      std::map<std::string, std::set<int32_t>> named;
      for (auto& topic : request.As<wire::DescribeQuorumRequest>().topics) {
        std::set<int32_t>& seen = named[topic.topic_name];
        std::erase_if(topic.partitions, [&](const auto& each) { return !seen.insert(each.partition_index).second; });
      }
      return;
    }
    default:
      return;
  }
}

}  // namespace

uint64_t RequestWeightMax(wire::ApiKey key, MemoryBudget memory) {
  // Each partition of a coordinator's topic gets a copy of these requests. They hold nothing but filters.
  constexpr uint64_t kCopies = 64;
  const bool is_copied = key == wire::ApiKey::kListGroups || key == wire::ApiKey::kListTransactions;
  return memory.one_message() / (is_copied ? kCopies : 1);
}

absl::Status DecodeWithinBounds(Exchange* exchange, wire::Value request) {
  const Call& call = exchange->call;
  const wire::ApiKey key = call.header.api->key;
  const uint64_t weight_max = RequestWeightMax(key, MemoryBudget::OfProcess());
  MessageWeight weight(weight_max);
  absl::Status decoded =
      wire::DecodeInto(request, key, call.body, call.version(), call.frame, {&weight, call.context.client_id.size()});
  if (decoded.ok()) decoded = CheckBatchCount(key, request, weight_max);
  if (!decoded.ok()) return decoded;
  if (weight.bytes() > kLightRequestBytesMax && !WaitsForOtherClients(key) && !exchange->Reserve(weight.bytes())) {
    return absl::ResourceExhaustedError("too many large requests are in progress; the client may retry");
  }
  DropRepeatedItems(key, request);
  return absl::OkStatus();
}

absl::Status CheckResponseSize(wire::ApiKey key, uint64_t bytes) {
  // A fetch has limits of its own, and must be able to return any stored batch.
  MessageWeight weight(MemoryBudget::OfProcess().one_message());
  if (key == wire::ApiKey::kFetch || weight.AddBytes(bytes)) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("the response is too large: ", weight.Objection()));
}

}  // namespace quorate::kafka
