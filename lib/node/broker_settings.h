// Translates a node's configuration into the options of the controller and the broker's modules.
//
// `properties` and `file` hold the node's static configuration. The functions keep no state.
#ifndef QUORATE_NODE_BROKER_SETTINGS_H_
#define QUORATE_NODE_BROKER_SETTINGS_H_

#include "broker/replicas.h"
#include "config/keys.h"
#include "controller/config.h"
#include "groups/coordinator.h"
#include "partition/settings.h"
#include "quorate/metadata.h"
#include "quorate/node_options.h"

namespace quorate::node {

// Leaves out what only the node's storage knows: the cluster's id, and its first users.
controller::ControllerConfig ControllerConfigOf(const NodeOptions& options);

broker::ReplicasOptions ReplicasOptionsOf(const NodeOptions& options, const config::Values& properties);

groups::Options GroupOptionsOf(const BrokerOptions& broker, const config::Values& properties);

// Computes a topic's effective settings for its replicas. Each value comes from the first source that sets it: the
// topic's configs, this broker's dynamic configs, the cluster-wide defaults, or `file` (config/topic_settings.h).
partition::Settings TopicSettingsOf(const MetadataImage& image, const TopicInfo& topic, NodeId broker,
                                    const config::Values& file);

journal::DirectoryPolicy DirectoryPolicyOf(const MetadataImage& image, NodeId broker, const config::Values& properties);

}  // namespace quorate::node

#endif  // QUORATE_NODE_BROKER_SETTINGS_H_
