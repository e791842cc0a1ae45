// File: multiraft/groups/group_port.h
//
// Connects one open group to its host. To the group's engine it is a transport and a tenancy; the host reaches the
// engine only through it.
//
// A peer counts as connected while the link to its host is up, and that host hasn't said that the replica is gone. The
// engine hears "connected" again with each new session of the link, and then repeats what may have been lost.
//
// Thread-safe. A strand keeps the engine's events in order.
#ifndef QUORATE_MULTIRAFT_GROUPS_GROUP_PORT_H_
#define QUORATE_MULTIRAFT_GROUPS_GROUP_PORT_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "base/strand.h"
#include "multiraft/budgets/host_shares.h"
#include "multiraft/links/host_links.h"
#include "multiraft/links/peer_room.h"
#include "multiraft/overload/pace.h"
#include "quorum/context/tenancy.h"

namespace quorate::multiraft {

class GroupPort;
class HostBudget;

// The open groups of a host, and what they have in common.
class Ports {
 public:
  [[nodiscard]] std::shared_ptr<GroupPort> Find(const ClusterId& group) const;
  [[nodiscard]] std::vector<std::shared_ptr<GroupPort>> All() const;  // by group id
  [[nodiscard]] size_t size() const;
  // Fails with the argument of Close.
  absl::Status Add(const std::shared_ptr<GroupPort>& port);
  void Remove(const GroupPort& port);
  void Close(const absl::Status& cause);

  // Set before the first Add.
  HostLinks* links = nullptr;
  MemoryShares* memory = nullptr;
  HostBudget* budget = nullptr;
  Turns* turns = nullptr;  // to read for a peer
  PeerRoom* room = nullptr;
  const Pace* pace = nullptr;
  const Roll* roll = nullptr;
  Executor* relief = nullptr;
  QuorumOwner owner = QuorumOwner::kHost;
  quorum::QuorumMetrics* metrics = nullptr;
  std::function<void(ClusterId, DirectoryId, bool is_displaced)> on_removed;

  std::atomic<int64_t> leaders{0};
  std::atomic<int64_t> committing{0};
  std::atomic<int64_t> applying{0};
  std::atomic<int64_t> catching_up{0};
  std::atomic<int64_t> leaderless{0};
  std::atomic<bool> draining{false};
  std::atomic<bool> yields{false};  // it is draining or sick, and another host could lead
  std::multiset<ClusterId> moving;  // only for the executor of the moves and the balancer

 private:
  mutable Mutex mutex_;
  absl::flat_hash_map<ClusterId, std::shared_ptr<GroupPort>> ports_ QUORATE_GUARDED_BY(mutex_);
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);
};

class GroupPort final : public quorum::Tenancy, public std::enable_shared_from_this<GroupPort> {
 public:
  GroupPort(Ports* ports, ClusterId group, uint32_t generation, quorum::Assurances assurances);

  // The transport for the engine. It keeps `host` alive, which owns `ports`.
  std::unique_ptr<Transport> MakeTransport(std::shared_ptr<void> host);

