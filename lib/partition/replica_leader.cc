// What a leader does: offsets, acknowledgements, the high watermark, and who is in sync.
#include <algorithm>

#include "base/invariant.h"
#include "partition/replica.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

// A producer has several batches on their way. This is longer than they take from the client to here.
constexpr absl::Duration kSuccessorsWait = absl::Seconds(5);

}  // namespace

void Replica::BeginLeading(Instant now, Effects* out) {
  // A broker that starts reads its metadata from the past on, and for a moment it may believe in a leadership that
  // ended long ago. Its log knows better: records of the old epoch behind those of a later one would break the history
  // by which replicas find out what they have in common.
  if (epochs_.last_epoch() > assignment_.leader_epoch) return;
  const std::optional<Offset> led_before = epochs_.StartOf(assignment_.leader_epoch);
  // Alone it may go on: nobody else has what it lost.
  if (led_before.has_value() && !IsSole()) return;
  role_ = Role::kLeader;
  followers_.Reset(now, assignment_, options_.self);
  QUORATE_INVARIANT(followers_.Find(options_.self) == nullptr, "self=", options_.self.value());
  if (inherited_.has_value() && inherited_->partition_epoch == assignment_.partition_epoch) proposal_ = inherited_;
  inherited_.reset();
  epoch_start_ = led_before.value_or(end_);
  if (!led_before.has_value()) {
    epochs_.Begin(assignment_.leader_epoch, end_);
    epoch_durable_ = false;
    out->log.push_back(
        {.kind = LogChange::Kind::kStartEpoch, .epoch = assignment_.leader_epoch, .offset = epoch_start_});
    // What came here under the leader before was refused, perhaps by this very broker.
    if (assignment_.leader_epoch > 0) RefuseForNow(now, wire::kNotLeaderOrFollower);
  }
  AdvanceWatermark(now, out);
  out->isr = true;
}

bool Replica::HasMinIsr() const {
  // A minimum that the replicas could never reach counts as all of them (K-P11).
  const size_t min = std::min(static_cast<size_t>(std::max(options_.min_insync_replicas, 1)),
                              std::max<size_t>(assignment_.replicas.size(), 1));
  return assignment_.isr.size() >= min;
}

int16_t Replica::RefuseForNow(Instant now, int16_t error) {
  refused_with_ = error;
  successors_until_ = now + kSuccessorsWait;
  return error;
}

Replica::Admission Replica::Append(Instant now, const BatchInfo& batch, const Write& write, Effects* out) {
  if (closed_with_ != 0) return {.error = closed_with_};
  if (role_ != Role::kLeader) return {.error = RefuseForNow(now, wire::kNotLeaderOrFollower)};
  if (write.acks == -1 && !HasMinIsr()) return {.error = RefuseForNow(now, wire::kNotEnoughReplicas)};
  if (write.refused == wire::kKafkaStorageError) return {.error = RefuseForNow(now, write.refused)};
  if (write.refused != 0) return {.error = write.refused};
  QUORATE_INVARIANT(batch.last_delta >= 0, "last_delta=", batch.last_delta, " producer=", batch.producer_id);
  const Producers::Verdict verdict = producers_.Check(batch, end_ > Offset(0));
  // The batch before this one was refused a moment ago, and will come again. Told that its sequence is wrong, a client
  // might take that for lost records, and give up; and if a new producer's second batch were taken here, the first
  // would be lost, because it came too late (K-I5).
  const bool is_early = verdict.error == wire::kOutOfOrderSequenceNumber || verdict.begins_late;
  if (is_early && now < successors_until_) return {.error = refused_with_};
  if (verdict.error != 0) return {.error = verdict.error};

  Admission admission;
  Offset end;
  if (verdict.duplicate_of.has_value()) {
    admission.base = *verdict.duplicate_of;
    end = verdict.duplicate_end;
    // A batch that was cut off isn't remembered, or its producer would hear that it is there.
    QUORATE_INVARIANT(end <= end_, "duplicate=", admission.base.value(), " ends_at=", end.value(),
                      " log_end=", end_.value());
  } else {
    BatchInfo appended = batch;
    appended.base = end_;
    appended.leader_epoch = assignment_.leader_epoch;
    producers_.Observe(appended, write.wall_ms);
    followers_.OnAppend(now, end_);
    admission.base = end_;
    admission.append = true;
    QUORATE_INVARIANT(appended.end() > end_, "base=", end_.value(), " last_delta=", batch.last_delta);
    end = end_ = appended.end();
    readers_.Reach(ReadLimit::kEnd, FollowerLimit(), &out->wake);
  }
  if (write.acks != 0) {
    WaitingWrites& waiting = write.acks == -1 ? committed_writes_ : durable_writes_;
    waiting.Add(write.token, end, admission.base, write.deadline);
    if (!admission.append) {
      committed_writes_.Reach(high_watermark_, &out->finished);
      durable_writes_.Reach(durable_, &out->finished);
      OnTime(now, out);
    }
  }
  CheckInvariants();
  return admission;
}

