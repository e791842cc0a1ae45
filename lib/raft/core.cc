#include "quorate/raft/core.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "base/invariant.h"
#include "base/message_kinds.h"
#include "base/prefetch.h"
#include "base/simulation.h"
#include "base/voter_check.h"
#include "quorate/status.h"
#include "raft/core_state.h"
#include "raft/engine_core.h"
#include "raft/epoch_gaps.h"
#include "raft/protocol.h"
#include "raft/roles.h"
#include "raft/round_trips.h"

namespace quorate::raft {

// The façade of the core: events come in, due timers run first, the parts of the protocol (protocol.h) handle them, and
// effects go out.

class CoreImpl final : public EngineCore {
 public:
  CoreImpl(EngineConfig config, RecoveredState recovered, Random* random);

  void Start(Instant now) override;
  void Tick(Instant now) override;
  void Receive(Instant now, const Message& message) override;
  void ReceiveResponsePart(Instant now, NodeId from, IncarnationId process, size_t bytes) override;
  void PeerConnected(Instant now, NodeId peer) override;
  void PeerDisconnected(Instant now, NodeId peer) override;
  void ElectionStateStored(Instant now, uint64_t sequence) override;
  void LogDurable(Instant now, Offset durable_end, uint64_t generation) override;
  void LogRead(Instant now, uint64_t id, absl::StatusOr<std::vector<Batch>> batches) override;
  absl::StatusOr<Offset> Propose(Instant now, absl::Span<const absl::string_view> records, int64_t wall_ms) override;
  absl::StatusOr<Offset> ProposeInSessions(Instant now, absl::Span<const absl::string_view> records,
                                           int64_t wall_ms) override;
  void RequestRead(Instant now, uint64_t id) override;
  void CancelRead(uint64_t id) override { protocol_.reads.CancelRead(id); }
  void RequestVoterChange(Instant now, uint64_t id, const VoterChange& change, Instant deadline, bool dry_run) override;
  void TransferLeadership(Instant now, uint64_t id, std::optional<NodeId> to, Instant deadline) override;
  void ApplyStalled(Instant now, bool stalled) override;
  void NoteApplied(Offset end) override { protocol_.candidacy.NoteApplied(end); }
  bool HandOver(absl::Span<const ReplicaKey> voters, absl::Duration rest) override;
  void SetPriority(Instant now, uint8_t priority) override;
  void SetDiskRoom(Instant now, bool is_full, uint32_t credit_bytes) override;
  void SuspectLeader(Instant now, NodeId leader) override;
  void AnnounceLongWork(Instant now) override;
  void SnapshotTaken(Instant now, const SnapshotInfo& info, LogPosition trim_to) override;
  void SnapshotDamaged(Instant now, LogPosition id) override;
  void SnapshotChunkRead(Instant now, uint64_t id, absl::StatusOr<SnapshotChunk> chunk) override;
  void SnapshotChunkWritten(Instant now, uint64_t id, absl::Status written) override;
  void SnapshotVerified(Instant now, uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters) override;
  void Resign(Instant now, bool shutting_down) override;
  void Halt(absl::Status cause) override { roles_.Halt(cause); }
  Effects TakeEffects() override;

