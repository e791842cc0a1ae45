// File: requests/controller_problems_key.h
//
// The read-only config by which a health check asks any node for the dedicated controllers' problems
// (monitor/node_problems.h).
#ifndef QUORATE_REQUESTS_CONTROLLER_PROBLEMS_KEY_H_
#define QUORATE_REQUESTS_CONTROLLER_PROBLEMS_KEY_H_

namespace quorate::requests {

inline constexpr char kControllerProblemsKey[] = "quorate.controller.problems";

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_CONTROLLER_PROBLEMS_KEY_H_
