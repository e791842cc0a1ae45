// Fetch, for consumers and followers. broker/serve/fetch_session.cc does the work: it reads the partitions. The
// response is delayed until enough records are available or the request's maximum wait time is over.
#include "wire/messages/fetch.h"

#include <utility>

#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

// A consumer's topics can't be checked here, because an incremental fetch doesn't name all the partitions in its fetch
// session. This rule sets a topic filter instead. The fetch session applies that filter each time it reads.
void Authorize(Ruling<wire::FetchRequest>& r) {
  if (!IsFromFollower(r.request)) {
    r.call.context.topic_filter = r.access.FilterFor(kRead);
  } else if (!r.access.Demand(kClusterAction, Resource::Cluster())) {
    r.Respond(r.Refusal(r.request, wire::kTopicAuthorizationFailed));
  }
}

}  // namespace

void ServeFetch(const Backend& backend, ApiTable* table) {
  if (backend.replicas == nullptr) return;
  // Followers' fetches are pipelined. A follower may start to replicate another partition while its current fetch is
  // still waiting for records. Pipelining lets the follower send a new fetch at once. When the new fetch arrives, the
  // leader responds to the waiting fetch (K-F11).
  table->Serve<wire::FetchRequest>(
      {.needs = Authorize,
       .pipelined_for_brokers = true,
       .bounds = {.waits_for_other_clients = true, .limits_own_response = true}},
      [replicas = backend.replicas](const Call& call, wire::FetchRequest request, Reply<wire::FetchResponse> reply) {
        replicas->Fetch(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
