// File: cluster/health/monitor/monitor.h
//
// The monitor watches a node for its operator. It gathers facts, which are observations about the cluster's health
// (cluster/health/cluster_facts.h). If the facts show a lasting problem, the monitor logs that problem.
//
// A snapshot is a report on the current state of the node and its cluster. It has nothing to do with a Raft snapshot.
// The monitor takes snapshots for the HTTP listener and for Node::CollectMetrics.
//
// Some facts aren't available locally: other brokers' disks, the voters' progress and the consumer groups' lag. The
// monitor gets them from a survey, which is a round of admin requests to the cluster. A survey runs on its own thread,
// and only when a snapshot is requested. So the node sends no admin requests unless a client is monitoring it.
//
// Thread-safe. Call Start first.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_MONITOR_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_MONITOR_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/metrics.h"
#include "base/mutex.h"
#include "cluster/auth/access_control.h"
#include "cluster/health/monitor/audience.h"
#include "cluster/health/monitor/cluster_survey.h"
#include "cluster/health/monitor/group_lag.h"
#include "cluster/health/monitor/last_result.h"
#include "cluster/health/monitor/node_health.h"
#include "cluster/health/monitor/survey_target.h"
#include "cluster/health/routes.h"
#include "cluster/health/snapshot.h"
#include "config/keys.h"
#include "net/http/listener.h"
#include "quorate/admin_client.h"
#include "quorate/node.h"

namespace quorate::node {

class Monitor {
 public:
  // The monitor may use these sources from any thread until Stop has returned. The sources must work even while the
  // node is still starting.
  struct Sources {
    const Node* node = nullptr;
    AccessControl* access = nullptr;
    // Runs with each periodic check. It hears for each TLS listener whether its certificate has expired.
    std::function<void(const std::string& listener, bool expired)> on_certificate = {};
    std::function<std::vector<http::DiskFacts>()> disks = {};
    std::function<void(MetricsBuilder*)> collect = {};
    NodeHealth* health = nullptr;
  };

  // `options` and `dependencies` must outlive the monitor.
  Monitor(const NodeOptions& options, const NodeDependencies& dependencies, Sources sources)
      : options_(options), dependencies_(dependencies), sources_(std::move(sources)) {}
  ~Monitor() { Stop(); }

  // Opens the HTTP listener, if one is configured. If `has_sockets` is false, as in a simulation, the monitor runs no
  // surveys and logs no problems.
  absl::Status Start(bool has_sockets);
  // A second call to Stop has no effect.
  void Stop();

  // Returns the current state of the node and its cluster.
  //
  // If the call starts a survey, it waits up to one second for the result. If there is still no recent result, the call
  // waits up to `wait_max` longer. During this extra time, it doesn't wait for the facts about consumer groups.
  http::Snapshot TakeSnapshot(absl::Duration wait_max = absl::ZeroDuration(), GroupScope scope = GroupScope::kOwn);
  [[nodiscard]] std::optional<Endpoint> http_endpoint() const;
  // Adds the read-only configs by which health checks learn of this node's problems.
  void AddOwnConfigs(config::Values* configs) const;
  // This node's problems, in the text of node_problems.h. A dedicated controller adds those of its disk and its
  // certificates, which no other request shows, without waiting for that disk.
  [[nodiscard]] std::string DescribeProblems() const;
  // As Node::WaitUntilInSync.
  absl::Status AwaitInSync(http::SyncScope scope, absl::Duration timeout, const Audience& reader = {});

 private:
  struct LoggedProblem {
    int checks = 0;  // consecutive checks that found the problem
    Instant log_again_at = {};
  };

  http::Response Respond(const http::Request& request);
  std::vector<HealthProblem> SurveyNow(absl::Duration patience);
  [[nodiscard]] AdminClientOptions SurveyOptions(const SurveyTarget& target, absl::Duration timeout) const;
  [[nodiscard]] http::ClusterFacts OwnFacts(const QuorumDescription& quorum) const;
  [[nodiscard]] http::PartitionFacts PartitionsOf(const MetadataImage& image) const;
  [[nodiscard]] bool HasRecentSurvey() const QUORATE_REQUIRES(mutex_);
  void AddSurvey(absl::Duration wait_max, GroupScope scope, http::Snapshot* snapshot);
  void AwaitSurvey(absl::Duration wait_max, GroupScope scope, const SurveyTarget& target) QUORATE_REQUIRES(mutex_);
  void Survey(const SurveyTarget& target, GroupScope scope);
  void CollectCluster(const http::Snapshot& snapshot, const NodeStatus& status, MetricsBuilder* out) const;
  void WatchAfter(absl::Duration delay);
  void Watch();
  void LogProblems(const std::vector<HealthProblem>& problems, bool is_active);

  const NodeOptions& options_;
  const NodeDependencies& dependencies_;
  const Sources sources_;
  std::atomic<bool> stopped_{false};  // set with the lock held
  LastResult<MetadataDigest, http::PartitionFacts> partitions_;

  mutable Mutex mutex_;
  CondVar surveyed_;
  CondVar health_surveyed_;
  bool has_sockets_ QUORATE_GUARDED_BY(mutex_) = false;
  std::string cluster_ QUORATE_GUARDED_BY(mutex_);
  std::optional<Endpoint> http_endpoint_ QUORATE_GUARDED_BY(mutex_);
  std::unique_ptr<http::Listener> listener_ QUORATE_GUARDED_BY(mutex_);
  std::unique_ptr<Executor> watcher_ QUORATE_GUARDED_BY(mutex_);
  std::unique_ptr<Executor> surveyor_ QUORATE_GUARDED_BY(mutex_);  // made for the first survey
  bool surveying_ QUORATE_GUARDED_BY(mutex_) = false;
  std::optional<Instant> survey_at_ QUORATE_GUARDED_BY(mutex_);
  http::ClusterFacts survey_ QUORATE_GUARDED_BY(mutex_);
  http::ClusterFacts watched_ QUORATE_GUARDED_BY(mutex_);  // the disks and certificates of the last periodic check
  http::GroupSurvey groups_ QUORATE_GUARDED_BY(mutex_);
  std::optional<Instant> groups_at_ QUORATE_GUARDED_BY(mutex_);
  GroupScope groups_scope_ QUORATE_GUARDED_BY(mutex_) = GroupScope::kOwn;
  std::optional<Instant> page_at_ QUORATE_GUARDED_BY(mutex_);  // when a snapshot last needed all groups

  // Used only on surveyor_.
  SurveyTarget target_;
  std::unique_ptr<AdminClient> admin_;
  std::shared_ptr<client::ClusterClient> groups_client_;  // null if `admin_` is
  // Used only on watcher_.
  std::map<std::string, LoggedProblem> logged_;  // keyed by the kind of problem
  bool was_active_ = false;
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_MONITOR_H_
