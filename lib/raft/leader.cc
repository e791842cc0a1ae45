// The leader: appends, serves fetch sessions, counts what is durable, and notices when nobody listens any more.
// docs/replication.md tells the story.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "quorate/status.h"
#include "raft/control_records.h"
#include "raft/core_impl.h"

namespace quorate::raft {
namespace {

// One push. Large enough to keep a disk busy, small enough that the high watermark isn't stuck behind it.
constexpr size_t kPushBytesMax = 1u << 20;

}  // namespace

// ---- Appending --------------------------------------------------------------------------------------

absl::StatusOr<Offset> CoreImpl::Propose(Instant now, absl::Span<const absl::string_view> records, int64_t wall_ms) {
  Begin(now);
  Leader* const role = As<Leader>();
  if (role == nullptr) return NotLeaderError();
  if (transferring()) {
    StatusDetail detail;
    detail.reason = Reason::kLeadershipLost;
    detail.outcome = Outcome::kNotApplied;
    detail.leader = LeaderHint{transfer_->target.id, epoch_, Endpoint()};
    return MakeError(detail, absl::StrCat("leadership is being handed over to node ", transfer_->target.id.value()));
  }
  return AppendAsLeader(*role, BatchKind::kData, records, wall_ms);
}

absl::StatusOr<Offset> CoreImpl::AppendAsLeader(Leader& role, BatchKind kind,
                                                absl::Span<const absl::string_view> records, int64_t wall_ms) {
  const Offset base = log_.end_offset();
  absl::StatusOr<Batch> batch = Batch::Make({.base_offset = base,
                                             .epoch = epoch_,
                                             .kind = kind,
                                             .cluster_hash = config_.cluster_id.value().low(),
                                             .append_time_ms = wall_ms},
                                            records);
  if (!batch.ok()) return batch.status();
  if (absl::Status appended = log_.Append(*std::move(batch)); !appended.ok()) return appended;
  disk_wait_.Appended(now_, log_.end_offset());
  role.disks_elsewhere.Appended(now_, log_.end_offset());
  role.watermark_pace.Appended(now_);
  role.push_needed = true;
  return base;
}

void CoreImpl::AppendLeaderChange(Leader& role, const std::vector<ReplicaKey>& granting) {
  // M-15: a record of our own epoch, so that the high watermark has something to move to.
  LeaderChange change{.leader = config_.self.id, .voters = {}, .granting_voters = granting};
  for (const Voter& voter : voters_in_force().voters()) change.voters.push_back(voter.key);
  std::vector<std::string> records = {EncodeControlRecord(change)};
  if (!log_.has_voters_record()) {
    // The first leader writes the configured voters down; from here on the log says who votes (KIP-853).
    records.push_back(EncodeControlRecord(KRaftVersion{kKRaftVersion}));
    records.push_back(EncodeControlRecord(VotersRecord{voters_in_force().voters(), voters_in_force().removed()}));
  }
  const std::vector<absl::string_view> views(records.begin(), records.end());
  absl::StatusOr<Offset> appended = AppendAsLeader(role, BatchKind::kControl, views, /*wall_ms=*/0);
  if (!appended.ok()) HaltWith(Reason::kCorruption, appended.status().message());
}

// ---- Telling the voters who leads -------------------------------------------------------------------

void CoreImpl::SendBeginEpoch(Leader& role) {
  role.tick_at = now_ + timing_.Resend();
  for (const ReplicaKey& voter : OtherVoters()) {
    raft::Progress& replica = role.replicas.ForVoter(voter);
    const bool fetches = now_ - replica.last_fetch.value_or(role.since) < timing_.BeginEpochPeriod();
    if (replica.begin_acknowledged && fetches && replica.hears()) continue;
    const bool rests = replica.begin_acknowledged && !fetches;
    const absl::Duration period = rests ? timing_.BeginEpochPeriod() : timing_.Resend();
    if (replica.begin_sent.has_value() && now_ - *replica.begin_sent < period) continue;
    replica.begin_sent = now_;
    if (replica.begin_id == 0) replica.begin_id = outbox_.NewRequestId();
    outbox_.Ask(voter, replica.begin_id, BeginEpochRequest{.epoch = epoch_, .leader_endpoints = leader_.endpoints()});
  }
}

void CoreImpl::On(const Message& message, const BeginEpochResponse& response) {
  if (As<Leader>() == nullptr || !AcceptAnswer(message, response.epoch, response.leader)) return;
  Leader* const role = As<Leader>();
  const Voter* voter = voters_in_force().Find(message.from);
  if (role == nullptr || voter == nullptr || response.error != PeerError::kNone) return;
  raft::Progress& replica = role->replicas.ForVoter(voter->key);
  if (message.request_id != replica.begin_id) return;
  replica.begin_acknowledged = true;
  // M-09: the answer came on the leader's connection, and fetches come on the voter's, which a firewall may refuse. A
  // voter that only answers acknowledges nothing, so it counts for a limited time after its last fetch.
  replica.Hears(std::min(now_, replica.last_fetch.value_or(role->since) + timing_.FetchGrace()));
}

// ---- Fetch sessions ---------------------------------------------------------------------------------

void CoreImpl::On(const Message& message, const FetchRequest& request) {
  const auto refuse = [&](PeerError error) { Reply(message, FetchAnswer(error, request.session)); };
  if (request.session == 0 || request.fetch_offset < Offset(0) || request.last_fetched_epoch < Epoch(0) ||
      request.last_fetched_epoch > request.epoch || request.durable_end < Offset(0) ||
      request.durable_end > request.fetch_offset) {
    return refuse(PeerError::kInvalidRequest);
  }
  Leader* const role = LeaderOf(request.epoch);
  if (role == nullptr) return refuse(WhyNotLeaderOf(request.epoch));
  if (!message.to.Matches(config_.self) && message.to.id >= kNoNode) return refuse(PeerError::kWrongVoter);
  // A round that was never begun can't have been seen.
  if (request.read_round > role->read_round) return refuse(PeerError::kInvalidRequest);
  raft::Progress* replica = role->replicas.FindOrAdd(message.from, voters_in_force(), now_);
  if (replica == nullptr) return refuse(PeerError::kShuttingDown);
  if (replica->Refuses(message.from_incarnation)) return refuse(PeerError::kFencedReplica);

  replica->priority = request.priority;
  switch (replica->Classify(message, request)) {
    case raft::Progress::Arrival::kStale:
      return;
    case raft::Progress::Arrival::kUnproven:
      return AskForProof(*role, message, request, *replica);
    case raft::Progress::Arrival::kNewSession:
      return OpenFetch(*role, message, request, *replica);
    case raft::Progress::Arrival::kSameSession:
      // Refused, but here again: our answer was lost.
      if (!replica->open()) return OpenFetch(*role, message, request, *replica);
      break;
  }
  if (replica->Acknowledge(request)) {
    replica->Hears(now_);
  } else {
    replica->owes_answer = true;  // what acknowledges nothing new asks for a sign of life
  }
  replica->Fetched(now_);
  if (replica->priority != kPriorityNever && voters_in_force().Contains(message.from)) {
    role->disks_elsewhere.Stored(now_, replica->durable_end());
  }
  if (replica->fetch_offset() >= log_.end_offset()) replica->last_caught_up = now_;
  role->push_needed = true;
  AdvanceHighWatermark(*role);
}

void CoreImpl::OpenFetch(Leader& role, const Message& message, const FetchRequest& request, raft::Progress& replica) {
  if (replica.WentBack(message, request, role.read_round)) {
    effects_.refused_life = RefusedLife{message.from, request.durable_end, replica.durable_end()};
    return Reply(message, FetchAnswer(PeerError::kFencedReplica, request.session));
  }
  if (std::optional<FetchResponse> elsewhere = CheckPosition(request)) {
    replica.Refuse(message, request, role.read_round);
    // A replica that loads or verifies a snapshot has no open session for a while, and is there nevertheless.
    replica.Fetched(now_);
    replica.begin_acknowledged = true;
    return Reply(message, *std::move(elsewhere));
  }
  replica.Open(message, request, role.read_round);
  replica.owes_answer = true;
  replica.begin_acknowledged = true;
  replica.Fetched(now_);
  if (replica.fetch_offset() >= log_.end_offset()) replica.last_caught_up = now_;
  role.push_needed = true;
  AdvanceHighWatermark(role);
}

void CoreImpl::AskForProof(Leader& role, const Message& message, const FetchRequest& request,
                           const raft::Progress& replica) {
  if (role.read_round == replica.adopted_round()) ++role.read_round;
  FetchResponse response = FetchAnswer(PeerError::kNone, request.session);
  response.base_offset = request.fetch_offset;
  response.read_round = role.read_round;
  // No high watermark: the position hasn't been validated (M-18).
  Reply(message, std::move(response));
}

std::optional<FetchResponse> CoreImpl::CheckPosition(const FetchRequest& request) const {
  FetchResponse response = FetchAnswer(PeerError::kNone, request.session);
  response.base_offset = request.fetch_offset;
  response.high_watermark = high_watermark_;
  if (NeedsSnapshot(request)) {
    response.snapshot = snapshot();
    return response;
  }
  if (request.fetch_offset == Offset(0)) return std::nullopt;  // an empty log is a prefix of every log
  const LogPosition ours = log_.epochs().EndOffsetFor(request.last_fetched_epoch, log_.end_offset());
  if (ours.epoch == request.last_fetched_epoch && request.fetch_offset <= ours.end) return std::nullopt;
  response.diverging = ours;  // M-19
  return response;
}

bool CoreImpl::FetchedLately(const Leader& role, const ReplicaKey& key) const {
  const raft::Progress* replica = role.replicas.Find(key);
  return replica != nullptr && !replica->fenced() && replica->last_fetch.has_value() &&
         now_ - *replica->last_fetch < timing_.Fetch();
}

// ---- Pushing ----------------------------------------------------------------------------------------

void CoreImpl::PushAll(Leader& role) {
  if (!std::exchange(role.push_needed, false)) return;
  for (auto& [key, replica] : role.replicas.replicas()) {
    if (replica.open()) PushTo(role, key, replica);
  }
}

void CoreImpl::PushTo(Leader& role, const ReplicaKey& key, raft::Progress& replica) {
  while (replica.send_position() < log_.end_offset()) {
    const size_t room = std::min(replica.SendRoom(), QUORATE_BUGGIFY("small-push") ? 1 : kPushBytesMax);
    if (room == 0 || replica.pending_read != 0) break;
    std::vector<Batch> batches = log_.tail().Read(replica.send_position(), room);
    if (batches.empty()) {
      replica.pending_read = ++last_work_id_;
      effects_.read_log.push_back({replica.pending_read, replica.send_position(), room});
      break;
    }
    SendBatches(role, key, replica, std::move(batches));
  }
  const bool committed = replica.told_high_watermark < high_watermark_ && !role.watermark_pace.waits();
  const bool news = committed || replica.told_read_round < role.read_round;
  if (news || replica.owes_answer) SendPush(key, replica, PushMessage(role, replica));
}

void CoreImpl::SendBatches(const Leader& role, const ReplicaKey& key, raft::Progress& replica,
                           std::vector<Batch> batches) {
  FetchResponse response = PushMessage(role, replica);
  size_t bytes = 0;
  for (const Batch& batch : batches) bytes += batch.size();
  const Offset end = batches.back().end_offset();
  response.batches = std::move(batches);
  SendPush(key, replica, std::move(response));
  replica.Sent(end, bytes);
}

FetchResponse CoreImpl::FetchAnswer(PeerError error, uint64_t session) const {
  auto response = Response<FetchResponse>(error);
  response.session = session;
  return response;
}

FetchResponse CoreImpl::PushMessage(const Leader& role, const raft::Progress& replica) const {
  FetchResponse response;
  response.epoch = epoch_;
  response.session = replica.session();
  response.leader.id = leader_.id();
  // A replica that asks may not follow us yet; one that is being pushed to does, and knows where we are.
  if (replica.owes_answer) response.leader.endpoints = leader_.endpoints();
  response.base_offset = replica.send_position();
  response.high_watermark = high_watermark_;
  response.read_round = role.read_round;
  return response;
}

void CoreImpl::SendPush(const ReplicaKey& key, raft::Progress& replica, FetchResponse response) {
  replica.told_high_watermark = response.high_watermark;
  replica.told_read_round = response.read_round;
  replica.owes_answer = false;
  outbox_.Answer({key, replica.incarnation(), replica.session()}, std::move(response));
}

void CoreImpl::LogRead(Instant now, uint64_t id, absl::StatusOr<std::vector<Batch>> batches) {
  if (!Begin(now)) return;
  Leader* const role = As<Leader>();
  if (role == nullptr) return;
  for (auto& [key, replica] : role->replicas.replicas()) {
    if (replica.pending_read != id) continue;
    replica.pending_read = 0;
    // A read for an earlier session or epoch has lost its number (M-17).
    if (!batches.ok()) {
      // F-D07: trying for ever would starve the replica without a word; another leader may have what we lost.
      return HaltWith(Reason::kStorage,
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

void CoreImpl::AdvanceHighWatermark(Leader& role) {
  // M-14: the leader too counts as far as it is durable. M-13: and so do the others.
  const Offset reached = MajorityReached(role, log_.durable_end(), kNoOffset, [](const raft::Progress& replica) {
    return replica.fenced() ? kNoOffset : replica.durable_end();
  });
  // M-15: older records are only committed by one of this epoch on top of them (Raft section 5.4.2, figure 8).
  if (reached <= role.epoch_start || reached <= high_watermark_) return;
  if (!QUORATE_INVARIANT(reached <= log_.end_offset(), "committed=", reached.value(),
                         " log_end=", log_.end_offset().value())) {
    return;
  }
  role.disks_elsewhere.Committed(disk_wait_, now_, high_watermark_, reached);
  high_watermark_ = reached;
  effects_.high_watermark = high_watermark_;
  role.watermark_pace.Moved(now_);
  role.push_needed = true;
}

Instant CoreImpl::MajorityContact(const Leader& role) const {
  return MajorityReached(role, now_, role.since,
                         [&](const raft::Progress& replica) { return replica.last_contact.value_or(role.since); });
}

void CoreImpl::RunTimersOf(Leader& role) {
  if (now_ >= role.quorum_deadline) {
    // Contacts only get newer: until the last computed deadline there was nothing to compute.
    role.quorum_deadline = MajorityContact(role) + timing_.CheckQuorum();
    if (now_ >= role.quorum_deadline) {
      QUORATE_MARK("C-18");
      return BecomeResigned(role, /*requested=*/false);
    }
  }
  if (DiskHangs(role)) return BecomeResigned(role, /*requested=*/false);
  if (now_ >= role.tick_at) SendBeginEpoch(role);
  if (now_ >= role.snapshot_send_at) ReadSnapshots(role);
  if (now_ >= role.relief_at) SeekRelief(role);
  if (role.watermark_pace.Tick(now_)) role.push_needed = true;
}

Instant CoreImpl::DeadlineOf(const Leader& role) const {
  Instant next = std::min(role.snapshot_send_at, role.watermark_pace.due());
  if (role.change.has_value()) next = std::min(next, role.change->Deadline());
  if (voters_in_force().IsSoleVoter(config_.self)) return next;
  return std::min({role.tick_at, role.quorum_deadline, role.relief_at, next});
}

bool CoreImpl::DiskHangs(const Leader& role) const {
  // The followers hear such a leader and would keep it for ever, though every proposal waits for one disk more than
  // it has to. Alone, there is nobody to hand over to.
  return role.disks_elsewhere.AreAheadOf(disk_wait_, now_, timing_.DiskStall()) &&
         !voters_in_force().IsSoleVoter(config_.self);
}

}  // namespace quorate::raft
