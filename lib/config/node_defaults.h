// File: config/node_defaults.h
//
// The defaults of the keys that have a field in NodeOptions. A module's own options start from these values, so that
// each default is written only once. The module needn't link quorate::config for that. Any thread may read them.
#ifndef QUORATE_CONFIG_NODE_DEFAULTS_H_
#define QUORATE_CONFIG_NODE_DEFAULTS_H_

#include "quorate/node_options.h"

namespace quorate::config {

inline const NodeOptions& NodeDefaults() {
  static const NodeOptions* const defaults = new NodeOptions;
  return *defaults;
}

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_NODE_DEFAULTS_H_
