// File: service/test_quorum/isolating_transport.h
//
// The transport of a TestQuorum's member. It wraps the real one, and drops the messages in both directions while the
// member is isolated.
#ifndef QUORATE_SERVICE_TEST_QUORUM_ISOLATING_TRANSPORT_H_
#define QUORATE_SERVICE_TEST_QUORUM_ISOLATING_TRANSPORT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "quorate/transport.h"

namespace quorate::service {

class IsolatingTransport final : public Transport, private PeerHandler {
 public:
  // `isolated` must outlive the transport.
  IsolatingTransport(std::unique_ptr<Transport> inner, const std::atomic<bool>* isolated)
      : isolated_(isolated), inner_(std::move(inner)) {}

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    handler_ = handler;
    return inner_->Start(identity, this);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    if (!*isolated_) inner_->Send(std::move(message));
  }
  void Stop() override { inner_->Stop(); }

 private:
  void OnMessage(Message message) override {
    if (!*isolated_) handler_->OnMessage(std::move(message));
  }
  void OnPeerMessagePart(const PeerMessagePart& part) override {
    if (!*isolated_) handler_->OnPeerMessagePart(part);
  }
  void OnPeerDisconnected(NodeId peer) override { handler_->OnPeerDisconnected(peer); }
  void OnPeerConnected(NodeId peer) override { handler_->OnPeerConnected(peer); }
  void OnPeerRefused(NodeId peer, const absl::Status& why) override { handler_->OnPeerRefused(peer, why); }
  absl::Status OnIntroduction(const PeerIntroduction& introduction) override {
    return handler_->OnIntroduction(introduction);
  }

  const std::atomic<bool>* const isolated_;
  PeerHandler* handler_ = nullptr;
  const std::unique_ptr<Transport> inner_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_TEST_QUORUM_ISOLATING_TRANSPORT_H_
