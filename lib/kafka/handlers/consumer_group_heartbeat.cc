// ConsumerGroupHeartbeat: a member sends this request to join its group, to get its assignment and to leave (KIP-848).
// groups/consumer/consumer_heartbeat.cc does the work.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeConsumerGroupHeartbeat(const Backend& backend, ApiTable* table) {
  ServeOne<wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupHeartbeatResponse>(backend, table);
}

}  // namespace quorate::kafka
