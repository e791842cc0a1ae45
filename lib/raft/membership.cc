#include "raft/membership.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "raft/control_records.h"

namespace quorate::raft {

using Phase = PendingVoterChange::Phase;

// ---- Asking ---------------------------------------------------------------------------------------------

void Membership::RequestVoterChange(uint64_t id, const VoterChange& change, Instant deadline, bool dry_run) {
  const ChangeAsker asker{.id = id, .peer = std::nullopt, .deadline = deadline};
  Leader* const role = state_.As<Leader>();
  if (role == nullptr) return AnswerChange(asker, state_.NotLeaderError());
  if (dry_run) return AnswerChange(asker, DryRun(*role, change));
  AskForChange(*role, change, asker);
}

void Membership::On(const Message& message, const VoterChangeRequest& request) {
  const auto refuse = [&](PeerError error) { state_.Reply(message, state_.Response<VoterChangeResponse>(error)); };
  Leader* const role = state_.LeaderOf(request.epoch);
  if (role == nullptr) return refuse(state_.WhyNotLeaderOf(request.epoch));
  if (!message.to.Matches(state_.config.self)) return refuse(PeerError::kWrongVoter);
  // A replica speaks for itself: it joins, it says where it is, or it takes the place of its own lost disk (KIP-1186).
  VoterChange change = request.change;
  const bool for_itself = change.kind == VoterChange::Kind::kRemove
                              ? change.voter.key.id == message.from.id && change.voter.key != message.from
                              : change.voter.key == message.from;
  if (!for_itself) return refuse(PeerError::kInvalidRequest);
  // A replica that lags may not know yet that it can't take the seat which it would empty.
  if (change.kind == VoterChange::Kind::kRemove && state_.voters_in_force().KeepsOut(message.from))
    return refuse(PeerError::kWrongVoter);
  if (joining_.IsClosedTo(message.from.id)) return refuse(PeerError::kWrongVoter);
  const Progress* const seat = role->replicas.Find({message.from.id, DirectoryId()});
  if (seat != nullptr && seat->IsHeldByAnother(message.from.directory)) return refuse(PeerError::kWrongVoter);
  change.automatic = true;
  AskForChange(*role, change,
               {.id = 0, .peer = Asker::Of(message), .deadline = state_.now + state_.timing.PeerChange()});
}

void Membership::AskForChange(Leader& role, const VoterChange& change, ChangeAsker asker) {
  if (asker.deadline <= state_.now) {
    return AnswerChange(asker, MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                         "the deadline of the voter change had passed when it arrived"));
  }
  if (role.change.has_value() && IsSameChange(role.change->change, change)) {
    if (role.change->Join(change, asker)) return;
    return AnswerChange(asker,
                        MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                                  absl::StrCat(RunningChange::kAskersMax, " callers wait for this change already")));
  }
  MembershipView view = LookAtVoters(role);
  view.dismisses_observers = state_.config.links_are_monitored && !asker.peer.has_value();
  // A replica that repeats its wish, and never gets there, must not keep a person out.
  const bool gives_way =
      role.change.has_value() && role.change->change.automatic && !change.automatic && !role.change->in_log();
  if (gives_way) view.running = nullptr;
  const absl::StatusOr<Verdict> verdict = JudgeVoterChange(view, change);
  if (!verdict.ok() || *verdict == Verdict::kAlreadyDone) return AnswerChange(asker, verdict.status());
  if (transfers_.transferring()) {
    return AnswerChange(asker, MakeError(Reason::kLeadershipLost, Outcome::kNotApplied,
                                         absl::StrCat("leadership is being handed over to node ",
                                                      transfers_.target().id.value(), "; ask there in a moment")));
  }
  if (gives_way) {
    EndChange(role, MakeError(Reason::kChangePending, Outcome::kNotApplied,
                              "it was given up for a change that an operator asked for"));
  }
  role.change.emplace(change).askers.push_back(std::move(asker));
  BeginChange(role);
}

