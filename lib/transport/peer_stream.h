// File: transport/peer_stream.h
//
// The two ends of a peer stream, whichever protocol carries it: OutboundStream at the node that opened it and sends
// requests, InboundStream at the node that serves it and sends responses. These classes exchange the hellos and talk to
// the hub. A subclass moves the bytes (tcp_peer_stream.cc, grpc_peer_stream.cc).
//
// The subclass calls the protected functions one at a time, and End once, as the last. The hub counts streams between
// their creation and End; its Stop waits for zero. Send and Cancel may come from any thread, also after End.
#ifndef QUORATE_LIB_TRANSPORT_PEER_STREAM_H_
#define QUORATE_LIB_TRANSPORT_PEER_STREAM_H_

#include <atomic>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/connection.h"
#include "quorate/environment.h"
#include "quorate/messages.h"
#include "transport/peer_codec.h"

namespace quorate::transport {

class PeerDoor;
class PeerHub;

// The fate of a message that was given to a stream.
enum class SendResult : uint8_t { kSent, kInvalid, kFull, kClosed };

class PeerStream {
 public:
  virtual ~PeerStream() = default;

  // After the hellos. A full queue cancels the stream.
  SendResult Send(Message&& message);
  virtual void Cancel() = 0;

 protected:
  // Writes or queues, in the order of the calls.
  virtual SendResult Write(PeerFrame frame) = 0;

  StreamEnds ends_;       // remote: from the other side's hello
  bool greeted_ = false;  // the reader's alone
};

// The destination of one connection attempt.
struct DialTarget {
  NodeId peer = kNoNode;
  Endpoint endpoint = {};
  std::string address = {};  // one of those that the endpoint's host has
};

class OutboundStream : public PeerStream {
 public:
  OutboundStream(std::shared_ptr<PeerHub> hub, DialTarget target);

  // Connects and says hello. Once.
  virtual void Start(absl::Duration connect_timeout) = 0;
  // The other side took too long to respond to the hello.
  void GiveUp();

  [[nodiscard]] NodeId peer() const { return target_.peer; }
  [[nodiscard]] const Endpoint& endpoint() const { return target_.endpoint; }
  [[nodiscard]] const std::string& address() const { return target_.address; }
  [[nodiscard]] bool gave_up() const { return gave_up_.load(); }
  // The next two are final when the stream has ended. The address led back to this very process.
  [[nodiscard]] bool met_ourselves() const { return met_ourselves_; }
  // The other side accepted the connection, but sent nothing in this stream's protocol.
  [[nodiscard]] bool unanswered() const { return unanswered_; }

 protected:
  [[nodiscard]] PeerFrame OwnHello() const;
  // The first message. False: the stream must end.
  bool AcceptHello(absl::string_view bytes);
  void Deliver(absl::StatusOr<Message>&& message);
  void DeliverPart(size_t bytes);
  // May destroy the stream. If it was unanswered(), `silence` says what the cause may be.
  void End(absl::Status why, absl::string_view silence = "");
  // For people: the endpoint, and which of its addresses was tried.
  [[nodiscard]] std::string Where() const;

 private:
  const std::shared_ptr<PeerHub> hub_;
  const DialTarget target_;
  std::atomic<bool> gave_up_{false};
  bool met_ourselves_ = false;
  bool unanswered_ = false;
  absl::Status refusal_;  // why our side didn't want the connection
};

class InboundStream : public PeerStream, public std::enable_shared_from_this<InboundStream> {
 public:
  // `principal` is empty if the connection isn't authenticated.
  InboundStream(std::shared_ptr<PeerDoor> door, std::string address, std::string principal);

  [[nodiscard]] Instant created() const { return created_; }
  [[nodiscard]] const std::string& address() const { return address_; }
  // After the hello.
  [[nodiscard]] const ReplicaKey& remote() const { return ends_.remote.self; }
  [[nodiscard]] IncarnationId remote_life() const { return ends_.remote.incarnation; }
  [[nodiscard]] const PeerIntroduction& introduction() const { return introduction_; }

  // Before the hello, which then needs room on the port. Null for a connection within the port's limits.
  void set_overflow(std::shared_ptr<net::OverflowSlot> slot) { overflow_ = std::move(slot); }

  // Whether responses to remote() go out here. The hub's.
  std::atomic<bool> is_return_path{false};

 protected:
  // The first message, to which it responds. An error is the refusal with which the stream must end.
  absl::Status AcceptHello(absl::string_view bytes);
  void Deliver(absl::StatusOr<Message>&& message);
  void DeliverPart(size_t bytes);
  // May destroy the stream.
  void End();

 private:
  const std::shared_ptr<PeerDoor> door_;
  std::shared_ptr<PeerHub> hub_;  // null until the hello names its receiver
  const std::string address_;
  const std::string principal_;
  const Instant created_;
  std::shared_ptr<net::OverflowSlot> overflow_;
  PeerIntroduction introduction_;  // set before a hub adopts the stream
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_PEER_STREAM_H_
