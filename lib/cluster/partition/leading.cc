// This file uses these terms:
// * A *proposal* asks the controller to change the ISR. A leader *resigns* by proposing an ISR without itself.
// * A *joining* follower has caught up, but isn't in the ISR yet.
// * The *ELR* is the controller's list of eligible leader replicas outside the ISR.
// * A *round* measures how long the replicas take to store an append. The round ends when the append has reached every
//   replica that counts for the high watermark.
// * A replica *stalls* if it holds up a round for too long.
#include "cluster/partition/leading.h"

#include <algorithm>
#include <utility>

#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/min_isr_rule.h"
#include "base/simulation.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

// When the leader refuses a batch with a retriable error, the producer may have further batches in flight. Those
// batches then look out of order. For this long after the refusal, the leader gives out-of-order batches the same
// retriable error.
constexpr absl::Duration kSuccessorsWait = absl::Seconds(5);

constexpr int kStallsCountedMax = 8;
constexpr absl::Duration kCheckIntervalMin = absl::Milliseconds(1);

}  // namespace

wire::ErrorCode LastRefusal::Remember(Instant now, wire::ErrorCode refused_with) {
  error = refused_with;
  successors_until = now + kSuccessorsWait;
  return error;
}

bool Leading::MayBegin(const LogState& log, const PartitionInfo& assignment) {
  // Don't lead if the log already has a later epoch. A starting broker replays old metadata, and may briefly see itself
  // as the leader of an old epoch. Records of that epoch would break the epoch history. Replicas need that history to
  // find their common prefix.
  if (log.epochs().last_epoch() > assignment.leader_epoch) return false;
  const bool led_before = log.epochs().StartOf(assignment.leader_epoch).has_value();
  // A broker normally must not resume an epoch that it led before a crash. A sole replica may do so, because it has no
  // follower whose log could diverge.
  return !led_before || assignment.replicas.size() <= 1;
}

void Leading::Begin(Instant now, std::optional<IsrProposal> inherited, Effects* out) {
  followers_.Reset(now, assignment_, options_.self);
  QUORATE_INVARIANT(followers_.Find(options_.self) == nullptr, "self=", options_.self.value());
  if (inherited.has_value() && inherited->partition_epoch == assignment_.partition_epoch) {
    proposal_ = std::move(inherited);
  }
  const std::optional<Offset> led_before = log_.epochs().StartOf(assignment_.leader_epoch);
  epoch_start_ = led_before.value_or(log_.end());
  first_end_ = log_.end();
  last_round_end_ = log_.end();
  if (!led_before.has_value()) {
    log_.BeginEpoch(assignment_.leader_epoch, log_.end());
    epoch_durable_ = false;
    out->log.push_back(
        {.kind = LogChange::Kind::kStartEpoch, .epoch = assignment_.leader_epoch, .offset = epoch_start_});
    // For the first kSuccessorsWait of this epoch, give out-of-order batches a retriable error. This broker or the
    // previous leader may have refused a producer's earlier batch just before this epoch began.
    if (assignment_.leader_epoch > 0) refusal_.Remember(now, wire::kNotLeaderOrFollower);
  }
  AdvanceWatermark(now, out);
  out->isr = true;
}

void Leading::OnPlacement(Instant now, Effects* out) {
  // A newer partition epoch means that the controller has either applied the proposal or will refuse it.
  if (proposal_.has_value() && assignment_.partition_epoch > proposal_->partition_epoch) {
    proposal_.reset();
    refused_proposals_ = 0;
  }
  followers_.SetReplicas(assignment_, options_.self, log_.end());
  AdvanceWatermark(now, out);
  FinishDeletions(out);
  out->isr = true;
}

// Fails the waiting requests. A failed write still reports its offset, because the next leader may commit it (K-P4).
void Leading::End(wire::ErrorCode error, Effects* out) {
  committed_writes_.FailAll(error, &out->finished);
  durable_writes_.FailAll(error, &out->finished);
  deletions_.FailAll(error, &out->finished);
}

void Leading::OnTime(Instant now, Effects* out) {
  committed_writes_.Expire(now, &out->finished);
  durable_writes_.Expire(now, &out->finished);
  deletions_.Expire(now, &out->finished);
  CheckRound(now, out);
  if (now < backoff_end_) return;
  backoff_end_ = Instant::Infinite();
  for (const Follower& follower : followers_.all()) {
    if (follower.rejoin_at > now) backoff_end_ = std::min(backoff_end_, follower.rejoin_at);
  }
  out->isr = true;
}

