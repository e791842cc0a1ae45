#include "broker/replica_selector.h"

namespace quorate::broker {

NodeId SelectReadReplica(const MetadataImage& image, const partition::Replica& replica, absl::string_view client_rack,
                         Offset from) {
  const auto serves_rack = [&](NodeId id) {
    const BrokerInfo* broker = image.FindBroker(id);
    return broker != nullptr && broker->active() && broker->rack.has_value() && *broker->rack == client_rack;
  };
  if (serves_rack(replica.assignment().leader)) return kNoNode;
  const partition::Follower* best = nullptr;
  for (const NodeId id : replica.assignment().isr) {
    const partition::Follower* follower = replica.FindFollower(id);
    if (follower == nullptr || from < follower->start || from > follower->end || !serves_rack(id)) continue;
    if (best == nullptr || follower->end > best->end) best = follower;
  }
  return best == nullptr ? kNoNode : best->id;
}

}  // namespace quorate::broker
