// AdminClient's calls about partition reassignments.
#include <utility>

#include "cluster/client/admin/calls.h"
#include "cluster/client/admin/sorting.h"
#include "cluster/client/errors.h"
#include "wire/messages/partition_admin.h"

namespace quorate::client {

Results<ReassignmentResult> AlterReassignments(ClusterClient& cluster,
                                               const std::vector<NewReassignment>& reassignments,
                                               bool allow_replication_factor_change) {
  wire::AlterPartitionReassignmentsRequest request;
  request.allow_replication_factor_change = allow_replication_factor_change;
  std::map<std::string, size_t> places;  // each topic's index in the request
  Effect effect = Effect::kIdempotent;
  for (const auto& [name, target] : reassignments) {
    const auto [place, is_new] = places.emplace(name.topic, request.topics.size());
    if (is_new) request.topics.emplace_back().name = name.topic;
    auto& partition = request.topics[place->second].partitions.emplace_back();
    partition.partition_index = name.partition;
    if (!target.has_value()) {
      // An entry without a target cancels the reassignment. Cancelling isn't idempotent: a second attempt finds no
      // reassignment in progress, and fails.
      effect = Effect::kOnce;
      continue;
    }
    partition.replicas.emplace();
    for (const NodeId replica : *target) partition.replicas->push_back(replica.value());
  }
  const Versions versions{.oldest = static_cast<int16_t>(allow_replication_factor_change ? 0 : 1)};
  const auto attempt = [&](const Server& server) -> Results<ReassignmentResult> {
    const auto response =
        cluster.connections().Exchange<wire::AlterPartitionReassignmentsResponse>(server, request, versions);
    if (!response.ok()) return response.status();
    std::vector<ReassignmentResult> results;
    for (const auto& topic : response->responses) {
      for (const auto& one : topic.partitions) results.push_back({{topic.name, one.partition_index}, StatusOf(one)});
    }
    if (results.size() != reassignments.size()) return MismatchedResponse();
    StableSortBy(&results, &ReassignmentResult::partition);
    return results;
  };
  return RunChange<ReassignmentResult>(cluster, Route::Controller(), effect, attempt);
}

Results<ReassignmentDescription> ListReassignments(ClusterClient& cluster) {
  const auto response = cluster.Send<wire::ListPartitionReassignmentsResponse>(
      wire::ListPartitionReassignmentsRequest(), Route::Controller(), Effect::kNone);
  if (!response.ok()) return response.status();
  std::vector<ReassignmentDescription> ongoing;
  for (const auto& topic : response->topics) {
    for (const auto& one : topic.partitions) {
      ongoing.push_back({{topic.name, one.partition_index},
                         ToNodeIds(one.replicas),
                         ToNodeIds(one.adding_replicas),
                         ToNodeIds(one.removing_replicas)});
    }
  }
  StableSortBy(&ongoing, &ReassignmentDescription::partition);
  return ongoing;
}

}  // namespace quorate::client
