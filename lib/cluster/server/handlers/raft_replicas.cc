// RaftReplicas: quorate's own API, with which an operator describes, recovers, backs up and restores Raft topics.
#include "wire/messages/raft_replicas.h"

#include <utility>

#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/ruling.h"
#include "quorate/status.h"

namespace quorate::kafka {
namespace {

// A backup needs no right on its topic, because ALTER on the cluster can grant any right.
void RuleOnRaftReplicas(Ruling<wire::RaftReplicasRequest>& r) {
  r.Need(r.request.action == wire::kListReplicas ? kDescribe : kAlter);
}

}  // namespace

void ServeRaftReplicas(const Backend& backend, ApiTable* table) {
  table->Serve<wire::RaftReplicasRequest>(
      {.needs = RuleOnRaftReplicas},
      [serve = backend.raft_replicas](const Call& /*call*/, wire::RaftReplicasRequest request,
                                      Reply<wire::RaftReplicasResponse> reply) {
        auto respond = [reply = std::move(reply)](absl::StatusOr<wire::RaftReplicasResponse> result) mutable {
          const absl::Status status = result.status();
          wire::RaftReplicasResponse response = std::move(result).value_or(wire::RaftReplicasResponse());
          response.error_code = ErrorCodeOf(status);
          if (!status.ok()) response.error_message = std::string(status.message());
          std::move(reply)(std::move(response), status);
        };
        if (serve != nullptr) return serve(std::move(request), std::move(respond));
        if (request.action == wire::kListReplicas) return respond(wire::RaftReplicasResponse());
        respond(MakeKafkaError(wire::kInvalidRequest, "this node serves no Raft topic"));
      });
}

}  // namespace quorate::kafka