void Replica::OnDurable(Instant now, Offset end, Effects* out) {
  durable_ = std::max(durable_, std::min(end, end_));
  durable_writes_.Reach(durable_, &out->finished);
  if (role_ == Role::kLeader) {
    AdvanceWatermark(now, out);
  } else if (role_ == Role::kFollower && durable_ == end_) {
    out->fetch = true;
  }
  CheckInvariants();
}

void Replica::OnEpochDurable(Instant now, int32_t epoch, Effects* out) {
  if (role_ != Role::kLeader || epoch != assignment_.leader_epoch) return;
  epoch_durable_ = true;
  readers_.Reach(ReadLimit::kEnd, FollowerLimit(), &out->wake);
  AdvanceWatermark(now, out);
}

bool Replica::CountsForWatermark(const Follower& follower, Instant now) const {
  // A member that is being taken in or out counts until the controller has spoken (K-R22).
  if (Contains(assignment_.isr, follower.id)) return true;
  if (proposal_.has_value()) {
    for (const IsrMember& member : proposal_->isr) {
      if (member.id == follower.id) return true;
    }
  }
  // Who is about to join is waited for: under a steady load the watermark would always be just ahead of it.
  return MayJoinIsr(follower) && follower.IsCaughtUp(end_, now, options_.lag_time_max);
}

void Replica::AdvanceWatermark(Instant now, Effects* out) {
  if (role_ != Role::kLeader || !HasMinIsr()) return;
  Offset everywhere = durable_;
  for (const Follower& follower : followers_.all()) {
    if (CountsForWatermark(follower, now)) everywhere = std::min(everywhere, follower.end);
  }
  if (everywhere > high_watermark_) SetWatermark(everywhere, out);
}

void Replica::SetWatermark(Offset offset, Effects* out) {
  // What consumers have seen stays: only a log that is cut, and read anew, takes the watermark with it.
  QUORATE_INVARIANT(offset > high_watermark_, "from=", high_watermark_.value(), " to=", offset.value());
  QUORATE_INVARIANT(offset <= end_, "to=", offset.value(), " end=", end_.value());
  high_watermark_ = offset;
  readers_.Reach(ReadLimit::kHighWatermark, high_watermark_, &out->wake);
  readers_.Reach(ReadLimit::kLastStable, last_stable(), &out->wake);
  producers_.OnHighWatermark(high_watermark_);
  committed_writes_.Reach(high_watermark_, &out->finished);
}

// ---- The replicas in sync ----

// A follower outside the ISR may join once it has all that consumers may have seen: up to the high watermark, and up to
// where this leader began, because below that there may be records that are committed without the leader knowing
// (K-R21).
bool Replica::MayJoinIsr(const Follower& follower) const {
  const auto peer =
      std::find_if(peers_.begin(), peers_.end(), [&](const Peer& other) { return other.id == follower.id; });
  const bool is_eligible =
      peer != peers_.end() && peer->active && (follower.epoch == kNoBrokerEpoch || follower.epoch == peer->epoch);
  // As a leader it mustn't show what was deleted.
  return is_eligible && follower.end >= epoch_start_ && follower.start >= durable_start_;
}

std::vector<Replica::IsrMember> Replica::WantedIsr(Instant now) const {
  std::vector<IsrMember> wanted;
  for (const NodeId id : assignment_.replicas) {
    const Follower* follower = followers_.Find(id);
    if (follower == nullptr) {
      wanted.push_back({id, kNoBrokerEpoch});  // the leader itself
    } else if (Contains(assignment_.isr, id)) {
      if (follower->IsCaughtUp(end_, now, options_.lag_time_max)) wanted.push_back({id, follower->epoch});
    } else if (MayJoinIsr(*follower) && follower->end >= high_watermark_) {
      wanted.push_back({id, follower->epoch});
    }
  }
  return wanted;
}

