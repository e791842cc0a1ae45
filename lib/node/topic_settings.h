// File: node/topic_settings.h
//
// Computes a topic's effective settings for its replicas. Each value comes from the first source that sets it: the
// topic's configs, this broker's dynamic configs, the cluster-wide defaults, or this node's properties file
// (config/topic_settings.h).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_NODE_TOPIC_SETTINGS_H_
#define QUORATE_NODE_TOPIC_SETTINGS_H_

#include "config/keys.h"
#include "partition/settings.h"
#include "quorate/metadata.h"

namespace quorate::node {

// `file` holds the configs of this node's properties file (NodeOptions::properties).
partition::Settings TopicSettingsOf(const MetadataImage& image, const TopicInfo& topic, NodeId broker,
                                    const config::Values& file);

}  // namespace quorate::node

#endif  // QUORATE_NODE_TOPIC_SETTINGS_H_