Instant Leading::next_deadline() const {
  return std::min({committed_writes_.next_deadline(), durable_writes_.next_deadline(), deletions_.next_deadline(),
                   round_.has_value() ? round_->next_check : Instant::Infinite(), backoff_end_});
}

void Leading::CheckInvariants() const {
  QUORATE_INVARIANT(log_.open(), "leader_epoch=", assignment_.leader_epoch);
  QUORATE_INVARIANT(assignment_.leader == options_.self, "leader=", assignment_.leader.value(),
                    " self=", options_.self.value());
  // If two leaders wrote records in the same epoch, replicas couldn't tell those records apart.
  QUORATE_INVARIANT(log_.epochs().last_epoch() == assignment_.leader_epoch, "in_log=", log_.epochs().last_epoch(),
                    " leads=", assignment_.leader_epoch);
  QUORATE_INVARIANT(epoch_start_ <= log_.end(), "epoch_start=", epoch_start_.value(), " end=", log_.end().value());
  if (!proposal_.has_value()) return;
  QUORATE_INVARIANT(
      proposal_->leader_epoch == assignment_.leader_epoch && proposal_->partition_epoch == assignment_.partition_epoch,
      "proposed_in=", proposal_->leader_epoch, "/", proposal_->partition_epoch, " now=", assignment_.leader_epoch, "/",
      assignment_.partition_epoch);
}

// ---- Writing ----

bool HasMinIsr(const PartitionInfo& partition, int32_t min_insync_replicas) {
  // Cap min.insync.replicas at the number of replicas (K-P11). That number normally excludes the replicas that a
  // reassignment is still adding.
  //
  // While the ELR has entries, the number includes the replicas that are being added. A controller of an older release
  // counts them when it maintains the ELR, and the leader must use the same minimum as the controller.
  const size_t adding = partition.elr.empty() ? partition.adding_replicas.size() : 0;
  const int32_t wanted = MinIsrFor(min_insync_replicas, partition.replicas.size() - partition.adding_replicas.size());
  // An ELR beside a leader proves that the controller's minimum is at least 2, whatever this broker's own file says.
  const int32_t least = partition.elr.empty() ? 1 : 2;
  const size_t min =
      std::min(static_cast<size_t>(std::max(wanted, least)), std::max<size_t>(partition.replicas.size() - adding, 1));
  return partition.isr.size() >= min;
}

bool Leading::HasMinIsr() const { return partition::HasMinIsr(assignment_, options_.min_insync_replicas); }

Producers::Verdict Leading::CheckProducer(const BatchInfo& batch, const Write& write) const {
  const Producers& producers = log_.producers();
  if (write.coordinator_of_epoch.has_value()) return {.error = producers.CheckEpochs(batch)};
  const Producers::Verdict verdict = producers.Check(batch, write.producers_max);
  // A producer that bumps its epoch for each transaction must begin each transaction with sequence 0 (K-I7).
  if (verdict.begins_late && batch.bumps_epoch && !producers.ContinuesTransaction(batch)) {
    return {.error = wire::kOutOfOrderSequenceNumber};
  }
  return verdict;
}

// Returns whether the verified transaction is still open. The leader must not append a batch after the transaction's
// marker. That batch would open a new transaction, and no coordinator would ever end it (K-T10).
bool Leading::StillHolds(const Verification& verification, int64_t producer_id) const {
  return verification.leader_epoch == assignment_.leader_epoch && verification.log_end >= first_end_ &&
         !log_.producers().MayHaveEnded(producer_id, verification.log_end, verification.coordinator_epoch);
}

