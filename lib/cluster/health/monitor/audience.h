// File: cluster/health/monitor/audience.h
//
// Decides which names a reader of a node's health may see. The HTTP port has no logins, so with an authorizer its
// reader sees the topics and groups that User:ANONYMOUS may describe. Counts and the kinds of problems stay visible.
//
// Immutable, so any thread may use it.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_AUDIENCE_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_AUDIENCE_H_

#include <string>
#include <vector>

#include "cluster/health/snapshot.h"
#include "quorate/health.h"
#include "security/authorizer.h"

namespace quorate::node {

class Audience {
 public:
  // The node itself and its application, which see everything.
  Audience() = default;
  // An HTTP client at `address`. `authorizer` may be null.
  Audience(const security::Authorizer* authorizer, const std::string& address);

  [[nodiscard]] std::vector<HealthProblem> Shown(std::vector<HealthProblem> problems) const;
  // Leaves `ready` as it is.
  void Hide(http::Snapshot* snapshot) const;

 private:
  [[nodiscard]] bool Sees(security::Resource resource) const;
  [[nodiscard]] bool SeesLabels(const MetricLabels& labels) const;

  security::Access access_ = security::Access::Unrestricted();
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_AUDIENCE_H_
