// ConsumerGroupHeartbeat: a member sends this request to join its group, to get its assignment and to leave (KIP-848).
// broker/groups/consumer/consumer_heartbeat.cc does the work.
#include <string>

#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::ConsumerGroupHeartbeatRequest>& r) {
  r.Need(kRead, Resource::Group(r.request.group_id));
  if (r.request.subscribed_topic_names.has_value()) {
    for (const std::string& topic : *r.request.subscribed_topic_names) r.Need(kDescribe, Resource::Topic(topic));
  }
  r.call.context.topic_filter = r.access.Quiet().FilterFor(kDescribe);
}

}  // namespace

void ServeConsumerGroupHeartbeat(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::ConsumerGroupHeartbeatRequest>({.needs = Authorize}, ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