MembershipView Membership::LookAtVoters(const Leader& role) const {
  MembershipView view;
  view.voters = &state_.voters_in_force();
  view.leader_ready = state_.high_watermark > role.epoch_start;
  const std::vector<Voter>* committed = state_.committed_voters();
  view.voters_committed = committed == nullptr || *committed == view.voters->voters();  // new notes change no voter
  view.running = role.change.has_value() ? &role.change->change : nullptr;
  if (!state_.leader.endpoints().empty()) view.listener = state_.leader.endpoints().front().listener;
  for (const Voter& voter : state_.voters_in_force().voters()) {
    const bool is_self = voter.key.Matches(state_.config.self);
    if (!is_self && !state_.FetchedLately(role, voter.key)) continue;
    view.alive.push_back(voter.key);
    const uint8_t priority = is_self ? candidacy_.Priority() : role.replicas.Find(voter.key)->priority;
    if (priority == kPriorityNever) view.never_lead.push_back(voter.key);
  }
  view.retry_after = state_.timing.RetryChange();
  return view;
}

absl::Status Membership::DryRun(const Leader& role, const VoterChange& change) const {
  const MembershipView view = LookAtVoters(role);
  const absl::StatusOr<Verdict> verdict = JudgeVoterChange(view, change);
  if (!verdict.ok() || *verdict == Verdict::kAlreadyDone) return verdict.status();
  // An operator who asks before a removal is about to stop the node as well.
  if (change.kind == VoterChange::Kind::kRemove) return JudgeStop(view, change.voter.key);
  if (change.kind == VoterChange::Kind::kAdd && !state_.FetchedLately(role, change.voter.key))
    return NotFetchingError(change.voter.key);
  return absl::OkStatus();
}

absl::Status Membership::NotFetchingError(const ReplicaKey& key) const {
  StatusDetail detail;
  detail.reason = Reason::kNotCaughtUp;
  detail.outcome = Outcome::kNotApplied;
  detail.retry_after = state_.timing.RetryChange();
  detail.kafka_error = kafka_errors::kRequestTimedOut;
  return MakeError(detail, absl::StrCat("replica ", key.ToString(),
                                        " doesn't fetch from the leader; does it run, with this directory, and does it "
                                        "know the bootstrap servers?"));
}

// ---- The way of a change ------------------------------------------------------------------------------------

void Membership::BeginChange(Leader& role) {
  const VoterChange& change = role.change->change;
  const Voter* known = state_.voters_in_force().Find(change.voter.key);
  const bool new_address = change.kind == VoterChange::Kind::kAdd ||
                           (change.kind == VoterChange::Kind::kUpdate && known->endpoints != change.voter.endpoints);
  // F-N15: an address at which nobody answers, once committed, can keep the quorum from ever electing again. That of
  // this node itself is the one that it listens on.
  if (!new_address || change.voter.key.Matches(state_.config.self)) return AppendVoters(role);
  role.change->phase = Phase::kProbing;
  role.change->probe_id = state_.outbox.NewRequestId();
  role.change->probe_until = state_.now + state_.timing.Probe();
  role.change->probe_resend_at = state_.now;
  state_.peers.Recheck();
}

void Membership::StepVoterChange(Leader& role) {
  if (role.change.has_value()) ExpireChangeAskers(role);
  if (role.change.has_value() && role.change->is_held) {
    AppendVoters(role);
  } else if (role.change.has_value()) {
    switch (role.change->phase) {
      case Phase::kProbing:
        StepProbe(role);
        break;
      case Phase::kCatchingUp:
        StepCatchUp(role);
        break;
      case Phase::kCommitting:
        if (role.change->record < state_.high_watermark) FinishChange(role);
        break;
    }
  }
  if (!state_.is_voter() && state_.committed_voters() == nullptr && !state_.passes_log_on()) {
    // M-35: it led until the set without it was committed by that set. Not a moment longer.
    QUORATE_MARK("C-14");
    return roles_.BecomeResigned(role, /*requested=*/true);
  }
  if (!role.holds_control_records) UpdateNotes(role);
  NameContestedSeat(role);
  UpdateSelf(role);
}

