#include "controller/placement_requests.h"

#include <string>
#include <type_traits>

#include "absl/strings/strip.h"
#include "controller/owners.h"
#include "controller/raft_balance.h"
#include "metadata/hosting.h"
#include "metadata/placement_section.h"
#include "metadata/waiting_partitions.h"

namespace quorate::controller {

absl::StatusOr<wire::DescribePlacementResponse> DescribePlacement(const wire::DescribePlacementRequest&,
                                                                  const ControllerConfig&, Draft& draft) {
  constexpr size_t kListedMax = 10'000;
  const MetadataImage& image = draft.image();
  const metadata::PlacementSection& placement = metadata::PlacementOf(image);
  wire::DescribePlacementResponse response;
  response.pinned = static_cast<int32_t>(placement.pins().size());
  placement.pins().ForEach([&](const PartitionId& id, const metadata::PinRecord& pin) {
    auto& listed = response.pins.emplace_back();
    listed.topic = std::string(image.FindTopic(id.topic)->name);
    listed.partition = id.partition;
    for (const NodeId node : pin.nodes) listed.broker_ids.push_back(node.value());
    return response.pins.size() < kListedMax;
  });
  placement.refusals().ForEach([&](const PartitionId& id, const metadata::RefusalsRecord& refusals) {
    if (!metadata::KeepsFailing(image, refusals)) return true;
    auto& failing = response.failing.emplace_back();
    failing.topic = std::string(image.FindTopic(id.topic)->name);
    failing.partition = id.partition;
    failing.broker_id = refusals.nodes.back().node.value();
    return response.failing.size() < kListedMax;
  });
  for (const PartitionId& id : metadata::WaitingPartitions(image)) {
    if (response.waiting.size() == kListedMax) break;
    auto& waiting = response.waiting.emplace_back();
    waiting.topic = std::string(image.FindTopic(id.topic)->name);
    waiting.partition = id.partition;
  }
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (!metadata::HasFeature(broker.features, metadata::kDeclaringFeature)) return true;
    auto& host = response.hosts.emplace_back();
    host.broker_id = broker.id.value();
    for (const FeatureRange& feature : broker.features) {
      absl::string_view name = feature.name;
      if (!absl::ConsumePrefix(&name, metadata::kTopicFeaturePrefix)) continue;
      if (metadata::CanHost(broker, KindIn(image.TopicConfigs(name)))) host.topics.emplace_back(name);
    }
    return true;
  });
  return response;
}

absl::StatusOr<wire::RebalanceOwnersResponse> RebalanceOwners(const wire::RebalanceOwnersRequest& request,
                                                              const ControllerConfig& config, Draft& draft) {
  wire::RebalanceOwnersResponse response;
  if (!request.forget) {
    response.moved = static_cast<int32_t>(BalanceOwners(config, draft));
    BalanceGroups(config, BalancePace::kAtOnce, draft);
    response.more = response.moved > 0 || draft.size() > 0;
    return response;
  }
  const auto forget = [&](const auto& key, const auto& record) {
    response.more = draft.size() >= config.slice_records;
    if (!response.more) draft.Add(std::remove_cvref_t<decltype(record)>{key});
    return !response.more;
  };
  const metadata::PlacementSection& placement = metadata::PlacementOf(draft.image());
  placement.pins().ForEach(forget);
  placement.histories().ForEach(forget);
  // A partition that is failing now would be recorded again at once, and the request would never end.
  placement.refusals().ForEach([&](const PartitionId& id, const metadata::RefusalsRecord& refusals) {
    return refusals.is_recent || forget(id, refusals);
  });
  return response;
}

}  // namespace quorate::controller
