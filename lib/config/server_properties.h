// File: config/server_properties.h
//
// Compares NodeOptions::properties with the fields that ParseServerProperties would fill from them.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_CONFIG_SERVER_PROPERTIES_H_
#define QUORATE_CONFIG_SERVER_PROPERTIES_H_

#include <vector>

#include "config/options_check.h"
#include "quorate/node_options.h"

namespace quorate::config {

// Sets each field that has its value of `defaults` from its key in `options->properties`. That covers the keys with one
// plain value, except those that would move a node's metadata, open a port or widen access.
void ApplyProperties(NodeOptions defaults, NodeOptions* options);

// Returns the properties that have no effect, because a field of `options` says otherwise. The field wins, since an
// application may parse a file and then change fields. The messages hold no values, which may be secret.
std::vector<OptionProblem> IgnoredProperties(const NodeOptions& options);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_SERVER_PROPERTIES_H_
