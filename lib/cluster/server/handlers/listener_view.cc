#include "cluster/server/handlers/listener_view.h"

#include <algorithm>

#include "metadata/hosting.h"

namespace quorate::kafka {
namespace {

std::vector<int32_t> Numbers(const ReplicaList& brokers) {
  std::vector<int32_t> numbers;
  numbers.reserve(brokers.size());
  for (const NodeId broker : brokers) numbers.push_back(broker.value());
  return numbers;
}

}  // namespace

ListenerView::ListenerView(const MetadataImage& image, const Call& call) : image_(image) {
  const absl::string_view listener = call.context.listener;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.fenced) return true;
    const auto endpoint = std::find_if(broker.endpoints.begin(), broker.endpoints.end(),
                                       [&](const BrokerEndpoint& e) { return e.address.listener == listener; });
    if (endpoint != broker.endpoints.end()) reachable_.push_back({&broker, &endpoint->address});
    return true;
  });
  const bool sees_all = call.software == Software::kQuorate || call.software == Software::kJava;
  if (sees_all || metadata::CountHosts(image, TopicKind::kRecords) == 0) return;
  std::erase_if(reachable_, [](const Broker& broker) { return !metadata::CanHost(*broker.info, TopicKind::kRecords); });
}

const ListenerView::Broker* ListenerView::Find(NodeId id) const {
  const auto found = std::lower_bound(reachable_.begin(), reachable_.end(), id,
                                      [](const Broker& broker, NodeId wanted) { return broker.info->id < wanted; });
  return found != reachable_.end() && found->info->id == id ? &*found : nullptr;
}

int32_t ListenerView::ControllerId(NodeId self) const {
  if (reachable_.empty()) return -1;
  return Find(self) != nullptr ? self.value() : reachable_.front().info->id.value();
}

ListenerView::Partition ListenerView::Show(const PartitionInfo& partition) const {
  Partition shown;
  shown.replicas = Numbers(partition.replicas);
  shown.isr = Numbers(partition.isr);
  for (const NodeId replica : partition.replicas) {
    if (Find(replica) == nullptr) shown.offline.push_back(replica.value());
  }
  if (Find(partition.leader) != nullptr) {
    shown.leader_id = partition.leader.value();
  } else {
    const BrokerInfo* const leader = image_.FindBroker(partition.leader);
    shown.error_code = leader != nullptr && !leader->fenced ? wire::kListenerNotFound : wire::kLeaderNotAvailable;
  }
  return shown;
}

bool IsInternalTopic(absl::string_view name) {
  return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state";
}

}  // namespace quorate::kafka
