// File: config/listener_security.h
//
// Which security protocol each listener of a node has, by Kafka's rules: listener.security.protocol.map, or else the
// names themselves. Read by the checks of the options, by the reader of a file, and by a broker that registers.
//
// Pure functions; any thread.
#ifndef QUORATE_CONFIG_LISTENER_SECURITY_H_
#define QUORATE_CONFIG_LISTENER_SECURITY_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/node_options.h"

namespace quorate::config {

// The protocol of a listener: by the map, else by its name, else by NodeOptions::security, else PLAINTEXT for a
// controller's. False: it has none.
bool FindSecurityProtocol(const NodeOptions& options, const std::string& listener, SecurityProtocol* protocol);
bool ParseProtocol(absl::string_view name, SecurityProtocol* protocol);

// The names of the node's own listeners, and of the controllers' ones.
std::vector<std::string> UsedListeners(const NodeOptions& options);

// The listener that brokers reach each other through; empty when there is none.
std::string InterBrokerListener(const NodeOptions& options);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_LISTENER_SECURITY_H_
