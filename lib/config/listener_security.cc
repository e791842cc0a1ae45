#include "config/listener_security.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorate::config {
namespace {

constexpr std::pair<absl::string_view, SecurityProtocol> kProtocols[] = {
    {"PLAINTEXT", SecurityProtocol::kPlaintext},
    {"SSL", SecurityProtocol::kSsl},
    {"SASL_PLAINTEXT", SecurityProtocol::kSaslPlaintext},
    {"SASL_SSL", SecurityProtocol::kSaslSsl},
};

}  // namespace

bool ParseProtocol(absl::string_view name, SecurityProtocol* protocol) {
  for (const auto& [known, value] : kProtocols) {
    if (known == name) {
      *protocol = value;
      return true;
    }
  }
  return false;
}

bool FindSecurityProtocol(const NodeOptions& options, const std::string& listener, SecurityProtocol* protocol) {
  for (const auto& [name, value] : options.security_protocols) {
    if (name == listener) {
      *protocol = value;
      return true;
    }
  }
  // As in Kafka: a map that was given replaces the default one as a whole.
  if (!options.security_protocols.empty()) return false;
  if (ParseProtocol(listener, protocol)) return true;
  *protocol = options.security.Of(listener).protocol();
  return options.IsControllerListener(listener) || options.security.listeners.contains(listener);
}

std::vector<std::string> UsedListeners(const NodeOptions& options) {
  std::vector<std::string> used;
  const auto add = [&used](const std::string& name) {
    if (std::find(used.begin(), used.end(), name) == used.end()) used.push_back(name);
  };
  for (const Endpoint& endpoint : options.listeners) add(endpoint.listener);
  for (const std::string& name : options.controller_listener_names) add(name);
  return used;
}

std::string InterBrokerListener(const NodeOptions& options) {
  if (!options.inter_broker_listener.empty()) return options.inter_broker_listener;
  std::vector<std::string> plaintext;
  for (const Endpoint& endpoint : options.listeners) {
    if (options.IsControllerListener(endpoint.listener)) continue;
    if (endpoint.listener == "PLAINTEXT") return endpoint.listener;
    SecurityProtocol protocol;
    if (FindSecurityProtocol(options, endpoint.listener, &protocol) && protocol == SecurityProtocol::kPlaintext) {
      plaintext.push_back(endpoint.listener);
    }
  }
  return plaintext.size() == 1 ? plaintext[0] : std::string();
}

}  // namespace quorate::config
