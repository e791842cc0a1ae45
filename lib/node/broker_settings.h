// Translates a node's configuration into the options of the controller and the replicas.
//
// `properties` holds the node's static configuration. The functions keep no state.
#ifndef QUORATE_NODE_BROKER_SETTINGS_H_
#define QUORATE_NODE_BROKER_SETTINGS_H_

#include <vector>

#include "cluster/replication/replicas_options.h"
#include "config/keys.h"
#include "controller/config.h"
#include "quorate/node_options.h"

namespace quorate::node {

// Only the node's storage knows the cluster's id and its first users.
controller::ControllerConfig ControllerConfigOf(const NodeOptions& options, const ClusterId& cluster_id = {},
                                                std::vector<ScramUser> first_users = {});

broker::ReplicasOptions ReplicasOptionsOf(const NodeOptions& options, const config::Values& properties);

// The levels that this release knows.
std::vector<FeatureRange> SupportedFeatures();

}  // namespace quorate::node

#endif  // QUORATE_NODE_BROKER_SETTINGS_H_
