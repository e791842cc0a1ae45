// The heart of a peer transport: which streams lead to us, and where a message goes. The streams that we open are the
// dialer's (peer_dialer.h). One mutex guards the tables; it is held for look-ups only, never while encoding, writing or
// calling the handler.
//
// Thread-safe, except that Start is called once, before anything else, and Stop not from a handler.
#ifndef QUORATE_LIB_TRANSPORT_PEER_HUB_H_
#define QUORATE_LIB_TRANSPORT_PEER_HUB_H_

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/resolver.h"
#include "quorate/transport.h"
#include "quorate/transport_adapters.h"
#include "transport/hub_context.h"
#include "transport/peer_codec.h"
#include "transport/peer_dialer.h"

namespace quorate::transport {

class InboundStream;
class StreamOpener;

class PeerHub : public std::enable_shared_from_this<PeerHub> {
 public:
  // The pointers stay valid until Stop has returned.
  PeerHub(HubOptions options, StreamOpener* opener, net::Names* names);
  ~PeerHub();

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler);
  void SetPeer(NodeId peer, const Endpoint& endpoint) { dialer_.SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) { dialer_.ForgetPeer(peer); }
  void Send(Message&& message);
  void Stop();
  [[nodiscard]] GrpcTransport::Counters counters() const;

  // -- For the door of the listener --
  // Started, and not stopping. Only then is there an identity.
  [[nodiscard]] bool is_running() const;
  // Serves this stream from now on. False: not any more, or there are too many.
  bool Adopt(const std::shared_ptr<InboundStream>& stream);
  // Ends the streams that lead to us; the listener stops.
  void CancelInbound();
  // Ends the streams whose peers the authorizer refuses by now.
  void CancelUnauthorized();

  // -- For the streams --
  // Immutable after Start.
  [[nodiscard]] const TransportIdentity& identity() const { return context_.identity; }
  PeerDialer& dialer() { return dialer_; }
  absl::Status OnInboundHello(const Hello& hello, const PeerIntroduction& peer, bool refuses_anonymous);
  // The handler's word on whom we opened a stream to.
  absl::Status OnOutboundHello(const Hello& hello, const std::string& address) {
    return context_.handler->OnIntroduction(IntroductionOf(hello, address));
  }
  void OnInboundDone(InboundStream* stream);
  // A message arrived, or something that isn't one; `inbound` is the stream that leads to us, or null for one that we
  // opened.
  void OnMessage(absl::StatusOr<Message>&& message, const StreamEnds& ends, InboundStream* inbound);
  void OnMessagePart(const TransportIdentity& from, bool is_response, size_t bytes) {
    context_.handler->OnPeerMessagePart({from.self.id, from.incarnation, is_response, bytes});
  }

 private:
  std::shared_ptr<InboundStream> ReturnPathTo(const ReplicaKey& replica);
  void ClaimReturnPath(InboundStream* stream);
  absl::Status Authorize(const PeerIntroduction& peer);
  // Logs once a minute for each `key`.
  void NoteRefusal(const PeerIntroduction& peer, absl::string_view key, absl::string_view why);

  HubContext context_;
  StreamOpener* const opener_;
  PeerDialer dialer_;

  mutable std::mutex mutex_;          // guards all below
  std::condition_variable all_gone_;  // inbound_ became empty, or a check ended; Stop waits
  bool started_ = false;
  bool stopping_ = false;
  int checks_ = 0;  // calls of CancelUnauthorized in flight
  absl::flat_hash_map<const InboundStream*, std::shared_ptr<InboundStream>> inbound_;
  std::map<ReplicaKey, std::shared_ptr<InboundStream>> return_paths_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_PEER_HUB_H_
