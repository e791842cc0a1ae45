#include "cluster/partition/replica.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/retry.h"
#include "base/simulation.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr absl::Duration kHandOverBackoffMin = absl::Seconds(5);
constexpr absl::Duration kHandOverBackoffMax = absl::Seconds(320);
constexpr absl::Duration kHandOversForgottenAfter = absl::Minutes(10);
constexpr absl::Duration kLastingFailure = absl::Milliseconds(500);

}  // namespace

void Replica::Forget(ReplicaOptions options) {
  role_.emplace<std::monostate>();
  options_ = options;
  log_ = LogState();
  failed_ = false;
  resumable_epoch_.reset();
  hand_over_at_ = Instant();
  hand_overs_ = 0;
  closed_with_ = wire::kNone;
  refusal_ = LastRefusal();
  inherited_.reset();
  resigns_from_.reset();
  placement_ = Placement();
  placement_.partition.leader_epoch = -1;
  placement_.partition.partition_epoch = -1;
}

void Replica::OnOpened(Instant now, StoredLog log, Effects* out) {
  if (closed_with_ != wire::kNone) return;
  failed_ = false;
  log_.Open(std::move(log), out);
  // OnOpened is also called after a follower has truncated its log. In that case the replica is already a follower, and
  // keeps that role.
  if (following() == nullptr) BeginRole(now, out);
  out->fetch = out->fetch || following() != nullptr;
  HandOverIfDamaged(now, out);
  CheckInvariants();
}

void Replica::OnAssignment(Instant now, const PartitionInfo& partition, std::vector<Peer> peers, Effects* out) {
  if (closed_with_ != wire::kNone || partition.partition_epoch < assignment().partition_epoch) return;
  const bool new_epoch = partition.leader_epoch != assignment().leader_epoch;
  placement_ = {partition, std::move(peers)};
  if (new_epoch) {
    EndRole(wire::kNotLeaderOrFollower, out);
    if (open()) BeginRole(now, out);
    if (failed_) Resign(now, out);
  } else if (following() != nullptr) {
    out->fetch = true;  // this follower may have joined or left the ISR
    // Wake the waiting consumers, so that PlanRead sends them to the leader.
    if (!Contains(assignment().isr, options_.self)) log_.readers().WakeAll(&out->wake);
  } else if (leading() != nullptr) {
    leading()->OnPlacement(now, out);
  } else if (resigns_from_ == partition.leader_epoch) {
    out->isr = true;
  }
  HandOverIfDamaged(now, out);
  CheckInvariants();
}

void Replica::SetMinInsyncReplicas(Instant now, int32_t min, Effects* out) {
  options_.min_insync_replicas = min;
  if (leading() != nullptr) leading()->AdvanceWatermark(now, out);
}

void Replica::BeginRole(Instant now, Effects* out) {
  QUORATE_INVARIANT(open() && leading() == nullptr, "open=", open(), " leader_epoch=", assignment().leader_epoch);
  const NodeId leader = assignment().leader;
  if (leader == options_.self) {
    const bool resumes = std::exchange(resumable_epoch_, std::nullopt) == assignment().leader_epoch;
    if (!resumes && !Leading::MayBegin(log_, assignment())) return;
    role_.emplace<Leading>(options_, placement_, &log_, &refusal_).Begin(now, std::exchange(inherited_, {}), out);
  } else if (leader != kNoNode) {
    const Offset unstored_end = unstored_.epoch == assignment().leader_epoch ? unstored_.end : kNoOffset;
    role_.emplace<Following>(options_, assignment(), &log_, unstored_end);
    out->fetch = true;
  }
}

void Replica::EndRole(wire::ErrorCode error, Effects* out) {
  if (leading() != nullptr) leading()->End(error, out);
  role_.emplace<std::monostate>();
  log_.readers().WakeAll(&out->wake);
  out->fetch = true;
}

void Replica::Close(wire::ErrorCode error, Effects* out) {
  if (closed_with_ != wire::kNone) return;
  QUORATE_INVARIANT(error != wire::kNone, "end=", end().value());
  closed_with_ = error;
  log_.Close();
  EndRole(error, out);
  CheckInvariants();
}

// ---- Failures ----

