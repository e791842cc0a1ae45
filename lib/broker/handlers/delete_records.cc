// DeleteRecords: advances the log start offset. The request is split by partition in broker/replicas/node_replicas.cc.
// Each partition is then handled in cluster/partition/leading.cc.
#include <utility>

#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/messages/log_offsets.h"

namespace quorate::kafka {

void ServeDeleteRecords(const Backend& backend, ApiTable* table) {
  if (backend.replicas == nullptr) return;
  table->Serve<wire::DeleteRecordsRequest>(
      {.needs = OnEachTopic<kDelete>},
      [replicas = backend.replicas](const Call& call, wire::DeleteRecordsRequest request,
                                    Reply<wire::DeleteRecordsResponse> reply) {
        request.timeout_ms = AdminTimeoutMs(request.timeout_ms);
        replicas->DeleteRecords(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
