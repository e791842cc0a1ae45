#include "raft_topics/plane_health.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "multiraft/host.h"
#include "raft_topics/plane.h"

namespace quorate::raft_topics {
namespace {

// The cluster's rules, or Plane::Problems, report these.
constexpr absl::string_view kKindsKnownElsewhere[] = {"no_leader",         "not_voting",     "catching_up",
                                                      "voter_unreachable", "too_few_voters", "not_open",
                                                      "groups_not_ready",  "isolated",       kStoppingProblem};

HealthProblem AsProblemOfNode(HealthProblem problem, const HostHealth& health, const Plane& plane) {
  problem.blocks = std::min(problem.blocks, Blocks::kNextStop);
  absl::StrAppend(&problem.message, " (", problem.kind, ")");
  const auto groups = health.groups.find(problem.kind);
  if (groups == health.groups.end()) {
    if (problem.kind == "disk_full") problem.remedy = "Enlarge the disk, or start more instances";
    problem.kind = "raft_host_unwell";
    return problem;
  }
  const ClusterId& example = groups->second.front();
  const std::optional<PartitionId> id = plane.FindPartition(example);
  if (const ReplicaPtr replica = id.has_value() ? plane.Find(*id) : nullptr) {
    const std::string name = absl::StrCat(replica->info().topic, "-", replica->info().id.partition);
    absl::StrReplaceAll({{"group " + example.ToString(), name}}, &problem.message);
  }
  if (problem.kind == "history_conflict")
    problem.remedy =
        "Compare the replicas with quorate partitions describe, and give the wrong one's instance a new disk";
  problem.kind = "raft_replica_unwell";
  return problem;
}

}  // namespace

void PlaneHealth::Survey() {
  const std::shared_ptr<multiraft::Host> host = plane_ == nullptr ? nullptr : plane_->host();
  const HostHealth health = host == nullptr ? HostHealth() : host->survey().Health(host->Describe());
  std::vector<HealthProblem> problems;
  for (const HealthProblem& problem : health.problems) {
    const bool is_known = std::ranges::count(kKindsKnownElsewhere, absl::string_view(problem.kind)) > 0;
    if (!is_known && problem.severity != HealthSeverity::kNotice)
      problems.push_back(AsProblemOfNode(problem, health, *plane_));
  }
  const MutexLock lock(mutex_);
  surveyed_ = std::move(problems);
}

std::vector<HealthProblem> PlaneHealth::Problems() const {
  if (plane_ == nullptr) return {};
  std::vector<HealthProblem> problems = plane_->Problems();
  const MutexLock lock(mutex_);
  problems.insert(problems.end(), surveyed_.begin(), surveyed_.end());
  return problems;
}

std::optional<absl::Status> PlaneHealth::Serves() const {
  if (plane_ == nullptr) return std::nullopt;
  const std::vector<ReplicaPtr> replicas = plane_->Replicas();
  const size_t all = replicas.size() + plane_->unopened();
  if (all == 0) return std::nullopt;
  const std::shared_ptr<multiraft::Host> host = plane_->host();
  if (host == nullptr || host->survey().is_stopping()) return absl::UnavailableError("this instance is stopping");
  const auto ready = static_cast<size_t>(std::ranges::count_if(replicas, [](const ReplicaPtr& replica) {
    const std::optional<QuorumDescription> own = replica->Describe();
    return own.has_value() && own->not_ready.empty();
  }));
  if (2 * ready >= all) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(all - ready, " of this instance's ", all, " replicas aren't ready"));
}

// The host's other families have the names of the node's own, which describe the controllers' quorum.
void PlaneHealth::AddMetrics(Metrics* metrics) const {
  const std::shared_ptr<multiraft::Host> host = plane_ == nullptr ? nullptr : plane_->host();
  if (host == nullptr) return;
  for (MetricFamily& family : host->survey().CollectMetrics(host->Describe())) {
    if (absl::StartsWith(family.name, "quorate_host_")) metrics->push_back(std::move(family));
  }
}

}  // namespace quorate::raft_topics
