// The bytes of docs/internals/formats/shared-log.md, which later releases must keep reading.
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "multiraft/groups/leader_search.h"
#include "multiraft/links/bundle.h"
#include "multiraft/log/log_entries.h"
#include "support/catch.h"

namespace quorate::multiraft {
namespace {

std::string FromHex(absl::string_view hex) { return absl::HexStringToBytes(absl::StrReplaceAll(hex, {{" ", ""}})); }

TEST_CASE("The shared log's entries keep their bytes", "[multiraft]") {
  std::string entry;
  AppendEntry({EntryType::kTruncate, ClusterId(Uuid(1, 2)), EncodeOffset(Offset(9))}, &entry);
  CHECK(entry == FromHex("06 0100000000000000 0200000000000000 08000000 0900000000000000"));
  CHECK(EncodeDefinition({Definition::Origin::kDeleted, 7, DirectoryId(Uuid(3, 4))}) ==
        FromHex("04 07000000 0300000000000000 0400000000000000 00000000"));
  CHECK(EncodeBounds({{Epoch(1), Offset(2)}, LogPosition{Epoch(3), Offset(4)}}) ==
        FromHex("01000000 0200000000000000 03000000 0400000000000000"));
  CHECK(EncodeLostBatch({Offset(5), Offset(6), Epoch(7), 8}) ==
        FromHex("0500000000000000 07000000 0600000000000000 08000000"));
}

TEST_CASE("A bundle keeps its bytes, and any cut or changed one is parsed safely", "[multiraft]") {
  const TransportIdentity sender{
      ClusterId(Uuid(1, 2)), {NodeId(1), DirectoryId(Uuid(3, 4))}, IncarnationId(Uuid(5, 6)), 7, 8};
  std::string bundle(BundleHeader::kBytes, '\0');
  WriteBundleHeader({1, IncarnationId(Uuid(2, 3)), 4, 5, 6, true}, bundle.data());
  AppendParcel({{EnvelopeKind::kGone, 9, sender}}, &bundle);
  CHECK(bundle == FromHex("01 0100000000000000 0200000000000000 0300000000000000 0400000000000000 05000000 06000000 01"
                          "02 0100000000000000 0200000000000000 09000000 0300000000000000 0400000000000000"
                          "0500000000000000 0600000000000000 0700 08000000 00000000"));

  AppendParcel(PackAddress({"CONTROLLER", "host", 9093}), &bundle);
  const Message message{sender.cluster_id,  sender.self, sender.incarnation, {NodeId(2)},
                        sender.incarnation, 1,           EndpointCheck()};
  AppendParcel(PackMessage(message, sender, 9).value(), &bundle);
  const auto count_understood = [](absl::string_view bytes) {
    ByteReader in(bytes);
    int understood = 0;
    for (const bool has_header = TakeBundleHeader(&in).has_value(); has_header && in.ok() && !in.AtEnd();) {
      absl::string_view contents;
      const std::optional<Envelope> envelope = TakeEnvelope(&in, NodeId(1), &contents);
      if (envelope.has_value() && (UnpackAddress(contents) || UnpackMessage(*envelope, contents).ok())) ++understood;
    }
    return understood;
  };
  CHECK(count_understood(bundle) == 2);
  for (size_t at = 0; at < bundle.size(); ++at) {
    CHECK(count_understood(bundle.substr(0, at)) < 2);
    std::string changed = bundle;
    changed[at] = static_cast<char>(~changed[at]);
    CHECK(count_understood(changed) <= 2);
  }
}

TEST_CASE("A replica's note keeps its bytes", "[multiraft]") {
  const std::string bytes = FromHex("0100000000000000 0200000000000000 03000000 0400000000000000");
  const Parcel parcel = PackReplicaNote({}, {HistoryId(Uuid(1, 2)), Epoch(3), Offset(4)});
  CHECK(std::string(parcel.contents.head.begin(), parcel.contents.head.end()) == bytes);
  CHECK(UnpackReplicaNote(bytes + "later").value_or(ReplicaNote()).applied_end.value() == 4);
  CHECK_FALSE(UnpackReplicaNote(bytes.substr(1)).has_value());
}

TEST_CASE("Only its own leader's committed voters tell a replica that it was removed (M-180)", "[multiraft]") {
  const ReplicaNote note{HistoryId(Uuid(1, 2)), Epoch(3)};
  QuorumDescription own;
  own.role = ReplicaRole::kLeader;
  own.history = note.history;
  own.epoch = note.epoch;
  REQUIRE(HasLostSeat(own, NodeId(7), note));
  SECTION("a follower") { own.role = ReplicaRole::kFollower; }
  SECTION("a deposed leader") { own.epoch = Epoch(2); }
  SECTION("another history") { own.history = HistoryId(Uuid(1, 3)); }
  SECTION("an uncommitted change") { own.committed_voters.emplace(); }
  SECTION("a seat of that host") { own.voters.emplace_back().key.id = NodeId(7); }
  CHECK_FALSE(HasLostSeat(own, NodeId(7), note));
}

}  // namespace
}  // namespace quorate::multiraft