Admission Leading::Append(Instant now, const BatchInfo& batch, const Write& write, Effects* out) {
  if (write.coordinator_of_epoch.value_or(assignment_.leader_epoch) != assignment_.leader_epoch) {
    return {.error = wire::kNotLeaderOrFollower};
  }
  if (write.acks == -1 && !HasMinIsr()) return {.error = refusal_.Remember(now, wire::kNotEnoughReplicas)};
  if (write.acks != 0 && HasMinIsr() && IsCutOff(now))
    return {.error = refusal_.Remember(now, wire::kNotLeaderOrFollower)};
  if (DoesOwnDiskHang(now)) return {.error = refusal_.Remember(now, wire::kNotLeaderOrFollower)};
  if (write.refused == wire::kKafkaStorageError || write.refused == wire::kNotEnoughReplicas) {
    return {.error = refusal_.Remember(now, write.refused)};
  }
  if (write.refused != wire::kNone) return {.error = write.refused};
  QUORATE_INVARIANT(batch.last_delta >= 0, "last_delta=", batch.last_delta, " producer=", batch.producer_id);
  const Producers::Verdict verdict = CheckProducer(batch, write);
  // Give an out-of-order batch a retriable error if the producer's previous batch may just have received one.
  // OUT_OF_ORDER_SEQUENCE_NUMBER might make the client assume that records are lost, and give up.
  //
  // The leader normally accepts any sequence number from an unknown producer. But if the number isn't 0, the producer's
  // first batch may be the batch that was just refused. If the leader accepted the second batch now, it would reject
  // the retry of the first batch as out of order. So this batch gets the retriable error too (K-I5).
  const bool is_early = verdict.error == wire::kOutOfOrderSequenceNumber || verdict.begins_late;
  if (is_early && now < refusal_.successors_until) return {.error = refusal_.error};
  if (is_early && write.follows_refusal) return {.error = wire::kNotLeaderOrFollower};
  if (verdict.error != wire::kNone) return {.error = verdict.error};
  // If the verification is outdated, return a retriable error. The producer's retry is then verified again.
  if (write.verification.has_value() && !StillHolds(*write.verification, batch.producer_id)) {
    return {.error = refusal_.Remember(now, wire::kNotEnoughReplicas)};
  }

  Admission admission;
  Offset end;
  if (verdict.duplicate_of.has_value()) {
    admission.base = *verdict.duplicate_of;
    end = verdict.duplicate_end;
    // The original batch must still be in the log. Otherwise the leader would acknowledge records that it doesn't have.
    QUORATE_INVARIANT(end <= log_.end(), "duplicate=", admission.base.value(), " ends_at=", end.value(),
                      " log_end=", log_.end().value());
    if (!round_.has_value() && end > log_.high_watermark()) {
      // Start a round, because the original batch isn't committed yet.
      last_round_end_ = log_.high_watermark();
      TrackRound(now);
      // The first call only starts the round. The second call counts the replicas that already have the batch.
      TrackRound(now);
    }
  } else {
    BatchInfo appended = batch;
    appended.base = log_.end();
    appended.leader_epoch = assignment_.leader_epoch;
    followers_.OnAppend(now, log_.end());
    admission.base = log_.end();
    admission.append = true;
    log_.Append(appended, write.wall_ms);
    end = appended.end();
    if (!round_.has_value()) TrackRound(now);
    log_.readers().Reach(ReadLimit::kEnd, FollowerLimit(), &out->wake);
  }
  if (write.acks != 0) {
    WaitingWrites& waiting = write.acks == -1 ? committed_writes_ : durable_writes_;
    const bool ignores_timeout = write.acks == 1 || assignment_.isr.size() == 1;
    const Instant deadline = ignores_timeout ? std::max(write.deadline, write.flush_deadline) : write.deadline;
    waiting.Add(write.token, end, admission.base, deadline);
    if (!admission.append) {
      committed_writes_.Reach(log_.high_watermark(), &out->finished);
      AnswerDurableWrites(now, out);
      OnTime(now, out);
    }
  }
  return admission;
}

void Leading::OnDurable(Instant now, Effects* out) { AdvanceWatermark(now, out); }

void Leading::OnEpochDurable(Instant now, int32_t epoch, Effects* out) {
  if (epoch != assignment_.leader_epoch) return;
  epoch_durable_ = true;
  log_.readers().Reach(ReadLimit::kEnd, FollowerLimit(), &out->wake);
  AdvanceWatermark(now, out);
}

bool Leading::CountsForWatermark(const Follower& follower, Instant now) const {
  // Until the controller has decided on a proposal, the members of both the current and the proposed ISR count (K-R22).
  if (Contains(assignment_.isr, follower.id)) return true;
  if (proposal_.has_value()) {
    for (const IsrMember& member : proposal_->isr) {
      if (member.id == follower.id) return true;
    }
  }
  // The high watermark also waits for a joining follower. Under steady load, the follower would otherwise never reach
  // the high watermark. But the high watermark doesn't wait for a follower that has just left the ISR. In an idle
  // partition, that follower still looks caught up, although its broker may be down.
  return !follower.just_left && IsJoining(follower, now);
}