// Notes the agreed host version and level, and gives an id to a history that an earlier release has founded.
void Membership::UpdateNotes(Leader& role) {
  const VoterSet& voters = state_.voters_in_force();
  const bool lacks_id = voters.notes().history.is_zero();
  const int32_t host_version = role.host_version.value_or(voters.notes().host_version);
  const bool closes = role.closes_membership && !voters.notes().is_closed;
  const bool ends_restore = voters.notes().awaits_majority && state_.HasListedMajority();  // M-94
  const bool gives_up_growth = voters.notes().may_grow && !role.change.has_value();        // M-48
  if (!ends_restore && !gives_up_growth && !lacks_id && !closes && host_version == voters.notes().host_version &&
      role.level <= voters.notes().level)
    return;
  if (state_.high_watermark <= role.epoch_start || state_.committed_voters() != nullptr || transfers_.transferring())
    return;
  QuorumNotes notes = voters.notes();
  notes.host_version = host_version;
  notes.is_closed |= closes;
  if (ends_restore) notes.awaits_majority = false;
  if (gives_up_growth) notes.may_grow = false;
  notes.level = std::max(notes.level, role.level);
  if (lacks_id)
    notes.history = state_.is_bound() ? state_.history() : DrawHistoryId(HistoryOrigin::kAdopted, state_.random);
  AppendNotes(role, notes);
}

void Membership::AppendNotes(Leader& role, const QuorumNotes& notes) {
  const VoterSet& voters = state_.voters_in_force();
  const std::string record = EncodeVoters(VoterSet(voters.voters(), voters.removed(), notes));
  const absl::StatusOr<Offset> appended = leading_.AppendAsLeader(role, BatchKind::kControl, {record}, /*wall_ms=*/0);
  QUORATE_INVARIANT(appended.ok(), appended.status().message());
}

void Membership::ExpireChangeAskers(Leader& role) {
  const bool in_log = role.change->in_log();
  const std::vector<ChangeAsker> expired = role.change->TakeExpired(state_.now);
  for (const ChangeAsker& asker : expired) {
    AnswerChange(asker,
                 MakeError(Reason::kDeadlineExceeded, in_log ? Outcome::kUnknown : Outcome::kNotApplied,
                           absl::StrCat("the deadline passed while the change was ", ToString(role.change->phase),
                                        in_log ? "; it may still be committed" : "; it was given up")));
  }
  if (!in_log && !expired.empty() && role.change->askers.empty()) EndChange(role, absl::OkStatus());
}

void Membership::StepProbe(Leader& role) {
  RunningChange& running = *role.change;
  if (state_.now >= running.probe_until) {
    StatusDetail detail;
    detail.reason = Reason::kUnreachable;
    detail.outcome = Outcome::kNotApplied;
    detail.retry_after = state_.timing.RetryChange();
    detail.kafka_error = kafka_errors::kRequestTimedOut;
    const Voter& voter = running.change.voter;
    return EndChange(role, MakeError(detail, absl::StrCat("nobody answered as replica ", voter.key.ToString(), " at ",
                                                          voter.endpoints.front().Address(), " within ",
                                                          absl::FormatDuration(state_.timing.Probe()))));
  }
  if (state_.now < running.probe_resend_at) return;
  running.probe_resend_at = state_.now + state_.timing.Resend();
  state_.outbox.Ask(ReplicaKey{kProbePeer}, running.probe_id, EndpointCheck());
}

void Membership::AnswerProbe(const Message& message) {
  auto response =
      state_.Response<ProbeResponse>(state_.config.may_vote ? PeerError::kNone : PeerError::kInvalidRequest);
  response.kraft_version_min = state_.config.kraft_version_min;
  response.kraft_version_max = state_.config.kraft_version_max;
  state_.Reply(message, std::move(response));
}

void Membership::On(const Message& message, const ProbeResponse& response) {
  const auto asked = [&]() -> Leader* {
    Leader* const role = state_.As<Leader>();
    const bool ours = role != nullptr && role->change.has_value() && role->change->phase == Phase::kProbing &&
                      role->change->probe_id == message.request_id;
    return ours ? role : nullptr;
  };
  if (asked() == nullptr) return;
  // A newcomer may be far behind in epochs; only one that is ahead says something about ours.
  if (response.epoch > state_.epoch) roles_.AcceptAnswer(message, response.epoch, response.leader);
  Leader* const role = asked();
  if (role == nullptr) return;
  const absl::Status judged = JudgeProbe(role->change->change, message.from, response, kKRaftVersion);
  if (!judged.ok()) return EndChange(*role, judged);
  state_.peers.Recheck();
  if (role->change->change.kind == VoterChange::Kind::kUpdate) return AppendVoters(*role);
  role->change->phase = Phase::kCatchingUp;
  role->change->catch_up.emplace(state_.now, state_.log.end_offset(), state_.timing.CatchUpRound(),
                                 state_.timing.NewcomerSilence());
}

