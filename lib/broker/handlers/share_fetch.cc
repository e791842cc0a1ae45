// ShareFetch and ShareAcknowledge, which a share group's members send to their partitions' leaders, and
// ShareGroupState, which those leaders send to the share coordinator. broker/share_delivery/share_delivery.cc does the
// work.
#include "wire/messages/share_fetch.h"

#include <utility>

#include "broker/coordinator/coordinators.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/messages/share_state.h"

namespace quorate::kafka {
namespace {

// A request names only the changes of its session's partitions, so the session checks the topics.
template <typename Request>
void AuthorizeShareSession(Ruling<Request>& r) {
  r.Need(kRead, Resource::Group(r.request.group_id.has_value() ? *r.request.group_id : absl::string_view()));
  r.call.context.topic_filter = r.access.FilterFor(kRead);
}

// A worker may be silent for as long as its locks last, and the end of its connection would release them.
template <typename Response>
auto KeepingLocks(Reply<Response> reply) {
  return [reply = std::move(reply)](Response response) mutable {
    reply.KeepOpen(absl::Milliseconds(response.acquisition_lock_timeout_ms));
    std::move(reply)(std::move(response));
  };
}

}  // namespace

void ServeShareFetch(const Backend& backend, ApiTable* table) {
  broker::ShareGroups* const shares = backend.shares;
  if (shares == nullptr) return;
  table->Serve<wire::ShareFetchRequest>(
      {.needs = AuthorizeShareSession, .bounds = {.waits_for_other_clients = true, .limits_own_response = true}},
      [shares](const Call& call, wire::ShareFetchRequest request, Reply<wire::ShareFetchResponse> reply) {
        reply.OnDisconnect(shares->OnDisconnect(call.connection));
        shares->Fetch(call.context, call.connection, std::move(request), KeepingLocks(std::move(reply)));
      });
  table->Serve<wire::ShareAcknowledgeRequest>(
      {.needs = AuthorizeShareSession},
      [shares](const Call& call, wire::ShareAcknowledgeRequest request, Reply<wire::ShareAcknowledgeResponse> reply) {
        reply.OnDisconnect(shares->OnDisconnect(call.connection));
        shares->Acknowledge(call.context, call.connection, std::move(request), KeepingLocks(std::move(reply)));
      });
  table->Serve<wire::ShareGroupStateRequest>(
      {.needs = OnCluster<kClusterAction>, .pipelined_for_brokers = true},
      [shares](const Call&, wire::ShareGroupStateRequest request, Reply<wire::ShareGroupStateResponse> reply) {
        shares->HandleState(std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
