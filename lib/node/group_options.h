// File: node/group_options.h
//
// Derives the options of consumer groups from the node's configuration.
//
// Pure function.
#ifndef QUORATE_NODE_GROUP_OPTIONS_H_
#define QUORATE_NODE_GROUP_OPTIONS_H_

#include "config/keys.h"
#include "groups/coordinator.h"
#include "quorate/broker_options.h"

namespace quorate::node {

// `properties` has the keys that are no field of BrokerOptions.
groups::Options GroupOptionsOf(const BrokerOptions& broker, const config::Values& properties);

}  // namespace quorate::node

#endif  // QUORATE_NODE_GROUP_OPTIONS_H_