void Replica::OnFailed(Instant now, Effects* out) {
  if (closed_with_ != wire::kNone) return;
  if (leading() != nullptr) {
    resumable_epoch_ = assignment().leader_epoch;
    // Keep any ISR proposal that is in flight, because the controller may still commit it.
    inherited_ = leading()->ProposeIsr(now, false, out);
    refusal_.Remember(now, wire::kKafkaStorageError);
  }
  if (following() != nullptr && log_.durable() < log_.end()) unstored_ = {assignment().leader_epoch, log_.end()};
  if (!std::exchange(failed_, true)) failed_at_ = now;
  log_.Close();
  EndRole(wire::kKafkaStorageError, out);
  HandOver(now, out);
  if (HasFailedForLong(now) && assignment().isr.size() == 1 && !assignment().elr.empty()) Resign(now, out);
  CheckInvariants();
}

void Replica::OnDamage(Instant now, std::vector<OffsetRange> damaged, Effects* out) {
  if (!open()) return;
  log_.SetDamage(std::move(damaged));
  if (following() != nullptr) {
    out->fetch = true;
    following()->ReloadIfDue(out);
  }
  HandOverIfDamaged(now, out);
}

bool Replica::HasFailedForLong(Instant now) const { return failed_ && now - failed_at_ >= kLastingFailure; }

Instant Replica::NextHandOver() const {
  const bool is_possible =
      assignment().leader == options_.self && assignment().isr.size() > 1 && resigns_from_ != assignment().leader_epoch;
  return is_possible ? hand_over_at_ : Instant::Infinite();
}

void Replica::HandOver(Instant now, Effects* out) {
  if (now < NextHandOver()) return;
  if (now - hand_over_at_ > kHandOversForgottenAfter) hand_overs_ = 0;
  hand_over_at_ = now + ExponentialBackoff(kHandOverBackoffMin, kHandOverBackoffMax, hand_overs_++);
  Resign(now, out);
}

void Replica::HandOverIfDamaged(Instant now, Effects* out) {
  if (IsDamagedLeader()) HandOver(now, out);
}

wire::ErrorCode Replica::CheckAvailable() const {
  return closed_with_ == wire::kNone && failed_ ? wire::kKafkaStorageError : closed_with_;
}

// ---- Time ----

void Replica::OnTime(Instant now, Effects* out) {
  if (leading() != nullptr) leading()->OnTime(now, out);
  HandOverIfDamaged(now, out);
}

Instant Replica::next_deadline() const {
  if (leading() == nullptr) return Instant::Infinite();
  return std::min(leading()->next_deadline(), IsDamagedLeader() ? NextHandOver() : Instant::Infinite());
}

void Replica::CheckInvariants() const {
  log_.CheckInvariants();
  QUORATE_INVARIANT(role() == Role::kNone || closed_with_ == wire::kNone, "closed_with=", closed_with_);
  if (leading() != nullptr) leading()->CheckInvariants();
}

// ---- Writing ----

Admission Replica::Append(Instant now, const BatchInfo& batch, const Write& write, Effects* out) {
  if (closed_with_ != wire::kNone) return {.error = closed_with_};
  if (failed_) return {.error = refusal_.Remember(now, wire::kKafkaStorageError)};
  if (leading() == nullptr) return {.error = refusal_.Remember(now, wire::kNotLeaderOrFollower)};
  const Admission admission = leading()->Append(now, batch, write, out);
  CheckInvariants();
  return admission;
}

bool Replica::NeedsVerification(const BatchInfo& batch, size_t producers_max) const {
  if (leading() == nullptr || !batch.transactional || producers().ContinuesTransaction(batch)) return false;
  const Producers::Verdict verdict = producers().Check(batch, producers_max);
  return verdict.error == wire::kNone && !verdict.duplicate_of.has_value();
}

wire::ErrorCode Replica::CheckVerified(const Verification& verification, int64_t producer_id, int16_t epoch) const {
  if (leading() == nullptr || !leading()->StillHolds(verification, producer_id)) return wire::kNotEnoughReplicas;
  BatchInfo batch;
  batch.producer_id = producer_id;
  batch.producer_epoch = epoch;
  return producers().CheckEpochs(batch);
}

void Replica::OnDurable(Instant now, Offset end, Effects* out) {
  log_.OnDurable(end);
  if (leading() != nullptr) leading()->OnDurable(now, out);
  if (following() != nullptr && log_.durable() == log_.end()) out->fetch = true;
  CheckInvariants();
}

