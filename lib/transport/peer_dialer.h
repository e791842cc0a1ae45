// File: transport/peer_dialer.h
//
// Keeps an outbound connection (a "link") to each peer. The dialer decides when to dial and how long to wait, and
// reports connects and disconnects to the PeerHandler.
//
// Each link is a small state machine. One thread, "quorate-dial", drives all links:
//
//   waiting --(time to try, address known)--> dialing --(hello answered)--> up --(stream ends)--> reported --> waiting
//
// The hello is the first message that each side sends on a new connection. It identifies the sender. A "stream" is one
// such connection, over TCP or gRPC. Each connection attempt gives the link a new stream.
//
// The dialer tries a host name's addresses in turn (AddressRounds). A slow DNS lookup keeps running after an attempt
// has timed out, so that a later attempt can use the result (lib/net/resolver.h). The peer is unreachable only when all
// addresses have failed.
//
// A peer's address can change. For example, a quorum may restart at new addresses. The metadata log then still has the
// old addresses, while the configured list of bootstrap servers has the new ones. The link to the old address fails.
// But if that peer is also a bootstrap server, a second link reaches it at its new address. Messages for the peer then
// use the second link's stream. This is called a "detour".
//
// Over gRPC, each attempt makes a new channel, so that the attempt doesn't inherit gRPC's own backoff. The old channel
// is destroyed on the dialer's thread, because gRPC's threads must not destroy it (lib/transport/grpc_channel.h).
//
// When a long-lived stream breaks, the dialer redials at once. Later attempts back off, up to reconnect_backoff_max. A
// restarted peer dials this node and sends its hello, which shows that the peer is alive. The link to that peer then
// skips the rest of its backoff, and reconnects within milliseconds.
//
// Reports go through a queue, so that the handler sees connects and disconnects in order.
//
// Thread-safe. The lock is held for look-ups only, never while writing or calling the handler.
#ifndef QUORATE_TRANSPORT_PEER_DIALER_H_
#define QUORATE_TRANSPORT_PEER_DIALER_H_

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "net/resolver.h"
#include "transport/hub_context.h"
#include "transport/peer_stream.h"

namespace quorate::transport {

// ---- Address rounds -------------------------------------------------------------------------------------------------
//
// The addresses of one peer. The dialer tries them one after the other. One pass through all addresses is a round.
//
// A host name may resolve to a dead address. For example, a firewall may drop the packets, or the network may not route
// IPv6. Neither case causes an error, so the dialer tries the next address only after a timeout. The timeout is short
// in the first round, so that a working address is found soon. The timeout doubles each round, up to the whole connect
// timeout, so that a slow address can succeed too. If the host has only one address, that address gets the whole
// connect timeout from the start.
//
// The class does no I/O, and is not thread-safe.

class AddressRounds {
 public:
  static constexpr absl::Duration kFirstPatience = absl::Milliseconds(250);

  struct Try {
    std::string address;
    absl::Duration patience;  // the timeout for this address
  };

  // Starts a round with the name's current addresses.
  void Begin(std::vector<std::string> addresses) {
    addresses_ = std::move(addresses);
    next_ = 0;
    timeout_ = std::max(timeout_ * 2, kFirstPatience);
  }
  // Whether this round has an address that wasn't tried yet.
  [[nodiscard]] bool HasNext() const { return next_ < addresses_.size(); }
  Try Next(absl::Duration connect_timeout) {
    const absl::Duration patience = addresses_.size() == 1 ? connect_timeout : std::min(timeout_, connect_timeout);
    return {addresses_[next_++], patience};
  }
  // Call after a connection succeeds or the endpoint changes. The next attempt starts from the first round.
  void Reset() {
    addresses_.clear();
    next_ = 0;
    timeout_ = absl::ZeroDuration();
  }

 private:
  std::vector<std::string> addresses_;
  size_t next_ = 0;
  absl::Duration timeout_;
};

// ---- Peer dialer ----------------------------------------------------------------------------------------------------

class PeerDialer {
 public:
  using MakeStream = absl::AnyInvocable<std::shared_ptr<OutboundStream>(DialTarget target)>;

  // `context` and `names` must outlive the dialer.
  PeerDialer(HubContext* context, net::Names* names, MakeStream make_stream)
      : context_(*context), names_(names), make_stream_(std::move(make_stream)) {}

  absl::Status Start();
  void SetPeer(NodeId peer, const Endpoint& endpoint);
  void ForgetPeer(NodeId peer);
  // Call it when the peer has connected to this node. If the link to that peer is backing off, it retries at once.
  void OnPeerAlive(NodeId peer);
  // Returns null if no link reaches the peer at present.
  std::shared_ptr<OutboundStream> StreamTo(NodeId peer);
  // Ends the thread, and cancels the streams. Call it once.
  void BeginStop();
  // Returns when all streams have ended.
  void AwaitStop();

