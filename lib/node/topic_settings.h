// File: node/topic_settings.h
//
// A topic's effective settings for its replicas: the values of its own configuration, of the cluster's, and of this
// node's file, looked up in that order (config/topic_settings.h).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_NODE_TOPIC_SETTINGS_H_
#define QUORATE_NODE_TOPIC_SETTINGS_H_

#include "config/keys.h"
#include "partition/settings.h"
#include "quorate/metadata.h"

namespace quorate::node {

// `file`: NodeOptions::properties.
partition::Settings TopicSettingsOf(const MetadataImage& image, const TopicInfo& topic, NodeId broker,
                                    const config::Values& file);

}  // namespace quorate::node

#endif  // QUORATE_NODE_TOPIC_SETTINGS_H_
