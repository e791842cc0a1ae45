// Fetch, for consumers and followers. broker/serve/fetch_session.cc does the work: it reads the partitions. The
// response is delayed until enough records are available or the request's maximum wait time is over.
#include "wire/messages/fetch.h"

#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"

namespace quorate::kafka {

void ServeFetch(const Backend& backend, ApiTable* table) {
  // Followers' fetches are pipelined. A follower may start to replicate another partition while its current fetch is
  // still waiting for records. Pipelining lets the follower send a new fetch at once. When the new fetch arrives, the
  // leader responds to the waiting fetch (K-F11).
  table->Serve<wire::FetchRequest, wire::FetchResponse>(
      {.pipelined_for_brokers = true},
      [replicas = backend.replicas](const Call& call, wire::FetchRequest request, Reply<wire::FetchResponse> reply) {
        replicas->Fetch(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