  // ---- For the host ----
  [[nodiscard]] const ClusterId& group() const { return group_; }
  [[nodiscard]] uint32_t generation() const { return generation_; }
  [[nodiscard]] bool leads() const { return leads_.load(std::memory_order_relaxed); }
  // The balancer leaves the lead with a preferred replica, because whoever prefers it would bring the lead back.
  [[nodiscard]] bool is_preferred() const { return is_preferred_.load(std::memory_order_relaxed); }
  void SetPreferred(bool is_preferred) { is_preferred_.store(is_preferred, std::memory_order_relaxed); }
  [[nodiscard]] int16_t level() const { return level_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool asleep() const { return asleep_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool has_two_peers();  // so that the group may elect without this replica
  [[nodiscard]] bool has_peer(NodeId host);
  // Whether this very replica has sent a message in its link's present session, and is still open.
  [[nodiscard]] bool Hears(const ReplicaKey& replica);
  void Receive(const Envelope& envelope, Message message);
  // M-177: any thread answers, and the engine doesn't wake.
  [[nodiscard]] bool HasSession(const raft::SessionCheck& check) const;
  void OnSessionChecked(const raft::SessionCheck& check, bool is_open);
  void OnGone(NodeId host);
  void OnSessionChanged();
  void Invite(NodeId host);
  [[nodiscard]] bool seeks_leader();
  // M-190: asks `host` to announce itself if it leads the group.
  void Search(NodeId host);
  void OnSearch(const ReplicaKey& asker);
  // Returns after `call`, which is skipped if the engine has stopped.
  void WithEngine(absl::FunctionRef<void(quorum::Engine&)> call);
  [[nodiscard]] std::optional<QuorumDescription> Describe();  // nullopt if the engine has stopped
  void SendNote(NodeId host, EnvelopeKind kind, const QuorumDescription& own);
  void TellRemoved(const ReplicaKey& replica);

  // ---- Tenancy ----
  void Attach(quorum::Engine* engine) override { engine_ = engine; }
  [[nodiscard]] QuorumOwner owner() const override { return ports_.owner; }
  void Configure(raft::EngineConfig* config) override;
  void Update(const Report& report) override;
  void Publish(const raft::SessionNews& news) override;
  void NoteWork(Instant now, absl::Duration work) override;
  absl::Status AdmitProposal(size_t bytes, size_t pending) override;
  [[nodiscard]] bool is_short_of_memory() const override { return ports_.memory->is_short(); }
  [[nodiscard]] Instant Stretch(Instant now, Instant deadline) const override {
    return ports_.pace->Stretch(now, deadline);
  }
  [[nodiscard]] bool is_crowded() const override;
  // A host has thousands of idle groups.
  [[nodiscard]] absl::Duration IdlePeriod(absl::Duration /*alone*/) const override { return absl::Minutes(1); }
  void Measure(absl::FunctionRef<void(quorum::QuorumMetrics&)> note) override { note(*ports_.metrics); }
  [[nodiscard]] bool is_catching_up() const override { return ports_.catching_up > 0; }
  [[nodiscard]] uint64_t CountGroups() const override { return ports_.size(); }
  [[nodiscard]] uint64_t CountHosts() const override { return 1 + ports_.links->Describe().size(); }
  [[nodiscard]] int16_t LevelOfHosts() const override { return ports_.links->LevelOfAll(); }
  void AwaitTurn(NodeId peer, absl::AnyInvocable<void(Turn) &&> go) override;
  [[nodiscard]] bool IsUp(NodeId peer, bool /*is_connected*/) const override { return !IsHostDown(peer); }
  void AwaitShare(quorum::Work work, quorum::ShareTaker take) override;
  [[nodiscard]] quorum::HostResources& resources() override;
  [[nodiscard]] quorum::SharedWindow* shared_window() override;
  [[nodiscard]] quorum::ReaderPool* shared_readers() override;
  [[nodiscard]] const Roll* shared_roll() const override { return ports_.roll; }

 private:
  class Face;
  static constexpr uint64_t kUntold = UINT64_MAX;
  struct Peer {
    NodeId id;
    Endpoint address;         // only for an id below -1, which names no host
    uint64_t told = kUntold;  // the session that the engine knows
  };
  struct Replica {
    NodeId host;
    IncarnationId introduced = {};
    uint64_t gone_in = HostLinks::kDown;  // the session in which its host said that it is gone
    DirectoryId directory = {};           // of its last message
    uint64_t heard_at = 0;                // HostLinks::version at that message
  };
  struct HeldPush {
    NodeId host;
    bool is_woken = false;
  };

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler);
  void SetPeer(NodeId peer, const Endpoint& address);
  void ForgetPeer(NodeId peer);
  void Send(Message message);
  void Stop();
  size_t PushRoom(NodeId peer);
  [[nodiscard]] bool IsHostDown(NodeId peer) const { return ports_.links->SessionWith(peer) == HostLinks::kDown; }
  void OnRoom(NodeId host);
  void AwaitReadTurn(Turn room, absl::AnyInvocable<void(Turn) &&> go);

  // On the strand.
  Replica& ReplicaOn(NodeId host);
  void TellConnections();

  Ports& ports_;
  const ClusterId group_;
  const uint32_t generation_;
  const quorum::Assurances assurances_;
  TransportIdentity identity_;  // set by Start
  std::atomic<bool> leads_{false};
  std::atomic<bool> is_preferred_{false};
  std::atomic<int16_t> level_{kQuorumLevelMin};
  std::atomic<bool> asleep_{false};
  std::atomic<uint64_t> fetch_session_{0};  // both as in raft::SessionNews
  std::atomic<uint64_t> oldest_round_{UINT64_MAX};

  Mutex mutex_;
  std::vector<Peer> peers_ QUORATE_GUARDED_BY(mutex_);
  std::vector<HeldPush> held_ QUORATE_GUARDED_BY(mutex_);
  Report reported_ QUORATE_GUARDED_BY(mutex_);
  bool is_open_ QUORATE_GUARDED_BY(mutex_) = false;

  Strand strand_;
  quorum::Engine* engine_ = nullptr;
  PeerHandler* handler_ = nullptr;  // null unless the transport runs
  std::vector<Replica> replicas_;
  uint64_t told_version_ = kUntold;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_GROUPS_GROUP_PORT_H_
