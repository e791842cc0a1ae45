// DeleteRecords: advances the log start offset. broker/node_replicas.cc splits the request by partition, and
// partition/leading.cc does the work for each partition.
#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"
#include "wire/messages/log_offsets.h"

namespace quorate::kafka {

void ServeDeleteRecords(const Backend& backend, ApiTable* table) {
  table->Serve<wire::DeleteRecordsRequest, wire::DeleteRecordsResponse>(
      {}, [replicas = backend.replicas](const Call& call, wire::DeleteRecordsRequest request,
                                        Reply<wire::DeleteRecordsResponse> reply) {
        replicas->DeleteRecords(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
