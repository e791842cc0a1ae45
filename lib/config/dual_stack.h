// File: config/dual_stack.h
//
// Makes a node's listener on [::] take IPv4 too, as in Kafka. To the network, [::] means only IPv6, and an empty host
// both families.
#ifndef QUORATE_CONFIG_DUAL_STACK_H_
#define QUORATE_CONFIG_DUAL_STACK_H_

#include <algorithm>
#include <string>

#include "base/endpoint_text.h"
#include "quorate/node_options.h"
#include "quorate/status.h"

namespace quorate::config {

// Returns `listen(endpoint)`, which is a StatusOr. [::] stays with IPv6 if another of the node's listeners, or another
// process, has the port for IPv4.
template <typename Listen>
auto ListenDualStack(const Endpoint& wanted, const NodeOptions& options, Listen listen) {
  const auto shares_port = [&](const Endpoint& other) {
    return wanted.port != 0 && other.port == wanted.port && other.host != wanted.host;
  };
  const absl::StatusOr<Endpoint> http = ParseAddress(options.http_listener, true);
  const bool is_any = IsIpv6Literal(wanted.host) && wanted.host.find_first_not_of("0:") == std::string::npos;
  if (is_any && std::ranges::none_of(options.listeners, shares_port) && !(http.ok() && shares_port(*http))) {
    auto both = listen(Endpoint{wanted.listener, "", wanted.port});
    if (ReasonOf(both.status()) != Reason::kInUse) return both;
  }
  return listen(wanted);
}

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_DUAL_STACK_H_
