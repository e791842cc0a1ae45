#include "multiraft/links/host_links.h"

#include <memory>
#include <string>
#include <utility>

#include "multiraft/links/peer_room.h"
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

// Host 1, with links to hosts 2 and 3.
struct TwoLinks {
  static TransportIdentity HostOf(int id) {
    return {.self = {NodeId(id), DirectoryId()}, .incarnation = IncarnationId(Uuid(1, static_cast<uint64_t>(id)))};
  }
  TwoLinks() {
    REQUIRE(links.Start().ok());
    for (const int id : {2, 3}) {
      links.Hold(NodeId(id), {"CONTROLLER", "peer", static_cast<uint16_t>(id)});
      wire->handler->OnPeerConnected(NodeId(id));
      std::string heartbeat(BundleHeader::kBytes, '\0');
      WriteBundleHeader({.sequence = 1, .hears = HostOf(1).incarnation}, heartbeat.data());
      wire->handler->OnMessage(WrapBundle(HostOf(id), NodeId(1), heartbeat));
    }
  }
  void Hear(int id, Pulse pulse) {
    pulse.number = ++pulses;
    wire->handler->OnMessage(WrapPulse(HostOf(id), NodeId(1), HostOf(1).incarnation, pulse));
  }

  testing::ManualClock clock;
  testing::ManualExecutor sender{&clock};
  GrouplessReceiver receiver;
  const std::shared_ptr<LogSink> log = NullLogSink();
  ScriptedWire* const wire = new ScriptedWire;
  HostLinks links{{.transport = std::unique_ptr<Transport>(wire),
                   .identity = HostOf(1),
                   .waiting_bytes_max = 8u << 20,
                   .timeout = absl::Seconds(1),
                   .clock = &clock,
                   .sender = &sender,
                   .log_sink = log.get(),
                   .receiver = &receiver}};
  uint64_t pulses = 0;
};

TEST_CASE("A host below the lowest level is refused, and holds the level back until it is upgraded", "[multiraft]") {
  TwoLinks host;
  const auto introduce = [&](int id, int16_t level) {
    const TransportIdentity peer = TwoLinks::HostOf(id);
    return host.wire->handler->OnIntroduction({peer.self, peer.incarnation, level});
  };
  REQUIRE(introduce(2, kQuorumLevelMax).ok());
  const absl::Status refusal = introduce(3, GENERATE(int16_t{0}, int16_t{5}));
  CHECK_THAT(refusal.ToString(), matchers::Contains("stop all processes") && matchers::Contains("upgrade to 1.1"));
  CHECK(host.links.LevelOfAll() < kQuorumLevelMin);
  CHECK(introduce(3, kQuorumLevelMin).ok());
  CHECK(host.links.LevelOfAll() == kQuorumLevelMin);
}

TEST_CASE("M-170: pulses keep a clogged link up, and a sick host's lag slows no other", "[multiraft][sick]") {
  TwoLinks host;
  const uint64_t version = host.links.version();
  for (int beat = 0; beat < 100; ++beat) {
    host.Hear(2, {.received = UINT64_MAX});
    host.Hear(3, {.vitals = {.condition = Condition::kSick, .oldest_work = absl::Seconds(7)}});
    host.links.Beat(/*leaders=*/0, /*draining=*/false);
  }
  CHECK(host.links.version() == version);
  CHECK(host.links.lag() == 1);
  CHECK(host.links.Witnesses().back().link_wait > absl::Seconds(9));
  CHECK(host.links.Describe().back().oldest_work == absl::Seconds(7));
}

TEST_CASE("M-172: only the groups with records for a full host wait, and go on in order", "[multiraft][sick]") {
  TwoLinks host;
  PeerRoom room(&host.links, &host.sender);
  host.Hear(3, {.is_full = true});
  CHECK(room.ForPush(NodeId(3), /*is_woken=*/true) == 0);
  std::string served;
  for (const char group : {'a', 'b'}) room.AwaitPush(NodeId(3), [&served, group] { served += group; });
  for (const int id : {3, 2}) room.AwaitRead(NodeId(id), [&served, id](const auto&) { served += std::to_string(id); });
  host.sender.RunUntilIdle();
  CHECK(served == "2");
  CHECK(room.ForPush(NodeId(2), /*is_woken=*/false) > 0);

  host.Hear(3, {});
  CHECK(room.ForPush(NodeId(3), /*is_woken=*/false) == 0);
  room.Offer();
  host.sender.RunUntilIdle();
  CHECK(served == "2a3b");
  CHECK(room.ForPush(NodeId(3), /*is_woken=*/false) > 0);
}

}  // namespace
}  // namespace quorate::multiraft