std::optional<Replica::IsrProposal> Replica::ProposeIsr(Instant now, Effects* out) {
  if (role_ != Role::kLeader) return std::nullopt;
  if (proposal_.has_value()) return proposal_;
  // The controller refuses a list with a broker that it has fenced, and is about to take it out itself.
  for (const Peer& peer : peers_) {
    if (Contains(assignment_.isr, peer.id) && !peer.active) return std::nullopt;
  }
  std::vector<IsrMember> wanted = WantedIsr(now);
  const bool same = wanted.size() == assignment_.isr.size() &&
                    std::all_of(wanted.begin(), wanted.end(),
                                [&](const IsrMember& member) { return Contains(assignment_.isr, member.id); });
  // A leader from outside the ISR says when it has recovered (KIP-704): its log is open.
  if (same && assignment_.recovery == LeaderRecoveryState::kRecovered) return std::nullopt;
  QUORATE_INVARIANT(!wanted.empty() && std::any_of(wanted.begin(), wanted.end(),
                                                   [this](const IsrMember& one) { return one.id == options_.self; }),
                    "wanted=", wanted.size(), " replicas=", assignment_.replicas.size());
  proposal_ = IsrProposal{std::move(wanted), assignment_.leader_epoch, assignment_.partition_epoch};
  AdvanceWatermark(now, out);
  CheckInvariants();
  return proposal_;
}

void Replica::OnIsrAnswer(Instant now, const IsrProposal& proposal, int16_t error, Effects* out) {
  const bool current = proposal_.has_value() && proposal_->leader_epoch == proposal.leader_epoch &&
                       proposal_->partition_epoch == proposal.partition_epoch;
  // These two say for certain that nothing was changed. After all others, 0 too, the metadata will tell (K-R23).
  if (!current || (error != wire::kIneligibleReplica && error != wire::kOperationNotAttempted)) return;
  proposal_.reset();
  AdvanceWatermark(now, out);
}

ReplicaList Replica::FollowersToWake() const {
  ReplicaList silent;
  if (role_ != Role::kLeader) return silent;
  for (const Peer& peer : peers_) {
    const Follower* follower = followers_.Find(peer.id);
    if (follower == nullptr || !peer.active) continue;
    const bool has_records = high_watermark_ > Offset(0) && Contains(assignment_.isr, peer.id);
    const bool of_this_life = follower->epoch == kNoBrokerEpoch || follower->epoch >= peer.epoch;
    if (!has_records && (follower->end == kNoOffset || !of_this_life)) silent.push_back(peer.id);
  }
  return silent;
}

// ---- Deletion of records ----

void Replica::DeleteRecords(Instant now, Offset offset, uint64_t token, Instant deadline, Effects* out) {
  if (offset == kNoOffset) offset = high_watermark_;
  int16_t error = CheckLeader(-1);
  if (error == 0 && (offset > high_watermark_ || offset < Offset(0))) error = wire::kOffsetOutOfRange;
  if (error != 0) {
    out->finished.push_back({token, error, kNoOffset});
    return;
  }
  RaiseStart(offset, out);
  deletions_.Add(token, offset, start_, deadline);
  FinishDeletions(out);
  OnTime(now, out);
  CheckInvariants();
}

void Replica::RaiseStart(Offset offset, Effects* out) {
  if (!open_ || offset <= start_ || offset > high_watermark_) return;
  start_ = offset;
  producers_.RaiseStart(offset);
  out->log.push_back({.kind = LogChange::Kind::kRaiseStart, .offset = offset});
}

void Replica::OnStartDurable(Instant /*now*/, Offset start, Effects* out) {
  // A log that was reset meanwhile may begin below: what was true of the old one isn't of this one.
  durable_start_ = std::max(durable_start_, std::min(start, start_));
  // Not before others are told of the start: the epochs that are forgotten here would make a follower's records below
  // it look like ours, and for a moment it would show them.
  epochs_.RaiseStart(durable_start_);
  FinishDeletions(out);
  CheckInvariants();
}

void Replica::FinishDeletions(Effects* out) {
  if (deletions_.size() == 0) return;
  Offset everywhere = durable_start_;
  for (const Follower& follower : followers_.all()) {
    const bool is_live = std::any_of(peers_.begin(), peers_.end(),
                                     [&](const Peer& peer) { return peer.id == follower.id && peer.active; });
    // Whoever may lead next has to know, too.
    if (is_live || Contains(assignment_.isr, follower.id)) everywhere = std::min(everywhere, follower.start);
  }
  deletions_.Reach(everywhere, &out->finished);
}

}  // namespace quorate::partition
