#include "scenarios/world.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "quorate/raft/recovery.h"
#include "raft/quorum_notes.h"
#include "raft/tested_protocol.h"

namespace quorate::scenarios {
namespace {

// More messages than any script means to send without a command in between.
constexpr int kStepsMax = 20'000;

ClusterId Cluster() { return ClusterId(Uuid(1, 0xC1A5)); }

ReplicaKey KeyOf(int id, uint64_t directory) {
  return ReplicaKey{NodeId(id), DirectoryId(Uuid(7, 1000 * directory + static_cast<uint64_t>(id)))};
}

Endpoint AddressOf(int id) { return Endpoint{"CONTROLLER", absl::StrCat("host", id), 9093}; }

DiskJob JobOf(const raft::DiskTask& task) {
  if (std::holds_alternative<const raft::StoreElectionState*>(task)) return DiskJob::kStore;
  if (std::holds_alternative<const std::vector<raft::LogOperation>*>(task)) return DiskJob::kLog;
  return std::holds_alternative<const raft::ReadLog*>(task) ? DiskJob::kRead : DiskJob::kSnapshot;
}

}  // namespace

World::World(WorldOptions options) : CoreDriver(options.chunk_bytes), options_(std::move(options)) {
  std::vector<Voter> voters;
  for (int id = 1; id <= options_.voters; ++id) voters.push_back(Voter{KeyOf(id, 1), {AddressOf(id)}, 0, 1});
  const int count = options_.voters + options_.spares + options_.observers;
  for (int id = 1; id <= count; ++id) {
    auto node = std::make_unique<Node>();
    node->id = id;
    // No two clocks show the same.
    node->now = Instant::FromNanos(int64_t{1'000'000'000} * id);
    node->config.links_are_monitored = raft::TestsHost();
    node->config.cluster_id = Cluster();
    node->config.self = KeyOf(id, 1);
    node->config.may_vote = id <= options_.voters + options_.spares;
    node->config.advertised_endpoints = {AddressOf(id)};
    node->config.auto_join = options_.auto_join;
    node->config.initial_voters = voters;
    node->config.timeouts = options_.timeouts;
    node->config.fetch_credit_bytes = options_.fetch_credit_bytes;
    node->config.tail_cache_bytes = options_.tail_cache_bytes;
    if (const auto priority = options_.priorities.find(id); priority != options_.priorities.end()) {
      node->config.priority = priority->second;
    }
    referee().Watch(node.get());
    nodes_.push_back(std::move(node));
  }
}

Node* World::Find(int id) {
  return id >= 1 && id <= static_cast<int>(nodes_.size()) ? nodes_[static_cast<size_t>(id - 1)].get() : nullptr;
}

// ---- Lives and disks ----------------------------------------------------------------------------------

void World::GiveLog(Node& node, const std::vector<Epoch>& epochs) {
  for (const Epoch epoch : epochs) {
    const LogPosition end = node.disk.End();
    const std::string text = absl::StrCat("given ", end.end.value(), "@", epoch.value());
    const absl::string_view view = text;
    node.disk.log.push_back(
        *Batch::Make({end.end, epoch, BatchKind::kData, Cluster().value().low(), 0}, absl::MakeConstSpan(&view, 1)));
  }
  node.disk.synced = node.disk.End().end;
  Xoshiro same_for_all(1);
  node.disk.election.emplace().standing.history = raft::DrawHistoryId(raft::HistoryOrigin::kAdopted, &same_for_all);
  referee().OnGivenLog(node);
}

void World::Start(Node& node) {
  ++node.lives;
  node.config.incarnation = IncarnationId(Uuid(9, 1000 * static_cast<uint64_t>(node.id) + node.lives));
  node.random = std::make_unique<Xoshiro>(options_.seed * 10'000 + static_cast<uint64_t>(node.id) * 100 + node.lives);
  node.paused = false;
  node.halt.reset();
  node.held.clear();
  node.peers.clear();
  node.seen_role = ReplicaRole::kUnattached;
  node.seen_leader = kNoNode;
  node.seen_epoch = node.disk.election.has_value() ? node.disk.election->epoch : Epoch();

  node.MakeCore(Recover(node));
  referee().OnStart(node);
  Do(node, [](raft::EngineCore& core, Instant now) { core.Start(now); });
}

void World::Crash(Node& node, size_t kept) {
  node.core.reset();
  node.jobs.clear();
  node.inbox.clear();
  if (node.disk.former.has_value() && kept == 0) {
    raft::CoreDisk::FormerLog former = *std::exchange(node.disk.former, std::nullopt);
    node.disk.start = former.start;
    node.disk.log = std::move(former.log);
    node.disk.synced = former.synced;
  }
  node.disk.former.reset();
  std::vector<Batch>& log = node.disk.log;
  const auto lost =
      std::find_if(log.begin(), log.end(), [&](const Batch& batch) { return batch.end_offset() > node.disk.synced; });
  const size_t unsynced = static_cast<size_t>(log.end() - lost);
  log.resize(log.size() - unsynced + std::min(kept, unsynced));
}

void World::Wipe(Node& node) {
  ++node.directories;
  node.config.self = KeyOf(node.id, node.directories);
  node.disk = raft::CoreDisk();
}

void World::Connect(Node& node, const Node& peer) {
  Do(node, [&](raft::EngineCore& core, Instant now) { core.PeerConnected(now, NodeId(peer.id)); });
}

void World::Disconnect(Node& node, const Node& peer) {
  Do(node, [&](raft::EngineCore& core, Instant now) { core.PeerDisconnected(now, NodeId(peer.id)); });
}

void World::Resume(Node& node, absl::Duration slept) {
  node.paused = false;
  node.now = node.now + slept;
  // Whatever the kernel has buffered is read first; the core runs its overdue timers before it looks at any of it.
  for (const Message& message : std::exchange(node.inbox, {})) Receive(node, message);
  Do(node, [](raft::EngineCore& core, Instant now) { core.Tick(now); });
}

bool World::Finish(Node& node, DiskJob kind, std::optional<size_t> n) {
  size_t place = 0;
  std::vector<std::list<PendingJob>::iterator> chosen;
  for (auto it = node.jobs.begin(); it != node.jobs.end(); ++it) {
    if (it->kind == kind && (!n.has_value() || ++place == *n)) chosen.push_back(it);
  }
  std::vector<std::function<void()>> done;
  for (const auto& it : chosen) {
    done.push_back(std::move(it->done));
    node.jobs.erase(it);
  }
  for (const auto& callback : done) {
    if (node.core != nullptr) callback();
  }
  Settle(node);
  return !chosen.empty();
}

void World::Unhold(Node& node) {
  node.held.clear();
  Settle(node);
}

absl::Status World::TakeSnapshot(Node& node, Offset end, Offset trim_to) {
  raft::CoreDisk& disk = node.disk;
  const auto at =
      std::find_if(disk.log.begin(), disk.log.end(), [&](const Batch& batch) { return batch.end_offset() == end; });
  const auto trim =
      std::find_if(disk.log.begin(), disk.log.end(), [&](const Batch& batch) { return batch.end_offset() == trim_to; });
  if (at == disk.log.end() || (trim == disk.log.end() && trim_to != disk.start.end) || trim_to > end) {
    return absl::InvalidArgumentError("a snapshot, and the log after trimming, begin and end where batches do");
  }
  if (end > node.core->high_watermark()) {
    return absl::InvalidArgumentError("a snapshot holds only what is committed here");
  }
  raft::SnapshotFile snapshot;
  snapshot.info.id = {node.core->EpochAt(at->base_offset()), end};
  snapshot.voters = node.core->VotersAsOf(end);
  snapshot.bytes =
      absl::StrCat("snapshot ", Words::Of(snapshot.info.id), " voters ", Words::Of(snapshot.voters.voters), ":");
  for (Offset offset; offset < end; offset = offset + 1) absl::StrAppend(&snapshot.bytes, " record ", offset.value());
  snapshot.info.bytes = snapshot.bytes.size();
  uint64_t digest = 14695981039346656037u;  // FNV-1a
  for (const char c : snapshot.bytes) digest = (digest ^ static_cast<unsigned char>(c)) * 1099511628211u;
  snapshot.info.digest = digest | 1;
  Know(snapshot);
  disk.snapshots.push_back(snapshot);
  LogPosition start = disk.start;
  if (trim != disk.log.end()) {
    start = {trim->epoch(), trim_to};
    disk.log.erase(disk.log.begin(), trim + 1);
    disk.start = start;
  }
  transcript_.Tell(
      absl::StrCat(node.id, " has snapshot ", Words::Of(snapshot.info.id), ", its log begins at ", start.end.value()));
  Do(node, [&](raft::EngineCore& core, Instant now) { core.SnapshotTaken(now, snapshot.info, start); });
  return absl::OkStatus();
}

// ---- Time ---------------------------------------------------------------------------------------------

Node* World::NextTimer(const std::vector<Node*>& nodes, const std::map<int, Instant>& began, absl::Duration limit,
                       absl::Duration* at) {
  Node* next = nullptr;
  for (Node* node : nodes) {
    if (!node->running() || node->paused) continue;
    const Instant deadline = node->NextDeadline();
    if (deadline.is_infinite()) continue;
    const absl::Duration due = std::max(deadline, node->now) - began.at(node->id);
    if (due > limit || (next != nullptr && due >= *at)) continue;
    next = node;
    *at = due;
  }
  return next;
}

void World::Tick(const std::vector<Node*>& nodes, absl::Duration duration) {
  ReportLosses(nodes);
  std::map<int, Instant> began;
  for (const Node* node : nodes) began[node->id] = node->now;
  absl::Duration at;
  for (int steps = 0; steps < kStepsMax; ++steps) {
    Node* next = NextTimer(nodes, began, duration, &at);
    if (next == nullptr) break;
    next->now = began[next->id] + at;
    Do(*next, [](raft::EngineCore& core, Instant now) { core.Tick(now); });
  }
  for (Node* node : nodes) node->now = began[node->id] + duration;
}

bool World::Campaign(Node& node) {
  const auto stands = [&] {
    return node.core->role() == ReplicaRole::kProspective || node.core->role() == ReplicaRole::kCandidate;
  };
  for (int timers = 0; timers < 1000 && node.running(); ++timers) {
    // Its search for a leader, its keep-alives: nobody hears them, and nobody wants to read them.
    const size_t lines = transcript_.size();
    const size_t packets = network_.All().size();
    const ReplicaRole role = node.core->role();
    const bool stood = stands();
    if (timers == 0) ReportLosses({&node});
    if (node.NextDeadline().is_infinite()) return false;
    node.now = std::max(node.now, node.NextDeadline());
    Do(node, [](raft::EngineCore& core, Instant now) { core.Tick(now); });
    // A new round of one that stands already is a new pre-election, or the step to a candidate.
    if (stands() && (!stood || role != node.core->role())) return true;
    transcript_.Truncate(lines);
    const auto all = network_.All();
    for (size_t i = packets; i < all.size(); ++i) network_.Take(all[i]);
  }
  return false;
}

// ---- Messages -----------------------------------------------------------------------------------------

void World::Deliver(Network::Packets::iterator packet) {
  const Message message = network_.Take(packet);
  Node* node = Find(message.to.id.value());
  const bool arrives = node != nullptr && node->running();
  if (!transcript_.quiet()) {
    const char* const fate = !arrives ? ", nobody is there" : node->paused ? ", to be read later" : "";
    transcript_.SayMessage(message, fate);
  }
  if (!arrives) return;
  if (node->paused) {
    node->inbox.push_back(message);
  } else {
    Receive(*node, message);
  }
}

void World::Receive(Node& node, const Message& message) {
  Do(node, [&](raft::EngineCore& core, Instant now) { core.Receive(now, message); });
}

bool World::Stabilize() {
  for (int steps = 0; steps < kStepsMax; ++steps) {
    const auto packets = network_.Select(Selection(), /*held=*/false);
    if (packets.empty()) return true;
    Deliver(packets.front());
  }
  return false;
}

bool World::Run(absl::Duration duration) {
  std::vector<Node*> all;
  std::map<int, Instant> began;
  for (const auto& node : nodes_) {
    all.push_back(node.get());
    began[node->id] = node->now;
  }
  ReportLosses(all);
  absl::Duration at;
  for (int steps = 0; steps < kStepsMax; ++steps) {
    if (!Stabilize()) return false;
    Node* next = NextTimer(all, began, duration, &at);
    const absl::Duration until = next == nullptr ? duration : at;
    // Messages and disks take no time here, so that all clocks go on together.
    for (Node* node : all) node->now = std::max(node->now, began[node->id] + until);
    if (next == nullptr) return true;
    Do(*next, [](raft::EngineCore& core, Instant now) { core.Tick(now); });
  }
  return false;
}

// ---- Reads --------------------------------------------------------------------------------------------

uint64_t World::Read(Node& node) {
  const uint64_t id = ++last_read_;
  referee().OnReadAsked(id);
  Do(node, [&](raft::EngineCore& core, Instant now) { core.RequestRead(now, id); });
  return id;
}

const absl::StatusOr<Offset>* World::ReadAnswer(uint64_t id) const {
  const auto found = read_answers_.find(id);
  return found == read_answers_.end() ? nullptr : &found->second;
}

// ---- Effects ------------------------------------------------------------------------------------------

void World::Do(Node& node, const std::function<void(raft::EngineCore&, Instant)>& event) {
  if (!node.running()) return;
  event(*node.core, node.now);
  Absorb(node);
  Settle(node);
}

void World::Settle(Node& node) {
  // One job may bring the next. Stores first, as an engine would: everything said waits for them.
  for (const DiskJob kind : {DiskJob::kStore, DiskJob::kLog, DiskJob::kRead, DiskJob::kSnapshot}) {
    if (node.held.count(kind) > 0 || !node.running()) continue;
    const auto job = std::find_if(node.jobs.begin(), node.jobs.end(), [&](const auto& j) { return j.kind == kind; });
    if (job == node.jobs.end()) continue;
    const std::function<void()> done = std::move(job->done);
    node.jobs.erase(job);
    done();
    return Settle(node);
  }
  DeliverProbes();
}

void World::DeliverProbes() {
  for (const Message& message : std::exchange(probes_, {})) {
    Node* const to = Find(message.to.id.value());
    if (to != nullptr && Reaches(*Find(message.from.id.value()), *to)) Receive(*to, message);
  }
}

bool World::Reaches(const Node& from, const Node& to) const {
  return from.running() && !from.paused && to.running() && !to.paused && !network_.IsCut(from.id, to.id);
}

// Scripts drop and hold messages at will. A monitored link reports that, so nobody sleeps through it.
void World::ReportLosses(const std::vector<Node*>& nodes) {
  for (Node* node : nodes) {
    if (!node->config.links_are_monitored || !node->running() || node->paused) continue;
    if (!node->core->asleep() && std::ranges::none_of(node->core->Progress(), &raft::ReplicaProgress::asleep)) continue;
    for (const auto& peer : nodes_) {
      if (peer.get() != node) Connect(*node, *peer);
    }
  }
}

void World::OnTask(raft::DrivenCore& core, const raft::DiskTask& task, std::function<void()> done) {
  Node& node = *Find(core.id);
  const DiskJob kind = JobOf(task);
  const std::string what = TaskText(task);
  if (node.held.count(kind) > 0) {
    transcript_.Tell(absl::StrCat(node.id, " waits for its disk: ", what));
  } else if (kind == DiskJob::kStore) {
    transcript_.TellStore(node, std::get<const raft::StoreElectionState*>(task)->state);
  }
  node.jobs.push_back({kind, what, [this, &node, done = std::move(done)] {
                         const bool runs = node.running();
                         done();
                         if (runs) Absorb(node);
                       }});
}

void World::OnEffects(raft::DrivenCore& core, const raft::Effects& effects) {
  if (effects.halt.has_value()) transcript_.Tell(absl::StrCat(core.id, " halts: ", effects.halt->message()));
  transcript_.TellRole(*Find(core.id));
}

void World::OnLogOperation(raft::DrivenCore& node, const raft::LogOperation& operation) {
  transcript_.TellLogOperation(node, operation);
}

void World::OnAnswers(raft::DrivenCore& node, const raft::Effects& effects) {
  for (const raft::ReadOutcome& outcome : effects.reads) read_answers_.emplace(outcome.id, outcome.offset);
  transcript_.TellAnswers(node, effects);
}

void World::OnCommit(raft::DrivenCore& node, Offset high_watermark) {
  transcript_.Tell(absl::StrCat(node.id, " commits up to ", high_watermark.value()));
}

void World::OnSnapshotDropped(raft::DrivenCore& node) {
  transcript_.Tell(absl::StrCat(node.id, " drops its part of a snapshot"));
}

void World::OnSnapshotInstalled(raft::DrivenCore& node, const SnapshotInfo& info) {
  transcript_.Tell(absl::StrCat(node.id, " installs snapshot ", Words::Of(info.id)));
}

Message World::Addressed(const raft::DrivenCore& node, const Message& message) const {
  if (message.to.id >= NodeId(0)) return message;
  const auto peer = node.peers.find(message.to.id);
  Message addressed = message;
  for (const auto& other : nodes_) {
    if (peer != node.peers.end() && other->config.advertised_endpoints.front() == peer->second) {
      addressed.to.id = NodeId(other->id);
    }
  }
  return addressed;
}

void World::OnPeer(raft::DrivenCore& node, const raft::PeerAddress& peer) {
  if (peer.endpoint.has_value()) {
    node.peers[peer.id] = *peer.endpoint;
  } else {
    node.peers.erase(peer.id);
  }
}

void World::OnSend(raft::DrivenCore& node, const Message& sent) {
  const Message message = Addressed(node, sent);
  if (raft::IsBackgroundProbe(sent)) probe_ids_.insert({sent.from_incarnation, sent.request_id});
  const bool answers_probe = sent.IsResponse() && probe_ids_.contains({sent.request_incarnation, sent.request_id});
  if (raft::IsBackgroundProbe(sent) || answers_probe) return probes_.push_back(message);
  const Network::Fate fate = network_.Send(message);
  if (transcript_.quiet()) return;
  const char* const text = fate == Network::Fate::kLost ? ", lost" : fate == Network::Fate::kHeld ? ", held" : "";
  transcript_.TellMessage(message, text);
}

}  // namespace quorate::scenarios
