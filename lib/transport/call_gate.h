// File: transport/call_gate.h
//
// Judges the requests of a connection that arrived beyond the clients' limits (net/connection_registry.h), over TCP and
// gRPC alike. A refused request reaches no handler, so its caller may repeat it anywhere.
//
// Call RecognizeNodes before the port starts. Any thread may call the rest.
#ifndef QUORATE_LIB_TRANSPORT_CALL_GATE_H_
#define QUORATE_LIB_TRANSPORT_CALL_GATE_H_

#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "net/connection_registry.h"
#include "quorate/status.h"

namespace quorate::transport {

// A call is refused with kUnreachable, so that its caller tries another server. A whole connection is refused with
// kShuttingDown, the only refusal that every release regards as passing.
inline absl::Status PortIsFull(Reason reason) {
  return MakeError(reason, Outcome::kNotApplied, "this port has reached its limit of connections");
}

class CallGate {
 public:
  using IsNodeCall = std::function<bool(absl::string_view method, absl::string_view payload)>;

  // Only a cluster's nodes call each other. Members and hosts say all on their peer streams.
  void RecognizeNodes(IsNodeCall is_node_call) { is_node_call_ = std::move(is_node_call); }

  // `slot` is null for a connection within the limits.
  [[nodiscard]] absl::Status Admit(net::OverflowSlot* slot, absl::string_view method, absl::string_view payload) const {
    return slot == nullptr || slot->Claim(KindOf(method, payload)) ? absl::OkStatus()
                                                                   : PortIsFull(Reason::kUnreachable);
  }

 private:
  [[nodiscard]] net::CallerKind KindOf(absl::string_view method, absl::string_view payload) const {
    if (is_node_call_ != nullptr && is_node_call_(method, payload)) return net::CallerKind::kNode;
    for (const absl::string_view service : {"/quorate.v1.Admin/", "/quorate.v1.Member/", "/quorate.v1.Kafka/"}) {
      if (absl::StartsWith(method, service)) return net::CallerKind::kTool;
    }
    return net::CallerKind::kClient;
  }

  IsNodeCall is_node_call_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_CALL_GATE_H_
