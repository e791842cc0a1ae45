// PeerTransport is the Transport that applications see. It delegates all work to a PeerHub, which sends and receives
// the Raft messages.
//
// PeerTransport also owns the StreamOpener, which creates the outbound streams. An opener may run its streams on a
// thread of its own, and must not be destroyed on that thread. Each stream holds a shared_ptr to the hub, so the hub's
// destructor may run on an opener's thread. The hub therefore can't own the opener.
#include <memory>
#include <utility>

#include "transport/peer_door.h"
#include "transport/peer_hub.h"
#include "transport/stream_openers.h"

namespace quorate::transport {
namespace {

class PeerTransport final : public GrpcTransport {
 public:
  explicit PeerTransport(PeerTransportParts parts)
      : opener_(std::move(parts.opener)),
        hub_(std::make_shared<PeerHub>(std::move(parts.options), opener_.get(), parts.names)) {
    for (const std::shared_ptr<PeerDoor>& door : parts.doors) door->Add(hub_);
  }
  ~PeerTransport() override { hub_->Stop(); }

  [[nodiscard]] bool carries_standing() const override { return true; }
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    return hub_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { hub_->SetPeer(peer, endpoint); }
  [[nodiscard]] bool carries_repairs() const override { return true; }
  void ForgetPeer(NodeId peer) override { hub_->ForgetPeer(peer); }
  void Send(Message message) override { hub_->Send(std::move(message)); }
  void Stop() override { hub_->Stop(); }
  [[nodiscard]] Counters counters() const override { return hub_->counters(); }

 private:
  const std::unique_ptr<StreamOpener> opener_;
  const std::shared_ptr<PeerHub> hub_;
};

}  // namespace

std::unique_ptr<GrpcTransport> NewPeerTransport(PeerTransportParts parts) {
  if (parts.options.log_sink == nullptr) parts.options.log_sink = NullLogSink();
  return std::make_unique<PeerTransport>(std::move(parts));
}

}  // namespace quorate::transport
