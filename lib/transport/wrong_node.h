// File: transport/wrong_node.h
//
// Decides when an RPC client gives up a connection that still works. Addresses move between nodes, so a connection that
// was made with a stale DNS entry leads to the wrong node for as long as it lasts.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_LIB_TRANSPORT_WRONG_NODE_H_
#define QUORATE_LIB_TRANSPORT_WRONG_NODE_H_

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "quorate/status.h"

namespace quorate::transport {

// A connection is kept at least this long, so that a stream of refusals doesn't cause a stream of handshakes.
inline constexpr absl::Duration kRedialInterval = absl::Milliseconds(500);

// Returns whether a server's response suggests that the caller meant another node. The right node gives some of these
// responses too, for example during an election. That costs only a new connection.
inline bool MayBeWrongNode(const absl::Status& response) {
  if (response.ok()) return false;
  const Reason reason = ReasonOf(response);
  if (reason == Reason::kRefused) return false;  // its code is the application's
  return reason == Reason::kNotLeader || reason == Reason::kNoLeader || reason == Reason::kHalted ||
         reason == Reason::kWrongCluster || reason == Reason::kWrongReplica || reason == Reason::kInvalidArgument ||
         absl::IsUnimplemented(response);
}

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_WRONG_NODE_H_
