#include "raft/leader.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "quorate/limits.h"
#include "raft/control_records.h"
#include "raft/quorum_notes.h"
#include "raft/readmission.h"

namespace quorate::raft {
namespace {

// One push. Large enough to keep a disk busy, small enough that the high watermark isn't stuck behind it.
constexpr size_t kPushBytesMax = 1u << 20;

}  // namespace

// ---- Appending --------------------------------------------------------------------------------------

absl::StatusOr<Offset> Leading::Propose(BatchKind kind, absl::Span<const absl::string_view> records, int64_t wall_ms) {
  Leader* const role = state_.As<Leader>();
  if (role == nullptr) return state_.NotLeaderError();
  if (transfers_.transferring()) {
    StatusDetail detail;
    detail.reason = Reason::kLeadershipLost;
    detail.outcome = Outcome::kNotApplied;
    detail.leader = LeaderHint{transfers_.target().id, state_.epoch, Endpoint()};
    return MakeError(detail, absl::StrCat("leadership is being handed over to node ", transfers_.target().id.value()));
  }
  return AppendAsLeader(*role, kind, records, wall_ms);
}

absl::StatusOr<Offset> Leading::AppendAsLeader(Leader& role, BatchKind kind,
                                               absl::Span<const absl::string_view> records, int64_t wall_ms) {
  const Offset base = state_.log.end_offset();
  absl::StatusOr<Batch> batch = Batch::Make({.base_offset = base,
                                             .epoch = state_.epoch,
                                             .kind = kind,
                                             .cluster_hash = state_.config.cluster_id.value().low(),
                                             .append_time_ms = wall_ms},
                                            records);
  if (!batch.ok()) return batch.status();
  if (absl::Status appended = state_.log.Append(*std::move(batch)); !appended.ok()) return appended;
  state_.disk_wait.Appended(state_.now, state_.log.end_offset());
  role.disks_elsewhere.Appended(state_.now, state_.log.end_offset());
  role.watermark_pace.Appended(state_.now);
  role.push_needed = true;
  return base;
}

void Leading::AppendLeaderChange(Leader& role, const std::vector<ReplicaKey>& granting) {
  // M-15: a record of our own epoch, so that the high watermark has something to move to.
  LeaderChange change{.leader = state_.config.self.id, .voters = {}, .granting_voters = granting};
  for (const Voter& voter : state_.voters_in_force().voters()) change.voters.push_back(voter.key);
  if (granting.size() == limits::kVotersMax) change.granting_voters.pop_back();
  change.granting_voters.push_back(ProcessNote(state_.config.incarnation));
  std::vector<std::string> records = {EncodeControlRecord(change)};
  if (!state_.log.has_voters_record()) {
    // The first leader writes the configured voters down; from here on the log says who votes (KIP-853).
    records.push_back(EncodeControlRecord(KRaftVersion{kKRaftVersion}));
    const QuorumNotes notes{.history = state_.is_bound() ? state_.history() : state_.stored.founding,
                            .level = state_.founding_level,
                            .state_precedes_log = state_.config.state_precedes_log,
                            .awaits_majority = state_.config.backup != 0 && !state_.HasListedMajority()};
    records.push_back(EncodeVoters(VoterSet(state_.FoundingVoters(), {}, notes)));
  }
  const std::vector<absl::string_view> views(records.begin(), records.end());
  absl::StatusOr<Offset> appended = AppendAsLeader(role, BatchKind::kControl, views, /*wall_ms=*/0);
  if (!appended.ok()) roles_.HaltWith(Reason::kCorruption, appended.status().message());
  if (state_.founders.empty()) return;
  role.replicas.AdoptKeys(state_.voters_in_force());
  state_.peers.Recheck();
}

// ---- Telling the voters who leads -------------------------------------------------------------------

void Leading::SendBeginEpoch(Leader& role) {
  role.tick_at = state_.now + state_.timing.Resend();
  for (const ReplicaKey& voter : state_.OtherVoters()) {
    Progress& replica = role.replicas.ForVoter(voter);
    const bool fetches = state_.now - replica.last_fetch.value_or(role.since) < state_.timing.BeginEpochPeriod();
    if (replica.begin_acknowledged && fetches && replica.hears()) continue;
    const bool rests = replica.begin_acknowledged && !fetches;
    const absl::Duration period = rests ? state_.timing.BeginEpochPeriod() : state_.timing.Resend();
    if (replica.begin_sent.has_value() && state_.now - *replica.begin_sent < period) continue;
    // M-172: the first one is still on its way, and thousands of repeats would queue behind it.
    const bool is_unanswered = replica.begin_sent.has_value() && replica.begin_id != 0 && !replica.begin_acknowledged;
    if (is_unanswered && state_.config.push_room && state_.config.push_room(voter.id) == 0) continue;
    replica.begin_sent = state_.now;
    if (replica.begin_id == 0) replica.begin_id = state_.outbox.NewRequestId();
    state_.outbox.Ask(voter, replica.begin_id,
                      BeginEpochRequest{.epoch = state_.epoch, .leader_endpoints = state_.leader.endpoints()});
  }
}

void Leading::AnnounceLongWork(Leader& role) {
  if (state_.now < role.announce_at) return;
  role.announce_at = state_.now + state_.timing.Fetch();
  for (const ReplicaKey& voter : state_.OtherVoters()) {
    state_.outbox.Answer({voter, state_.config.incarnation, kLongWorkNoticeId},
                         BeginEpochRequest{.epoch = state_.epoch, .leader_endpoints = state_.leader.endpoints()});
  }
}

void Leading::On(const Message& message, const BeginEpochResponse& response) {
  if (state_.As<Leader>() == nullptr || !roles_.AcceptAnswer(message, response.epoch, response.leader)) return;
  Leader* const role = state_.As<Leader>();
  const Voter* voter = state_.voters_in_force().Find(message.from);
  if (role == nullptr || voter == nullptr || response.error != PeerError::kNone) return;
  Progress& replica = role->replicas.ForVoter(voter->key);
  if (message.request_id == kLongWorkNoticeId || message.request_id != replica.begin_id) return;
  replica.begin_acknowledged = true;
  // M-09: the answer came on the leader's connection, and fetches come on the voter's, which a firewall may refuse. A
  // voter that only answers acknowledges nothing, so it counts for a limited time after its last fetch.
  const Instant counts_until = replica.last_fetch.has_value() ? *replica.last_fetch + state_.timing.ReconnectGrace()
                                                              : role->since + state_.timing.FetchGrace();
  replica.Hears(std::min(state_.now, counts_until));
}

// ---- Fetch sessions ---------------------------------------------------------------------------------

void Leading::On(const Message& message, const FetchRequest& request) {
  const auto refuse = [&](PeerError error) { state_.Reply(message, FetchAnswer(error, request.session)); };
  if (request.session == 0 || request.fetch_offset < Offset(0) || request.last_fetched_epoch < Epoch(0) ||
      request.last_fetched_epoch > request.epoch || request.durable_end < Offset(0) ||
      request.durable_end > request.fetch_offset) {
    return refuse(PeerError::kInvalidRequest);
  }
  Leader* const role = state_.LeaderOf(request.epoch);
  if (role == nullptr) return refuse(state_.WhyNotLeaderOf(request.epoch));
  if (!message.to.Matches(state_.config.self) && message.to.id >= kNoNode) return refuse(PeerError::kWrongVoter);
  // A round that was never begun can't have been seen.
  if (request.read_round > role->read_round) return refuse(PeerError::kInvalidRequest);
  Progress* replica = role->replicas.FindOrAdd(message.from, state_.voters_in_force(), state_.now);
  if (replica == nullptr) return refuse(PeerError::kShuttingDown);
  if (replica->IsHeldByAnother(message.from.directory)) {
    replica->contested = true;  // see Membership::NameContestedSeat
    return refuse(PeerError::kWrongVoter);
  }
  if (replica->Refuses(message.from_incarnation)) return refuse(PeerError::kFencedReplica);
  if (!Readmit(state_, *role, message, request, *replica)) {
    return AskForProof(*role, message, request, *replica);
  }

  replica->arriving.Ended();
  replica->priority = request.priority;
  replica->busy = request.busy;
  replica->joined_busy = replica->joined_busy && request.busy;
  // F-D12: a record that waits for a possible successor to appear doesn't wait for that successor's disk.
  const bool may_succeed = replica->priority != kPriorityNever && state_.voters_in_force().Contains(message.from);
  const bool was_away = state_.now - replica->last_fetch.value_or(role->since) >= state_.timing.NewcomerSilence();
  if (!may_succeed || was_away) replica->measured_since = state_.now;
  switch (replica->Classify(message, request)) {
    case Progress::Arrival::kStale:
      return;
    case Progress::Arrival::kUnproven:
      return AskForProof(*role, message, request, *replica);
    case Progress::Arrival::kNewSession:
      return OpenFetch(*role, message, request, *replica);
    case Progress::Arrival::kSameSession:
      // Refused, but here again: our answer was lost.
      if (!replica->open()) return OpenFetch(*role, message, request, *replica);
      break;
  }
  if (replica->Acknowledge(request)) {
    replica->Hears(state_.now);
  } else {
    replica->owes_answer = true;  // what acknowledges nothing new asks for a sign of life
  }
  replica->Fetched(state_.now);
  if (may_succeed) role->disks_elsewhere.Stored(state_.now, replica->durable_end(), replica->measured_since);
  replica->CompareWith(state_.now, state_.log.end_offset());
  role->push_needed = true;
  AdvanceHighWatermark(*role);
}

// M-60: the replica's fetches queue behind that request, so its bytes stand for one that asks for a sign of life.
void Leading::OnRequestPart(Leader& role, NodeId from, IncarnationId process, size_t bytes) {
  for (auto& [key, replica] : role.replicas.replicas()) {
    if (key.id != from || !replica.open() || replica.incarnation() != process) continue;
    if (!replica.arriving.Grew(state_.now, bytes)) continue;
    replica.Fetched(state_.now);
    replica.owes_answer = role.push_needed = true;
  }
}

void Leading::StepReadmissions(Leader& role) {
  if (role.held_fetches.empty()) return;
  if (state_.log.end_offset() < role.barrier_end && !role.holds_control_records) {
    // This record changes nothing, and every release reads it.
    const std::string record = EncodeControlRecord(KRaftVersion{kKRaftVersion});
    const absl::StatusOr<Offset> appended = AppendAsLeader(role, BatchKind::kControl, {record}, /*wall_ms=*/0);
    if (!appended.ok()) return roles_.HaltWith(Reason::kCorruption, appended.status().message());
  }
  for (const Message& fetch : TakeReadmittedFetches(state_, role)) On(fetch, std::get<FetchRequest>(fetch.body));
}

void Leading::OpenFetch(Leader& role, const Message& message, const FetchRequest& request, Progress& replica) {
  if (replica.WentBack(message, request, role.read_round)) {
    state_.effects.refused_life = RefusedLife{message.from, request.durable_end, replica.durable_end()};
    return state_.Reply(message, FetchAnswer(PeerError::kFencedReplica, request.session));
  }
  if (std::optional<FetchResponse> elsewhere = CheckPosition(message, request)) {
    replica.Refuse(message, request, role.read_round);
    // A replica that loads or verifies a snapshot has no open session for a while, and is there nevertheless.
    replica.Fetched(state_.now);
    replica.begin_acknowledged = true;
    return state_.Reply(message, *std::move(elsewhere));
  }
  replica.Open(message, request, role.read_round);
  replica.owes_answer = true;
  replica.begin_acknowledged = true;
  replica.Fetched(state_.now);
  replica.CompareWith(state_.now, state_.log.end_offset());
  role.push_needed = true;
  AdvanceHighWatermark(role);
}

void Leading::AskForProof(Leader& role, const Message& message, const FetchRequest& request, const Progress& replica) {
  if (role.read_round == replica.adopted_round()) ++role.read_round;
  FetchResponse response = FetchAnswer(PeerError::kNone, request.session);
  response.base_offset = request.fetch_offset;
  response.read_round = role.read_round;
  // No high watermark: the position hasn't been validated (M-18).
  state_.Reply(message, std::move(response));
}

std::optional<FetchResponse> Leading::CheckPosition(const Message& message, const FetchRequest& request) const {
  FetchResponse response = FetchAnswer(PeerError::kNone, request.session);
  response.base_offset = request.fetch_offset;
  response.high_watermark = state_.high_watermark;
  const uint32_t theirs = message.standing->fingerprint;
  if (const uint32_t own = state_.log.fingerprint(request.last_fetched_epoch);
      own != 0 && theirs != 0 && own != theirs) {
    // M-47: that epoch was led twice, so the logs part where it begins, or earlier.
    response.diverging =
        state_.log.epochs().EndOffsetFor(Epoch(request.last_fetched_epoch.value() - 1), state_.log.end_offset());
    return response;
  }
  if (snapshots_.NeedsSnapshot(request)) {
    // M-93: the replica first gives up the records that this log never had, or halts if they are committed.
    response.diverging =
        state_.log.lineage().FindDivergence({request.last_fetched_epoch, request.fetch_offset}, theirs);
    // A position in the replica's own last epoch ends the comparison, and goes with the snapshot. The replica must not
    // cut its log there: the lineage may begin later than that epoch, and the position then lie inside a batch.
    if (response.diverging.has_value() && response.diverging->epoch != request.last_fetched_epoch) return response;
    const bool has_no_room = state_.config.links_are_monitored && request.busy && request.credit_bytes == 0;
    response.snapshot = has_no_room ? snapshots_.Available() : snapshots_.ForFollower();
    return response;
  }
  if (request.fetch_offset == Offset(0)) return std::nullopt;  // an empty log is a prefix of every log
  const LogPosition ours = state_.log.epochs().EndOffsetFor(request.last_fetched_epoch, state_.log.end_offset());
  if (ours.epoch == request.last_fetched_epoch && request.fetch_offset <= ours.end) return std::nullopt;
  response.diverging = ours;  // M-19
  return response;
}

// ---- Pushing ----------------------------------------------------------------------------------------

void Leading::PushAll(Leader& role) {
  if (!std::exchange(role.push_needed, false)) return;
  for (auto& [key, replica] : role.replicas.replicas()) {
    if (replica.open()) PushTo(role, key, replica);
  }
}

void Leading::PushTo(Leader& role, const ReplicaKey& key, Progress& replica) {
  while (replica.send_position() < state_.log.end_offset()) {
    size_t room = std::min(replica.SendRoom(), QUORATE_BUGGIFY("small-push") ? 1 : kPushBytesMax);
    if (room == 0 || replica.pending_read != 0) break;
    if (state_.config.push_room) room = std::min(room, state_.config.push_room(key.id));
    if (room == 0) {
      role.push_needed = true;  // M-172: the driver comes back when there is room
      break;
    }
    std::vector<Batch> batches = state_.log.tail().Read(replica.send_position(), room);
    if (batches.empty()) {
      replica.pending_read = ++state_.last_work_id;
      state_.effects.read_log.push_back({replica.pending_read, replica.send_position(), room, key.id});
      break;
    }
    SendBatches(role, key, replica, std::move(batches));
  }
  const bool committed = replica.told_high_watermark < state_.high_watermark && !role.watermark_pace.waits();
  // M-172: a replica that knows that it lacks committed records needn't hear of each further commit.
  const bool is_held = state_.config.push_room && replica.told_high_watermark > replica.send_position();
  const bool news = (committed && !is_held) || replica.told_read_round < role.read_round;
  if (news || replica.owes_answer) SendPush(key, replica, PushMessage(role, replica));
}

void Leading::SendBatches(const Leader& role, const ReplicaKey& key, Progress& replica, std::vector<Batch> batches) {
  FetchResponse response = PushMessage(role, replica);
  size_t bytes = 0;
  for (const Batch& batch : batches) bytes += batch.size();
  const Offset end = batches.back().end_offset();
  response.batches = std::move(batches);
  SendPush(key, replica, std::move(response));
  replica.Sent(end, bytes);
}

FetchResponse Leading::FetchAnswer(PeerError error, uint64_t session) const {
  auto response = state_.Response<FetchResponse>(error);
  response.session = session;
  return response;
}

FetchResponse Leading::PushMessage(const Leader& role, const Progress& replica) const {
  FetchResponse response;
  response.epoch = state_.epoch;
  response.session = replica.session();
  response.leader.id = state_.leader.id();
  // A replica that asks may not follow us yet; one that is being pushed to does, and knows where we are.
  if (replica.owes_answer) response.leader.endpoints = state_.leader.endpoints();
  response.base_offset = replica.send_position();
  response.high_watermark = state_.high_watermark;
  response.read_round = role.read_round;
  return response;
}

void Leading::SendPush(const ReplicaKey& key, Progress& replica, FetchResponse response) {
  replica.told_high_watermark = response.high_watermark;
  replica.told_read_round = response.read_round;
  replica.owes_answer = false;
  state_.outbox.Answer({key, replica.incarnation(), replica.session()}, std::move(response));
}

void Leading::OfferSnapshot(Leader& role) {
  for (auto& [key, replica] : role.replicas.replicas()) {
    if (!replica.open() || replica.send_position() >= state_.log.start().end) continue;
    // The batches that it would be sent next are gone, and so are those that are being read for it.
    FetchResponse response = PushMessage(role, replica);
    response.snapshot = snapshots_.Available();
    SendPush(key, replica, std::move(response));
    replica.pending_read = 0;
    replica.Close();
  }
}

void Leading::LogRead(uint64_t id, absl::StatusOr<std::vector<Batch>> batches) {
  Leader* const role = state_.As<Leader>();
  if (role == nullptr) return;
  for (auto& [key, replica] : role->replicas.replicas()) {
    if (replica.pending_read != id) continue;
    replica.pending_read = 0;
    // A read for an earlier session or epoch has lost its number (M-17).
    if (!batches.ok()) {
      // F-D07: trying for ever would starve the replica without a word; another leader may have what we lost.
      return roles_.HaltWith(Reason::kStorage,
                             absl::StrCat("the log can't be read from offset ", replica.send_position().value(),
                                          " on: ", batches.status().message()));
    }
    if (batches->empty() || batches->front().base_offset() != replica.send_position()) {
      replica.Close();
    } else {
      SendBatches(*role, key, replica, *std::move(batches));
      role->push_needed = true;
    }
    return;
  }
}

// ---- Counting ---------------------------------------------------------------------------------------

void Leading::AdvanceHighWatermark(Leader& role) {
  // M-14: the leader too counts as far as it is durable. M-13: and so do the others.
  const Offset reached = state_.MajorityReached(role, state_.log.durable_end(), kNoOffset, [](const Progress& replica) {
    return replica.fenced() ? kNoOffset : replica.durable_end();
  });
  // M-15: older records are only committed by one of this epoch on top of them (Raft section 5.4.2, figure 8).
  if (reached <= role.epoch_start || reached <= state_.high_watermark) return;
  if (!QUORATE_INVARIANT(reached <= state_.log.end_offset(), "committed=", reached.value(),
                         " log_end=", state_.log.end_offset().value())) {
    return;
  }
  role.disks_elsewhere.Committed(state_.disk_wait, state_.now, state_.high_watermark, reached);
  state_.high_watermark = reached;
  state_.effects.high_watermark = state_.high_watermark;
  role.watermark_pace.Moved(state_.now);
  role.push_needed = true;
}

Instant Leading::MajorityContact(const Leader& role) const {
  return state_.MajorityReached(role, state_.now, role.since,
                                [&](const Progress& replica) { return replica.last_contact.value_or(role.since); });
}

void Leading::RunTimersOf(Leader& role) {
  if (state_.now >= role.quorum_deadline) {
    // Contacts only get newer: until the last computed deadline there was nothing to compute.
    role.quorum_deadline = MajorityContact(role) + state_.timing.CheckQuorum();
    if (state_.now >= role.quorum_deadline) {
      QUORATE_MARK("C-18");
      return roles_.BecomeResigned(role, /*requested=*/false);
    }
  }
  if (DiskHangs(role)) return roles_.BecomeResigned(role, /*requested=*/false);
  if (state_.now >= role.tick_at) SendBeginEpoch(role);
  if (state_.now >= role.snapshot_send_at) snapshots_.ReadSnapshots(role);
  if (state_.now >= role.relief_at) transfers_.SeekRelief(role);
  if (role.watermark_pace.Tick(state_.now)) role.push_needed = true;
}

Instant Leading::DeadlineOf(const Leader& role) const {
  Instant next = std::min(role.snapshot_send_at, role.watermark_pace.due());
  if (role.change.has_value()) next = std::min(next, role.change->Deadline());
  if (state_.voters_in_force().IsSoleVoter(state_.config.self)) return next;
  return std::min({role.tick_at, role.quorum_deadline, role.relief_at, next});
}

bool Leading::DiskHangs(const Leader& role) const {
  // The followers hear such a leader and would keep it for ever, though every proposal waits for one disk more than
  // it has to. Alone, there is nobody to hand over to.
  return role.disks_elsewhere.AreAheadOf(state_.disk_wait, state_.now, state_.timing.DiskStall()) &&
         !state_.voters_in_force().IsSoleVoter(state_.config.self);
}

}  // namespace quorate::raft
