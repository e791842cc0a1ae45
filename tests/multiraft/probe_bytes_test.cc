// The frames of docs/internals/formats/probes.md, as release 1.1 sends them. The test is here because a host is the
// lowest layer that has all fourteen kinds.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "multiraft/links/bundle.h"
#include "multiraft/links/pulse.h"
#include "quorate/testing/transport_conformance.h"
#include "quorum/context/side_link.h"
#include "quorum/log/repair_link.h"
#include "raft/outbox.h"
#include "support/catch.h"
#include "transport/peer_codec.h"

namespace quorate::multiraft {
namespace {

const TransportIdentity kProber{ClusterId(Uuid(0, 7)), {NodeId(1), DirectoryId(Uuid(0, 1))}, IncarnationId(Uuid(0, 3))};
const TransportIdentity kProbed{ClusterId(Uuid(0, 7)), {NodeId(2), DirectoryId(Uuid(0, 2))}, IncarnationId(Uuid(0, 4))};

absl::StatusOr<Message> DecodeProbe(const std::string& hex) {
  return transport::DecodeMessage(absl::HexStringToBytes(hex), {kProbed, kProber});
}

// Checks both directions: the message gives these bytes, and these bytes give the message.
void CheckProbe(const Message& sent, absl::string_view type, const std::string& hex) {
  CHECK(sent.TypeName() == type);
  transport::PeerFrame frame;
  REQUIRE(transport::EncodeMessage(sent, {kProber, kProbed}, &frame).ok());
  CHECK(absl::BytesToHexString(transport::Flatten(frame)) == hex);
  const absl::StatusOr<Message> arrived = DecodeProbe(hex);
  REQUIRE(arrived.ok());
  CHECK(testing::SameMessage(sent, *arrived));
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
  const auto sent = [&](const raft::Asker& to, MessageBody body, Standing standing) {
    outbox.StampWith([standing] { return standing; });
    outbox.Answer(to, std::move(body));
    return outbox.Take().at(0);
  };
  const IncarnationId own = kProber.incarnation;
  CheckProbe(sent({{kProbePeer}, own, 1}, EndpointCheck(), {.bound = true}), "EndpointCheck",
             "6001720b0880808080f8ffffffff019201020800c202022001");
  CheckProbe(sent({{NodeId(2)}, own, 2}, FoundingQuestion(), {.blank = true}), "FoundingQuestion",
             "6002720208029201020800c202023001");
  CheckProbe(sent({kProbed.self, kProbed.incarnation, 3}, FounderNotice(), {.blank = true}), "FounderNotice",
             "60036a091104000000000000009201020800c202023001");
  CheckProbe(sent({{NodeId(2)}, own, 4}, HistoryCheck(), {.bound = true}), "HistoryCheck",
             "6004720208029201020800c202022001");
  CheckProbe(sent({kProbed.self, own, 5}, EpochNotice{Epoch(5)}, {.bound = true}), "EpochNotice",
             "60059201020805c202022001");
  // A core's first request has the id that marks a host's bundles and pulses.
  const ProbeResponse answer{PeerError::kNone, Epoch(5), {NodeId(1), {}}, 0, 1};
  CheckProbe(sent({kProbed.self, kProbed.incarnation, 1}, answer, {.bound = true}), "ProbeResponse",
             "60019a010a10051a02080120002801c202022001");
}

TEST_CASE("A message that would arrive as another kind isn't sent", "[multiraft][probes]") {
  const auto is_sent = [](MessageBody body, uint64_t request_id, std::optional<Standing> standing = std::nullopt) {
    transport::PeerFrame frame;
    const Message message{kProber.cluster_id,  kProber.self, kProber.incarnation, kProbed.self,
                          kProber.incarnation, request_id,   std::move(body),     standing};
    return transport::EncodeMessage(message, {kProber, kProbed}, &frame).ok();
  };
  const Bytes bytes = Bytes::FromString("x");
  CHECK(is_sent(HistoryCheck(), 1, Standing{.bound = true}));
  CHECK_FALSE(is_sent(HistoryCheck(), 1, Standing()));
  CHECK_FALSE(is_sent(HistoryCheck(), 1));
  CHECK_FALSE(is_sent(FoundingQuestion(), 1, Standing{.bound = true}));
  CHECK_FALSE(is_sent(EndpointCheck(), 1, Standing()));
  CHECK_FALSE(is_sent(FounderNotice(), 1, Standing()));
  CHECK_FALSE(is_sent(EpochNotice{Epoch(0)}, 1, Standing()));
  CHECK_FALSE(is_sent(ProbeResponse(), uint64_t{1} << 62));
  CHECK_FALSE(is_sent(RepairQuestion(), 1));
  CHECK_FALSE(is_sent(SideRequest(), 1));
  CHECK_FALSE(is_sent(HostBundle(), 0));
  CHECK_FALSE(is_sent(HostPulse{bytes}, 2));
}

TEST_CASE("A probe of no known kind is refused, but not a side message of an unknown topic", "[multiraft][probes]") {
  CHECK(DecodeProbe("60019201050800120178").value().TypeName() == "HostBundle");
  CHECK_FALSE(DecodeProbe("60029201050800120178").ok());                  // bytes without a mark
  CHECK_FALSE(DecodeProbe("608080808080808080209201050800120101").ok());  // a side message that is cut short
  const Message later = DecodeProbe("6080808080808080802092011908001215ff" + std::string(40, '0')).value();
  CHECK(std::get<SideRequest>(later.body).topic == SideTopic{0xff});
}

TEST_CASE("A repair's probes keep their bytes and their kind", "[multiraft][probes]") {
  LastSent wire;
  quorum::DirectSender sender(&wire);
  quorum::RepairLink link(sender, nullptr, nullptr);
  REQUIRE(link.Start(kProber).ok());
  const quorum::RepairRequest request{Offset(5), Offset(6)};
  link.Ask(NodeId(2), request);
  CheckProbe(wire.message, "RepairQuestion",
             "6082808080808080804072020802920134080012300500000000000000060000000000000000000000ffffffffffffffff00"
             "000000ffffffffffffffff0000000000000000");

  Message asked = wire.message;
  asked.from = kProbed.self;
  asked.request_incarnation = kProbed.incarnation;
  link.Answer(asked, {.request = request, .epoch = Epoch(7), .leads = true});
  CheckProbe(wire.message, "RepairAnswer",
             "608280808080808080409a01930110001a0b08ffffffffffffffffff0120002800327e300000000500000000000000060000"
             "000000000000000000ffffffffffffffff00000000ffffffffffffffff000000000000000000000000000000000000000000"
             "00000007000000010000000000ffffffffffffffff0000000000000000000000000000000000000000000000000000000000"
             "0000000000000000000000");
}

TEST_CASE("Side messages keep their bytes, their kind and their topics' numbers", "[multiraft][probes]") {
  LastSent wire;
  quorum::DirectSender sender(&wire);
  REQUIRE(sender.Start(kProber, nullptr).ok());
  quorum::SideLink side(sender);
  side.SetHistory(HistoryId(Uuid(8, 9)));
  for (const auto& [topic, number] : {std::pair{SideTopic::kCalls, "01"},
                                      {SideTopic::kClock, "02"},
                                      {SideTopic::kDigest, "03"},
                                      {SideTopic::kRoll, "08"},
                                      {SideTopic::kLag, "0c"},
                                      {SideTopic::kProgram, "0d"}}) {
    const std::string bytes = std::string(number) + "08000000000000000900000000000000020000006869";
    side.Ask(NodeId(2), topic, "hi");
    CheckProbe(wire.message, "SideRequest", "608080808080808080207202080292011b08001217" + bytes);
    side.Answer({kProbed.self, kProbed.incarnation}, topic, "hi");
    CheckProbe(wire.message, "SideResponse",
               "608080808080808080209a012c10001a0b08ffffffffffffffffff01200028003217" + bytes);
  }
}

TEST_CASE("A host's probes keep their bytes and their kinds", "[multiraft][probes]") {
  std::string heartbeat(BundleHeader::kBytes, '\0');
  WriteBundleHeader({1, kProbed.incarnation, 2, 3, 4, true}, heartbeat.data());
  CheckProbe(WrapBundle(kProber, NodeId(2), heartbeat), "HostBundle",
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
  CheckProbe(WrapPulse(kProber, NodeId(2), kProbed.incarnation, pulse), "HostPulse",
             "6001720208029a014e10001a0b08ffffffffffffffffff012000280032390101000000000000000200000000000000010203"
             "00000004000000050000000600000000000000070000000000000000000000000000000101");
}

}  // namespace
}  // namespace quorate::multiraft
