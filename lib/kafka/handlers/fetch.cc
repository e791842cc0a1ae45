// Fetch, for consumers and followers. broker/serve/fetch_session.cc does the work: it reads the partitions, and parks
// the request until there are enough records or the request's wait time is over.
#include "wire/messages/fetch.h"

#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"

namespace quorate::kafka {

void ServeFetch(const Backend& backend, ApiTable* table) {
  // Followers' fetches are pipelined. To add a partition, a follower can send a new fetch while its previous fetch is
  // still waiting for records. The broker then responds to the previous fetch at once (K-F11).
  table->Serve<wire::FetchRequest, wire::FetchResponse>(
      {.pipelined_for_brokers = true},
      [replicas = backend.replicas](const Call& call, wire::FetchRequest request, Reply<wire::FetchResponse> reply) {
        replicas->Fetch(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