void Replica::OnEpochDurable(Instant now, int32_t epoch, Effects* out) {
  if (leading() != nullptr) leading()->OnEpochDurable(now, epoch, out);
}

void Replica::DeleteRecords(Instant now, Offset offset, uint64_t token, Instant deadline, Effects* out) {
  if (const wire::ErrorCode error = CheckLeader(-1); error != wire::kNone)
    return out->finished.push_back({token, error, kNoOffset});
  leading()->DeleteRecords(now, offset, token, deadline, out);
  CheckInvariants();
}

void Replica::OnStartDurable(Instant /*now*/, Offset start, Effects* out) {
  const Offset before = log_.durable_start();
  log_.OnStartDurable(start);
  // Replicas learn each other's log start offsets from fetches. Trigger a fetch, because the partition may be idle.
  if (log_.durable_start() != before) {
    log_.readers().WakeAll(&out->wake);  // share groups wait for it too
    if (assignment().replicas.size() > 1) out->fetch = true;
  }
  if (leading() != nullptr) leading()->FinishDeletions(out);
  CheckInvariants();
}

// ---- The ISR ----

void Replica::Resign(Instant /*now*/, Effects* out) {
  if (assignment().leader != options_.self) return;
  resigns_from_ = assignment().leader_epoch;
  out->isr = true;
}

std::optional<IsrProposal> Replica::ProposeIsr(Instant now, Effects* out) {
  const bool resigns = resigns_from_ == assignment().leader_epoch;
  if (leading() == nullptr) {
    if (!resigns) return std::nullopt;
    IsrProposal others{{}, assignment().leader_epoch, assignment().partition_epoch};
    for (const NodeId member : assignment().isr) {
      if (member != options_.self) others.isr.push_back({member, kNoBrokerEpoch});
    }
    // If this replica is the only ISR member, `others` is empty. An empty ISR asks the controller to elect one of the
    // eligible leader replicas (ELR). That election may lose acks=1 records that only this log holds. So don't propose
    // an empty ISR right after a failure, because this log may reopen in a moment.
    const bool has_eligible = std::any_of(placement_.peers.begin(), placement_.peers.end(), [this](const Peer& peer) {
      return peer.active && Contains(assignment().elr, peer.id);
    });
    if (others.isr.empty() && !(has_eligible && (open() || HasFailedForLong(now)))) return std::nullopt;
    return others;
  }
  std::optional<IsrProposal> proposal = leading()->ProposeIsr(now, resigns, out);
  CheckInvariants();
  return proposal;
}

void Replica::OnIsrResponse(Instant now, const IsrProposal& proposal, wire::ErrorCode error, Effects* out) {
  if (leading() != nullptr) leading()->OnIsrResponse(now, proposal, error, out);
  // A leader resigns by proposing an ISR without itself, and retries until its leader epoch is over. Normally a
  // metadata update ends the epoch. But a closed replica ignores metadata updates, so check the controller's response.
  const bool is_over = error == wire::kFencedLeaderEpoch || error == wire::kUnknownTopicId;
  // Give up a resignation that the controller calls invalid, because the retries would block all other ISR changes.
  const bool is_refused = error == wire::kInvalidRequest && leading() != nullptr;
  if ((is_over || is_refused) && resigns_from_ == proposal.leader_epoch) resigns_from_.reset();
}

ReplicaList Replica::FollowersToWake() const {
  return leading() != nullptr ? leading()->FollowersToWake() : ReplicaList();
}

// ---- Reading ----

wire::ErrorCode Replica::CheckEpoch(int32_t leader_epoch) const {
  if (leader_epoch < 0 || leader_epoch == assignment().leader_epoch) return wire::kNone;
  return leader_epoch < assignment().leader_epoch ? wire::kFencedLeaderEpoch : wire::kUnknownLeaderEpoch;
}

wire::ErrorCode Replica::CheckLeader(int32_t leader_epoch) const {
  if (const wire::ErrorCode error = CheckAvailable(); error != wire::kNone) return error;
  if (const wire::ErrorCode error = CheckEpoch(leader_epoch); error != wire::kNone) return error;
  return role() == Role::kLeader ? wire::kNone : wire::kNotLeaderOrFollower;
}