  Instant NextDeadline() const override { return *ForDriver(OwnDeadline()); }
  ReplicaRole role() const override {
    return state_.life == Life::kHalted ? ReplicaRole::kHalted : static_cast<ReplicaRole>(state_.role.index());
  }
  bool is_voter() const override { return state_.is_voter(); }
  Epoch epoch() const override { return state_.epoch; }
  const LeaderInfo& leader() const override { return state_.LeaderForPeers(); }
  LogPosition log_start() const override { return state_.log.start(); }
  LogPosition snapshot() const override { return protocol_.snapshots.snapshot(); }
  std::string missing_records() const override;
  std::optional<Instant> snapshot_asked_at() const override;
  LogPosition log_end() const override { return state_.log.end(); }
  Offset durable_end() const override { return state_.log.durable_end(); }
  absl::Duration silence_timeout() const override {
    return state_.As<Follower>() != nullptr ? state_.leader.patience() : absl::ZeroDuration();
  }
  std::optional<Instant> disk_waits_since() const override { return ForDriver(state_.disk_wait.since()); }
  Backlog backlog() const override { return protocol_.following.backlog(); }
  Offset high_watermark() const override { return state_.high_watermark; }
  Offset epoch_start() const override;
  bool handing_over() const override { return state_.handing_over(); }
  const std::vector<Voter>& voters() const override { return state_.voters_in_force().voters(); }
  const std::vector<Voter>* committed_voters() const override { return state_.committed_voters(); }
  RecoveredState::VotersAt VotersAsOf(Offset end) const override;
  Epoch EpochAt(Offset offset) const override;
  RecoveredState::VotersAt WithLineage(RecoveredState::VotersAt voters, Offset end) const override {
    return state_.log.lineage().AddTo(std::move(voters), end);
  }
  std::optional<PendingVoterChange> voter_change() const override { return protocol_.membership.voter_change(); }
  bool transferring() const override { return protocol_.transfers.transferring(); }
  std::vector<ReplicaProgress> Progress() const override;
  std::optional<LeaderVitals> vitals() const override;
  std::vector<Batch> ReadTail(Offset from, size_t bytes_max) const override {
    return state_.log.tail().Read(from, bytes_max);
  }
  HistoryStatus history() const override;
  bool holds_proposals() const override;
  int32_t agreed_host_version() const override { return state_.voters_in_force().notes().host_version; }
  void AgreeOnHostVersion(int32_t version) override {
    if (Leader* role = state_.As<Leader>()) role->host_version = version;
  }
  NotedLevel level() const override {
    return {state_.voters_in_force().notes().level, state_.log.voter_history().NotesAsOf(state_.high_watermark).level};
  }
  void AgreeOnLevel(int16_t level) override {
    Leader* const role = state_.As<Leader>();
    (role != nullptr ? role->level : state_.founding_level) = level;
  }
  void AnnounceCommitsAtOnce() override {
    Leader* const role = state_.As<Leader>();
    if (role != nullptr && role->watermark_pace.Hurry()) role->push_needed = true;
  }
  void DelayCommitNotices(bool delay) override {
    if (Leader* role = state_.As<Leader>()) role->watermark_pace.set_busy(delay);
  }
  void AnnounceTo(const ReplicaKey& replica) override {
    if (state_.As<Leader>() == nullptr || state_.voters_in_force().Contains(replica)) return;
    state_.outbox.Ask(replica, state_.outbox.NewRequestId(),
                      BeginEpochRequest{state_.epoch, state_.leader.endpoints()});
  }
  void Prefetch() const override { PrefetchWhole(this); }
  void CloseMembership() override {
    if (Leader* role = state_.As<Leader>()) role->closes_membership = true;
  }
  void HoldControlRecords(bool hold) override {
    if (Leader* role = state_.As<Leader>()) role->holds_control_records = hold;
  }
  void OfferSnapshot(const SnapshotInfo& info) override { protocol_.snapshots.Offer(info); }
  SnapshotTurn BookSnapshotPiece(Instant now, uint32_t bytes_max) override {
    return protocol_.snapshots.budget().Book(now, bytes_max);
  }
  bool asleep() const override { return protocol_.sleeping.asleep(); }
  SessionNews TakeSessionNews() override { return protocol_.reads.TakeSessionNews(); }
  void SessionChecked(Instant now, const SessionCheck& check, bool is_open) override {
    if (Begin(now)) protocol_.reads.SessionChecked(check, is_open);
  }
  size_t TrimTail(Offset end) override { return state_.log.TrimTail(end); }

 private:
  // A lagging host takes back a part of each heartbeat's time, which is less than this.
  static constexpr absl::Duration kStandstillMax = absl::Milliseconds(250);

  // The core's own time lags the driver's by EngineConfig::time_lost.
  Instant OwnTime(Instant now);
  std::optional<Instant> ForDriver(std::optional<Instant> own) const;
  Instant OwnDeadline() const;
  Instant FitnessDeadline() const;
  // Begins an event: time moves, and timers that are due run before the event does (F-P06). False: halted.
  bool Begin(Instant now);
  void RunTimers();
  bool IsForUs(const Message& message) const;
  bool HaltIfLeftBehind(const Message& message);
  void HearOfRepair(const Message& message);
  void PriorityChanged(absl::Duration relief_in);
  void UpdatePeers();
  Peers::Addresses WantedPeers() const;
  void TimeRequests();
  void FitTimeouts();

  CoreState state_;
  Roles roles_{state_, protocol_};
  Protocol protocol_{state_, roles_};
  absl::Duration lost_;           // EngineConfig::time_lost at the last event, without `lost_too_late_`
  absl::Duration lost_too_late_;  // what the core had counted before it was reported as lost
  RoundTrips round_trips_;

