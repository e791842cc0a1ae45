#include "partition/replica.h"

#include <algorithm>

#include "base/invariant.h"
#include "wire/errors.h"

namespace quorate::partition {

void Replica::Forget(ReplicaOptions options) {
  role_.emplace<std::monostate>();
  options_ = options;
  log_ = LogState();
  closed_with_ = 0;
  refusal_ = LastRefusal();
  inherited_.reset();
  resigns_from_.reset();
  placement_ = Placement();
  placement_.partition.leader_epoch = -1;
  placement_.partition.partition_epoch = -1;
}

void Replica::OnOpened(Instant now, StoredLog log, Effects* out) {
  if (closed_with_ != 0) return;
  log_.Open(std::move(log), out);
  BeginRole(now, out);
  CheckInvariants();
}

void Replica::OnAssignment(Instant now, const PartitionInfo& partition, std::vector<Peer> peers, Effects* out) {
  if (closed_with_ != 0 || partition.partition_epoch < assignment().partition_epoch) return;
  const bool new_epoch = partition.leader_epoch != assignment().leader_epoch;
  placement_ = {partition, std::move(peers)};
  if (new_epoch) {
    EndRole(wire::kNotLeaderOrFollower, out);
    if (open()) BeginRole(now, out);
  } else if (leading() != nullptr) {
    leading()->OnPlacement(now, out);
  } else if (resigns_from_ == partition.leader_epoch) {
    out->isr = true;
  }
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
    if (!Leading::MayBegin(log_, assignment())) return;
    role_.emplace<Leading>(options_, placement_, &log_, &refusal_).Begin(now, std::exchange(inherited_, {}), out);
  } else if (leader != kNoNode) {
    role_.emplace<Following>(leader, assignment().leader_epoch, &log_);
    out->fetch = true;
  }
}

void Replica::EndRole(int16_t error, Effects* out) {
  if (leading() != nullptr) leading()->End(error, out);
  role_.emplace<std::monostate>();
  log_.readers().WakeAll(&out->wake);
  out->fetch = true;
}

void Replica::Close(int16_t error, Effects* out) {
  if (closed_with_ != 0) return;
  QUORATE_INVARIANT(error != 0, "end=", end().value());
  closed_with_ = error;
  log_.Close();
  EndRole(error, out);
  CheckInvariants();
}

void Replica::OnTime(Instant now, Effects* out) {
  if (leading() != nullptr) leading()->OnTime(now, out);
}

Instant Replica::next_deadline() const {
  return leading() != nullptr ? leading()->next_deadline() : Instant::Infinite();
}

void Replica::CheckInvariants() const {
  log_.CheckInvariants();
  QUORATE_INVARIANT(role() == Role::kNone || closed_with_ == 0, "closed_with=", closed_with_);
  if (leading() != nullptr) leading()->CheckInvariants();
}

// ---- Writing ----

Admission Replica::Append(Instant now, const BatchInfo& batch, const Write& write, Effects* out) {
  if (closed_with_ != 0) return {.error = closed_with_};
  if (leading() == nullptr) return {.error = refusal_.Note(now, wire::kNotLeaderOrFollower)};
  const Admission admission = leading()->Append(now, batch, write, out);
  CheckInvariants();
  return admission;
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
  if (const int16_t error = CheckLeader(-1); error != 0) return out->finished.push_back({token, error, kNoOffset});
  leading()->DeleteRecords(now, offset, token, deadline, out);
  CheckInvariants();
}

void Replica::OnStartDurable(Instant /*now*/, Offset start, Effects* out) {
  log_.OnStartDurable(start);
  if (leading() != nullptr) leading()->FinishDeletions(out);
  CheckInvariants();
}

// ---- The replicas in sync ----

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
    if (others.isr.empty()) return std::nullopt;
    return others;
  }
  std::optional<IsrProposal> proposal = leading()->ProposeIsr(now, resigns, out);
  CheckInvariants();
  return proposal;
}