ReadPlan Replica::PlanRead(const ClientRead& read) const {
  if (const wire::ErrorCode error = CheckAvailable(); error != wire::kNone) return {.error = error};
  if (const wire::ErrorCode error = CheckEpoch(read.leader_epoch); error != wire::kNone) return {.error = error};
  const bool may_serve = role() == Role::kLeader || (role() == Role::kFollower && read.from_follower);
  if (!may_serve) return {.error = wire::kNotLeaderOrFollower};
  // A follower outside the ISR may never get more records, for example because its disk hangs. A consumer can't tell
  // the follower's empty responses from those of an idle partition, so send the consumer to the leader. Such a follower
  // may also hold deleted records, because DeleteRecords doesn't wait for one that is down or damaged.
  if (role() == Role::kFollower && !Contains(assignment().isr, options_.self))
    return {.error = wire::kNotLeaderOrFollower};
  ReadPlan plan{.high_watermark = log_.high_watermark(), .last_stable = log_.last_stable(), .start = log_.start()};
  if (!log_.open()) {
    // The log is being truncated, and is readable again in a moment.
    plan.limit = read.from;
    return plan;
  }
  // Only the leader knows that an offset doesn't exist. A consumer that got OFFSET_OUT_OF_RANGE from a lagging follower
  // would reset its position, and skip or repeat records (K-F20).
  if (role() == Role::kFollower && read.from > log_.end()) return {.error = wire::kNotLeaderOrFollower};
  if (const std::optional<ReadPlan> other = log_.CheckHistory(read.from, read.last_epoch)) return *other;
  plan.limit = std::max(read.from, read.stable_only ? plan.last_stable : plan.high_watermark);
  if (const Offset intact = log_.SkipDamage(read.from); intact != read.from) {
    if (role() == Role::kFollower) return {.error = wire::kNotLeaderOrFollower};
    // Fail instead of skipping the damage, because another replica may still have these records.
    if (assignment().replicas.size() > 1) return {.error = wire::kKafkaStorageError};
    plan.skip_to = intact;
  }
  if (!read.stable_only) return plan;
  const Offset from = std::max(read.from, plan.skip_to);
  const Offset undecided = UndecidedFrom(from);
  if (undecided <= from) return {.error = leading() != nullptr ? wire::kKafkaStorageError : wire::kNotLeaderOrFollower};
  plan.limit = std::min(plan.limit, undecided);
  return plan;
}

Offset Replica::UndecidedFrom(Offset from) const {
  for (const Producers::Hole& hole : producers().holes()) {
    if (hole.end <= from) continue;
    // A hole is a damaged range, which may hide transaction markers. So the outcome of the transactions that were open
    // at the start of the hole is unknown. A read_committed read normally stops before the oldest of them.
    //
    // A partition with only one replica can never recover the markers. It treats those transactions as aborted, so the
    // read may continue up to the hole.
    return assignment().replicas.size() <= 1 && log_.IsStillDamaged(hole) ? hole.begin : hole.undecided_from;
  }
  return Offset(INT64_MAX);
}

bool Replica::LeadsWithOutdatedProducers() const {
  const auto is_readable = [this](const Producers::Hole& hole) { return !log_.IsStillDamaged(hole); };
  return leading() != nullptr && std::ranges::any_of(producers().holes(), is_readable);
}

bool Replica::KnowsLatest() const { return leading() == nullptr || leading()->KnowsLatest(); }

// Returns the offset of the first record at or after `fetch.from` that isn't known to be lost. A record is lost if it
// is damaged on this leader, and no follower on a registered broker has it. The leader knows that a follower lacks a
// record in two cases:
// * The follower is outside the ISR, and its log ends before the record.
// * The follower has requested the record again, because its own copy is damaged.
Offset Replica::LostEverywhereUntil(const FollowerFetch& fetch) const {
  Offset end = log_.SkipDamage(fetch.from);
  for (const Peer& peer : placement_.peers) {
    const Follower* other = leading()->FindFollower(peer.id);
    if (peer.id == fetch.replica || other == nullptr) continue;
    const bool may_have = Contains(assignment().isr, peer.id) || other->start == kNoOffset || other->end > fetch.from;
    if (may_have) end = std::min(end, leading()->DamageEndOf(peer.id, fetch.from));
  }
  return end;
}

