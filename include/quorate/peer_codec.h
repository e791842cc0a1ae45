// File: quorate/peer_codec.h
//
// Turns what quorum members say to each other into bytes and back, so that a Transport of your own only moves frames.
// Link quorate::tcp. docs/manual/custom-adapters.md explains it, and examples/custom_adapters uses it.
//
// Each end of a connection has one codec for as long as the connection lasts. The first frame each way is an
// introduction, and the opener sends its own first. The later frames are messages: requests from the opener, and
// responses to it. They leave out what the introductions said, so they mean nothing on another connection.
//
// A frame has at most limits::kPeerMessageBytesMax bytes. The transport marks where it ends, and delivers it unchanged.
// The bytes are those of quorate's own transports, so successive releases understand each other.
//
// Decoding is safe on any bytes. It doesn't authenticate the peer. After DecodeIntroduction, any threads may use the
// codec at the same time.
#ifndef QUORATE_PEER_CODEC_H_
#define QUORATE_PEER_CODEC_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/batch.h"
#include "quorate/messages.h"
#include "quorate/transport.h"
#include "quorate/types.h"

namespace quorate {

class PeerCodec {
 public:
  // For a connection that `self` opens. `peer` is the id that Transport::SetPeer was given.
  static PeerCodec Outgoing(const TransportIdentity& self, NodeId peer) { return PeerCodec(self, peer); }
  // For a connection that `self` accepted.
  static PeerCodec Incoming(const TransportIdentity& self) { return PeerCodec(self, std::nullopt); }

  [[nodiscard]] std::string EncodeIntroduction() const;
  // Returns the argument for PeerHandler::OnIntroduction, without `address` and `principal`. Close the connection after
  // an error: kWrongCluster, kWrongReplica (another node than was meant, or this node itself), or kInvalidArgument.
  absl::StatusOr<PeerIntroduction> DecodeIntroduction(absl::string_view frame);

  // Both fail until DecodeIntroduction has succeeded. They also refuse a message that is malformed, goes in the wrong
  // direction, or doesn't belong to these two replicas. Drop such a message, and keep the connection.
  [[nodiscard]] absl::StatusOr<std::string> Encode(Message message) const;
  // The message's batches share `frame`.
  [[nodiscard]] absl::StatusOr<Message> Decode(const Bytes& frame) const;

 private:
  PeerCodec(const TransportIdentity& self, std::optional<NodeId> dialed) : self_(self), dialed_(dialed) {}

  TransportIdentity self_;
  std::optional<NodeId> dialed_;  // nullopt: the peer opened the connection
  std::optional<TransportIdentity> peer_;
};

}  // namespace quorate

#endif  // QUORATE_PEER_CODEC_H_
