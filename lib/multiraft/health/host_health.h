// File: multiraft/health/host_health.h
//
// A host's problems and metrics. Each group has the problems of a member, and the host sums them up by kind. One group
// never ends the host's readiness or liveness, because the others still serve. It only holds up a rolling restart.
// The exception is a new disk (refill.h).
//
// The groups are surveyed only when somebody asks, so that an idle host stays idle.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_HEALTH_HOST_HEALTH_H_
#define QUORATE_MULTIRAFT_HEALTH_HOST_HEALTH_H_

#include <atomic>
#include <vector>

#include "base/mutex.h"
#include "base/problem_list.h"
#include "base/roll.h"
#include "multiraft/groups/group_catalog.h"
#include "multiraft/groups/group_port.h"
#include "multiraft/health/groups_owner.h"
#include "multiraft/health/refill.h"
#include "quorate/quorum_host.h"
#include "quorum/context/engine_context.h"

namespace quorate::multiraft {

class HostSurvey {
 public:
  // All pointers outlive the survey.
  struct Parts {
    const QuorumHostOptions* options = nullptr;
    Ports* ports = nullptr;
    const GroupCatalog* catalog = nullptr;
    const ProblemList* raised = nullptr;
    const GroupsOwner* owner = nullptr;
    Refill* refill = nullptr;
    const Roll* roll = nullptr;
  };
  explicit HostSurvey(Parts parts) : parts_(parts) { parts_.ports->metrics = &metrics_; }

  void NoteStopping() { is_stopping_ = true; }
  [[nodiscard]] bool is_stopping() const { return is_stopping_; }
  [[nodiscard]] std::vector<HealthProblem> OwnProblems(const HostDescription& host) const;
  // These three wait for each group's strand.
  HostHealth Health(const HostDescription& host);
  HostHealth NewHealth(const HostDescription& host);  // reuses no earlier survey
  Metrics CollectMetrics(const HostDescription& host);

 private:
  [[nodiscard]] std::vector<HealthProblem> Observe(const HostDescription& host) const;
  [[nodiscard]] HostHealth SurveyGroups(const HostDescription& host) const;

  const Parts parts_;
  quorum::QuorumMetrics metrics_;
  std::atomic<bool> is_stopping_{false};
  Mutex mutex_;
  HostHealth surveyed_ QUORATE_GUARDED_BY(mutex_);
  Instant fresh_until_ QUORATE_GUARDED_BY(mutex_) = {};
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HEALTH_HOST_HEALTH_H_
