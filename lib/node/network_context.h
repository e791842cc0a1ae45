// File: node/network_context.h
//
// The settings that a node gives to quorate's own network when it starts (NodeListener::Attach, NodeNetwork::ForNode).
//
// Used by the starting thread only.
#ifndef QUORATE_NODE_NETWORK_CONTEXT_H_
#define QUORATE_NODE_NETWORK_CONTEXT_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quorate/node_options.h"
#include "quorate/transport.h"
#include "security/sasl.h"

namespace quorate::transport {
class PeerDoor;
}  // namespace quorate::transport

namespace quorate::node {

struct NetworkContext {
  const NodeOptions* options = nullptr;
  // By listener; each one with SASL has an entry.
  std::map<std::string, std::shared_ptr<const security::SaslAccounts>> accounts = {};
  PeerAuthorizer authorize_peer = {};
  // Each controller listener adds its door, because peers change listeners while a cluster is being secured.
  std::vector<std::shared_ptr<transport::PeerDoor>> doors = {};
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_NETWORK_CONTEXT_H_