// The controller moves a leadership without asking the leader, so a write with acks=1 waits for every replica that
// could succeed it. Below min.insync.replicas it waits only for joining followers, which must catch up with it.
void Leading::AnswerDurableWrites(Instant now, Effects* out) {
  if (durable_writes_.size() == 0) return;
  Offset stored = log_.durable();
  for (const Follower& follower : followers_.all()) {
    const bool is_awaited = HasMinIsr() || !Contains(assignment_.isr, follower.id);
    if (is_awaited && CountsForWatermark(follower, now)) stored = std::min(stored, follower.end);
  }
  answered_end_ = std::max(answered_end_, stored);
  durable_writes_.Reach(AcknowledgedEnd(), &out->finished);
}

void Leading::AdvanceWatermark(Instant now, Effects* out) {
  TrackRound(now);
  AnswerDurableWrites(now, out);
  if (!HasMinIsr()) return;
  Offset everywhere = log_.durable();
  for (const Follower& follower : followers_.all()) {
    if (CountsForWatermark(follower, now)) everywhere = std::min(everywhere, follower.end);
  }
  if (everywhere <= log_.high_watermark()) return;
  log_.SetWatermark(everywhere, out);
  committed_writes_.Reach(everywhere, &out->finished);
}

// ---- Followers and the ISR ----

// Returns the offset up to which followers may read. Followers get no records of a new epoch until this leader has
// written the epoch's start offset to disk.
Offset Leading::FollowerLimit() const { return epoch_durable_ ? log_.end() : epoch_start_; }

ReadPlan Leading::PlanFollowerRead(const FollowerFetch& fetch) const {
  if (followers_.Find(fetch.replica) == nullptr) {
    // The follower may have newer metadata than this leader (K-R10).
    return {.error = fetch.leader_epoch >= 0 ? wire::kUnknownLeaderEpoch : wire::kNotLeaderOrFollower};
  }
  for (const Peer& peer : peers_) {
    // Refuse a fetch that the follower sent before it restarted. The follower may since have lost the records that it
    // had when it sent the fetch (KIP-903).
    if (peer.id == fetch.replica && peer.active && fetch.epoch != kNoBrokerEpoch && fetch.epoch < peer.epoch) {
      return {.error = wire::kNotLeaderOrFollower};
    }
  }
  if (const std::optional<ReadPlan> other = log_.CheckHistory(fetch.from, fetch.last_epoch)) return *other;
  return {.limit = std::max(fetch.from, FollowerLimit()),
          .high_watermark = log_.high_watermark(),
          .last_stable = log_.last_stable(),
          .start = log_.durable_start()};
}

void Leading::OnFollowerFetch(Instant now, const FollowerFetch& fetch, Effects* out) {
  const ReadPlan plan = PlanFollowerRead(fetch);
  if (plan.error != wire::kNone || plan.diverging.has_value()) return;
  const Follower* follower = followers_.Find(fetch.replica);
  const bool shares_damage = fetch.last_epoch == kRepairEpoch && log_.SkipDamage(fetch.from) != fetch.from;
  if (shares_damage && DamageEndOf(fetch.replica, fetch.from) < fetch.high_watermark) {
    shared_damage_.push_back({fetch.replica, {fetch.from, fetch.high_watermark}});
  }
  // Restart the round's timeout when a lagging ISR member makes progress, unless a producer is waiting.
  const bool gains = round_.has_value() && !HasRound(*follower) && fetch.from > follower->end;
  if (gains && !HasWaitingProducer() && Contains(assignment_.isr, fetch.replica)) {
    round_->waited = absl::ZeroDuration();
  }
  if (options_.stalls != nullptr && follower->end != kNoOffset && fetch.from > follower->end) {
    options_.stalls->OnProgress(fetch.replica);
  }
  followers_.OnFetch(now, fetch.replica, fetch.epoch, fetch.from, fetch.start, log_.end());
  AdvanceWatermark(now, out);
  FinishDeletions(out);
  if (Contains(assignment_.isr, fetch.replica)) {
    if (follower->CannotAppend() && round_.has_value() && round_->others_done) ScheduleCheck(now);
    if (fetch.from >= log_.high_watermark()) return;
    followers_.MarkBehind(fetch.replica);  // the follower lacks committed records, and must not be elected
    out->isr = true;
  } else if (IsJoining(*follower, now) && follower->end >= AcknowledgedEnd()) {
    out->isr = true;
  }
}

Offset Leading::DamageEndOf(NodeId follower, Offset offset) const {
  Offset end = offset;
  for (const FollowerDamage& damage : shared_damage_) {
    if (damage.follower == follower && damage.range.begin <= offset) end = std::max(end, damage.range.end);
  }
  return end;
}

