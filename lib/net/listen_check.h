// File: net/listen_check.h
//
// Finds out at a start whether a port listens where the others will dial it. Two mistakes look right on the machine
// itself: Debian's /etc/hosts gives the machine's own name the address 127.0.1.1, and 0.0.0.0 leaves out IPv6.
//
// Any thread may call the functions.
#ifndef QUORATE_NET_LISTEN_CHECK_H_
#define QUORATE_NET_LISTEN_CHECK_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "quorate/health.h"
#include "quorate/types.h"

namespace quorate::net {

struct ListeningPort {
  Endpoint bind = {};                   // as for Bind
  std::string dialled = {};             // the host by which the others reach it
  std::vector<std::string> peers = {};  // the other nodes' hosts
};

// Returns the problem `listens_elsewhere`, or nothing. It may block for a second while it looks names up.
std::optional<HealthProblem> CheckListenAddress(const ListeningPort& port);
// `addresses_of` returns a host's addresses, or none if they are unknown.
std::optional<HealthProblem> CheckListenAddress(
    const ListeningPort& port, absl::FunctionRef<std::vector<std::string>(const std::string& host)> addresses_of);

}  // namespace quorate::net

#endif  // QUORATE_NET_LISTEN_CHECK_H_
