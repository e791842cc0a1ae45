// File: raft_topics/plane_health.h
//
// Turns the survey of an instance's host into problems of its node. It leaves out what the metadata show better, such
// as a missing leader, and names partitions and commands where the host names groups and calls.
//
// Thread-safe. All but Problems wait for each group's strand.
#ifndef QUORATE_RAFT_TOPICS_PLANE_HEALTH_H_
#define QUORATE_RAFT_TOPICS_PLANE_HEALTH_H_

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "base/mutex.h"
#include "quorate/health.h"
#include "quorate/metrics.h"

namespace quorate::raft_topics {

class Plane;

class PlaneHealth {
 public:
  // `plane` may be null, and outlives this object.
  explicit PlaneHealth(const Plane* plane) : plane_(plane) {}

  void Survey();
  [[nodiscard]] std::vector<HealthProblem> Problems() const;  // the plane's, and those of the last survey
  // OK if at least half of the replicas serve; strays don't count. Nullopt if there is none.
  [[nodiscard]] std::optional<absl::Status> Serves() const;
  void AddMetrics(Metrics* metrics) const;

 private:
  const Plane* const plane_;
  mutable Mutex mutex_;
  std::vector<HealthProblem> surveyed_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_RAFT_TOPICS_PLANE_HEALTH_H_
