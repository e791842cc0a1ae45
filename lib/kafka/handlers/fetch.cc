// Fetch, for consumers and followers. broker/serve/fetch_session.h reads the partitions, and parks the request.
#include "wire/messages/fetch.h"

#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"

namespace quorate::kafka {

void ServeFetch(const Backend& backend, ApiTable* table) {
  // Followers' fetches are pipelined, so that a follower that adds a partition needn't wait for its parked fetch. The
  // new fetch completes the parked one (K-F11).
  table->Serve<wire::FetchRequest, wire::FetchResponse>(
      {.pipelined_for_brokers = true},
      [replicas = backend.replicas](const Call& call, wire::FetchRequest request, Reply<wire::FetchResponse> reply) {
        replicas->Fetch(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
