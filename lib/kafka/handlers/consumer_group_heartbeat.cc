// ConsumerGroupHeartbeat: the only request that a member on the consumer protocol needs
// (groups/consumer/consumer_heartbeat.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeConsumerGroupHeartbeat(const Backend& backend, ApiTable* table) {
  ServeOne<wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupHeartbeatResponse>(backend, table);
}

}  // namespace quorate::kafka
