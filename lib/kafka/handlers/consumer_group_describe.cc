// ConsumerGroupDescribe: returns the state and members of groups that use the consumer protocol (KIP-848).
// groups/consumer/consumer_group.cc builds each group's description.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeConsumerGroupDescribe(const Backend& backend, ApiTable* table) {
  ServeEach(backend, &wire::ConsumerGroupDescribeRequest::group_ids, &wire::ConsumerGroupDescribeResponse::groups,
            table);
}

}  // namespace quorate::kafka
