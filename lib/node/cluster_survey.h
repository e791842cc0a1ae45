// File: node/cluster_survey.h
//
// Queries a cluster through an AdminClient for facts that the metadata lacks: the brokers' disks and the groups' lag.
// The same file implements CheckHealth.
//
// Blocking; any thread.
#ifndef QUORATE_NODE_CLUSTER_SURVEY_H_
#define QUORATE_NODE_CLUSTER_SURVEY_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "http/snapshot.h"
#include "quorate/admin_client.h"

namespace quorate::node {

// A read-only config of a broker. It exists while a partition that the broker leads has a long transaction, and names
// it. Unlike the coordinators, the broker also knows hanging transactions.
inline constexpr char kHeldPartitionKey[] = "quorate.long.transaction.partition";

// Adds the disks of the unfenced brokers in `facts`, and marks those brokers that don't respond. Checks the
// lone leaders in `facts` for missing records.
void SurveyBrokers(AdminClient& admin, http::ClusterFacts* facts);

struct GroupSurvey {
  std::vector<http::GroupLag> groups = {};
  int64_t omitted = 0;  // beyond the limit, or with a coordinator that didn't respond
};
// Returns nullopt if the groups can't be listed, or once `stop` is set.
std::optional<GroupSurvey> SurveyGroups(AdminClient& admin, const std::atomic<bool>& stop);

}  // namespace quorate::node

#endif  // QUORATE_NODE_CLUSTER_SURVEY_H_
