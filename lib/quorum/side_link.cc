#include "quorum/side_link.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate::quorum {

void PutSized(absl::string_view bytes, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(bytes.size()), out);
  out->append(bytes.data(), bytes.size());
}

absl::string_view TakeSized(ByteReader* in) { return in->TakeString<uint32_t>(UINT32_MAX); }

void PutSideResult(const SideResult& result, std::string* out) {
  AppendLittleEndian(static_cast<uint8_t>(result.ok()), out);
  result.ok() ? PutSized(*result, out) : PutSized(EncodeStatus(result.status()), out);
}

SideResult TakeSideResult(ByteReader* in) {
  if (in->Take<uint8_t>() != 0) return std::string(TakeSized(in));
  const absl::Status error = DecodeStatus(TakeSized(in));
  return error.ok() ? MalformedCall() : error;
}

absl::Status MalformedCall() {
  return MakeError(Reason::kCorruption, Outcome::kUnknown, "a call between two members arrived malformed");
}

absl::Status SideLink::Reaches(NodeId peer) const {
  if (context_.core->level().latest >= kAnyMemberLevel) return absl::OkStatus();
  // A message leaves no trace that a rollback would meet, so it needs only its receiver to know the level.
  const int16_t known = peers_.IsConnected(peer) ? peers_.versions().Of(peer) : int16_t{0};
  if (known >= kAnyMemberLevel) return absl::OkStatus();
  if (known == 0) {
    return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                     absl::StrCat("node ", peer.value(), " isn't connected, or announces no level"));
  }
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                   absl::StrCat("this call needs node ", peer.value(), ", which runs an older release: upgrade it"));
}

Bytes SideLink::Wrap(SideTopic topic, absl::string_view bytes) const {
  std::string out;
  AppendLittleEndian(static_cast<uint8_t>(topic), &out);
  AppendLittleEndian(history_.value().high(), &out);
  AppendLittleEndian(history_.value().low(), &out);
  PutSized(bytes, &out);
  return Bytes::FromString(std::move(out));
}

void SideLink::Ask(NodeId peer, SideTopic topic, absl::string_view bytes) {
  link_.Send(ReplicaKey{peer}, link_.identity()->incarnation, raft::kSideRequestId,
             raft::ProbeRequestWith(Wrap(topic, bytes)));
}

void SideLink::Answer(const SidePeer& peer, SideTopic topic, absl::string_view bytes) {
  link_.Send(peer.replica, peer.process, raft::kSideRequestId, raft::ProbeResponseWith(Wrap(topic, bytes)));
}

std::optional<SideMessage> SideLink::Open(const Message& message) const {
  const TransportIdentity& own = *link_.identity();
  if (message.cluster_id != own.cluster_id || message.from.id == own.self.id) return std::nullopt;
  if (message.IsResponse() && message.request_incarnation != own.incarnation) return std::nullopt;
  ByteReader in(raft::BytesOfProbe(message));
  const auto topic = static_cast<SideTopic>(in.Take<uint8_t>());
  const auto history_high = in.Take<uint64_t>();
  const HistoryId history(Uuid(history_high, in.Take<uint64_t>()));
  const absl::string_view bytes = TakeSized(&in);
  if (!in.ok() || (history != history_ && !history.is_zero() && !history_.is_zero())) return std::nullopt;
  return SideMessage{topic, {message.from, message.from_incarnation}, message.IsResponse(), bytes};
}

}  // namespace quorate::quorum
