// File: base/same_address.h
//
// Whether two endpoints are the same address: the single rule for all code that connects or chooses a peer.
//
// Only host and port count. The listener name comes from several sources, and some don't know it: a voter set that an
// operator wrote as `1@host:9093` has none, while the node itself advertises `CONTROLLER://host:9093`. A node that
// treated these as two addresses would drop its connection and reconnect to the same place at every change of leader.
#ifndef QUORATE_BASE_SAME_ADDRESS_H_
#define QUORATE_BASE_SAME_ADDRESS_H_

#include "quorate/types.h"

namespace quorate {

[[nodiscard]] inline bool SameAddress(const Endpoint& a, const Endpoint& b) {
  return a.port == b.port && a.host == b.host;
}

}  // namespace quorate

#endif  // QUORATE_BASE_SAME_ADDRESS_H_
