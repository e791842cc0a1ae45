#include "quorum/context/side_link.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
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

void SideLink::Register(SideTopic topic, std::function<void(const SideMessage&)> on_message,
                        std::function<void(NodeId)> on_connected) {
  const bool is_new = std::ranges::find(handlers_, topic, &Handler::topic) == handlers_.end();
  if (!QUORATE_INVARIANT(is_new, "topic=", static_cast<int>(topic))) return;
  handlers_.push_back({topic, std::move(on_message), std::move(on_connected)});
}

void SideLink::Deliver(const Message& message) const {
  const std::optional<SideMessage> side = Open(message);
  if (!side.has_value()) return;
  const auto handler = std::ranges::find(handlers_, side->topic, &Handler::topic);
  if (handler != handlers_.end()) handler->on_message(*side);
}

void SideLink::OnConnected(NodeId peer) const {
  for (const Handler& handler : handlers_) {
    if (handler.on_connected) handler.on_connected(peer);
  }
}

void SideLink::Ask(NodeId peer, SideTopic topic, absl::string_view bytes) {
  sender_.Send(ReplicaKey{peer}, sender_.identity()->incarnation, /*request_id=*/0,
               SideRequest{topic, history_, Bytes::FromString(std::string(bytes))});
}

void SideLink::Answer(const SidePeer& peer, SideTopic topic, absl::string_view bytes) {
  sender_.Send(peer.replica, peer.process, /*request_id=*/0,
               SideResponse{topic, history_, Bytes::FromString(std::string(bytes))});
}

std::optional<SideMessage> SideLink::Open(const Message& message) const {
  const TransportIdentity& own = *sender_.identity();
  if (message.cluster_id != own.cluster_id || message.from.id == own.self.id) return std::nullopt;
  if (message.IsResponse() && message.request_incarnation != own.incarnation) return std::nullopt;
  const auto open = [&](const auto* side) -> std::optional<SideMessage> {
    if (side == nullptr || (side->history != history_ && !side->history.is_zero() && !history_.is_zero()))
      return std::nullopt;
    return SideMessage{side->topic, {message.from, message.from_incarnation}, message.IsResponse(), side->bytes.view()};
  };
  return message.IsResponse() ? open(std::get_if<SideResponse>(&message.body))
                              : open(std::get_if<SideRequest>(&message.body));
}

}  // namespace quorate::quorum