// A follower may join the ISR once it has all records that consumers may have seen. It must reach the high watermark.
// It must also reach the start of this leader's epoch, because the previous leader may have committed records above
// this leader's high watermark (K-R21).
bool Leading::MayJoinIsr(const Follower& follower) const {
  const auto peer =
      std::find_if(peers_.begin(), peers_.end(), [&](const Peer& other) { return other.id == follower.id; });
  const bool is_eligible =
      peer != peers_.end() && peer->active && (follower.epoch == kNoBrokerEpoch || follower.epoch == peer->epoch);
  // The follower also needs the current log start offset. Otherwise it would serve deleted records if it were elected.
  return is_eligible && follower.end >= epoch_start_ && follower.start >= log_.durable_start();
}

// A joining follower must also have caught up recently. Reaching the high watermark isn't enough, because the high
// watermark stands still while the ISR is below min.insync.replicas. Even a follower that has stopped fetching may then
// be at the high watermark.
bool Leading::IsJoining(const Follower& follower, Instant now) const {
  return MayJoinIsr(follower) && !follower.stalled && now >= follower.rejoin_at &&
         follower.IsCaughtUp(log_.end(), now, options_.lag_time_max);
}

// Returns the ISR to propose when this leader steps down, or an empty list if it stays the leader.
std::vector<IsrMember> Leading::Successors(Instant now, bool resigns) const {
  std::vector<IsrMember> successors;
  if (!resigns && !disk_stalled_) return successors;
  for (const Follower& follower : followers_.all()) {
    if (Contains(assignment_.isr, follower.id) && follower.IsCaughtUp(log_.end(), now, options_.lag_time_max)) {
      successors.push_back({follower.id, follower.epoch});
    }
  }
  // Prefer successors that aren't missing the same damaged records as this leader. Otherwise two damaged replicas would
  // pass the leadership back and forth, and an intact third replica would never lead.
  const auto shares_damage = [this](const IsrMember& member) {
    return std::ranges::find(shared_damage_, member.id, &FollowerDamage::follower) != shared_damage_.end();
  };
  if (resigns && !std::all_of(successors.begin(), successors.end(), shares_damage)) {
    std::erase_if(successors, shares_damage);
  }
  const bool is_early = !resigns && round_.has_value() && now - round_->began <= options_.lag_time_max;
  if (is_early && successors.size() < EarlyIsrFloor()) successors.clear();
  return successors;
}

std::vector<IsrMember> Leading::WantedIsr(Instant now) const {
  // Remove lagging members first, and add no member in the same proposal. The controller refuses the whole proposal if
  // one new member is ineligible.
  const bool shrinks = std::any_of(followers_.all().begin(), followers_.all().end(), [&](const Follower& follower) {
    return Contains(assignment_.isr, follower.id) && !follower.IsCaughtUp(log_.end(), now, options_.lag_time_max);
  });
  std::vector<IsrMember> wanted;
  ReplicaList added;
  for (const NodeId id : assignment_.replicas) {
    const Follower* follower = followers_.Find(id);
    if (follower == nullptr) {
      wanted.push_back({id, kNoBrokerEpoch});  // the leader itself
    } else if (Contains(assignment_.isr, id)) {
      if (follower->IsCaughtUp(log_.end(), now, options_.lag_time_max)) wanted.push_back({id, follower->epoch});
    } else if (IsJoining(*follower, now) && follower->end >= AcknowledgedEnd()) {
      if (shrinks) continue;
      wanted.push_back({id, follower->epoch});
      added.push_back(id);
    }
  }
  // A refusal doesn't say which member is ineligible. So after a refusal, the new members take turns. Otherwise one
  // broker that the controller suspects would keep all other followers out of the ISR.
  if (refused_proposals_ > 0 && added.size() > 1) {
    const NodeId next = added[refused_proposals_ % added.size()];
    std::erase_if(wanted, [&](const IsrMember& member) { return member.id != next && Contains(added, member.id); });
  }
  for (const Follower& follower : followers_.all()) {
    if (!follower.stalled || wanted.size() <= EarlyIsrFloor()) continue;
    std::erase_if(wanted, [&](const IsrMember& member) { return member.id == follower.id; });
  }
  return wanted;
}

