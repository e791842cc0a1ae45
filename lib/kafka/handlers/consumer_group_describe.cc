// ConsumerGroupDescribe: returns the state and members of groups that use the consumer protocol of KIP-848
// (groups/consumer/consumer_group.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeConsumerGroupDescribe(const Backend& backend, ApiTable* table) {
  ServeEach(backend, &wire::ConsumerGroupDescribeRequest::group_ids, &wire::ConsumerGroupDescribeResponse::groups,
            table);
}

}  // namespace quorate::kafka