void Membership::StepCatchUp(Leader& role) {
  RunningChange& running = *role.change;
  const ReplicaKey newcomer = running.change.voter.key;
  const Progress* replica = role.replicas.Find(newcomer);
  if (replica != nullptr) running.caught_up_to = replica->durable_end();
  switch (running.catch_up->Step(state_.now, state_.log.end_offset(), running.caught_up_to,
                                 replica == nullptr ? std::nullopt : replica->last_fetch)) {
    case CatchUp::State::kRunning:
      return;
    case CatchUp::State::kDone:
      return AppendVoters(role);
    case CatchUp::State::kSilent:
      return EndChange(role, NotFetchingError(newcomer));
    case CatchUp::State::kTooSlow:
      return EndChange(
          role, MakeError(Reason::kNotCaughtUp, Outcome::kNotApplied,
                          absl::StrCat("replica ", newcomer.ToString(), " is at offset ", running.caught_up_to.value(),
                                       " of ", state_.log.end_offset().value(),
                                       " and falls behind what is written; try again with fewer writes")));
  }
}

void Membership::AppendVoters(Leader& role) {
  if (transfers_.transferring()) return;  // the log has to stand still
  // New notes refuse no change, but a log has at most one uncommitted voters record (I-14).
  const std::vector<Voter>* const committed = state_.committed_voters();
  const bool awaits_notes = committed != nullptr && *committed == state_.voters_in_force().voters();
  role.change->is_held = role.holds_control_records || awaits_notes;
  // M-48: half of an even number of voters commit with a newcomer, so most of them must first know that one may come.
  if (QuorumNotes notes = state_.voters_in_force().notes(); !role.change->is_held && !notes.may_grow &&
                                                            role.change->change.kind == VoterChange::Kind::kAdd &&
                                                            state_.voters_in_force().size() % 2 == 0) {
    notes.may_grow = role.change->is_held = true;
    AppendNotes(role, notes);
  }
  if (role.change->is_held) {
    if (role.change->phase == Phase::kProbing) role.change->phase = Phase::kCatchingUp;
    return;
  }
  VoterChange recorded = role.change->change;
  // A host deletes a replaced replica that returns, and joins with a new one. The old one must not vote meanwhile.
  if (state_.config.links_are_monitored) recorded.automatic = false;
  VoterSet next = Changed(state_.voters_in_force(), recorded);
  // M-48: until this is committed, a majority of the former voters may go on, and it may be just half of the next ones.
  if (const size_t former = state_.voters_in_force().size(); former > 1 && former % 2 == 1 && next.size() != former) {
    QuorumNotes notes = next.notes();
    notes.may_grow = true;
    next = VoterSet(next.voters(), next.removed(), notes);
  }
  const std::string record = EncodeVoters(next);
  const absl::string_view view = record;
  const absl::StatusOr<Offset> offset =
      leading_.AppendAsLeader(role, BatchKind::kControl, absl::MakeConstSpan(&view, 1), /*wall_ms=*/0);
  if (!offset.ok()) return EndChange(role, offset.status());
  role.change->phase = Phase::kCommitting;
  role.change->record = *offset;
  // In force at once (Raft section 6). The voters that count from here on may be fewer or more than a moment ago.
  role.replicas.AdoptKeys(state_.voters_in_force());
  for (const ReplicaKey& voter : state_.OtherVoters()) role.replicas.ForVoter(voter);
  // M-09: a new voter has answered the probe and fetches. As an observer of an idle log it had nothing to acknowledge,
  // so its last contact can be old.
  if (const VoterChange& change = role.change->change; change.kind == VoterChange::Kind::kAdd) {
    Progress& newcomer = role.replicas.ForVoter(change.voter.key);
    newcomer.last_contact = state_.now;
    newcomer.joined_busy = newcomer.busy;
  }
  state_.leader.MovedTo(state_.EndpointsOf(state_.config.self.id));
  state_.peers.Recheck();
  role.quorum_deadline = role.tick_at = state_.now;
  leading_.AdvanceHighWatermark(role);
}