  // As the driver last saw it, to tell whether leadership changed.
  struct Seen {
    ReplicaRole role = ReplicaRole::kUnattached;
    Epoch epoch;
    NodeId leader = kNoNode;
    friend bool operator==(const Seen&, const Seen&) = default;
  };
  Seen seen_;
  Seat seat_ = Seat::kSettled;
};

std::unique_ptr<Core> Core::Make(CoreConfig config, RecoveredState recovered, Random* random) {
  return EngineCore::Make({std::move(config)}, std::move(recovered), random);
}

std::unique_ptr<EngineCore> EngineCore::Make(EngineConfig config, RecoveredState recovered, Random* random) {
  if (random == nullptr) return nullptr;
  return std::make_unique<CoreImpl>(std::move(config), std::move(recovered), random);
}

CoreImpl::CoreImpl(EngineConfig config, RecoveredState recovered, Random* random)
    : state_(std::move(config), recovered, random) {
  if (recovered.snapshot.has_value()) {
    protocol_.snapshots.ReplaceAll(recovered.snapshot->info);
    // Snapshots are of committed state: to know less after a restart is to forget commits (M-26).
    state_.high_watermark = std::max(state_.high_watermark, recovered.snapshot->info.id.end);
  }
  if (state_.log.Covers(recovered.applied))
    state_.high_watermark = std::max(state_.high_watermark, recovered.applied.end);
  if (recovered.partial_snapshot.has_value()) {
    protocol_.snapshot_fetch.Resume(*recovered.partial_snapshot, recovered.partial_snapshot_bytes);
  }
  if (recovered.election.has_value()) {
    state_.epoch = recovered.election->epoch;
    state_.voted_for = recovered.election->voted_for;
    protocol_.discovery.AskFirst(recovered.election->leader);
  }
}

void CoreImpl::Start(Instant now) {
  if (state_.life == Life::kHalted || !QUORATE_INVARIANT(state_.life == Life::kNew, "a core starts once")) return;
  state_.now = OwnTime(now);
  state_.life = Life::kRuns;
  protocol_.snapshot_fetch.AbandonIfCommitted();
  if (!protocol_.snapshots.CheckRecovered()) return;
  protocol_.history.Start();
  protocol_.committed.Start();
  // M-02: whatever this node was, it comes back without a role. Had it led its stored epoch, it may have forgotten
  // records of it that were not synced; leading it again could put other records at the same (epoch, offset).
  const bool led = state_.voted_for.id == state_.config.self.id && state_.log.end().epoch == state_.epoch;
  if (led) QUORATE_MARK("C-19");
  if (state_.log.end().epoch > state_.epoch) roles_.EnterEpoch(state_.log.end().epoch, ReplicaKey(), LeaderInfo());
  roles_.BecomeUnattached(state_.epoch);
  UpdatePeers();
  protocol_.founding.Step();
  state_.effects.history_changed = true;
  if (protocol_.candidacy.MayLead() && state_.voters_in_force().IsSoleVoter(state_.config.self)) {
    if (state_.lost_records.Lacks(state_.log.end())) {
      return roles_.HaltWith(
          Reason::kCorruption,
          absl::StrCat("the end of the log has rotted: it went on to offset ",
                       state_.lost_records.lost_end()->end.value(), ", now it ends at ",
                       state_.log.end_offset().value(),
                       ", and there is no other voter to have the rest from. Restore the directory from a "
                       "backup; or remove its file lost-tail, to go on without these records"));
    }
    roles_.BecomeProspective();
  } else if (Unattached* role = state_.As<Unattached>()) {
    protocol_.discovery.BeginSearch(*role);
  }
}

void CoreImpl::Tick(Instant now) { Begin(now); }

bool CoreImpl::Begin(Instant now) {
  if (state_.life != Life::kRuns) return false;
  now = OwnTime(now);
  const bool paused = now - state_.now > state_.timing.Pause();
  state_.now = std::max(state_.now, now);
  if (paused) {
    state_.leader.Interrupted();
    if (Leader* role = state_.As<Leader>()) {
      // F-P06: what was in flight when we fell asleep proves nothing about who leads now.
      protocol_.reads.AbandonRound();
      role->tick_at = state_.now;
    }
  }
  if (state_.config.links_are_monitored) protocol_.sleeping.Wake();
  RunTimers();
  return state_.life != Life::kHalted;
}

void CoreImpl::RunTimers() {
  if (state_.now >= protocol_.candidacy.rests_until()) {
    protocol_.candidacy.RestUntil(Instant::Infinite());
    PriorityChanged(absl::ZeroDuration());
  }
  if (state_.now >= protocol_.founding.deadline()) protocol_.founding.Step();
  if (state_.now >= protocol_.history.deadline()) {
    protocol_.history.RunTimers();
    // A vote shouldn't wait behind this store.
    if (state_.LeaderForPeers().id != kNoNode && !protocol_.committed.is_saving()) protocol_.committed.Save();
  }
  if (state_.now >= protocol_.candidacy.last_resort_at() && !state_.SaysNothingNew()) {
    protocol_.candidacy.CancelLastResort();
    const bool waits = state_.As<Unattached>() != nullptr || state_.As<Follower>() != nullptr;
    if (waits && protocol_.candidacy.IsLastResort()) return roles_.BecomeProspective();
  }
  std::visit([this](auto& role) { protocol_.RunTimersOf(role); }, state_.role);
}

Instant CoreImpl::OwnTime(Instant now) {
  if (!state_.config.time_lost) return now;
  lost_ = state_.config.time_lost() - lost_too_late_;
  // A driver reports a freeze only after it. A core that has had an event in between has counted that time already.
  // Its clock would otherwise stand still for as long again, and no timer would run.
  if (const absl::Duration ahead = state_.now - (now + -lost_); ahead > kStandstillMax) {
    lost_too_late_ += ahead;
    lost_ -= ahead;
  }
  return now + -lost_;
}

std::optional<Instant> CoreImpl::ForDriver(std::optional<Instant> own) const {
  return own.has_value() && !own->is_infinite() && lost_ != absl::ZeroDuration() ? *own + lost_ : own;
}

// A state machine goes on working, or hanging, while its group sleeps.
Instant CoreImpl::FitnessDeadline() const {
  Instant next = Instant::Infinite();
  if (const auto* const role = std::get_if<Follower>(&state_.role)) next = protocol_.link.BusyNoticeAt(*role);
  return std::min(std::max(next, state_.now + absl::Milliseconds(1)), protocol_.candidacy.rests_until());
}

Instant CoreImpl::OwnDeadline() const {
  if (state_.life == Life::kHalted) return Instant::Infinite();
  if (protocol_.sleeping.asleep())
    return std::min({protocol_.transfers.TransferDeadline(), protocol_.history.deadline(), FitnessDeadline()});
  return std::min({std::visit([this](const auto& role) { return protocol_.DeadlineOf(role); }, state_.role),
                   protocol_.transfers.TransferDeadline(), protocol_.founding.deadline(), protocol_.history.deadline(),
                   FitnessDeadline()});
}

bool CoreImpl::IsForUs(const Message& message) const {
  // The transport has checked this too; a host may bring its own transport.
  if (message.cluster_id != state_.config.cluster_id) return false;                           // F-N09
  if (message.from.id == state_.config.self.id || message.from.id < NodeId(0)) return false;  // F-N11
  // A directory that isn't recorded matches any, so its sender would be counted as whichever voter has that id (F-D16).
  if (message.from.directory.is_zero()) return false;
  const int64_t epoch = EpochOfMessage(message).value();
  // Each restore and recovery skips epochs, so a newcomer may be any distance behind.
  if (state_.log_is_empty() && epoch <= kJoinableEpochMax) return true;
  return epoch - state_.epoch.value() <= kEpochJumpMax;
}

void CoreImpl::Receive(Instant now, const Message& message) {
  if (!Begin(now) || !IsForUs(message) || protocol_.committed.is_halting()) return;
  if (std::holds_alternative<RepairQuestion>(message.body)) return HearOfRepair(message);
  // Without a standing, no rule could tell whether the sender has lost its disk, or belongs to another history.
  if (!message.standing.has_value() || HaltIfLeftBehind(message)) return;
  const bool answers_us = message.IsResponse() && message.request_incarnation == state_.config.incarnation;
  if (answers_us && round_trips_.Answered(state_.now, message)) FitTimeouts();
  if (protocol_.founding.Disregards(message)) return;
  const bool counts = protocol_.history.Screen(message);
  if (state_.stored.blank) protocol_.founding.Step();
  if (!counts) return;
  state_.leader.Spoke(state_.now, message.from.id, message.from_incarnation);
  if (message.IsResponse()) {
    // F-N08: an answer to a previous life of ours, or to somebody else.
    if (message.request_incarnation != state_.config.incarnation || !message.to.Matches(state_.config.self)) return;
  }
  if (state_.config.links_are_monitored) protocol_.sleeping.On(message);
  protocol_.Deliver(message);
}

// A member that asks for a copy has no core yet, and so no standing. But it has had records.
void CoreImpl::HearOfRepair(const Message& message) {
  if (!state_.stored.blank || state_.is_restoring() || protocol_.founding.Disregards(message)) return;
  protocol_.history.HearOfHistory();
  protocol_.founding.Step();
}

void CoreImpl::ReceiveResponsePart(Instant now, NodeId from, IncarnationId process, size_t bytes) {
  if (!Begin(now)) return;
  if (Leader* const leads = state_.As<Leader>()) return protocol_.leading.OnRequestPart(*leads, from, process, bytes);
  Follower* const role = state_.As<Follower>();
  if (role == nullptr || !state_.leader.CountsPart(state_.now, from, process, bytes)) return;
  // M-60. The session stays open, so the leader goes on counting this replica's fetches for check-quorum (M-09).
  protocol_.link.HeardLeader(*role);
  protocol_.snapshot_fetch.PostponeResend();
}

bool CoreImpl::HaltIfLeftBehind(const Message& message) {
  const int64_t epoch = EpochOfMessage(message).value();
  if (epoch - state_.epoch.value() < kLeftBehindEpochGap || state_.log.end_offset() == Offset(0)) return false;
  // Restores skip epochs too, and their histories merely conflict with this one (M-45).
  const Standing& peer = *message.standing;
  if (state_.is_bound() && peer.bound && peer.history != state_.history() &&
      OriginOf(peer.history) == HistoryOrigin::kFounded)
    return false;
  const EngineConfig& config = state_.config;
  roles_.HaltWith(
      Reason::kWrongCluster,
      absl::StrCat("this node was left behind: it is in epoch ", state_.epoch.value(), ", and node ",
                   message.from.id.value(), " is in epoch ", epoch,
                   " of a quorum that was formed anew after a lost majority. This log is unchanged. To set it aside "
                   "and join, stop the process, and run quorate member recover ",
                   config.directory_argument,
                   config.links_are_monitored ? " --group=" + config.cluster_id.ToString() : "", " --rejoin ", epoch));
  return true;
}

void CoreImpl::PeerConnected(Instant now, NodeId peer) {
  if (!Begin(now)) return;
  const Voter* voter = state_.voters_in_force().FindById(peer);
  // Ids below -1 are bootstrap servers. Anybody else is nobody whom this replica asked to be connected with.
  const bool matters = voter != nullptr || peer == state_.leader.id() || peer < kNoNode;
  state_.peers.Connected(peer, matters);
  if (!matters) return;
  protocol_.founding.PeerConnected(peer);
  protocol_.history.CheckPeersNow();
  if (state_.config.links_are_monitored) protocol_.sleeping.PeerConnected(peer);
  // Messages that the broken connection swallowed are sent again at once, and not at the next timer.
  if (Follower* follower = state_.As<Follower>()) {
    if (peer != state_.leader.id() || !follower->session.has_value()) return;
    state_.leader.IsBack();
    protocol_.link.OpenSession(*follower);
  } else if (ElectionRound* round = state_.Round()) {
    const Candidate* candidate = state_.As<Candidate>();
    if (candidate == nullptr || !candidate->backing_off) protocol_.elections.AskForVotes(*round);
  } else if (Unattached* unattached = state_.As<Unattached>()) {
    protocol_.discovery.PeerConnected(*unattached);
  } else if (Leader* leader = state_.As<Leader>()) {
    if (peer == kProbePeer) {
      if (leader->change.has_value()) leader->change->probe_resend_at = state_.now;
    } else if (voter != nullptr && voter->key != state_.config.self) {
      raft::Progress& replica = leader->replicas.ForVoter(voter->key);
      if (!replica.begin_acknowledged) replica.begin_sent.reset();
      protocol_.leading.SendBeginEpoch(*leader);
    }
  } else if (Resigned* resigned = state_.As<Resigned>()) {
    protocol_.elections.SendEndEpoch(*resigned);
  }
}

void CoreImpl::PeerDisconnected(Instant now, NodeId peer) {
  if (!Begin(now)) return;
  round_trips_.Forget(peer);
  FitTimeouts();
  const Peers::Break broken = state_.peers.Disconnected(peer);
  if (broken == Peers::Break::kOurDoing) return;
  if (state_.config.links_are_monitored && protocol_.sleeping.PeerDisconnected(peer)) return;
  const bool stood = broken == Peers::Break::kStood;
  if (stood && peer == state_.leader.id() && state_.leader.id() != state_.config.self.id) protocol_.link.LeaderIsGone();
  // The candidate that has our vote: there is nobody to wait for any more.
  if (stood && peer == state_.voted_for.id && state_.As<Unattached>() != nullptr && protocol_.candidacy.MayLead())
    roles_.BecomeProspective();
  // It may have been the last one whose answer was still to come.
  protocol_.elections.CountRound();
}

void CoreImpl::ElectionStateStored(Instant now, uint64_t sequence) {
  if (!Begin(now)) return;
  state_.outbox.Stored(sequence);
  const std::optional<Instant> since = state_.disk_wait.storing_since();
  state_.disk_wait.Stored(sequence);
  protocol_.history.Stored();
  if (protocol_.committed.is_halting()) return protocol_.committed.Stored();
  if (since.has_value() && !state_.SaysNothingNew()) protocol_.elections.GoOnWithElection(state_.now - *since);
  // M-01: our own vote counts like any other, once it is on disk.
  if (Candidate* role = state_.As<Candidate>(); role != nullptr && state_.outbox.IsStored(role->own_vote_store)) {
    protocol_.elections.RecordOwnVote(role->round);
    protocol_.elections.CountVotes(*role);
  }
}

void CoreImpl::LogDurable(Instant now, Offset durable_end, uint64_t generation) {
  if (!Begin(now) || !state_.log.Durable(durable_end, generation)) return;
  state_.disk_wait.Durable(state_.log.durable_end());
  if (Leader* role = state_.As<Leader>()) protocol_.leading.AdvanceHighWatermark(*role);
  // One message says both: this has arrived, and it is on disk.
  if (Follower* role = state_.As<Follower>()) protocol_.link.FetchIfOpen(*role);
}

void CoreImpl::SuspectLeader(Instant now, NodeId leader) {
  if (!Begin(now) || state_.As<Follower>() == nullptr || state_.leader.id() != leader) return;
  // As good as a broken connection, and no better: a voter that still hears the leader refuses its pre-vote.
  protocol_.link.LeaderIsGone();
}

void CoreImpl::AnnounceLongWork(Instant now) {
  if (!Begin(now)) return;
  if (Leader* const leader = state_.As<Leader>()) protocol_.leading.AnnounceLongWork(*leader);
}

void CoreImpl::ApplyStalled(Instant now, bool stalled) {
  if (!Begin(now) || stalled == protocol_.candidacy.apply_stalled()) return;
  protocol_.candidacy.set_apply_stalled(stalled);
  PriorityChanged(absl::ZeroDuration());
}

bool CoreImpl::HandOver(absl::Span<const ReplicaKey> voters, absl::Duration rest) {
  const Leader* const role = state_.As<Leader>();
  if (role == nullptr || state_.life != Life::kRuns) return false;
  if (state_.config.links_are_monitored) protocol_.candidacy.RestUntil(state_.now + rest);
  return protocol_.transfers.HandOver(*role, voters);
}

void CoreImpl::SetPriority(Instant now, uint8_t priority) {
  const bool runs = Begin(now);
  const uint8_t before = protocol_.candidacy.Priority();
  protocol_.candidacy.set_own_priority(std::min(priority, kPriorityMax));
  if (runs && protocol_.candidacy.Priority() != before) PriorityChanged(absl::ZeroDuration());
}

void CoreImpl::SetDiskRoom(Instant now, bool is_full, uint32_t credit_bytes) {
  if (!Begin(now)) return;
  const uint8_t before = protocol_.candidacy.Priority();
  state_.disk_is_full = is_full;
  const bool has_other_credit = std::exchange(state_.disk_credit_bytes, credit_bytes) != credit_bytes;
  // A leader never lowers the credit of a running session.
  Follower* const follower = state_.As<Follower>();
  if (has_other_credit && follower != nullptr && follower->session.has_value()) protocol_.link.OpenSession(*follower);
  // A shorter log may make room before the hand-over.
  if (protocol_.candidacy.Priority() != before) PriorityChanged(state_.timing.Relief());
}

// `relief_in`: when a leader considers whether to hand over.
void CoreImpl::PriorityChanged(absl::Duration relief_in) {
  if (Leader* leader = state_.As<Leader>()) {
    leader->relief_at = state_.now + relief_in;
  } else if (Follower* follower = state_.As<Follower>()) {
    // The leader counts on us as a successor, or doesn't, from what our fetches say.
    protocol_.link.FetchIfOpen(*follower);
  } else {
    protocol_.elections.PriorityChanged();
  }
}

void CoreImpl::SnapshotTaken(Instant now, const SnapshotInfo& info, LogPosition trim_to) {
  if (!Begin(now)) return;
  const LogPosition start = state_.log.start();
  state_.log.SnapshotTaken();
  protocol_.snapshots.SnapshotTaken(info, trim_to);
  protocol_.committed.LogTrimmed();
  if (Leader* role = state_.As<Leader>(); role != nullptr && state_.log.start() != start)
    protocol_.leading.OfferSnapshot(*role);
}

void CoreImpl::LogRead(Instant now, uint64_t id, absl::StatusOr<std::vector<Batch>> batches) {
  if (Begin(now)) protocol_.leading.LogRead(id, std::move(batches));
}

void CoreImpl::SnapshotDamaged(Instant now, LogPosition id) {
  if (Begin(now)) protocol_.snapshots.SnapshotDamaged(id);
}

void CoreImpl::SnapshotChunkRead(Instant now, uint64_t id, absl::StatusOr<SnapshotChunk> chunk) {
  if (Begin(now)) protocol_.snapshots.SnapshotChunkRead(id, std::move(chunk));
}

void CoreImpl::SnapshotChunkWritten(Instant now, uint64_t id, absl::Status written) {
  if (Begin(now)) protocol_.snapshot_fetch.SnapshotChunkWritten(id, std::move(written));
}

void CoreImpl::SnapshotVerified(Instant now, uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters) {
  if (Begin(now)) protocol_.snapshot_fetch.SnapshotVerified(id, std::move(voters));
}

void CoreImpl::Resign(Instant now, bool shutting_down) {
  if (!Begin(now)) return;
  if (shutting_down) protocol_.committed.Save();
  protocol_.elections.Resign(shutting_down);
}

// ---- Requests. A halted core answers them, too. ----

absl::StatusOr<Offset> CoreImpl::Propose(Instant now, absl::Span<const absl::string_view> records, int64_t wall_ms) {
  Begin(now);
  // A restarted replica takes data for the proof that the founding batch is committed (History::Start).
  if (state_.As<Leader>() != nullptr && protocol_.history.IsFounding()) {
    return MakeError(Reason::kLeaderNotReady, Outcome::kNotApplied,
                     "the quorum's first batch isn't committed yet: propose once holds_proposals() is false");
  }
  return protocol_.leading.Propose(BatchKind::kData, records, wall_ms);
}

absl::StatusOr<Offset> CoreImpl::ProposeInSessions(Instant now, absl::Span<const absl::string_view> records,
                                                   int64_t wall_ms) {
  Begin(now);
  return protocol_.leading.Propose(BatchKind::kControl, records, wall_ms);
}

void CoreImpl::RequestRead(Instant now, uint64_t id) {
  Begin(now);
  protocol_.reads.RequestRead(id);
}

void CoreImpl::RequestVoterChange(Instant now, uint64_t id, const VoterChange& change, Instant deadline, bool dry_run) {
  Begin(now);
  protocol_.membership.RequestVoterChange(id, change, deadline + -lost_, dry_run);
}

void CoreImpl::TransferLeadership(Instant now, uint64_t id, std::optional<NodeId> to, Instant deadline) {
  Begin(now);
  protocol_.transfers.TransferLeadership(id, to, deadline + -lost_);
}

// ---- Effects ----

Effects CoreImpl::TakeEffects() {
  if (state_.life != Life::kHalted) {
    if (Leader* role = state_.As<Leader>()) protocol_.leading.StepReadmissions(*role);
    protocol_.history.Settle();
    const Seat seat = protocol_.joining.seat();
    state_.effects.history_changed |= std::exchange(seat_, seat) != seat;
    if (Leader* role = state_.As<Leader>()) protocol_.membership.StepVoterChange(*role);
    protocol_.transfers.StepTransfer();
    // Reads, pushes and peers are settled here and not in each event: what several events brought leaves together.
    protocol_.reads.RunReads();
    if (Leader* role = state_.As<Leader>()) protocol_.leading.PushAll(*role);
    UpdatePeers();
    if (state_.config.links_are_monitored) protocol_.sleeping.Settle();
    state_.log.CheckCommitted(state_.high_watermark);
    state_.effects.log = state_.log.TakeOperations();
    state_.effects.send = state_.outbox.Take();
    TimeRequests();
  } else {
    state_.effects.store.reset();
    state_.effects.read_log.clear();
    state_.effects.read_snapshot.clear();
    state_.effects.write_snapshot.reset();
    state_.effects.verify_snapshot.reset();
    state_.effects.install_snapshot.reset();
    state_.effects.abandon_snapshot = false;
  }
  state_.effects.log_generation = state_.log.generation();
  const ReplicaRole present = role();
  const bool knows_leader = present == ReplicaRole::kLeader || present == ReplicaRole::kFollower;
  const Seen seen{present, state_.epoch, knows_leader ? state_.leader.id() : kNoNode};
  state_.effects.leadership_changed = seen != seen_;
  seen_ = seen;
  // Made anew in place: an assignment of empty effects would be an eighth of a tick.
  Effects effects = std::move(state_.effects);
  std::destroy_at(&state_.effects);
  ::new (&state_.effects) Effects;
  return effects;
}

void CoreImpl::UpdatePeers() {
  if (!state_.peers.TakeRecheck()) return;
  protocol_.joining.UpdateWish();
  state_.peers.Want(WantedPeers(), &state_.effects.peers);
  for (const PeerAddress& changed : state_.effects.peers) round_trips_.Forget(changed.id);
  FitTimeouts();  // the leader may have changed too
}

void CoreImpl::TimeRequests() {
  // A host slows its cores' time down instead (EngineConfig::time_lost).
  if (!state_.config.timeouts.grow_with_round_trip || state_.config.links_are_monitored) return;
  for (const Message& message : state_.effects.send) round_trips_.Sent(state_.now, message);
}

void CoreImpl::FitTimeouts() {
  state_.timing.SetRoundTrips(round_trips_.Longest(), round_trips_.To(state_.leader.id()));
  state_.leader.SetBounds(state_.timing);
}

Peers::Addresses CoreImpl::WantedPeers() const {
  Peers::Addresses wanted;
  const std::vector<Endpoint> own = state_.EndpointsOf(state_.config.self.id);
  for (size_t i = 0; i < state_.config.bootstrap_servers.size(); ++i) {
    const Endpoint& server = state_.config.bootstrap_servers[i];
    const bool is_self = std::any_of(own.begin(), own.end(), [&](const Endpoint& e) { return SameAddress(e, server); });
    if (!is_self) wanted[NodeId(-2 - static_cast<int32_t>(i))] = server;
  }
  for (const Voter& voter : state_.voters_in_force().voters()) {
    if (voter.key.id != state_.config.self.id && !voter.endpoints.empty())
      wanted[voter.key.id] = voter.endpoints.front();
  }
  if (state_.leader.id() != kNoNode && state_.leader.id() != state_.config.self.id &&
      !state_.leader.endpoints().empty()) {
    wanted[state_.leader.id()] = state_.leader.endpoints().front();
  }
  const Leader* role = state_.As<Leader>();
  if (role != nullptr && role->change.has_value() && role->change->phase == PendingVoterChange::Phase::kProbing) {
    wanted[kProbePeer] = role->change->change.voter.endpoints.front();
  }
  return wanted;
}

// ---- Looking. A halted replica shows what it knew in its last role. --------------------------------------

std::string CoreImpl::missing_records() const {
  std::vector<std::string> reasons = {protocol_.history.DescribeConflict(), protocol_.founding.Describe(),
                                      protocol_.history.DescribeBlankVoters(), protocol_.discovery.DescribeObstacle(),
                                      state_.lost_records.Describe(state_.log.end())};
  std::erase(reasons, "");
  return absl::StrJoin(reasons, "; ");
}

HistoryStatus CoreImpl::history() const {
  HistoryStatus status{.conflict = protocol_.history.DescribeConflict(),
                       .superseded = protocol_.history.on_disk().superseded};
  if (state_.is_bound()) status.id = state_.history();
  if (const QuorumNotes& notes = state_.voters_in_force().notes(); notes.history == status.id) {
    status.parent = notes.parent;
    status.is_restored = notes.state_precedes_log;
  }
  const std::string node = absl::StrCat("node ", state_.config.self.id.value(), " ");
  if (state_.stored.blank || protocol_.history.on_disk().blank) {
    status.not_ready = node + "started empty, and hasn't caught up with a leader yet";
  } else if (protocol_.joining.seat() != Seat::kSettled) {
    status.not_ready = node + protocol_.joining.DescribeWait();
    status.removed = protocol_.joining.seat() == Seat::kRemoved;
  } else if (state_.voters_in_force().notes().awaits_majority) {
    status.not_ready = node + "waits until a majority of the members has the restored state: start them";
  }
  return status;
}

bool CoreImpl::holds_proposals() const {
  const Leader* role = state_.As<Leader>();
  if (role != nullptr && state_.voters_in_force().notes().awaits_majority) return true;
  return role != nullptr && (protocol_.history.IsFounding() || role->host_version.value_or(0) > agreed_host_version());
}

Offset CoreImpl::epoch_start() const {
  const auto* role = std::get_if<Leader>(&state_.role);
  return role == nullptr ? kNoOffset : role->epoch_start;
}

std::optional<Instant> CoreImpl::snapshot_asked_at() const {
  const auto* role = std::get_if<Leader>(&state_.role);
  return role == nullptr ? std::nullopt : ForDriver(role->snapshot_asked_at);
}

std::vector<ReplicaProgress> CoreImpl::Progress() const {
  std::vector<ReplicaProgress> out;
  const auto* role = std::get_if<Leader>(&state_.role);
  if (role == nullptr) return out;
  for (const auto& [key, replica] : role->replicas.replicas()) {
    // An observer that was silent for so long has left.
    const bool is_here =
        replica.last_fetch.has_value() && state_.now - *replica.last_fetch < ReplicaTable::kObserverExpiry;
    if (!is_here && !state_.voters_in_force().Contains(key)) continue;
    out.push_back({key, replica.durable_end(), ForDriver(replica.last_fetch), ForDriver(replica.last_caught_up),
                   replica.busy, replica.priority, replica.asleep});
  }
  return out;
}

std::optional<LeaderVitals> CoreImpl::vitals() const {
  const auto* const role = std::get_if<Leader>(&state_.role);
  if (role == nullptr || state_.life != Life::kRuns) return std::nullopt;
  return LeaderVitals{.now = state_.now,
                      .time_lost = lost_,
                      .fetch_timeout = state_.timing.Fetch(),
                      .backlog = &protocol_.candidacy.backlog(),
                      .own_disk = &state_.disk_wait,
                      .other_disks = &role->disks_elsewhere,
                      .apply_stalled = protocol_.candidacy.apply_stalled(),
                      .is_sole_voter = state_.voters_in_force().IsSoleVoter(state_.config.self),
                      .has_transfer = protocol_.transfers.is_running(),
                      .has_voter_change = role->change.has_value()};
}

RecoveredState::VotersAt CoreImpl::VotersAsOf(Offset end) const { return state_.log.voter_history().AsOf(end); }

Epoch CoreImpl::EpochAt(Offset offset) const { return state_.log.epochs().EpochAt(offset); }

}  // namespace quorate::raft
