// File: quorum/context/direct_sender.h
//
// Sends the messages that don't come from the Raft core: those of repairs, and side messages. It needs no core, so a
// member can speak while it repairs its log at a start.
//
// Thread-safe after Start.
#ifndef QUORATE_QUORUM_CONTEXT_DIRECT_SENDER_H_
#define QUORATE_QUORUM_CONTEXT_DIRECT_SENDER_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "quorate/transport.h"

namespace quorate::quorum {

class DirectSender {
 public:
  explicit DirectSender(Transport* transport) : transport_(transport) {}

  // Starts the transport, unless it runs already.
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) {
    if (identity_.has_value()) return absl::OkStatus();
    identity_ = identity;
    return transport_->Start(identity, handler);
  }
  [[nodiscard]] const std::optional<TransportIdentity>& identity() const { return identity_; }

  void Send(const ReplicaKey& to, IncarnationId asker, uint64_t request_id, MessageBody body) {
    transport_->Send({.cluster_id = identity_->cluster_id,
                      .from = identity_->self,
                      .from_incarnation = identity_->incarnation,
                      .to = to,
                      .request_incarnation = asker,
                      .request_id = request_id,
                      .body = std::move(body)});
  }

 private:
  Transport* const transport_;
  std::optional<TransportIdentity> identity_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_DIRECT_SENDER_H_
