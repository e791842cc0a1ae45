// ListOffsets: looks up a partition's earliest offset, its latest offset, or the offset for a timestamp.
// broker/serve/offset_handlers.cc does the work.
#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"
#include "wire/messages/log_offsets.h"

namespace quorate::kafka {

void ServeListOffsets(const Backend& backend, ApiTable* table) {
  table->Serve<wire::ListOffsetsRequest, wire::ListOffsetsResponse>(
      {}, [replicas = backend.replicas](const Call& call, wire::ListOffsetsRequest request,
                                        Reply<wire::ListOffsetsResponse> reply) {
        replicas->ListOffsets(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
