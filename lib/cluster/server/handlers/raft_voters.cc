// AddRaftVoter and RemoveRaftVoter: these APIs add a controller to the quorum, or remove a controller (KIP-853). The
// code in cluster/requests/admin/quorum_changes.cc passes the change to the quorum's leader.
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "quorate/status.h"
#include "wire/errors.h"
#include "wire/messages/quorum.h"

namespace quorate::kafka {
namespace {

using wire::AddRaftVoterRequest;
using wire::AddRaftVoterResponse;
using wire::RemoveRaftVoterRequest;
using wire::RemoveRaftVoterResponse;

absl::Status CheckCluster(const Backend& backend, const std::optional<std::string>& cluster_id) {
  if (!cluster_id.has_value() || *cluster_id == ClusterText(backend)) return absl::OkStatus();
  return MakeKafkaError(wire::kInconsistentClusterId,
                        absl::StrCat("this is cluster ", ClusterText(backend), ", not ", *cluster_id));
}

template <typename Response>
Response ResponseFor(const absl::Status& status) {
  Response response;
  response.error_code = ErrorCodeOf(status);
  response.error_message = ErrorMessageOf(status);
  return response;
}

// Sends `change` to the controller, and responds with only an error code and message.
template <typename Response, typename Change>
void ChangeVoters(const Backend& backend, Change change, const CallContext& context, Reply<Response> reply) {
  backend.requests->Call(std::move(change), context,
                         [reply = std::move(reply)](const absl::StatusOr<requests::Nothing>& done) mutable {
                           std::move(reply)(ResponseFor<Response>(done.status()));
                         });
}

}  // namespace

void ServeRaftVoters(const Backend& backend, ApiTable* table) {
  table->Serve<AddRaftVoterRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const AddRaftVoterRequest& request, Reply<AddRaftVoterResponse> reply) {
        const absl::Status cluster = CheckCluster(backend, request.cluster_id);
        if (!cluster.ok()) return std::move(reply)(ResponseFor<AddRaftVoterResponse>(cluster));
        requests::AddControllerRequest change;
        change.voter.key = {NodeId(request.voter_id), DirectoryId(request.voter_directory_id)};
        for (const AddRaftVoterRequest::Listener& listener : request.listeners) {
          change.voter.endpoints.push_back({listener.name, listener.host, listener.port});
        }
        ChangeVoters(backend, std::move(change), WithTimeout(backend, call, request.timeout_ms), std::move(reply));
      });
  table->Serve<RemoveRaftVoterRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const RemoveRaftVoterRequest& request, Reply<RemoveRaftVoterResponse> reply) {
        const absl::Status cluster = CheckCluster(backend, request.cluster_id);
        if (!cluster.ok()) return std::move(reply)(ResponseFor<RemoveRaftVoterResponse>(cluster));
        requests::RemoveControllerRequest change;
        change.key = {NodeId(request.voter_id), DirectoryId(request.voter_directory_id)};
        ChangeVoters(backend, change, call.context, std::move(reply));
      });
}

}  // namespace quorate::kafka
