// File: cluster/health/monitor/node_problems.h
//
// How a node's own problems reach a health check (K-B240). A broker lists them in a read-only config. Clients usually
// can't reach a dedicated controller, so any node asks those on a client's behalf (kafka::OwnConfigs).
//
// The text has one line for each problem, with these fields between tabs: the node's id, the kind, the numbers of the
// severity and of Blocks, the message and the remedy. Readers ignore further fields.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_NODE_PROBLEMS_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_NODE_PROBLEMS_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/strings/string_view.h"
#include "cluster/health/cluster_facts.h"
#include "quorate/node.h"
#include "quorate/transport.h"
#include "security/authorizer.h"

namespace quorate::node {

inline constexpr char kNodeProblemsKey[] = "quorate.node.problems";

std::string EncodeNodeProblems(NodeId node, const std::vector<HealthProblem>& problems);
// Skips lines that it can't read, repeated ones, and those of nodes whose list `facts` has already.
void AddNodeProblems(absl::string_view text, http::ClusterFacts* facts);

// Responds with `describe`'s text to callers that have CLUSTER_ACTION. `authorizer` may be null.
void ServeControllerProblems(RpcServer* port, ClusterId cluster, const security::Authorizer* authorizer,
                             std::function<std::string()> describe);
// Joins `own` and the texts of the dedicated controllers. A voter that doesn't respond within a second gets a problem
// for that. `done` runs on any thread.
void AskControllers(const Node* node, const NodeOptions* options, RpcClient* client, std::string own,
                    absl::AnyInvocable<void(std::string) &&> done);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_NODE_PROBLEMS_H_