std::optional<IsrProposal> Leading::ProposeIsr(Instant now, bool resigns, Effects* out) {
  if (proposal_.has_value()) return proposal_;
  // Propose nothing while an ISR member is fenced: the controller would refuse, and is about to remove that member.
  for (const Peer& peer : peers_) {
    if (Contains(assignment_.isr, peer.id) && !peer.active) return std::nullopt;
  }
  if (std::vector<IsrMember> successors = Successors(now, resigns); !successors.empty()) {
    proposal_ = IsrProposal{std::move(successors), assignment_.leader_epoch, assignment_.partition_epoch};
    return proposal_;
  }
  std::vector<IsrMember> wanted = WantedIsr(now);
  // If this leader's own disk hangs, the followers get no records, and all of them seem to lag. Removing them would
  // leave this leader as the sole ISR member, and no replica could replace it. So resign instead.
  if (wanted.size() == 1 && assignment_.isr.size() > 1 && IsOwnDiskLate(now)) {
    wanted.clear();
    for (const Follower& follower : followers_.all()) {
      if (Contains(assignment_.isr, follower.id)) wanted.push_back({follower.id, follower.epoch});
    }
    proposal_ = IsrProposal{std::move(wanted), assignment_.leader_epoch, assignment_.partition_epoch};
    return proposal_;
  }
  const bool same = wanted.size() == assignment_.isr.size() &&
                    std::all_of(wanted.begin(), wanted.end(),
                                [&](const IsrMember& member) { return Contains(assignment_.isr, member.id); });
  // Normally an unchanged ISR isn't proposed. But a leader that was elected from outside the ISR must send a proposal
  // anyway, to tell the controller that the leader has recovered (KIP-704).
  if (same && assignment_.recovery == LeaderRecoveryState::kRecovered) return std::nullopt;
  QUORATE_INVARIANT(!wanted.empty() && std::any_of(wanted.begin(), wanted.end(),
                                                   [this](const IsrMember& one) { return one.id == options_.self; }),
                    "wanted=", wanted.size(), " replicas=", assignment_.replicas.size());
  proposal_ = IsrProposal{std::move(wanted), assignment_.leader_epoch, assignment_.partition_epoch};
  AdvanceWatermark(now, out);
  return proposal_;
}

void Leading::OnIsrResponse(Instant now, const IsrProposal& proposal, wire::ErrorCode error, Effects* out) {
  const bool current = proposal_.has_value() && proposal_->leader_epoch == proposal.leader_epoch &&
                       proposal_->partition_epoch == proposal.partition_epoch;
  // Normally the leader keeps the proposal until the metadata shows the outcome, even after a success (K-R23). The
  // leader drops the proposal early only if the error guarantees that nothing changed.
  const bool is_refused = error == wire::kIneligibleReplica || error == wire::kOperationNotAttempted;
  // The controller may refuse a resignation with INVALID_REQUEST, which also means that nothing changed.
  const bool is_invalid = error == wire::kInvalidRequest &&
                          std::none_of(proposal.isr.begin(), proposal.isr.end(),
                                       [this](const IsrMember& member) { return member.id == options_.self; });
  if (!current || (!is_refused && !is_invalid)) return;
  if (error == wire::kIneligibleReplica) ++refused_proposals_;
  proposal_.reset();
  AdvanceWatermark(now, out);
}

ReplicaList Leading::FollowersToWake() const {
  ReplicaList silent;
  for (const Peer& peer : peers_) {
    const Follower* follower = followers_.Find(peer.id);
    if (follower == nullptr || !peer.active) continue;
    const bool has_records = log_.high_watermark() > Offset(0) && Contains(assignment_.isr, peer.id);
    const bool of_this_incarnation = follower->epoch == kNoBrokerEpoch || follower->epoch >= peer.epoch;
    if (!has_records && (follower->end == kNoOffset || !of_this_incarnation)) silent.push_back(peer.id);
  }
  return silent;
}

// ---- Replicas that hold up the high watermark ----
//
// The leader detects a stalled replica by timing rounds. A round's timeout starts only when enough ISR members have the
// round's records. So if all disks are equally slow, the leader removes no replica from the ISR. An idle partition has
// no round and no timer.

size_t Leading::EarlyIsrFloor() const { return static_cast<size_t>(std::max(options_.min_insync_replicas, 2)); }

// Returns whether the follower has all of the round's records that it is allowed to fetch (see FollowerLimit).
bool Leading::HasRound(const Follower& follower) const {
  return follower.end >= std::min(round_->end, FollowerLimit());
}

bool Leading::IsOwnDiskLate(Instant now) const {
  return round_.has_value() && log_.durable() < round_->end &&
         now - round_->began >= std::min(options_.silence.min, options_.lag_time_max / 2);
}

