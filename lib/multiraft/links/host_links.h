// File: multiraft/links/host_links.h
//
// A host's links to the other hosts, over one ordinary Transport. Each host dials each other one, and sends its bundles
// as requests. Its pulses (pulse.h) are responses.
//
// The links are *monitored*, which is what lets groups sleep (raft/sleep.h):
//  - A link is up while it is connected, and each side has heard the other within the timeout.
//  - Within one *session* of a link, no message is lost or reordered. A gap in the bundles' numbers, a dropped message
//    or a new process begins a new session on both sides.
//
// Silence is counted in this host's own heartbeats, so a host that was frozen or starved doesn't blame the others.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_LINKS_HOST_LINKS_H_
#define QUORATE_MULTIRAFT_LINKS_HOST_LINKS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "multiraft/health/meters.h"
#include "multiraft/health/sickness.h"
#include "multiraft/links/bundle.h"
#include "multiraft/links/pulse.h"
#include "multiraft/links/receive_crew.h"
#include "multiraft/links/send_queue.h"
#include "quorate/quorum_host.h"
#include "quorate/transport.h"
#include "raft/arriving_message.h"

namespace quorate::multiraft {

class HostLinks final : private PeerHandler {
 public:
  // Called without a lock, on any thread.
  class Receiver {
   public:
    virtual ~Receiver() = default;
    // Returns false if it has dropped a message that it could have delivered.
    virtual bool OnEnvelope(const Envelope& envelope, absl::string_view contents) = 0;
    virtual void OnSessionChanged() = 0;
    virtual void OnSendRoom() = 0;
    // Whether the peers should hold their records back.
    [[nodiscard]] virtual bool IsFull() const { return false; }
  };
  struct Parts {
    std::unique_ptr<Transport> transport;
    TransportIdentity identity = {};
    std::vector<Voter> members = {};  // with this host
    size_t waiting_bytes_max = 0;     // for one host; more ends the session. RoomAt keeps all hosts near half
    absl::Duration timeout = {};
    Clock* clock = nullptr;
    Executor* sender = nullptr;  // sends what a burst of calls has gathered
    LogSink* log_sink = nullptr;
    Receiver* receiver = nullptr;
    ReceiveCrew* crew = nullptr;  // null: the reader handles all messages
  };
  struct Room {
    size_t push_bytes = 0;  // in one push
    int reads = 0;          // at a time
  };
  static constexpr uint64_t kDown = 0;

  explicit HostLinks(Parts parts);

  absl::Status Start();
  void Stop();
  // Sends the heartbeats. Call it once per `beat_period`.
  void Beat(uint32_t leaders, bool draining, const Vitals& vitals = {});
  [[nodiscard]] absl::Duration beat_period() const { return parts_.timeout / beats_per_timeout_; }
  // How many heartbeats the slowest link needs to acknowledge a bundle, as far as that isn't the fault of one peer.
  [[nodiscard]] int64_t lag() const;
  [[nodiscard]] std::vector<Witness> Witnesses() const;

  // What the groups may send to this host now. Send doesn't enforce it.
  [[nodiscard]] Room RoomAt(NodeId host) const;
  // The oldest push has waited for room for so many heartbeats.
  void NoteHeld(NodeId host, int64_t beats);
  // A host whose id a second process claims, or kNoNode.
  [[nodiscard]] NodeId FindDuplicate() const;

  // A group needs this host, which is at `address` unless the links know better. Each Hold needs a Release.
  void Hold(NodeId host, const Endpoint& address);
  void Release(NodeId host);
  [[nodiscard]] bool IsHeld(NodeId host) const;
  // Not OK if that host runs, but the connection is refused.
  [[nodiscard]] absl::Status RefusalBy(NodeId host) const;
  // A third host reaches this one at `address`. The link is kept like that of a host that has connected by itself.
  void Introduce(NodeId host, const Endpoint& address);
  // A host that is held has registered this address.
  void Redirect(NodeId host, const Endpoint& address);
  // Drops the parcel if the link is down.
  void Send(NodeId host, Parcel parcel);

