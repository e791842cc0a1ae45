#include "multiraft/host_links.h"

#include <memory>
#include <string>
#include <utility>

#include "quorate/testing/manual_executor.h"
#include "support/catch.h"

namespace quorate::multiraft {
namespace {

// The test plays the network, and calls the handler itself.
struct ScriptedWire final : Transport {
  absl::Status Start(const TransportIdentity&, PeerHandler* given) override {
    handler = given;
    return absl::OkStatus();
  }
  void SetPeer(NodeId, const Endpoint&) override {}
  void ForgetPeer(NodeId) override {}
  void Send(Message) override {}
  void Stop() override {}
  PeerHandler* handler = nullptr;
};

struct GrouplessReceiver final : HostLinks::Receiver {
  bool OnEnvelope(const Envelope&, absl::string_view) override { return true; }
  void OnSessionChanged() override {}
  void OnSendRoom() override {}
};

TEST_CASE("M-60: a link stays up while a large bundle arrives, unless it only trickles", "[multiraft]") {
  const TransportIdentity own{.self = {NodeId(1), DirectoryId()}, .incarnation = IncarnationId(Uuid(1, 1))};
  const TransportIdentity peer{.self = {NodeId(2), DirectoryId()}, .incarnation = IncarnationId(Uuid(2, 2))};
  testing::ManualClock clock;
  GrouplessReceiver receiver;
  const std::shared_ptr<LogSink> log = NullLogSink();
  auto transport = std::make_unique<ScriptedWire>();
  const ScriptedWire& wire = *transport;
  HostLinks links({.transport = std::move(transport),
                   .identity = own,
                   .timeout = absl::Seconds(1),
                   .clock = &clock,
                   .log_sink = log.get(),
                   .receiver = &receiver});
  REQUIRE(links.Start().ok());
  links.Hold(peer.self.id, {"CONTROLLER", "peer", 9093});
  wire.handler->OnPeerConnected(peer.self.id);
  std::string heartbeat(BundleHeader::kBytes, '\0');
  WriteBundleHeader({.sequence = 1, .hears = own.incarnation}, heartbeat.data());
  wire.handler->OnMessage(WrapBundle(peer, own.self.id, heartbeat));
  const uint64_t session = links.SessionWith(peer.self.id);
  REQUIRE(session != HostLinks::kDown);

  const auto session_after_five_seconds = [&](size_t bytes_per_beat) {
    for (int beat = 0; beat < 50; ++beat) {
      clock.Advance(links.beat_period());
      wire.handler->OnPeerMessagePart({peer.self.id, peer.incarnation, /*is_response=*/false, bytes_per_beat});
      links.Beat(/*leaders=*/0, /*draining=*/false);
    }
    return links.SessionWith(peer.self.id);
  };
  CHECK(session_after_five_seconds(100'000) == session);
  CHECK(session_after_five_seconds(100) == HostLinks::kDown);
}

}  // namespace
}  // namespace quorate::multiraft
