// File: multiraft/links/bundle.h
//
// What two hosts say to each other (docs/internals/formats/shared-log.md). A *bundle* is a header about the link, and
// then *envelopes* of any groups. An empty bundle is a heartbeat.
//
// Pure functions. Parsing is safe on any bytes.
#ifndef QUORATE_MULTIRAFT_LINKS_BUNDLE_H_
#define QUORATE_MULTIRAFT_LINKS_BUNDLE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/little_endian.h"
#include "quorate/history.h"
#include "quorate/messages.h"
#include "quorate/transport.h"
#include "raft/engine_core.h"
#include "transport/peer_codec.h"

namespace quorate::multiraft {

struct BundleHeader {
  static constexpr size_t kBytes = 42;

  uint64_t sequence = 0;     // counts the bundles on this link from 1
  IncarnationId hears = {};  // the addressee's process, if the sender hears it
  uint64_t received = 0;     // the last sequence that has arrived from that process
  uint32_t losses = 0;       // changes when the sender knows that a message was lost, in either direction
  uint32_t leaders = 0;      // the number of groups that the sender leads
  bool draining = false;
};

enum class EnvelopeKind : uint8_t {
  kMessage = 1,
  kGone = 2,        // the sender's replica of the group isn't open
  kInvitation = 3,  // the addressee is to join the group as an observer
  kAddress = 4,     // where the sender's host listens; of no group
  kSearch = 16,     // the sender's replica knows no leader, and asks the addressee to announce itself if it leads
  kMovedAway = 17,  // the group has committed the removal of the addressee's replica, whose directory the envelope has
  kApplied = 18,    // answers an invitation with a ReplicaNote
  kSeatCheck = 19,  // a voter on a full host asks its leader, with a ReplicaNote, whether it was removed
  kSessionCheck = 20,   // a leader asks whether the addressee's replica has a fetch session
  kSessionOpen = 21,    // it has
  kSessionClosed = 22,  // it hasn't
  kRollCall = 32,       // host_roll.h; of no group
  kRollAnswer = 33,     // likewise; the envelope has the asker's process
};

struct Envelope {
  EnvelopeKind kind = EnvelopeKind::kMessage;
  uint32_t generation = 0;
  TransportIdentity sender = {};  // its cluster id is the group's
};

// Where the sender's replica stands.
struct ReplicaNote {
  HistoryId history = {};
  Epoch epoch = {};
  Offset applied_end = {};
};

// An envelope on its way out.
struct Parcel {
  Envelope envelope;
  transport::PeerFrame contents = {};
  [[nodiscard]] size_t size() const;
};

// A bundle that has arrived. It points into its message.
struct Bundle {
  NodeId from;
  IncarnationId process;  // the sender's
  BundleHeader header;
  absl::string_view envelopes;
};

Message WrapBundle(const TransportIdentity& from, NodeId to, std::string bundle);
std::optional<Bundle> BundleIn(const Message& message);

// `out` has BundleHeader::kBytes.
void WriteBundleHeader(const BundleHeader& header, char* out);
std::optional<BundleHeader> TakeBundleHeader(ByteReader* in);

void AppendParcel(const Parcel& parcel, std::string* bundle);
// `from` is the host at the other end of the link.
std::optional<Envelope> TakeEnvelope(ByteReader* in, NodeId from, absl::string_view* contents);

absl::StatusOr<Parcel> PackMessage(Message message, const TransportIdentity& sender, uint32_t generation);
absl::StatusOr<Message> UnpackMessage(const Envelope& envelope, absl::string_view contents);
Parcel PackAddress(const Endpoint& address);
std::optional<Endpoint> UnpackAddress(absl::string_view contents);
Parcel PackReplicaNote(const Envelope& envelope, const ReplicaNote& note);
std::optional<ReplicaNote> UnpackReplicaNote(absl::string_view contents);
Parcel PackSessionCheck(const Envelope& envelope, const raft::SessionCheck& check);
std::optional<raft::SessionCheck> UnpackSessionCheck(const Envelope& envelope, absl::string_view contents);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LINKS_BUNDLE_H_
