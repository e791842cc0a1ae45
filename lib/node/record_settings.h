// File: node/record_settings.h
//
// Translates a node's configuration into the options of the modules that store records and coordinate groups.
//
// `properties` and `file` hold the node's static configuration. The functions keep no state.
#ifndef QUORATE_NODE_RECORD_SETTINGS_H_
#define QUORATE_NODE_RECORD_SETTINGS_H_

#include "broker/groups/coordinator.h"
#include "broker/journal/journal.h"
#include "cluster/partition/settings.h"
#include "config/keys.h"
#include "quorate/broker_options.h"
#include "quorate/metadata.h"

namespace quorate::node {

groups::Options GroupOptionsOf(const BrokerOptions& broker, const config::Values& properties);

// Computes a topic's effective settings for its replicas, from the layers of config/topic_settings.h.
partition::Settings TopicSettingsOf(const MetadataImage& image, const TopicInfo& topic, NodeId broker,
                                    const config::Values& file);
// Whether that result may differ for some topic after `delta`.
bool MayChangeTopicSettings(const MetadataImage& image, const MetadataDelta& delta, NodeId broker);

journal::DirectoryPolicy DirectoryPolicyOf(const MetadataImage& image, NodeId broker, const config::Values& properties);

}  // namespace quorate::node

#endif  // QUORATE_NODE_RECORD_SETTINGS_H_
