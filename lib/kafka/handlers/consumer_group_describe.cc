// ConsumerGroupDescribe: the state and members of groups on the consumer protocol (groups/consumer/consumer_group.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeConsumerGroupDescribe(const Backend& backend, ApiTable* table) {
  ServeEach(backend, &wire::ConsumerGroupDescribeRequest::group_ids, &wire::ConsumerGroupDescribeResponse::groups,
            table);
}

}  // namespace quorate::kafka
