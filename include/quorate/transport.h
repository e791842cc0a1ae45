// File: quorate/transport.h
//
// How quorum members reach each other, as an interface. quorate brings an in-process adapter, one over TCP and one
// over gRPC (quorate/transport_adapters.h); a host may bring its own and run the conformance suite of
// quorate::testing on it. quorate/peer_codec.h turns messages into bytes for it.
//
// A transport is a postman, not a protocol: it may lose, repeat, delay and reorder messages, but delivers
// each one whole and unchanged, or not at all. It checks the cluster id and the addressee of each
// message before anybody else sees it, and says when a connection breaks, because that
// is how a crashed leader is noticed first.
//
// It must carry every field, and call OnIntroduction with both versions on each new connection, because a peer that
// announces no level is refused. A later release may add messages and fields, so leave the bytes to PeerCodec.
#ifndef QUORATE_TRANSPORT_H_
#define QUORATE_TRANSPORT_H_

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/messages.h"
#include "quorate/types.h"

namespace quorate {

// Who is at the other end of a new connection, as it said itself.
struct PeerIntroduction {
  ReplicaKey peer = {};
  IncarnationId incarnation = {};  // zero: not known
  // Both as in the peer's TransportIdentity.
  int16_t quorate_version = 0;
  int32_t host_version = 0;
  std::string address = {};  // from where it came, or where it was found; for people
  // Of a peer that connected to us, as the transport authenticated it: "User:CN=node-1", or "User:ANONYMOUS".
  std::string principal = {};
};

// Decides whether a peer that connected may take part in the quorum; an error refuses it. Only `principal` and
// `address` are verified. It is called before the peer learns anything, and again every second while the connection
// lasts, from several threads. It must not block.
using PeerAuthorizer = std::function<absl::Status(const PeerIntroduction& peer)>;

// Some bytes of a message whose rest is still on its way.
struct PeerMessagePart {
  NodeId from = kNoNode;
  IncarnationId from_incarnation = {};
  bool is_response = false;  // it comes on a connection that we opened
  size_t bytes = 0;          // that have arrived since the last report of this message
};

// Gets what a transport brings. Called from the transport's threads, possibly several at once; must
// not block. Never called again after Transport::Stop returned. It may call Send, SetPeer and ForgetPeer, so the
// transport holds no lock that these need while it calls.
class PeerHandler {
 public:
  virtual ~PeerHandler() = default;
  virtual void OnMessage(Message message) = 0;
  // The connection that we opened to `peer` is gone, or could not be made. Said once per loss.
  virtual void OnPeerDisconnected(NodeId peer) = 0;
  // A connection that we opened to `peer` stands.
  virtual void OnPeerConnected(NodeId peer) = 0;
  // A peer said who it is, on a new connection that either side opened. It comes before OnPeerConnected, and before
  // anything else from that peer. An error refuses the connection; its message is shown on both sides.
  virtual absl::Status OnIntroduction(const PeerIntroduction& /*introduction*/) { return absl::OkStatus(); }
  // Optional for a transport: call it when a message has arrived in part, and about every 10 ms while more of it comes.
  // Without it, a leader whose message takes longer than the followers' timeout seems silent, and is replaced.
  virtual void OnPeerMessagePart(const PeerMessagePart& /*part*/) {}
  // Optional for a transport: `peer` runs, but one end refuses the connection that we open, so that the problems can
  // name `why`. That holds until a call with OK, or until OnPeerConnected. With our own id: we have just refused
  // another process that uses it.
  virtual void OnPeerRefused(NodeId /*peer*/, const absl::Status& /*why*/) {}
};

struct TransportIdentity {
  ClusterId cluster_id = {};
  ReplicaKey self = {};
  IncarnationId incarnation = {};
  // The newest level of the feature quorate.version that this node knows (quorate/metadata.h); 0: none is used.
  int16_t quorate_version = 0;
  int32_t host_version = 0;  // QuorumOptions::host_version
};

// Thread-safe.
class Transport {
 public:
  virtual ~Transport() = default;

  // `handler` outlives Stop. Called once.
  virtual absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) = 0;

  // Where `peer` is reached; replaces what was known. Requests to an unknown peer are dropped. The
  // transport connects at once and keeps the connection warm, with capped backoff, until ForgetPeer.
  // Ids below -1 stand for bootstrap servers.
  virtual void SetPeer(NodeId peer, const Endpoint& endpoint) = 0;
  virtual void ForgetPeer(NodeId peer) = 0;

  // Sends without blocking. A request goes to message.to.id; a response goes back on the newest
  // connection on which that replica sent us something. Dropped, and counted, when there is none or when
  // its queue is full (limits::kPeerSendQueueBytesMax).
  //
  // Compare replica keys with ReplicaKey::Matches, never with == or as the keys of a map: message.to may lack its
  // directory, in a request and in a response, and then means any replica with that id.
  virtual void Send(Message message) = 0;

  // Closes everything, waits for handler calls that run. Idempotent.
  virtual void Stop() = 0;
};

// ---- Requests with one answer: admin, broker and forwarded requests --------------------------------

// What a method's handler gets.
struct RpcRequest {
  absl::string_view method = {};  // "/quorate.v1.Admin/CreateTopics"
  std::string payload = {};       // a serialized protocol buffer
  absl::Duration timeout = {};    // what is left of the caller's deadline; already capped by the server
  std::string peer = {};          // the caller's address, for logs
  std::string principal = {};     // the caller as the transport authenticated it: "User:alice"; empty: "User:ANONYMOUS"
};
// Completes the call; exactly once, from any thread. Dropped when the caller went away.
using RpcReply = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;
using RpcHandler = absl::AnyInvocable<void(RpcRequest, RpcReply)>;

// A port that serves named methods. Handlers may be called from several threads at once.
class RpcServer {
 public:
  virtual ~RpcServer() = default;
  // Before the server is started. One handler per method.
  virtual void Handle(std::string method, RpcHandler handler) = 0;
};

// Thread-safe.
class RpcClient {
 public:
  virtual ~RpcClient() = default;
  // `done` runs exactly once, on any thread, never inside the call: with the answer, with the error that
  // the handler gave (detail and all, quorate/status.h), or with kUnreachable / kDeadlineExceeded.
  // `timeout` must be finite and positive.
  virtual void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) = 0;
  // True if its addresses are those of a network without sockets, such as an InProcessNetwork. An AdminClient then
  // sends Kafka's requests through it too.
  [[nodiscard]] virtual bool replaces_kafka_sockets() const { return false; }
};

}  // namespace quorate

#endif  // QUORATE_TRANSPORT_H_
