#include "raft/core_cluster.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/raft/recovery.h"

namespace quorate::raft {

CoreCluster::CoreCluster(ClusterOptions options)
    : CoreDriver(options.snapshot_piece), nodes_(std::move(options), [this](ClusterNode& n) { AfterEvent(n); }) {
  referee().SetStamp(
      [this] { return absl::StrCat("seed ", nodes_.options().seed, " at ", nodes_.now().nanos() / 1000, " us: "); });
  std::vector<Voter> voters;
  std::vector<Endpoint> servers;
  const int count = nodes_.options().voters + nodes_.options().observers + nodes_.options().spares;
  for (int id = 1; id <= count; ++id) {
    ClusterNode* node = nodes_.Add();
    node->id = id;
    node->address = Endpoint{"CONTROLLER", "host", static_cast<uint16_t>(9000 + id)};
    node->config.self = ReplicaKey{NodeId(id), DirectoryId(Uuid(7, 1000 + static_cast<uint64_t>(id)))};
    if (id <= nodes_.options().voters) voters.push_back(Voter{node->config.self, {node->address}, 0, 1});
    if (id <= nodes_.options().voters) servers.push_back(node->address);
    referee().Watch(node);
  }
  for (const auto& node : nodes_.all()) {
    const bool spare = node->id > nodes_.options().voters + nodes_.options().observers;
    const auto place = static_cast<size_t>(node->id - 1);
    node->config.links_are_monitored = nodes_.options().protocol == TestedProtocol::kHost;
    node->config.cluster_id = cluster_id();
    node->config.may_vote = node->id <= nodes_.options().voters || spare;
    node->config.advertised_endpoints = {node->address};
    if (!spare) node->config.initial_voters = voters;
    if (spare) node->config.bootstrap_servers = servers;
    node->config.auto_join = nodes_.options().auto_join;
    if (place < nodes_.options().priorities.size()) node->config.priority = nodes_.options().priorities[place];
    node->config.timeouts = nodes_.options().timeouts;
    node->config.fetch_credit_bytes = nodes_.options().fetch_credit_bytes;
    node->config.tail_cache_bytes = nodes_.options().tail_cache_bytes;
    node->config.snapshot_bytes_per_second = nodes_.options().snapshot_bytes_per_second;
  }
}

void CoreCluster::StartAll() {
  for (const auto& node : nodes_.all()) Start(node->id);
}

void CoreCluster::Start(int id) {
  ClusterNode& n = nodes_.at(id);
  n.life = ++lives_;
  n.config.incarnation = IncarnationId(Uuid(9, 1000 + n.life));
  n.random = std::make_unique<Xoshiro>(nodes_.options().seed * 1000 + n.life);
  n.now = nodes_.now();
  n.halt.reset();
  n.peers.clear();
  n.paused = n.hold_disk = n.hold_stores = false;
  n.held.clear();
  n.held_stores.clear();
  n.MakeCore(Recover(n));
  referee().OnStart(n);
  n.core->Start(nodes_.now());
  AfterEvent(n);
  network_.OnStart(id);
}

void CoreCluster::Crash(int id) {
  ClusterNode& n = nodes_.at(id);
  n.core.reset();
  n.life = ++lives_;
  disks_.OnCrash(n);
  if (!nodes_.options().announce_crashes) return;
  for (const auto& other : nodes_.all()) {
    if (other->id != id && other->core != nullptr) network_.Disconnect(other->id, id);
  }
}

void CoreCluster::Wipe(int id) {
  ClusterNode& n = nodes_.at(id);
  n.disk = CoreDisk();
  n.config.self.directory = DirectoryId(Uuid(7, 100'000 + ++lives_));
  // Formatted to join, not to begin (M-39).
  n.config.initial_voters.clear();
  n.config.bootstrap_servers.clear();
  // All of them: who voted in the beginning may be this one alone.
  for (const auto& other : nodes_.all()) n.config.bootstrap_servers.push_back(other->address);
}

void CoreCluster::Resume(int id) {
  nodes_.at(id).paused = false;
  for (auto& event : std::exchange(nodes_.at(id).held, {})) event();
}

absl::StatusOr<Offset> CoreCluster::Propose(int id, const std::string& record) {
  if (!alive(id) || nodes_.at(id).paused) return absl::UnavailableError("the node is stopped or paused");
  if (core(id).holds_proposals()) return absl::UnavailableError("the founding is unfinished");
  absl::StatusOr<Offset> offset = Offset(0);
  Do(id, [&](EngineCore& core, Instant now) {
    const absl::string_view view = record;
    offset = core.Propose(now, absl::MakeConstSpan(&view, 1), 0);
  });
  return offset;
}

uint64_t CoreCluster::Read(int id) {
  const uint64_t read = ++last_read_;
  reads_[read];
  referee().OnReadAsked(read);
  Do(id, [read](EngineCore& core, Instant now) { core.RequestRead(now, read); });
  return read;
}

uint64_t CoreCluster::Change(int id, const VoterChange& change, absl::Duration timeout, bool dry_run) {
  const uint64_t number = ++last_change_;
  changes_[number];
  asked_[number] = {id, nodes_.at(id).life};
  Do(id, [=](EngineCore& core, Instant now) { core.RequestVoterChange(now, number, change, now + timeout, dry_run); });
  return number;
}

uint64_t CoreCluster::Transfer(int id, std::optional<int> to, absl::Duration timeout) {
  const uint64_t number = ++last_change_;
  transfers_[number];
  asked_[number] = {id, nodes_.at(id).life};
  Do(id, [=](EngineCore& core, Instant now) {
    core.TransferLeadership(now, number, to.has_value() ? std::make_optional(NodeId(*to)) : std::nullopt,
                            now + timeout);
  });
  return number;
}

VoterChange CoreCluster::AddOf(int subject) {
  return {VoterChange::Kind::kAdd, Voter{key(subject), {address(subject)}, 0, 1}, false};
}
VoterChange CoreCluster::RemoveOf(int subject) {
  return {VoterChange::Kind::kRemove, Voter{key(subject), {}, 0, 1}, false};
}
VoterChange CoreCluster::UpdateOf(int subject) {
  return {VoterChange::Kind::kUpdate, Voter{key(subject), {address(subject)}, 0, 1}, false};
}

namespace {
int CountOk(const std::map<uint64_t, std::optional<absl::Status>>& results) {
  return static_cast<int>(std::count_if(results.begin(), results.end(), [](const auto& entry) {
    return entry.second.has_value() && entry.second->ok();
  }));
}
}  // namespace

int CoreCluster::ChangesDone() const { return CountOk(changes_); }
int CoreCluster::TransfersDone() const { return CountOk(transfers_); }

int CoreCluster::Unanswered() {
  int count = 0;
  for (const auto* results : {&changes_, &transfers_}) {
    for (const auto& [id, result] : *results) {
      const auto& [asked, life] = asked_.at(id);
      count += !result.has_value() && nodes_.at(asked).core != nullptr && nodes_.at(asked).life == life ? 1 : 0;
    }
  }
  return count;
}

bool CoreCluster::IsVoterAnywhere(int id) {
  return std::any_of(nodes_.all().begin(), nodes_.all().end(), [&](const auto& n) {
    const auto sets = Referee::SetsOf(*n);
    // A committed set is final; what came before it is history.
    return sets.back().second.Contains(key(id)) || std::any_of(sets.begin(), sets.end(), [&](const auto& set) {
             return set.first >= committed() && set.second.Contains(key(id));
           });
  });
}

std::vector<int> CoreCluster::VoterIds() {
  std::vector<int> ids;
  if (Leader() == 0) return ids;
  for (const Voter& voter : core(Leader()).voters()) ids.push_back(voter.key.id.value());
  return ids;
}

void CoreCluster::Do(int id, const std::function<void(EngineCore&, Instant)>& event) {
  nodes_.OnNode(id, nodes_.at(id).life, [this, event](ClusterNode& n) { event(*n.core, nodes_.now()); });
}

int CoreCluster::Leader() {
  int leader = 0;
  Epoch epoch(-1);
  for (const auto& n : nodes_.all()) {
    if (n->core == nullptr || n->core->role() != ReplicaRole::kLeader || n->core->epoch() < epoch) continue;
    leader = n->id;
    epoch = n->core->epoch();
  }
  return leader;
}

bool CoreCluster::Settled() {
  const int leader = Leader();
  if (leader == 0) return false;
  for (const auto& n : nodes_.all()) {
    if (n->core == nullptr) continue;
    if (n->core->leader().id != NodeId(leader) || n->core->epoch() != core(leader).epoch()) return false;
    if (n->core->log_end() != core(leader).log_end() || n->core->high_watermark() != core(leader).log_end().end)
      return false;
    if (n->core->durable_end() != core(leader).log_end().end) return false;
  }
  return true;
}

Batch CoreCluster::MakeBatch(Offset base, Epoch epoch, const std::vector<std::string>& records) const {
  const std::vector<absl::string_view> views(records.begin(), records.end());
  return *Batch::Make({base, epoch, BatchKind::kData, cluster_id().value().low(), 0}, views);
}

void CoreCluster::AfterEvent(ClusterNode& n) {
  Absorb(n);
  disks_.MaybeTakeSnapshot(n);
  const uint64_t token = ++n.tick_token;
  const Instant deadline = n.NextDeadline();
  if (deadline.is_infinite()) return;
  const uint64_t life = n.life;
  nodes_.At(std::max(deadline, nodes_.now()), [this, id = n.id, life, token] {
    if (nodes_.at(id).life != life || nodes_.at(id).tick_token != token) return;
    nodes_.OnNode(id, life, [this](ClusterNode& target) { target.core->Tick(nodes_.now()); });
  });
}

void CoreCluster::OnAnswers(DrivenCore&, const Effects& effects) {
  for (const ReadOutcome& outcome : effects.reads) reads_[outcome.id] = outcome.offset;
  for (const VoterChangeOutcome& outcome : effects.voter_changes) {
    if (changes_.at(outcome.id).has_value()) {
      referee().Blame("I-24", absl::StrCat("change ", outcome.id, " is answered twice"));
    }
    changes_[outcome.id] = outcome.status;
  }
  for (const TransferOutcome& outcome : effects.transfers) {
    if (transfers_.at(outcome.id).has_value()) {
      referee().Blame("I-24", absl::StrCat("transfer ", outcome.id, " is answered twice"));
    }
    transfers_[outcome.id] = outcome.status;
  }
}

void CoreCluster::Inject(int to, const Message& message) {
  Do(to, [&](EngineCore& core, Instant now) { core.Receive(now, message); });
}

void CoreCluster::OnSend(DrivenCore& n, const Message& message) {
  if (record_sent) sent_.push_back(message);
  if (!filter || filter(message)) return network_.OnSend(n, message);
  network_.NoteLoss(n.id, message.to.id.value());
}

}  // namespace quorate::raft
