// File: quorate/health.h
//
// Finds the problems in a cluster that need an operator's attention. The command `quorate health` uses the same rules
// as this function. So do the status page, the log and the metric quorate_health_problems.
// docs/manual/problems.md lists the rules.
//
//   for (const quorate::HealthProblem& problem : quorate::CheckHealth(*admin)) Alert(problem.kind, problem.message);
//
// An application adds problems of its own through a QuorumNode or a QuorumHost. This one keeps requests away until a
// cache is warm:
//
//   node->RaiseHealthProblem({.kind = "cold_cache", .message = "the cache is loading", .remedy = "Wait",
//                             .blocks = quorate::Blocks::kReadiness});
//   node->ClearHealthProblem("cold_cache");
//
// Thread-safe.
#ifndef QUORATE_HEALTH_H_
#define QUORATE_HEALTH_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

class AdminClient;

enum class HealthSeverity : uint8_t {
  kNotice,   // the cluster works as it was set up, but the setup may be a mistake
  kWarning,  // the cluster has less redundancy, space or time than it should
  kError,    // some requests fail, or the cluster's state is unknown
};
// "notice", "warning" or "error".
absl::string_view ToString(HealthSeverity severity);

// The probes of one member that fail while it has a problem. Each value includes those before it.
enum class Blocks : uint8_t {
  kNothing,
  kNextStop,   // the member serves, but a rolling restart must not go on to the next one
  kReadiness,  // the member should get no requests
  kLiveness,   // the member does nothing more until it is restarted
};

struct HealthProblem {
  std::string kind = {};  // an identifier such as "broker_fenced", which scripts and alerts can rely on
  std::string message = {};
  std::string remedy = {};
  HealthSeverity severity = HealthSeverity::kError;
  Blocks blocks = Blocks::kNothing;  // always kNothing for a problem of a whole cluster
};

// Returns the errors and warnings, most severe first, or an empty list if all is well. An unreachable cluster is an
// error. With an authorizer, the check covers only the topics that the user may describe.
// Without DESCRIBE_CONFIGS on the cluster, it skips the nodes' own problems, certificates, disk reserves and hanging
// transactions, and warns that it does.
//
// `admin` needn't reach dedicated controllers, because any node asks them. But the check misses a controller that is
// neither a voter nor a bootstrap server, so watch that node's quorate_health_problems. A controller's port doesn't
// show the brokers' disks, addresses and own problems. Given such a port in a cluster with ClusterMembers or a Raft
// topic, `quorate health` asks the ClusterMembers instead.
//
// Blocks while it makes a few calls through `admin`.
std::vector<HealthProblem> CheckHealth(AdminClient& admin);
// The same, for all findings that are at least as severe as `least`. With notices, it can take 3 s longer just after a
// node was retired, because it waits to see whether that node still follows the quorum.
std::vector<HealthProblem> CheckHealth(AdminClient& admin, HealthSeverity least);

}  // namespace quorate

#endif  // QUORATE_HEALTH_H_