  [[nodiscard]] uint64_t SessionWith(NodeId host) const;  // kDown while the link is down
  // Changes with every session.
  [[nodiscard]] uint64_t version() const { return version_.load(); }
  [[nodiscard]] NodeId HostAt(const Endpoint& address) const;  // kNoNode if no other host is up there
  [[nodiscard]] std::optional<Endpoint> AddressOf(NodeId host) const;
  [[nodiscard]] const Endpoint& own_address() const { return own_address_; }
  [[nodiscard]] size_t waiting_bytes() const;
  [[nodiscard]] size_t prompt_waiting_bytes() const;  // without the links that are slow to take them
  [[nodiscard]] uint64_t messages_sent() const;
  [[nodiscard]] std::vector<PeerHostStatus> Describe() const;
  [[nodiscard]] int16_t LevelOfAll() const;  // the lowest PeerHostStatus::known_level, or this host's

 private:
  // A host that no group needs is forgotten after so many silent heartbeats, which are twice the longest timeout.
  static constexpr int kBeatsUntilForgotten = 72'000;

  struct Link {
    Endpoint address = {};
    std::optional<Endpoint> other_address = {};  // the two take turns while neither connects
    int holds = 0;
    int unconnected_beats = 0;
    bool connected = false;
    absl::Status refusal = {};

    // What has come from the peer.
    IncarnationId life = {};
    int16_t level = 0;
    BundleHeader heard = {};
    Pulse pulse = {};
    PeakMeter oldest_write = {};
    PeakMeter oldest_work = {};
    ArrivalMeter arrivals = {};
    int silent_beats = kBeatsUntilForgotten;
    raft::ArrivingMessage arriving = {};
    size_t unacknowledged_bytes = 0;
    int unacknowledged_beats = 0;
    IncarnationId rival = {};  // another process that claims the host's id
    int64_t rival_bundles = 0;
    int duplicate_beats = 0;  // for so long yet, the rival counts as running

    uint64_t session = kDown;
    bool was_up = false;
    bool has_lost = false;  // a message, since the session began
    uint32_t losses = 0;

    SendQueue queue = {};
    uint64_t sent = 0;
    Instant sent_at = {};
    bool owes_bundle = false;  // even an empty one
    bool is_flush_due = false;
    bool is_flushing = false;

    // One bundle at a time is timed.
    uint64_t timed = 0;
    WaitMeter wait = {};
    int64_t held_beats = 0;
  };

  // PeerHandler.
  void OnMessage(Message message) override;
  void OnPeerMessagePart(const PeerMessagePart& part) override;
  void OnPeerConnected(NodeId peer) override { SetConnected(peer, true); }
  void OnPeerDisconnected(NodeId peer) override { SetConnected(peer, false); }
  void OnPeerRefused(NodeId peer, const absl::Status& why) override;
  absl::Status OnIntroduction(const PeerIntroduction& who) override;

  void SetConnected(NodeId host, bool connected);
  // Returns whether the bundle's messages are to be delivered.
  bool Accept(const Bundle& bundle);
  void Deliver(NodeId from, ByteReader envelopes, bool is_up, ReceiveCrew::Share share);
  void NoteAddress(NodeId host, const Endpoint& address);
  void NoteRival(NodeId host, Link& link, IncarnationId rival) QUORATE_REQUIRES(mutex_);
  // These two return true if the session has changed.
  bool Judge(NodeId host, Link& link) QUORATE_REQUIRES(mutex_);
  bool BeginSession(Link& link) QUORATE_REQUIRES(mutex_);
  // `once`: it leaves all but one bundle to another thread.
  void Flush(NodeId host, bool once = false);

  void Measure(Link& link) const;
  [[nodiscard]] absl::Duration WaitOn(const Link& link) const;
  void SendPulses();
  void OnPulse(const Message& message, const Pulse& pulse);

  Parts parts_;
  const int beats_per_timeout_;
  Endpoint own_address_;
  std::atomic<uint64_t> version_{kDown};
  // They differ while a bundle is delivered. Other bundles may wait behind that one, so their silence proves nothing.
  std::atomic<uint64_t> deliveries_begun_{0};
  std::atomic<uint64_t> deliveries_ended_{0};
  std::atomic<bool> said_full_{false};

  mutable Mutex mutex_;
  std::map<NodeId, Link> links_ QUORATE_GUARDED_BY(mutex_);
  bool is_running_ QUORATE_GUARDED_BY(mutex_) = false;
  uint64_t begun_at_beat_ QUORATE_GUARDED_BY(mutex_) = 0;
  uint32_t leaders_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool draining_ QUORATE_GUARDED_BY(mutex_) = false;
  Vitals vitals_ QUORATE_GUARDED_BY(mutex_);
  uint64_t pulses_ QUORATE_GUARDED_BY(mutex_) = 0;
  uint64_t messages_sent_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LINKS_HOST_LINKS_H_