ReadPlan Replica::PlanFollowerRead(const FollowerFetch& fetch) const {
  if (const wire::ErrorCode error = CheckLeader(fetch.leader_epoch); error != wire::kNone) return {.error = error};
  ReadPlan plan = leading()->PlanFollowerRead(fetch);
  const Offset intact = log_.SkipDamage(fetch.from);
  if (plan.error != wire::kNone || plan.diverging.has_value() || intact == fetch.from) return plan;
  // The fetch offset lies in a range that is damaged on this leader.
  //
  // A follower omits its log start offset from a fetch in two cases: it is repairing its log, or it is comparing its
  // log with the leader's. During a comparison, fail the fetch instead of skipping the damaged range. The follower
  // would mistake a skipped range for a gap left by compaction.
  const bool repairs = fetch.last_epoch == kRepairEpoch;
  if (fetch.start == kNoOffset && !repairs) return {.error = wire::kCorruptMessage};
  // Let the follower skip a damaged range only if no replica has its records. Skipping must be the last resort, because
  // the range becomes an ordinary gap in the follower's log. Consumers then can't notice that records are missing.
  const Offset lost_end = LostEverywhereUntil(fetch);
  if (lost_end == fetch.from && repairs) return {.error = wire::kCorruptMessage, .damage_end = intact};
  if (lost_end == fetch.from) return {.error = wire::kKafkaStorageError};
  plan.skip_to = lost_end;
  if (lost_end < intact) plan.limit = std::min(plan.limit, lost_end);
  return plan;
}

// Returns whether the follower holds committed records that this leader lacks. Returns false if an election that may
// lose records, such as an unclean election, explains the difference.
bool Replica::LacksRecordsOf(const FollowerFetch& fetch, const ReadPlan& plan) const {
  if (!plan.diverging.has_value() || fetch.leader_epoch != assignment().leader_epoch) return false;
  return plan.diverging->end < std::min(fetch.high_watermark, fetch.from) &&
         !MayHaveLostRecords(assignment(), fetch.last_epoch);
}

void Replica::OnFollowerFetch(Instant now, const FollowerFetch& fetch, Effects* out) {
  if (CheckLeader(fetch.leader_epoch) != 0) return;
  const ReadPlan plan = leading()->PlanFollowerRead(fetch);
  if (!LacksRecordsOf(fetch, plan)) {
    if (!log_.damaged().empty() && PlanFollowerRead(fetch).skip_to != kNoOffset) {
      out->incidents.push_back({Incident::Kind::kGapCopied, fetch.replica, fetch.from});
    }
    return leading()->OnFollowerFetch(now, fetch, out);
  }
  out->incidents.push_back({Incident::Kind::kFollowerAhead, fetch.replica, plan.diverging->end});
  EndRole(wire::kNotLeaderOrFollower, out);
  Resign(now, out);
}

// ---- Following ----

std::optional<FetchPosition> Replica::NextFetch(Instant now) const {
  return following() != nullptr ? following()->NextFetch(now) : std::nullopt;
}

size_t Replica::OnFetched(Instant now, const FetchPosition& requested, const Fetched& response, int64_t wall_ms,
                          Effects* out) {
  if (following() == nullptr) return 0;
  const size_t taken = following()->OnFetched(now, requested, response, wall_ms, out);
  CheckInvariants();
  return taken;
}

void Replica::OnLeaderOffsets(Instant now, const FetchPosition& requested, Offset leader_start, Offset leader_end,
                              Effects* out) {
  if (following() != nullptr) following()->OnLeaderOffsets(now, requested, leader_start, leader_end, out);
  CheckInvariants();
}

void Replica::OnRepaired(Instant now, const FetchPosition& requested, std::optional<Offset> reached, Effects* out) {
  if (following() != nullptr) following()->OnRepaired(now, requested, reached, out);
  CheckInvariants();
}

void Replica::OnCompared(Instant now, const FetchPosition& requested, std::optional<bool> differs, Effects* out) {
  if (following() != nullptr) following()->OnCompared(now, requested, differs, out);
  CheckInvariants();
}

void Replica::BackOff(Instant until) {
  if (following() != nullptr) following()->BackOff(until);
}

Instant Replica::backoff_until() const { return following() != nullptr ? following()->backoff_until() : Instant(); }

bool Replica::stands_still() const { return following() != nullptr && following()->stands_still(); }

}  // namespace quorate::partition
