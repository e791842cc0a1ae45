#include "cluster/health/monitor/in_sync.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/health/topic_queries.h"
#include "cluster/sharded_state/plane_health.h"
#include "metadata/min_isr.h"

namespace quorate::node {
namespace {

// A replica that a reassignment adds may take hours to copy, and the partition doesn't depend on it yet.
bool IsAwaited(const PartitionInfo& partition, NodeId replica) {
  return !partition.InIsr(replica) && std::ranges::count(partition.adding_replicas, replica) == 0;
}

// A partition without a leader doesn't count, because no follower can catch up with it.
void CheckOwnReplicas(const MetadataImage& image, NodeId self, std::vector<HealthProblem>* problems) {
  if (image.IsrCount(self) == image.ReplicaCount(self)) return;
  image.ForEachReplicaOf(self, [&](const PartitionId& id, const PartitionInfo& partition) {
    if (partition.leader == kNoNode || !IsAwaited(partition, self)) return true;
    problems->push_back(MakeProblem(
        "replica_behind",
        absl::StrCat("this node's replica of ", image.FindTopic(id.topic)->name, "-", id.partition, " isn't in sync")));
    return false;
  });
}

// LackOfSpare finds nothing in a partition that has a leader and all its replicas in sync.
void CheckSpareReplicas(const MetadataImage& image, int32_t fallback_min_isr, std::vector<HealthProblem>* problems) {
  std::string lack;
  http::ForEachTopicOutOfSync(image, [&](const TopicInfo& topic) {
    const int32_t min_isr = http::MinIsrOf(image, topic.id, fallback_min_isr);
    const bool has_data = image.KindOf(topic.id) != TopicKind::kOwnership;
    image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      if (has_data || partition.replicas.size() > 1) lack = LackOfSpare(partition, min_isr);
      if (lack.empty()) return true;
      problems->push_back(
          MakeProblem("under_replicated/no_spare", absl::StrCat(topic.name, "-", id.partition, " has ", lack)));
      return false;
    });
    return lack.empty();
  });
}

}  // namespace

std::string LackOfSpare(const PartitionInfo& partition, int32_t min_isr) {
  if (partition.leader == kNoNode) return "no leader";
  const bool is_raft = min_isr == http::kMajorityOfVoters;
  if (!is_raft && std::cmp_greater(partition.isr.size(), metadata::MinIsrOfPartition(min_isr, partition))) return "";
  for (const NodeId replica : partition.replicas) {
    if (IsAwaited(partition, replica)) return absl::StrCat("no spare replica without broker ", replica.value());
  }
  const bool is_growing = partition.replicas.size() > partition.removing_replicas.size() + 1;
  if (!is_raft && is_growing && partition.isr.size() == 1) return "only one copy while its new replicas catch up";
  const size_t wanted = is_raft ? raft_topics::VotersWantedBy(partition) : 0;
  return partition.isr.size() < wanted ? absl::StrCat("only ", partition.isr.size(), " of ", wanted, " voters") : "";
}

std::vector<HealthProblem> FindMissingCopies(const MetadataImage& image, NodeId self, http::SyncScope scope,
                                             const std::vector<ReplicaStatus>& voters, int32_t fallback_min_isr) {
  std::vector<HealthProblem> problems;
  CheckOwnReplicas(image, self, &problems);
  if (scope == http::SyncScope::kNode) return problems;
  CheckSpareReplicas(image, fallback_min_isr, &problems);
  for (const ReplicaStatus& voter : voters) {
    const BrokerInfo* const broker = image.FindBroker(voter.key.id);
    if (broker == nullptr || broker->active()) continue;
    problems.push_back(
        MakeProblem("voter_lost", absl::StrCat("voter ", voter.key.id.value(), " is starting, stopping or fenced")));
  }
  return problems;
}

}  // namespace quorate::node
