// OffsetForLeaderEpoch: returns the end offset of a leader epoch. broker/serve/offset_handlers.cc does the work.
#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"
#include "wire/messages/log_offsets.h"

namespace quorate::kafka {

void ServeOffsetForLeaderEpoch(const Backend& backend, ApiTable* table) {
  table->Serve<wire::OffsetForLeaderEpochRequest, wire::OffsetForLeaderEpochResponse>(
      {}, [replicas = backend.replicas](const Call& call, wire::OffsetForLeaderEpochRequest request,
                                        Reply<wire::OffsetForLeaderEpochResponse> reply) {
        replicas->OffsetForLeaderEpoch(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
