// OffsetForLeaderEpoch: returns the end offset of a leader epoch. broker/serve/offset_handlers.cc does the work.
#include <utility>

#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/messages/log_offsets.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::OffsetForLeaderEpochRequest>& r) {
  if (r.HasOnCluster(kClusterAction)) return;
  r.EachTopic(kDescribe, &wire::OffsetForLeaderEpochRequest::topics, &wire::OffsetForLeaderEpochResponse::topics);
}

}  // namespace

void ServeOffsetForLeaderEpoch(const Backend& backend, ApiTable* table) {
  if (backend.replicas == nullptr) return;
  table->Serve<wire::OffsetForLeaderEpochRequest>(
      {.needs = Authorize}, [replicas = backend.replicas](const Call& call, wire::OffsetForLeaderEpochRequest request,
                                                          Reply<wire::OffsetForLeaderEpochResponse> reply) {
        replicas->OffsetForLeaderEpoch(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