Leading::RoundProgress Leading::ProgressOfRound(Instant now) const {
  RoundProgress progress;
  progress.leader_lags = log_.durable() < round_->end;
  if (!progress.leader_lags) ++progress.members_done;
  for (const Follower& follower : followers_.all()) {
    if (HasRound(follower)) {
      if (Contains(assignment_.isr, follower.id)) ++progress.members_done;
    } else if (!follower.stalled && CountsForWatermark(follower, now)) {
      progress.follower_lags = true;
    }
  }
  return progress;
}

// Returns whether this leader seems isolated from the cluster. An isolated leader can neither commit records nor learn
// of its successor. Producers should therefore look for a new leader instead of waiting.
bool Leading::IsCutOff(Instant now) const {
  if (!options_.isolated || !round_.has_value() || assignment_.isr.size() < 2) return false;
  if (now - round_->began < options_.silence.check_interval()) return false;
  return std::none_of(followers_.all().begin(), followers_.all().end(), [&](const Follower& follower) {
    return follower.end != kNoOffset && now - follower.last_fetch < options_.silence.min;
  });
}

// Returns whether this leader's disk hangs. The leader then refuses writes, so that producers look for a new leader.
// There are two signs of a hang:
// * `disk_stalled_` is set when followers have acknowledged records, and this leader takes too long to store them.
// * `options_.disk_hangs` is set when a write to one of this broker's disks takes too long.
// The second sign is needed when the controller has already elected another leader. This broker may not learn of that
// election, because its metadata log may hang too. The followers stop fetching from this broker and acknowledge no more
// records, so the first sign never appears.
bool Leading::DoesOwnDiskHang(Instant now) const {
  return disk_stalled_ || (options_.disk_hangs && assignment_.isr.size() > 1 && IsOwnDiskLate(now));
}

// Returns whether this follower holds up the current round, and may be marked as stalled when the timeout expires.
bool Leading::MayStall(const Follower& follower, Instant now, const RoundProgress& progress) const {
  if (follower.stalled || HasRound(follower) || !CountsForWatermark(follower, now)) return false;
  return !Contains(assignment_.isr, follower.id) || progress.members_done >= EarlyIsrFloor();
}

// Divides `time` by four for each stall that the follower has had in any partition. A broken follower stalls in one
// partition after another. The timeouts then add up to T + T/4 + T/16 + ..., which is little more than one full
// timeout T.
absl::Duration Leading::Shortened(absl::Duration time, const Follower& follower) const {
  if (follower.CannotAppend()) return absl::ZeroDuration();
  const int stalls = options_.stalls == nullptr ? 0 : options_.stalls->StallsOf(follower.id);
  return stalls == 0 ? time : time / (int64_t{1} << (2 * std::min(stalls, kStallsCountedMax)));
}

// Returns whether the round's records may still be crossing a long link, perhaps behind those of other partitions. The
// other followers' pace says nothing about that, because each has its own link and its own queue.
bool Leading::MayBeReceiving(const Follower& follower, Instant now) const {
  if (options_.stalls == nullptr || follower.CannotAppend() || round_->waited >= options_.silence.max) return false;
  return options_.stalls->StallsOf(follower.id) == 0 && now < options_.stalls->InTransitUntil(follower.id);
}

void Leading::ScheduleCheck(Instant now) {
  const absl::Duration usual = options_.silence.check_interval();
  absl::Duration interval = usual;
  if (round_->others_done) {
    const RoundProgress progress = ProgressOfRound(now);
    for (const Follower& follower : followers_.all()) {
      if (MayStall(follower, now, progress)) interval = std::min(interval, Shortened(usual, follower));
    }
  }
  round_->check_interval = std::max(interval, kCheckIntervalMin);
  round_->next_check = now + round_->check_interval;
}

void Leading::TrackRound(Instant now) {
  if (!options_.silence.enabled() || followers_.all().empty()) return;
  if (round_.has_value()) {
    const RoundProgress progress = ProgressOfRound(now);
    if (!progress.leader_lags) disk_stalled_ = false;
    if (!round_->others_done && progress.members_done >= std::min(EarlyIsrFloor(), assignment_.isr.size())) {
      round_->others_done = true;
      ScheduleCheck(now);
      timeout_.Observe(now, now - round_->began);
    }
    if (progress.leader_lags || progress.follower_lags) return;
    // The timeout grows with the durations of recent rounds, so cap the duration that is reported here. Otherwise a
    // replica that slows down gradually would keep raising the timeout, and would stay in the ISR.
    if (!round_->found_stall) timeout_.Observe(now, std::min(now - round_->began, options_.silence.min / 2));
    const bool has_more = log_.end() > round_->end;
    round_.reset();
    if (!has_more) return;
  } else if (log_.end() <= last_round_end_) {
    return;
  }
  last_round_end_ = log_.end();
  round_ = Round{.end = log_.end(), .began = now};
  ScheduleCheck(now);
}

