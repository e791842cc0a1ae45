// File: cluster/health/monitor/cluster_survey.h
//
// Fetches facts about a cluster (cluster/health/cluster_facts.h) through an AdminClient, for the node's monitor and for
// the public function CheckHealth.
//
// The functions block, and any thread may call them.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_CLUSTER_SURVEY_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_CLUSTER_SURVEY_H_

#include <map>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "cluster/health/cluster_facts.h"
#include "quorate/admin_client.h"

namespace quorate::node {

// A broker uses this read-only config key to report a partition with a long-running open transaction. The value is the
// partition's name, such as "orders-3".
//
// Each broker checks only the partitions that it leads. The broker looks at each partition's producer state, and
// doesn't query the transaction coordinators. So it also finds a transaction that no coordinator knows about.
inline constexpr char kHeldPartitionKey[] = "quorate.long.transaction.partition";
// Read-only configs with the texts of NodeStatus, present while those aren't empty.
inline constexpr char kQuorumProblemKey[] = "quorate.quorum.problem";
inline constexpr char kHistoryConflictKey[] = "quorate.history.conflict";
// Present while a call of the data plane hangs, which it names.
inline constexpr char kHangingCallKey[] = "quorate.hanging.call";
// The kind of a problem of the declared topics completes this key.
inline constexpr char kDeclarationKeyPrefix[] = "quorate.declared.";
// Adds the problems in a node's configs. The keys above count where the list lacks their kind.
void AddConfigProblems(NodeId node, const std::map<std::string, std::string>& configs, http::ClusterFacts* facts);

// Queries the unfenced brokers. Records their disks, roles and topics' sizes in `facts`, and whether each broker
// responded.
//
// The function also checks each partition whose leader is the only ISR member. It adds the partition to `facts` if the
// leader has a damaged log or refuses to lead. `has_sole_replica` says whether a partition of a topic has a leader and
// no other replica.
//
// Returns an error if `facts` is incomplete because a request got no answer.
absl::Status SurveyBrokers(AdminClient& admin, absl::FunctionRef<bool(const std::string& topic)> has_sole_replica,
                           http::ClusterFacts* facts);
// Likewise, but it asks only the unfenced brokers that `facts` lists, and only for their disks and problems.
absl::Status SurveyListedBrokers(AdminClient& admin, http::ClusterFacts* facts);
// Likewise adds the problems that the responding node and the dedicated controllers have found in themselves.
absl::Status SurveyControllers(AdminClient& admin, http::ClusterFacts* facts);

// Returns an error if the request `call` failed for a reason that passes. A server that lacks the request, or a user
// who lacks the right, is no error: those checks are skipped.
absl::Status CheckAnswered(absl::string_view call, const absl::Status& result);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_CLUSTER_SURVEY_H_
