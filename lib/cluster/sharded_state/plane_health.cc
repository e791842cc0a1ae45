#include "cluster/sharded_state/plane_health.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "cluster/sharded_state/group_ids.h"
#include "cluster/sharded_state/plane.h"
#include "multiraft/host.h"

namespace quorate::raft_topics {

size_t VotersWantedBy(const PartitionInfo& partition) {
  return partition.replicas.size() - partition.removing_replicas.size();
}

multiraft::GroupPurpose PurposeOf(const MetadataImage& image, const KnownTopic& topic, const ClusterId& group) {
  const PartitionId id = *PartitionOf(group, topic.id, topic.partitions);
  multiraft::GroupPurpose purpose{topic.name, id.partition};
  const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
  if (partition.has_value()) purpose.voters = VotersWantedBy(*partition);
  return purpose;
}

std::vector<HealthProblem> PlaneHealth::Problems() const {
  if (plane_ == nullptr) return {};
  std::vector<HealthProblem> problems = plane_->Problems();
  const std::shared_ptr<multiraft::Host> host = plane_->host();
  if (host == nullptr) return problems;
  const HostHealth health = host->survey().Health(host->Describe());
  for (const HealthProblem& problem : health.problems) {
    problems.push_back(
        OfNodePart(health.groups.contains(problem.kind) ? NodePart::kReplica : NodePart::kHost, problem));
  }
  return problems;
}

RollResult PlaneHealth::CallRoll() const {
  const std::shared_ptr<multiraft::Host> host = plane_ == nullptr ? nullptr : plane_->host();
  return host == nullptr ? nullptr : host->roll().Call();
}

bool PlaneHealth::has_replicas() const { return plane_ != nullptr && !plane_->Replicas().empty(); }

// The host's other families have the names of the node's own, which describe the controllers' quorum.
void PlaneHealth::AddMetrics(Metrics* metrics) const {
  const std::shared_ptr<multiraft::Host> host = plane_ == nullptr ? nullptr : plane_->host();
  if (host == nullptr) return;
  for (MetricFamily& family : host->survey().CollectMetrics(host->Describe())) {
    if (absl::StartsWith(family.name, "quorate_host_")) metrics->push_back(std::move(family));
  }
}

}  // namespace quorate::raft_topics