void Replica::OnIsrAnswer(Instant now, const IsrProposal& proposal, int16_t error, Effects* out) {
  if (leading() != nullptr) leading()->OnIsrAnswer(now, proposal, error, out);
  // A closed replica gets no metadata, so only the response ends its resignation.
  const bool is_over = error == wire::kFencedLeaderEpoch || error == wire::kUnknownTopicId;
  if (is_over && resigns_from_ == proposal.leader_epoch) resigns_from_.reset();
}

ReplicaList Replica::FollowersToWake() const {
  return leading() != nullptr ? leading()->FollowersToWake() : ReplicaList();
}

// ---- Reading ----

int16_t Replica::CheckEpoch(int32_t leader_epoch) const {
  if (leader_epoch < 0 || leader_epoch == assignment().leader_epoch) return 0;
  return leader_epoch < assignment().leader_epoch ? wire::kFencedLeaderEpoch : wire::kUnknownLeaderEpoch;
}

int16_t Replica::CheckLeader(int32_t leader_epoch) const {
  if (closed_with_ != 0) return closed_with_;
  if (const int16_t error = CheckEpoch(leader_epoch); error != 0) return error;
  return role() == Role::kLeader ? 0 : wire::kNotLeaderOrFollower;
}

ReadPlan Replica::PlanRead(const ClientRead& read) const {
  if (closed_with_ != 0) return {.error = closed_with_};
  if (const int16_t error = CheckEpoch(read.leader_epoch); error != 0) return {.error = error};
  const bool may_serve = role() == Role::kLeader || (role() == Role::kFollower && read.from_follower);
  if (!may_serve) return {.error = wire::kNotLeaderOrFollower};
  ReadPlan plan{.high_watermark = log_.high_watermark(), .last_stable = log_.last_stable(), .start = log_.start()};
  if (!log_.open()) {
    // The log is being cut: there is something to read again in a moment.
    plan.limit = read.from;
    return plan;
  }
  // Only the leader knows that an offset doesn't exist. A consumer that heard so from a follower that is behind would
  // reset its position, and skip or repeat records (K-F20).
  if (role() == Role::kFollower && read.from > log_.end()) return {.error = wire::kNotLeaderOrFollower};
  if (const std::optional<ReadPlan> other = log_.CheckHistory(read.from, read.last_epoch)) return *other;
  plan.limit = std::max(read.from, read.stable_only ? plan.last_stable : plan.high_watermark);
  return plan;
}

bool Replica::KnowsLatest() const { return leading() == nullptr || leading()->KnowsLatest(); }

ReadPlan Replica::PlanFollowerRead(const FollowerFetch& fetch) const {
  if (const int16_t error = CheckLeader(fetch.leader_epoch); error != 0) return {.error = error};
  return leading()->PlanFollowerRead(fetch);
}

void Replica::OnFollowerFetch(Instant now, const FollowerFetch& fetch, Effects* out) {
  if (CheckLeader(fetch.leader_epoch) == 0) leading()->OnFollowerFetch(now, fetch, out);
}

// ---- Following ----

std::optional<FetchPosition> Replica::NextFetch(Instant now) const {
  return following() != nullptr ? following()->NextFetch(now) : std::nullopt;
}

size_t Replica::OnFetched(Instant now, const FetchPosition& asked, const Fetched& answer, int64_t wall_ms,
                          Effects* out) {
  if (following() == nullptr) return 0;
  const size_t taken = following()->OnFetched(now, asked, answer, wall_ms, out);
  CheckInvariants();
  return taken;
}

void Replica::OnLeaderOffsets(Instant now, const FetchPosition& asked, Offset leader_start, Offset leader_end,
                              Effects* out) {
  if (following() != nullptr) following()->OnLeaderOffsets(now, asked, leader_start, leader_end, out);
  CheckInvariants();
}

void Replica::Pause(Instant until) {
  if (following() != nullptr) following()->Pause(until);
}

Instant Replica::paused_until() const { return following() != nullptr ? following()->paused_until() : Instant(); }

bool Replica::stands_still() const { return following() != nullptr && following()->stands_still(); }

}  // namespace quorate::partition