  // -- For the streams --
  void OnOutboundUp(OutboundStream* stream, const ReplicaKey& remote);
  void OnOutboundDone(OutboundStream* stream, const absl::Status& why);

 private:
  struct Link {
    Endpoint endpoint;
    AddressRounds addresses;  // the addresses of endpoint.host
    // The state of the DNS lookup that precedes a round.
    enum class Lookup : uint8_t { kNone, kInFlight, kDone } lookup = Lookup::kNone;
    Instant lookup_began;
    net::Names::Addresses cached;  // cached addresses from earlier lookups
    absl::StatusOr<net::Names::Addresses> resolved;

    std::shared_ptr<OutboundStream> stream;  // null while waiting
    bool was_unanswered = false;             // as OutboundStream::unanswered, of the last attempt
    absl::Status refusal;                    // as the handler knows it
    absl::Status round_refusal;              // by any address of the present round
    bool up = false;
    NodeId leads_to = kNoNode;  // the node at the remote end, while up
    bool unreachable = false;   // the last round ended without a connection
    bool detour = false;        // messages for the peer use another link's stream
    bool loss_reported = false;
    Instant next_attempt;
    Instant attempt_deadline;  // while dialing
    Instant up_since;
    absl::Duration backoff;
    // The minimum delay before the next round. It is nonzero if the peer refused this node at every address.
    absl::Duration refusal_backoff;
    uint32_t attempts = 0;
  };
  struct Report {
    NodeId peer;
    bool connected = false;
    std::optional<absl::Status> refusal = {};  // set for OnPeerRefused
  };
  // The work that the dialer's thread does after it has released mutex_.
  struct Work {
    struct Lookup {
      NodeId peer;
      std::string host;
    };
    struct Failure {
      NodeId peer;
      Endpoint endpoint;
      absl::Status why;
    };
    std::vector<std::shared_ptr<OutboundStream>> dial;
    std::vector<std::shared_ptr<OutboundStream>> give_up;
    std::vector<Lookup> lookups;
    std::vector<Failure> failures;
  };

  void Dial();
  void Do(const Work& work);
  void OnNameResolved(NodeId peer, const std::string& host, const absl::StatusOr<net::Names::Addresses>& resolved);
  // The next five methods need mutex_ held. Each returned Instant is the time at which the dialer must check again.
  Instant CollectWork(Instant now, Work* work);
  Instant AdvanceWaiting(NodeId peer, Link* link, Instant now, Work* work);
  Instant BeginRound(NodeId peer, Link* link, Instant now, Work* work);
  void NoAddress(NodeId peer, Link* link, const absl::Status& why, Work* work);
  absl::Duration NextDelay(Link* link, bool was_up, Instant now);

  // The next three methods add reports for the handler to the queue. They need mutex_ held.
  void QueueReport(NodeId peer, bool connected) { reports_.push_back({peer, connected}); }
  void NoteFailedAttempt(NodeId peer, Link* link, const absl::Status& refusal);
  // Returns false, and reports nothing, if a detour still reaches the peer or if the loss was already reported.
  bool ReportLost(NodeId peer, Link* link);
  void UpdateDetours();
  // Passes the queued reports to the handler. All calls of this method end before AwaitStop returns.
  void DeliverReports();
  void LogFailure(NodeId peer, const Endpoint& endpoint, const absl::Status& why, bool was_up, bool is_refusal);

  // The next four methods need mutex_ held.
  Link* FindLink(const OutboundStream* stream);
  void RetireStream(const OutboundStream* stream);
  Link* FindDetour(NodeId peer);
  void Wake();  // needs mutex_

  HubContext& context_;
  // The DNS resolver. Never call it with mutex_ held, because that could deadlock: the resolver holds its own lock
  // while it runs the dialer's callbacks, and those callbacks take mutex_.
  net::Names* const names_;
  MakeStream make_stream_;

  std::mutex mutex_;                  // guards all below
  std::condition_variable all_gone_;  // notified when outbound_ becomes empty
  bool stopping_ = false;
  std::unique_ptr<Executor> executor_;  // the dialer's thread; null before Start and after BeginStop
  Executor::TimerId timer_ = Executor::kNoTimer;
  bool dirty_ = false;  // a call of Dial is posted
  std::map<NodeId, Link> links_;
  std::deque<Report> reports_;
  bool reporting_ = false;  // a thread is in DeliverReports
  // The streams that were created and haven't reached OnOutboundDone yet.
  absl::flat_hash_map<const OutboundStream*, std::shared_ptr<OutboundStream>> outbound_;
  // Streams that have ended. They wait here because their channels must not be destroyed on gRPC's threads.
  std::vector<std::shared_ptr<OutboundStream>> ended_streams_;
};

}  // namespace quorate::transport

#endif  // QUORATE_TRANSPORT_PEER_DIALER_H_
