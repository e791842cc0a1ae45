// PeerCodec: the wire format of peer_codec.h and the checks of admission.h, for an application's own transport.
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/peer_codec.h"
#include "quorate/status.h"
#include "transport/admission.h"
#include "transport/peer_codec.h"

namespace quorate {
namespace {

absl::Status NotIntroduced() {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the peer hasn't introduced itself yet");
}

absl::Status CheckDirection(const Message& message, bool from_opener) {
  if (message.IsResponse() != from_opener) return absl::OkStatus();
  return MakeError(
      Reason::kInvalidArgument, Outcome::kNotApplied,
      absl::StrCat("a ", message.TypeName(),
                   " goes in the wrong direction: a connection's opener sends requests, and gets responses"));
}

}  // namespace

std::string PeerCodec::EncodeIntroduction() const {
  return transport::Flatten(transport::EncodeHello({self_, dialed_.value_or(kNoNode)}));
}

absl::StatusOr<PeerIntroduction> PeerCodec::DecodeIntroduction(absl::string_view frame) {
  if (peer_.has_value()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "the peer has introduced itself before: each connection needs a codec of its own");
  }
  const absl::StatusOr<transport::Hello> hello = transport::DecodeHello(frame);
  if (!hello.ok()) return hello.status();
  if (absl::Status s = transport::CheckIntroduction(self_, hello->who, hello->intended); !s.ok()) return s;
  if (const NodeId meant = dialed_.value_or(kNoNode); meant > kNoNode && meant != hello->who.self.id) {
    return MakeError(
        Reason::kWrongReplica, Outcome::kNotApplied,
        absl::StrCat("INVALID_VOTER_KEY: the peer is node ", hello->who.self.id.value(), ", not node ", meant.value()));
  }
  peer_ = hello->who;
  return transport::IntroductionOf(*hello, "");
}

absl::StatusOr<std::string> PeerCodec::Encode(Message message) const {
  if (!peer_.has_value()) return NotIntroduced();
  if (absl::Status s = CheckDirection(message, dialed_.has_value()); !s.ok()) return s;
  transport::PeerFrame frame;
  if (absl::Status s = transport::EncodeMessage(std::move(message), {self_, *peer_}, &frame); !s.ok()) return s;
  return transport::Flatten(frame);
}

absl::StatusOr<Message> PeerCodec::Decode(const Bytes& frame) const {
  if (!peer_.has_value()) return NotIntroduced();
  absl::StatusOr<Message> message = transport::DecodeMessage(frame, {self_, *peer_});
  if (!message.ok()) return message;
  if (absl::Status s = CheckDirection(*message, !dialed_.has_value()); !s.ok()) return s;
  if (transport::CheckAddress(self_, *message) != transport::Refusal::kNone) {
    return MakeError(
        Reason::kWrongReplica, Outcome::kNotApplied,
        absl::StrCat("a ", message->TypeName(), " for ", message->to.ToString(), " reached ", self_.self.ToString()));
  }
  return message;
}

}  // namespace quorate
