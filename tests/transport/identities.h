// File: transport/identities.h
//
// Builds sender and receiver identities for tests that inspect messages without sending them.
#ifndef QUORATE_TESTS_TRANSPORT_IDENTITIES_H_
#define QUORATE_TESTS_TRANSPORT_IDENTITIES_H_

#include <cstdint>

#include "quorate/transport.h"

namespace quorate::transport {

inline TransportIdentity Identity(int32_t node) {
  const auto n = static_cast<uint64_t>(node);
  return {ClusterId(Uuid(1, 500)), {NodeId(node), DirectoryId(Uuid(3, 500 + n))}, IncarnationId(Uuid(2, 500 + n))};
}

}  // namespace quorate::transport

#endif  // QUORATE_TESTS_TRANSPORT_IDENTITIES_H_
