// ListOffsets: looks up a partition's earliest offset, its latest offset, or the offset for a timestamp.
// broker/serve/offset_handlers.cc does the work.
#include <algorithm>
#include <utility>

#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/messages/log_offsets.h"

namespace quorate::kafka {
namespace {

// The request's replica id is honoured only if the client has the permission CLUSTER_ACTION. Otherwise the request is
// treated as if it came from a consumer. A client that posed as a replica could do two kinds of harm. It could learn
// the log end offset. It could also make a dead broker look alive, because a replica's request counts as evidence that
// the replica is running.
void Authorize(Ruling<wire::ListOffsetsRequest>& r) {
  if (r.request.replica_id >= 0 && r.HasOnCluster(kClusterAction)) return;
  r.request.replica_id = std::min(r.request.replica_id, -1);
  r.EachTopic(kDescribe, &wire::ListOffsetsRequest::topics, &wire::ListOffsetsResponse::topics);
}

}  // namespace

void ServeListOffsets(const Backend& backend, ApiTable* table) {
  if (backend.replicas == nullptr) return;
  table->Serve<wire::ListOffsetsRequest>(
      {.needs = Authorize}, [replicas = backend.replicas](const Call& call, wire::ListOffsetsRequest request,
                                                          Reply<wire::ListOffsetsResponse> reply) {
        replicas->ListOffsets(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
