// ConsumerGroupHeartbeat: in the consumer protocol of KIP-848, a member sends this request to join its group, to get
// its assignment and to leave (groups/consumer/consumer_heartbeat.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeConsumerGroupHeartbeat(const Backend& backend, ApiTable* table) {
  ServeOne<wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupHeartbeatResponse>(backend, table);
}

}  // namespace quorate::kafka