// A static voter lost its disk before it could ask for an update. Once the set names the lost directory, the new one is
// an observer, and takes the seat by the usual removal and addition.
void Membership::NameContestedSeat(Leader& role) {
  for (const Voter& voter : state_.voters_in_force().voters()) {
    const Progress* const seat = voter.key.directory.is_zero() ? role.replicas.Find(voter.key) : nullptr;
    if (seat == nullptr || !seat->contested) continue;
    const MembershipView view = LookAtVoters(role);
    if (view.running != nullptr || !view.leader_ready || !view.voters_committed || transfers_.transferring()) return;
    VoterChange update;
    update.kind = VoterChange::Kind::kUpdate;
    update.automatic = true;
    update.voter = voter;
    update.voter.key.directory = seat->directory();
    role.change.emplace(update);
    return BeginChange(role);
  }
}

void Membership::UpdateSelf(Leader& role) {
  // Nobody else will ask on our behalf.
  const bool wishes = joining_.wish().change.has_value() && joining_.wish().change->kind == VoterChange::Kind::kUpdate;
  if (!wishes || role.change.has_value() || transfers_.transferring()) return;
  const absl::StatusOr<Verdict> verdict = JudgeVoterChange(LookAtVoters(role), *joining_.wish().change);
  if (!verdict.ok() || *verdict != Verdict::kGo) return;
  role.change.emplace(*joining_.wish().change);
  BeginChange(role);
}

// ---- The end of a change ------------------------------------------------------------------------------------

void Membership::FinishChange(Leader& role) {
  // An operator has asked for the same removal since the record was appended, so the replica must not return.
  const VoterChange& change = role.change->change;
  if (!change.automatic && state_.voters_in_force().WasReplaced(change.voter.key)) return AppendVoters(role);
  EndChange(role, absl::OkStatus());
}

void Membership::EndChange(Leader& role, const absl::Status& status) {
  const RunningChange ended = *std::exchange(role.change, std::nullopt);
  state_.peers.Recheck();
  for (const ChangeAsker& asker : ended.askers) AnswerChange(asker, status);
}

void Membership::FailChange(Leader& role, Reason reason, absl::string_view why) {
  if (!role.change.has_value()) return;
  const bool in_log = role.change->in_log();
  EndChange(role, MakeError(reason, in_log ? Outcome::kUnknown : Outcome::kNotApplied, why));
}

void Membership::AnswerChange(const ChangeAsker& asker, const absl::Status& status) {
  if (!asker.peer.has_value()) {
    state_.effects.voter_changes.push_back({asker.id, status});
    return;
  }
  auto response = state_.Response<VoterChangeResponse>(PeerError::kNone);
  if (!status.ok()) {
    const Reason reason = ReasonOf(status);
    const bool elsewhere = reason == Reason::kNotLeader || reason == Reason::kLeadershipLost;
    response.error = elsewhere ? PeerError::kNotLeader : PeerError::kVoterChangeRefused;
    response.message = std::string(status.message().substr(0, limits::kPeerTextBytesMax));
  }
  state_.outbox.Answer(*asker.peer, std::move(response));
}

// ---- Looking ------------------------------------------------------------------------------------------------

std::optional<PendingVoterChange> Membership::voter_change() const {
  const Leader* role = state_.As<Leader>();
  if (role == nullptr || !role->change.has_value()) return std::nullopt;
  const RunningChange& running = *role->change;
  return PendingVoterChange{.change = running.change,
                            .phase = running.phase,
                            .record = running.record,
                            .caught_up_to = running.caught_up_to,
                            .catch_up_target = running.catch_up.has_value() ? running.catch_up->target() : kNoOffset};
}

}  // namespace quorate::raft
