// File: cluster/health/monitor/survey_target.h
//
// Chooses the servers that a node's surveys go to, and the credentials for them. A dedicated controller usually has no
// login for the brokers' listeners. It then asks only the quorum's leader, because a refused survey would look like a
// fault of the brokers, and like an attack in their logs.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_SURVEY_TARGET_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_SURVEY_TARGET_H_

#include <string>
#include <vector>

#include "quorate/metadata.h"
#include "quorate/node_options.h"

namespace quorate::node {

struct SurveyTarget {
  std::vector<Endpoint> servers = {};
  std::string listener = {};  // the entry of NodeSecurity::listeners that has the credentials
  std::string problem = {};   // if not empty, says why the server is the quorum's leader and not a broker

  friend bool operator==(const SurveyTarget&, const SurveyTarget&) = default;
};

// If this node is an unfenced broker, it is the only server. Otherwise the servers are all unfenced brokers.
SurveyTarget ChooseSurveyTarget(const MetadataImage& image, const NodeOptions& options, const Endpoint& leader);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_SURVEY_TARGET_H_
