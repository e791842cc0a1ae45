#include "multiraft/groups/group_port.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/container/inlined_vector.h"
#include "base/simulation.h"
#include "multiraft/budgets/host_budget.h"
#include "quorate/status.h"
#include "quorum/engine.h"
#include "transport/admission.h"

namespace quorate::multiraft {

// ---- Ports ----

std::shared_ptr<GroupPort> Ports::Find(const ClusterId& group) const {
  const MutexLock lock(mutex_);
  const auto found = ports_.find(group);
  return found == ports_.end() ? nullptr : found->second;
}

std::vector<std::shared_ptr<GroupPort>> Ports::All() const {
  std::vector<std::shared_ptr<GroupPort>> all;
  {
    const MutexLock lock(mutex_);
    all.reserve(ports_.size());
    for (const auto& [group, port] : ports_) all.push_back(port);
  }
  std::ranges::sort(all, {}, &GroupPort::group);
  return all;
}

size_t Ports::size() const {
  const MutexLock lock(mutex_);
  return ports_.size();
}

absl::Status Ports::Add(const std::shared_ptr<GroupPort>& port) {
  const MutexLock lock(mutex_);
  if (closed_.ok()) ports_[port->group()] = port;
  return closed_;
}

void Ports::Remove(const GroupPort& port) {
  const MutexLock lock(mutex_);
  const auto found = ports_.find(port.group());
  if (found != ports_.end() && found->second.get() == &port) ports_.erase(found);
}

void Ports::Close(const absl::Status& cause) {
  const MutexLock lock(mutex_);
  closed_.Update(cause);
}

// ---- The transport ----

class GroupPort::Face final : public Transport {
 public:
  Face(std::shared_ptr<void> host, std::shared_ptr<GroupPort> port) : host_(std::move(host)), port_(std::move(port)) {}
  ~Face() override { port_->Stop(); }

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    return port_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { port_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { port_->ForgetPeer(peer); }
  void Send(Message message) override { port_->Send(std::move(message)); }
  void Stop() override { port_->Stop(); }

 private:
  const std::shared_ptr<void> host_;
  const std::shared_ptr<GroupPort> port_;
};

GroupPort::GroupPort(Ports* ports, ClusterId group, uint32_t generation, quorum::Assurances assurances)
    : Tenancy({.memory = true, .disk = true, .threads = true, .links = true, .turns = true, .placement = true}),
      ports_(*ports),
      group_(group),
      generation_(generation),
      assurances_(assurances),
      strand_(ports->relief, nullptr, nullptr, [this] { return shared_from_this(); }) {}

std::unique_ptr<Transport> GroupPort::MakeTransport(std::shared_ptr<void> host) {
  return std::make_unique<Face>(std::move(host), shared_from_this());
}

absl::Status GroupPort::Start(const TransportIdentity& identity, PeerHandler* handler) {
  identity_ = identity;
  strand_.Run([this, handler] { handler_ = handler; });
  {
    const MutexLock lock(mutex_);
    is_open_ = true;
  }
  ports_.memory->AddGroups(1);
  const absl::Status added = ports_.Add(shared_from_this());
  strand_.Run([this] {
    if (handler_ != nullptr && ports_.yields) engine_->SetDrained(true);
  });
  return added;
}

void GroupPort::Stop() {
  ports_.Remove(*this);
  strand_.RunAndWait([this] {
    handler_ = nullptr;
    RelockableLock lock(mutex_);
    if (!std::exchange(is_open_, false)) return;
    const Report last = std::exchange(reported_, {});
    const std::vector<Peer> peers = std::exchange(peers_, {});
    lock.Unlock();
    ports_.memory->AddGroups(-1);
    ports_.memory->Add(-static_cast<int64_t>(last.bytes));
    if (last.leads) --ports_.leaders;
    if (last.commits) --ports_.committing;
    if (last.applies) --ports_.applying;
    if (last.catches_up) --ports_.catching_up;
    if (last.seeks_leader) --ports_.leaderless;
    for (const Peer& peer : peers) {
      if (peer.id > kNoNode) ReplicaOn(peer.id);
    }
    for (const Replica& replica : replicas_) {
      ports_.links->Send(replica.host, {{EnvelopeKind::kGone, generation_, identity_}});
    }
    for (const Peer& peer : peers) ports_.links->Release(peer.id);
  });
}

void GroupPort::SetPeer(NodeId peer, const Endpoint& address) {
  {
    const MutexLock lock(mutex_);
    if (!is_open_) return;
    auto known = std::ranges::find(peers_, peer, &Peer::id);
    if (known == peers_.end()) {
      if (peer > kNoNode) ports_.links->Hold(peer, address);
      known = peers_.emplace(peers_.end());
    }
    *known = {peer, peer > kNoNode ? Endpoint() : address};
  }
  strand_.Enter([this] { TellConnections(); });
}

void GroupPort::ForgetPeer(NodeId peer) {
  const MutexLock lock(mutex_);
  if (std::erase_if(peers_, [peer](const Peer& each) { return each.id == peer; }) > 0) ports_.links->Release(peer);
}

bool GroupPort::has_two_peers() {
  const MutexLock lock(mutex_);
  return std::ranges::count_if(peers_, [](const Peer& peer) { return peer.id > kNoNode; }) >= 2;
}

bool GroupPort::has_peer(NodeId host) {
  const MutexLock lock(mutex_);
  return std::ranges::find(peers_, host, &Peer::id) != peers_.end();
}

bool GroupPort::Hears(const ReplicaKey& replica) {
  const uint64_t session = ports_.links->SessionWith(replica.id);
  bool hears = false;
  strand_.RunAndWait([&] {
    const Replica& known = ReplicaOn(replica.id);
    hears = known.heard_at >= session && known.gone_in != session && replica.Matches({known.host, known.directory});
  });
  return hears && session != HostLinks::kDown;
}

void GroupPort::Send(Message message) {
  NodeId host = message.to.id;
  {
    const MutexLock lock(mutex_);
    if (!is_open_) return;
    if (const auto peer = host > kNoNode ? peers_.end() : std::ranges::find(peers_, host, &Peer::id);
        peer != peers_.end()) {
      host = ports_.links->HostAt(peer->address);
    }
  }
  absl::StatusOr<Parcel> parcel = PackMessage(std::move(message), identity_, generation_);
  if (parcel.ok()) ports_.links->Send(host, *std::move(parcel));
}

// ---- Events for the engine ----

GroupPort::Replica& GroupPort::ReplicaOn(NodeId host) {
  const auto found = std::ranges::find(replicas_, host, &Replica::host);
  return found != replicas_.end() ? *found : replicas_.emplace_back(Replica{host});
}

void GroupPort::TellConnections() {
  if (handler_ == nullptr) return;
  told_version_ = ports_.links->version();
  absl::InlinedVector<std::pair<NodeId, bool>, 4> changes;
  {
    const MutexLock lock(mutex_);
    for (Peer& peer : peers_) {
      const NodeId host = peer.id > kNoNode ? peer.id : ports_.links->HostAt(peer.address);
      uint64_t session = ports_.links->SessionWith(host);
      if (session != HostLinks::kDown && ReplicaOn(host).gone_in == session) session = HostLinks::kDown;
      if (std::exchange(peer.told, session) != session) changes.emplace_back(peer.id, session != HostLinks::kDown);
    }
  }
  for (const auto& [peer, connected] : changes) {
    connected ? handler_->OnPeerConnected(peer) : handler_->OnPeerDisconnected(peer);
  }
}

void GroupPort::OnSessionChanged() {
  strand_.Enter([this] {
    if (told_version_ != ports_.links->version()) TellConnections();
  });
}

void GroupPort::OnGone(NodeId host) {
  strand_.Enter([this, host, session = ports_.links->SessionWith(host)] {
    ReplicaOn(host).gone_in = session;
    TellConnections();
  });
}

void GroupPort::Receive(const Envelope& envelope, Message message) {
  // A leader announces itself to the directory that the voter set names. A replica on a new disk must hear that too.
  const bool announces = std::holds_alternative<BeginEpochRequest>(message.body) && message.to.id == identity_.self.id;
  const bool is_ours = announces || transport::CheckAddress(identity_, message) == transport::Refusal::kNone;
  strand_.Enter([this, sender = envelope.sender, is_ours, message = std::move(message)]() mutable {
    if (handler_ == nullptr) return;
    // A host answers a founder's question for a replica that it has deleted (Host::AnswerForAbsent). That replica has
    // no level and isn't back, or the founder would report an old release, and ask again after each round trip.
    if (sender.quorate_version == 0 && std::holds_alternative<ProbeResponse>(message.body)) {
      if (is_ours) handler_->OnMessage(std::move(message));
      return;
    }
    Replica& replica = ReplicaOn(sender.self.id);
    replica.directory = sender.self.directory;
    replica.heard_at = ports_.links->version();
    const bool is_back = std::exchange(replica.gone_in, HostLinks::kDown) != HostLinks::kDown;
    if (replica.introduced != sender.incarnation) {
      if (!handler_->OnIntroduction({sender.self, sender.incarnation, sender.quorate_version, sender.host_version})
               .ok()) {
        return;
      }
      replica.introduced = sender.incarnation;
    }
    // A vote is judged by the present links, even if the host's round hasn't reached this group yet.
    if (is_back || told_version_ != ports_.links->version()) TellConnections();
    if (is_ours) handler_->OnMessage(std::move(message));
  });
}

bool GroupPort::HasSession(const raft::SessionCheck& check) const {
  return check.process == identity_.incarnation && check.session == fetch_session_.load();
}

void GroupPort::OnSessionChecked(const raft::SessionCheck& check, bool is_open) {
  // The other followers' answers have ended that round.
  if (is_open && check.round < oldest_round_.load()) return;
  strand_.Enter([this, check, is_open] {
    if (handler_ != nullptr) engine_->SessionChecked(check, is_open);
  });
}

void GroupPort::Invite(NodeId host) { ports_.links->Send(host, {{EnvelopeKind::kInvitation, generation_, identity_}}); }

bool GroupPort::seeks_leader() {
  const MutexLock lock(mutex_);
  return reported_.seeks_leader;
}

void GroupPort::Search(NodeId host) { ports_.links->Send(host, {{EnvelopeKind::kSearch, generation_, identity_}}); }

void GroupPort::OnSearch(const ReplicaKey& asker) {
  if (!leads()) return;
  strand_.Enter([this, asker] {
    if (handler_ != nullptr) engine_->AnnounceTo(asker);
  });
}

void GroupPort::WithEngine(absl::FunctionRef<void(quorum::Engine&)> call) {
  strand_.RunAndWait([&] {
    if (handler_ != nullptr) call(*engine_);
  });
}

std::optional<QuorumDescription> GroupPort::Describe() {
  std::optional<QuorumDescription> own;
  WithEngine([&](quorum::Engine& engine) { own = engine.Describe(); });
  return own;
}

void GroupPort::SendNote(NodeId host, EnvelopeKind kind, const QuorumDescription& own) {
  ports_.links->Send(host, PackReplicaNote({kind, generation_, identity_}, {own.history, own.epoch, own.applied_end}));
}

void GroupPort::TellRemoved(const ReplicaKey& replica) {
  ports_.links->Send(replica.id, {{EnvelopeKind::kMovedAway, generation_, {group_, replica}}});
}

// ---- Tenancy ----

void GroupPort::Configure(raft::EngineConfig* config) {
  config->links_are_monitored = true;
  config->checks_sessions = true;
  config->has_one_life = assurances_.has_one_life;
  config->leads_until = assurances_.leads_until;
  config->time_lost = [this] { return ports_.pace->lost(); };
  config->push_room = [this](NodeId peer) { return PushRoom(peer); };
  config->is_host_down = [this](NodeId peer) { return IsHostDown(peer); };
}

void GroupPort::Update(const Report& report) {
  leads_.store(report.leads, std::memory_order_relaxed);
  level_.store(report.level, std::memory_order_relaxed);
  asleep_.store(report.asleep, std::memory_order_relaxed);
  const MutexLock lock(mutex_);
  if (!is_open_) return;
  const Report before = std::exchange(reported_, report);
  if (report.bytes != before.bytes) {
    ports_.memory->Add(static_cast<int64_t>(report.bytes) - static_cast<int64_t>(before.bytes));
  }
  if (report.leads != before.leads) ports_.leaders += report.leads ? 1 : -1;
  if (report.commits != before.commits) ports_.committing += report.commits ? 1 : -1;
  if (report.applies != before.applies) ports_.applying += report.applies ? 1 : -1;
  if (report.catches_up != before.catches_up) ports_.catching_up += report.catches_up ? 1 : -1;
  if (report.seeks_leader != before.seeks_leader) ports_.leaderless += report.seeks_leader ? 1 : -1;
  if (report.removed && !before.removed) ports_.on_removed(group_, identity_.self.directory, report.displaced);
}

void GroupPort::Publish(const raft::SessionNews& news) {
  if (fetch_session_.load() != news.fetch_session) fetch_session_.store(news.fetch_session);
  if (oldest_round_.load() != news.oldest_round) oldest_round_.store(news.oldest_round);
  for (const raft::SessionCheck& check : news.checks)
    ports_.links->Send(check.peer, PackSessionCheck({EnvelopeKind::kSessionCheck, generation_, identity_}, check));
}

void GroupPort::NoteWork(Instant now, absl::Duration work) { ports_.budget->window().NoteWork(now, work, leads()); }

bool GroupPort::is_crowded() const {
  constexpr int64_t kCrowd = 16;
  return ports_.committing.load(std::memory_order_relaxed) >= kCrowd || QUORATE_BUGGIFY("crowded-host");
}

absl::Status GroupPort::AdmitProposal(size_t bytes, size_t pending) {
  const MutexLock lock(mutex_);
  return ports_.memory->Admit(bytes, std::max(pending, reported_.bytes));
}

size_t GroupPort::PushRoom(NodeId peer) {
  {
    const MutexLock lock(mutex_);
    const auto held = std::ranges::find(held_, peer, &HeldPush::host);
    const bool was_held = held != held_.end();
    if (was_held && !held->is_woken) return 0;
    if (was_held) held_.erase(held);
    if (const size_t room = ports_.room->ForPush(peer, was_held); room > 0) return room;
    held_.push_back({peer});
  }
  ports_.room->AwaitPush(peer, [self = shared_from_this(), peer] { self->OnRoom(peer); });
  return 0;
}

void GroupPort::OnRoom(NodeId host) {
  {
    const MutexLock lock(mutex_);
    std::ranges::find(held_, host, &HeldPush::host)->is_woken = true;
  }
  strand_.Enter([this] {
    if (handler_ != nullptr) engine_->RunOnStrand([] {});
  });
}

// The peer's room comes first, so that a read for a sick host takes none of the turns that all hosts share.
void GroupPort::AwaitTurn(NodeId peer, absl::AnyInvocable<void(Turn) &&> go) {
  ports_.room->AwaitRead(peer, [self = shared_from_this(), go = std::move(go)](Turn room) mutable {
    self->AwaitReadTurn(std::move(room), std::move(go));
  });
}

void GroupPort::AwaitReadTurn(Turn room, absl::AnyInvocable<void(Turn) &&> go) {
  ports_.turns->Await([self = shared_from_this(), room = std::move(room), go = std::move(go)](Turn read) mutable {
    Turn turn = std::make_shared<std::pair<Turn, Turn>>(std::move(room), std::move(read));
    self->strand_.Run([port = self.get(), go = std::move(go), turn = std::move(turn)]() mutable {
      if (port->handler_ != nullptr) std::move(go)(std::move(turn));
    });
  });
}

void GroupPort::AwaitShare(quorum::Work work, quorum::ShareTaker take) {
  using Held = std::shared_ptr<quorum::Share>;
  ports_.budget->Await(work, [self = shared_from_this(), take = std::move(take)](Held share) mutable {
    self->strand_.Run([port = self.get(), take = std::move(take), share = std::move(share)]() mutable {
      if (port->handler_ != nullptr) std::move(take)(std::move(share));
    });
  });
}

quorum::HostResources& GroupPort::resources() { return *ports_.budget; }

quorum::SharedWindow* GroupPort::shared_window() { return &ports_.budget->window(); }

quorum::ReaderPool* GroupPort::shared_readers() { return &ports_.budget->readers(); }

}  // namespace quorate::multiraft
