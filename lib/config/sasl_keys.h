// File: config/sasl_keys.h
//
// Reads and checks the SASL settings of a node's listeners. A key with "listener.name.NAME." in front overrides the
// plain one. A mechanism's JAAS comes from its prefixed sasl.jaas.config, or else from the file that KAFKA_OPTS names.
//
// Any thread.
#ifndef QUORATE_CONFIG_SASL_KEYS_H_
#define QUORATE_CONFIG_SASL_KEYS_H_

#include <vector>

#include "config/options_check.h"
#include "config/properties_reader.h"
#include "quorate/node_options.h"

namespace quorate::config {

// The listeners must have been read.
void ReadSasl(PropertiesReader& reader, NodeOptions& options);

// Whether NodeOptions::security agrees with the listeners and their protocols.
std::vector<OptionProblem> CheckListenerSecurity(const NodeOptions& options);
// Whether the names and passwords are there. Only a start needs them: `storage format` runs without KAFKA_OPTS.
std::vector<OptionProblem> CheckLogins(const NodeOptions& options);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_SASL_KEYS_H_
