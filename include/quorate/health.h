// File: quorate/health.h
//
// Finds the problems in a cluster that need an operator's attention. The command `quorate health` uses the same rules
// as this function. So do the status page, the log and the metric quorate_health_problems. docs/manual/monitoring.md
// lists the rules.
//
//   for (const quorate::HealthProblem& problem : quorate::CheckHealth(*admin)) Alert(problem.kind, problem.message);
//
// Thread-safe.
#ifndef QUORATE_HEALTH_H_
#define QUORATE_HEALTH_H_

#include <string>
#include <vector>

namespace quorate {

class AdminClient;

struct HealthProblem {
  std::string kind = {};  // an identifier such as "broker_fenced", which scripts and alerts can rely on
  std::string message = {};
  std::string remedy = {};
};

// Returns the problems, most severe first, or an empty list if all is well. An unreachable cluster is reported as a
// problem. With an authorizer, the check covers only the topics that the user may describe.
// Blocks while it makes a few calls through `admin`.
std::vector<HealthProblem> CheckHealth(AdminClient& admin);

}  // namespace quorate

#endif  // QUORATE_HEALTH_H_
