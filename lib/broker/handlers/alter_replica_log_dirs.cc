// AlterReplicaLogDirs (KIP-113): begins to move replicas between this broker's data directories. The response doesn't
// wait for the moves, which broker/journal/move/mover.h carries out.
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/messages/partition_admin.h"

namespace quorate::kafka {
namespace {

using wire::AlterReplicaLogDirsRequest;
using wire::AlterReplicaLogDirsResponse;

// Responds with `result_of(topic, partition, path)` for each partition. As in Kafka, a partition's last entry counts.
template <typename ResultOf>
AlterReplicaLogDirsResponse ForEachReplica(const AlterReplicaLogDirsRequest& request, ResultOf result_of) {
  std::map<absl::string_view, std::map<int32_t, absl::string_view>> paths;
  for (const auto& directory : request.dirs) {
    for (const auto& topic : directory.topics) {
      for (const int32_t partition : topic.partitions) paths[topic.name][partition] = directory.path;
    }
  }
  AlterReplicaLogDirsResponse response;
  for (const auto& [topic, partitions] : paths) {
    auto& result = response.results.emplace_back();
    result.topic_name = std::string(topic);
    for (const auto& [index, path] : partitions) result.partitions.push_back({index, result_of(topic, index, path)});
  }
  return response;
}

void AuthorizeMoves(Ruling<AlterReplicaLogDirsRequest>& r) {
  const wire::ErrorCode error = r.Judge(kAlter, Resource::Cluster());
  if (error != wire::kNone) r.Respond(ForEachReplica(r.request, [error](auto&&... /*replica*/) { return error; }));
}

}  // namespace

void ServeAlterReplicaLogDirs(const Backend& backend, ApiTable* table) {
  if (backend.replicas == nullptr) return;
  table->Serve<AlterReplicaLogDirsRequest>(
      {.needs = AuthorizeMoves}, [replicas = backend.replicas](const Call&, const AlterReplicaLogDirsRequest& request,
                                                               Reply<AlterReplicaLogDirsResponse> reply) {
        std::move(reply)(ForEachReplica(request, [&](absl::string_view topic, int32_t index, absl::string_view path) {
          return replicas->MoveReplica(topic, index, path);
        }));
      });
}

}  // namespace quorate::kafka