void Leading::CheckRound(Instant now, Effects* out) {
  if (!round_.has_value() || now < round_->next_check) return;
  if (IsCutOff(now)) {
    const wire::ErrorCode error = refusal_.Remember(now, wire::kNotLeaderOrFollower);
    committed_writes_.FailAll(error, &out->finished);
    if (HasMinIsr()) durable_writes_.FailAll(error, &out->finished);
  }
  if (round_->others_done) round_->waited += round_->check_interval;
  const absl::Duration timeout = timeout_.Get(now, options_.silence);
  const RoundProgress progress = ProgressOfRound(now);
  const bool is_early_allowed = progress.members_done >= EarlyIsrFloor();
  if (progress.leader_lags && !disk_stalled_ && progress.members_done > 0) {
    // A follower has the round's records, but this leader's disk doesn't. Marking the disk as stalled makes this leader
    // resign, which shrinks the ISR. So the wait depends on how many followers in the ISR have the records:
    // * If at least min.insync.replicas of them do, and at least two, the leader waits for the round's timeout.
    // * Otherwise it waits for replica.lag.time.max.ms.
    disk_stalled_ = (is_early_allowed && round_->waited >= timeout) || now - round_->began > options_.lag_time_max;
    out->isr = out->isr || disk_stalled_;
  }
  if (DoesOwnDiskHang(now)) {
    const wire::ErrorCode error = refusal_.Remember(now, wire::kNotLeaderOrFollower);
    committed_writes_.FailAll(error, &out->finished);
    durable_writes_.FailAll(error, &out->finished);
  }
  // Give a lagging follower the longest timeout if no producer is waiting. The follower is then only working through a
  // backlog.
  const absl::Duration allowed = HasWaitingProducer() ? timeout : options_.silence.max;
  for (const Follower& follower : followers_.all()) {
    if (!MayStall(follower, now, progress)) continue;
    // A follower that hasn't fetched yet gets twice the time, because it must learn of this leader and open its log.
    const absl::Duration limit = follower.end == kNoOffset ? std::min(2 * allowed, options_.silence.max) : allowed;
    if (round_->waited < Shortened(limit, follower) || MayBeReceiving(follower, now)) continue;
    followers_.MarkStalled(now, follower.id);
    if (options_.stalls != nullptr && !follower.CannotAppend()) options_.stalls->OnStall(follower.id);
    round_->found_stall = true;
    backoff_end_ = std::min(backoff_end_, follower.rejoin_at);
    out->isr = true;
  }
  ScheduleCheck(now);
  AdvanceWatermark(now, out);
}

// ---- Deletion of records ----

void Leading::DeleteRecords(Instant now, Offset offset, uint64_t token, Instant deadline, Effects* out) {
  // A new leader's high watermark may lag, so "all records" would report success and leave committed ones.
  if (offset == kNoOffset && !KnowsLatest()) {
    out->finished.push_back({token, wire::kLeaderNotAvailable, kNoOffset});
    return;
  }
  if (offset == kNoOffset) offset = log_.high_watermark();
  if (offset > log_.high_watermark() || offset < Offset(0)) {
    out->finished.push_back({token, wire::kOffsetOutOfRange, kNoOffset});
    return;
  }
  log_.AdvanceLogStart(offset, out);
  deletions_.Add(token, offset, log_.start(), deadline);
  FinishDeletions(out);
  OnTime(now, out);
}

void Leading::FinishDeletions(Effects* out) {
  if (deletions_.size() == 0) return;
  Offset everywhere = log_.durable_start();
  for (const Follower& follower : followers_.all()) {
    const bool is_live = std::any_of(peers_.begin(), peers_.end(),
                                     [&](const Peer& peer) { return peer.id == follower.id && peer.active; });
    // A follower that may become the next leader needs the new log start offset, even if it is fenced.
    const bool may_lead = Contains(assignment_.isr, follower.id) || Contains(assignment_.elr, follower.id);
    // Don't wait for a follower that is repairing its log, because it may report no log start offset for hours. Such a
    // follower can't rejoin the ISR until it has the new log start offset.
    if ((is_live && !follower.CannotAppend()) || may_lead) everywhere = std::min(everywhere, follower.start);
  }
  deletions_.Reach(everywhere, &out->finished);
}

}  // namespace quorate::partition
