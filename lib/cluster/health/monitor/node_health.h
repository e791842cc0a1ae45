// File: cluster/health/monitor/node_health.h
//
// A node's list of problems, which is the union of its parts' lists, and its roll call (docs/internals/health.md).
//
// Thread-safe. The calls wait for the strands of the node's quorums, but never for the network.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_NODE_HEALTH_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_NODE_HEALTH_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/roll.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/health/monitor/audience.h"
#include "cluster/health/monitor/last_result.h"
#include "cluster/health/monitor/single_copies.h"
#include "cluster/health/routes.h"
#include "cluster/requests/requests.h"
#include "cluster/sharded_state/plane_health.h"
#include "quorate/node.h"

namespace quorate::node {

class NodeHealth {
 public:
  // They work from the node's creation to its destruction.
  struct Sources {
    const Node* node = nullptr;
    // Returns false, without calling `use`, unless the node runs.
    std::function<bool(absl::FunctionRef<void(requests::Requests&)> use)> while_running = {};
    // Of the controllers' quorum; only inside `use`.
    std::function<RollResult()> call_roll = {};
    std::function<void()> ask_for_clocks = {};
    std::function<std::vector<http::CertificateFacts>()> certificates = {};
    // Of the listeners, the journal and the data plane. None of them ends readiness, and finding them may touch a disk.
    std::function<std::vector<HealthProblem>()> of_servers = {};
    const raft_topics::Plane* plane = nullptr;  // may be null
  };

  // `options` and `dependencies` must outlive it.
  NodeHealth(const NodeOptions& options, const NodeDependencies& dependencies, Sources sources)
      : options_(options), dependencies_(dependencies), sources_(std::move(sources)) {}

  void NoteStopped() { is_stopped_ = true; }

  [[nodiscard]] std::vector<HealthProblem> Problems() const;  // worst first
  [[nodiscard]] absl::Status Liveness(const Audience& reader = {}) const;
  [[nodiscard]] absl::Status Readiness(const Audience& reader = {}) const;
  // Asks for current metadata and, for the whole cluster, calls the rolls of the controllers and of the Raft hosts.
  [[nodiscard]] RollResult CallRoll(http::SyncScope scope, absl::Duration patience) const;
  void AskForClocks() const;

  [[nodiscard]] std::vector<http::CertificateFacts> certificates() const { return sources_.certificates(); }
  [[nodiscard]] const raft_topics::PlaneHealth& plane() const { return plane_; }
  [[nodiscard]] int32_t file_min_isr() const;  // min.insync.replicas in the node's configuration, or unset

 private:
  // The key is the metadata's digest, and the ids of the controllers' voters.
  using MissingCopies = LastResult<std::pair<MetadataDigest, std::vector<NodeId>>, std::vector<HealthProblem>>;

  [[nodiscard]] std::vector<HealthProblem> ProblemsBesideServers() const;
  [[nodiscard]] std::vector<HealthProblem> ProblemsWithControllers(const NodeStatus& status) const;
  [[nodiscard]] bool ServesWithoutControllers(const NodeStatus& status) const;

  const NodeOptions& options_;
  const NodeDependencies& dependencies_;
  const Sources sources_;
  const raft_topics::PlaneHealth plane_{sources_.plane};
  const SingleCopies single_copies_{options_.default_replication_factor};
  const absl::Time started_at_ = dependencies_.clock->WallNow();
  std::atomic<bool> is_stopped_{false};
  // By scope. A roll call's result shares it, because that may outlive the node.
  const std::shared_ptr<const std::array<MissingCopies, 2>> missing_copies_ =
      std::make_shared<std::array<MissingCopies, 2>>();
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_NODE_HEALTH_H_
