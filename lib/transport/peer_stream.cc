#include "transport/peer_stream.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "net/monotonic.h"
#include "quorate/status.h"
#include "security/principal.h"
#include "transport/admission.h"
#include "transport/call_gate.h"
#include "transport/peer_door.h"
#include "transport/peer_hub.h"

namespace quorate::transport {

SendResult PeerStream::Send(Message&& message) {
  PeerFrame frame;
  if (!EncodeMessage(std::move(message), ends_, &frame).ok()) return SendResult::kInvalid;
  const SendResult result = Write(std::move(frame));
  if (result == SendResult::kFull) Cancel();
  return result;
}

// ---- The opener's end ------------------------------------------------------------------------------

OutboundStream::OutboundStream(std::shared_ptr<PeerHub> hub, DialTarget target)
    : hub_(std::move(hub)), target_(std::move(target)) {
  ends_.local = hub_->identity();
}

std::string OutboundStream::Where() const {
  return address() == endpoint().host ? endpoint().Address() : absl::StrCat(endpoint().Address(), " (", address(), ")");
}

void OutboundStream::GiveUp() {
  gave_up_.store(true);
  Cancel();
}

PeerFrame OutboundStream::OwnHello() const { return EncodeHello({ends_.local, peer() > kNoNode ? peer() : kNoNode}); }

bool OutboundStream::AcceptHello(absl::string_view bytes) {
  absl::StatusOr<Hello> hello = DecodeHello(bytes);
  if (!hello.ok()) {
    refusal_ = hello.status();
    return false;
  }
  met_ourselves_ = hello->who.incarnation == ends_.local.incarnation;
  refusal_ = CheckIntroduction(ends_.local, hello->who, kNoNode);
  if (refusal_.ok() && peer() > kNoNode && hello->who.self.id != peer()) {
    refusal_ = MakeError(Reason::kWrongReplica, Outcome::kNotApplied,
                         absl::StrCat("INVALID_VOTER_KEY: ", Where(), " is node ", hello->who.self.id.value(),
                                      ", not node ", peer().value()));
  }
  if (refusal_.ok()) refusal_ = hub_->OnOutboundHello(*hello, Where());
  if (!refusal_.ok()) return false;
  ends_.remote = hello->who;
  greeted_ = true;
  hub_->dialer().OnOutboundUp(this, ends_.remote.self);
  return true;
}

void OutboundStream::Deliver(absl::StatusOr<Message>&& message) {
  hub_->OnMessage(std::move(message), ends_, /*inbound=*/nullptr);
}

void OutboundStream::DeliverPart(size_t bytes) {
  if (greeted_) hub_->OnMessagePart(ends_.remote, /*is_response=*/true, bytes);
}

void OutboundStream::End(absl::Status why, absl::string_view silence) {
  // The hub's reference to this stream, and ours to the hub, may be the last ones.
  const std::shared_ptr<PeerHub> hub = hub_;
  if (!refusal_.ok()) {
    why = refusal_;
  } else if (gave_up()) {
    why = MakeError(
        Reason::kUnreachable, Outcome::kNotApplied,
        absl::StrCat("no answer from ", Where(), " within the connect timeout", silence.empty() ? "" : ": ", silence));
  }
  unanswered_ = !silence.empty();
  hub->dialer().OnOutboundDone(this, why);
}

// ---- The server's end ------------------------------------------------------------------------------

InboundStream::InboundStream(std::shared_ptr<PeerDoor> door, std::string address, std::string principal)
    : door_(std::move(door)),
      address_(std::move(address)),
      principal_(principal.empty() ? std::string(security::kAnonymous) : std::move(principal)),
      created_(net::MonotonicNow()) {}

absl::Status InboundStream::AcceptHello(absl::string_view bytes) {
  absl::StatusOr<Hello> hello = DecodeHello(bytes);
  if (!hello.ok()) return hello.status();
  introduction_ = IntroductionOf(*hello, address_);
  introduction_.principal = principal_;
  std::shared_ptr<PeerHub> hub = door_->HubFor(*hello);
  if (hub == nullptr || !hub->Adopt(shared_from_this())) {
    return MakeError(Reason::kShuttingDown, Outcome::kNotApplied,
                     "this node doesn't take peers now: it starts, stops or has too many");
  }
  hub_ = std::move(hub);
  door_->Release(this);
  ends_.local = hub_->identity();
  if (absl::Status s = hub_->OnInboundHello(*hello, introduction_, door_->refuses_anonymous()); !s.ok()) return s;
  if (overflow_ != nullptr && !overflow_->Claim(net::CallerKind::kPeer)) return PortIsFull(Reason::kShuttingDown);
  ends_.remote = hello->who;
  greeted_ = true;
  Write(EncodeHello({ends_.local, kNoNode}));
  return absl::OkStatus();
}

void InboundStream::Deliver(absl::StatusOr<Message>&& message) { hub_->OnMessage(std::move(message), ends_, this); }

void InboundStream::DeliverPart(size_t bytes) {
  if (greeted_) hub_->OnMessagePart(ends_.remote, /*is_response=*/false, bytes);
}

void InboundStream::End() {
  // The last references to this stream, and to its owner, go with these.
  const std::shared_ptr<PeerHub> hub = hub_;
  if (hub != nullptr) return hub->OnInboundDone(this);
  const std::shared_ptr<PeerDoor> door = door_;
  const std::shared_ptr<InboundStream> last = door->Release(this);
}

}  // namespace quorate::transport
