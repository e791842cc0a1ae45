// File: config/listener_security.h
//
// Finds the security protocol of each of a node's listeners, by Kafka's rules: from listener.security.protocol.map, or
// else from the listener's name. The options check, the file reader and broker registration all use it.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CONFIG_LISTENER_SECURITY_H_
#define QUORATE_CONFIG_LISTENER_SECURITY_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/node_options.h"

namespace quorate::config {

// Looks a listener's protocol up in the map, then by the listener's name, then in NodeOptions::security. A controller
// listener defaults to PLAINTEXT. Returns false if no protocol is found.
bool FindSecurityProtocol(const NodeOptions& options, const std::string& listener, SecurityProtocol* protocol);
bool ParseProtocol(absl::string_view name, SecurityProtocol* protocol);

// The names of this node's listeners, and those in controller.listener.names.
std::vector<std::string> UsedListeners(const NodeOptions& options);

// The listener that brokers reach each other through; empty when there is none.
std::string InterBrokerListener(const NodeOptions& options);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_LISTENER_SECURITY_H_
