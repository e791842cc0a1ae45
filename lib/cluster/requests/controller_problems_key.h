// File: cluster/requests/controller_problems_key.h
//
// The read-only config by which a health check asks any node for the dedicated controllers' problems
// (cluster/health/monitor/node_problems.h).
#ifndef QUORATE_CLUSTER_REQUESTS_CONTROLLER_PROBLEMS_KEY_H_
#define QUORATE_CLUSTER_REQUESTS_CONTROLLER_PROBLEMS_KEY_H_

namespace quorate::requests {

inline constexpr char kControllerProblemsKey[] = "quorate.controller.problems";

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_CONTROLLER_PROBLEMS_KEY_H_
