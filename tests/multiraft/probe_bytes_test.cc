// The frames of docs/internals/formats/probes.md, as release 1.0 sends them. The test is here because a host is the
// lowest layer that has all fourteen kinds.
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "multiraft/links/bundle.h"
#include "multiraft/links/pulse.h"
#include "quorate/testing/manual_executor.h"
#include "quorum/side_link.h"
#include "raft/probes.h"
#include "support/catch.h"
#include "transport/peer_codec.h"

namespace quorate::multiraft {
namespace {

using raft::ProbeKind;

const TransportIdentity kProber{ClusterId(Uuid(0, 7)), {NodeId(1), DirectoryId(Uuid(0, 1))}, IncarnationId(Uuid(0, 3))};
const TransportIdentity kProbed{ClusterId(Uuid(0, 7)), {NodeId(2), DirectoryId(Uuid(0, 2))}, IncarnationId(Uuid(0, 4))};

void CheckProbe(const Message& sent, ProbeKind kind, const std::string& hex) {
  transport::PeerFrame frame;
  REQUIRE(transport::EncodeMessage(sent, {kProber, kProbed}, &frame).ok());
  CHECK(absl::BytesToHexString(transport::Flatten(frame)) == hex);
  const absl::StatusOr<Message> arrived = transport::DecodeMessage(absl::HexStringToBytes(hex), {kProbed, kProber});
  REQUIRE(arrived.ok());
  CHECK(raft::KindOfProbe(*arrived) == kind);
}

struct LastSent final : Transport {
  absl::Status Start(const TransportIdentity&, PeerHandler*) override { return absl::OkStatus(); }
  void SetPeer(NodeId, const Endpoint&) override {}
  void ForgetPeer(NodeId) override {}
  void Send(Message sent) override { message = std::move(sent); }
  void Stop() override {}
  Message message;
};

TEST_CASE("The core's probes keep their bytes and their kinds", "[multiraft][probes]") {
  raft::Outbox outbox({kProber.cluster_id, kProber.self, kProber.incarnation});
  const auto sent = [&](const auto& probe, Standing standing) {
    outbox.StampWith([standing] { return standing; });
    SendProbe(outbox, probe);
    return outbox.Take().at(0);
  };
  CheckProbe(sent(raft::EndpointCheck{outbox.NewRequestId()}, {.bound = true}), ProbeKind::kEndpointCheck,
             "6001720b0880808080f8ffffffff019201020800c202022001");
  CheckProbe(sent(raft::FoundingQuestion{NodeId(2), outbox.NewRequestId()}, {.blank = true}),
             ProbeKind::kFoundingQuestion, "6002720208029201020800c202023001");
  CheckProbe(sent(raft::FounderNotice{kProbed.self, kProbed.incarnation}, {.blank = true}), ProbeKind::kFounderNotice,
             "60036a091104000000000000009201020800c202023001");
  CheckProbe(sent(raft::HistoryCheck{NodeId(2)}, {.bound = true}), ProbeKind::kHistoryCheck,
             "6004720208029201020800c202022001");
  CheckProbe(sent(raft::EpochNotice{kProbed.self, Epoch(5)}, {.bound = true}), ProbeKind::kEpochNotice,
             "60059201020805c202022001");
}

TEST_CASE("A repair's probes keep their bytes and their kind", "[multiraft][probes]") {
  LastSent wire;
  quorum::RepairLink link(&wire, nullptr, nullptr);
  REQUIRE(link.Start(kProber).ok());
  const quorum::RepairRequest request{Offset(5), Offset(6)};
  link.Ask(NodeId(2), request);
  CheckProbe(wire.message, ProbeKind::kRepair,
             "6082808080808080804072020802920134080012300500000000000000060000000000000000000000ffffffffffffffff00"
             "000000ffffffffffffffff0000000000000000");

  Message asked = wire.message;
  asked.from = kProbed.self;
  asked.request_incarnation = kProbed.incarnation;
  link.Answer(asked, {.request = request, .epoch = Epoch(7), .leads = true});
  CheckProbe(wire.message, ProbeKind::kRepair,
             "608280808080808080409a01930110001a0b08ffffffffffffffffff0120002800327e300000000500000000000000060000"
             "000000000000000000ffffffffffffffff00000000ffffffffffffffff000000000000000000000000000000000000000000"
             "00000007000000010000000000ffffffffffffffff0000000000000000000000000000000000000000000000000000000000"
             "0000000000000000000000");
}

TEST_CASE("Side messages keep their bytes, their kind and their topics' numbers", "[multiraft][probes]") {
  using quorum::SideTopic;
  testing::ManualClock clock;
  testing::ManualExecutor executor(&clock);
  testing::ManualExecutorFactory executors(&executor);
  quorum::EngineContext context(
      {}, {.clock = &clock, .executors = &executors, .log_sink = NullLogSink()}, nullptr, [] {}, nullptr);
  quorum::PeerLinks peers(context);
  LastSent wire;
  quorum::RepairLink link(&wire, &peers, nullptr);
  REQUIRE(link.Start(kProber).ok());
  quorum::SideLink side(link);
  side.SetHistory(HistoryId(Uuid(8, 9)));
  for (const auto& [topic, number] : {std::pair{SideTopic::kCalls, "01"},
                                      {SideTopic::kClock, "02"},
                                      {SideTopic::kDigest, "03"},
                                      {SideTopic::kRoll, "08"},
                                      {SideTopic::kLag, "0c"},
                                      {SideTopic::kProgram, "0d"}}) {
    const std::string bytes = std::string(number) + "08000000000000000900000000000000020000006869";
    side.Ask(NodeId(2), topic, "hi");
    CheckProbe(wire.message, ProbeKind::kSide, "608080808080808080207202080292011b08001217" + bytes);
    side.Answer({kProbed.self, kProbed.incarnation}, topic, "hi");
    CheckProbe(wire.message, ProbeKind::kSide,
               "608080808080808080209a012c10001a0b08ffffffffffffffffff01200028003217" + bytes);
  }
}

TEST_CASE("A host's probes keep their bytes and their kinds", "[multiraft][probes]") {
  std::string heartbeat(BundleHeader::kBytes, '\0');
  WriteBundleHeader({1, kProbed.incarnation, 2, 3, 4, true}, heartbeat.data());
  CheckProbe(WrapBundle(kProber, NodeId(2), heartbeat), ProbeKind::kBundle,
             "60017202080292012e0800122a01010000000000000000000000000000000400000000000000020000000000000003000000"
             "0400000001");

  const Pulse pulse{.number = 1,
                    .received = 2,
                    .is_full = true,
                    .vitals = {.condition = Condition::kSick,
                               .oldest_write = absl::Milliseconds(3),
                               .oldest_work = absl::Milliseconds(4),
                               .is_overloaded = true,
                               .lacks_disk = true},
                    .link_wait = absl::Milliseconds(5),
                    .arrival_rate = 6,
                    .rate_elsewhere = 7};
  CheckProbe(WrapPulse(kProber, NodeId(2), kProbed.incarnation, pulse), ProbeKind::kPulse,
             "6001720208029a014e10001a0b08ffffffffffffffffff012000280032390101000000000000000200000000000000010203"
             "00000004000000050000000600000000000000070000000000000000000000000000000101");
}

}  // namespace
}  // namespace quorate::multiraft
