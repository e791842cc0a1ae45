#include "cluster/data_plane/hosted_shard.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "cluster/data_plane/messenger.h"
#include "controller/partition_change.h"
#include "metadata/min_isr.h"
#include "metadata/shard_feature.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate {

// The leader has named the last epoch that it shares with the follower at most. Both logs are equal up to where that
// epoch ends in either. If the follower lacks that epoch, the next acknowledgement continues the search (KIP-279).
Offset TruncationPoint(const EpochEnds& own, LogPosition diverging) {
  Offset common(0);
  for (const LogPosition& epoch : own) {
    if (epoch.epoch <= diverging.epoch) common = epoch.end;
  }
  return std::clamp(diverging.end, Offset(0), std::max(common, Offset(0)));
}

bool TruncationMayLoseRecords(const EpochEnds& own, const PartitionInfo& partition) {
  return !own.empty() && own.back().epoch.value() < partition.lossy_leader_epoch;
}

}  // namespace quorate

namespace quorate::shards {
namespace {

constexpr size_t kCommitWaitersMax = 65'536;
// Far beyond any real log, and low enough that no sum overflows.
constexpr Offset kShardOffsetMax{int64_t{1} << 60};
// Replica takes 2^31 offsets at a time, so one report's step is bounded.
constexpr int64_t kShardStepMax = int64_t{1} << 46;
constexpr absl::Duration kNoticeInterval = absl::Seconds(1);

// docs/internals/shards.md has the bytes.
struct Acknowledgement {
  PartitionId id;
  int32_t token = 0;
  NodeId replica;
  BrokerEpoch broker_epoch;
  LogPosition end;
  std::optional<Offset> committed;  // only version 2 has it

  [[nodiscard]] std::string Encode() const {
    std::string bytes;
    AppendLittleEndian(static_cast<uint8_t>(committed.has_value() ? 2 : 1), &bytes);
    AppendLittleEndian(id.topic.value().high(), &bytes);
    AppendLittleEndian(id.topic.value().low(), &bytes);
    for (const int32_t number : {id.partition, token, replica.value(), end.epoch.value()})
      AppendLittleEndian(number, &bytes);
    for (const int64_t number : {broker_epoch.value(), end.end.value()}) AppendLittleEndian(number, &bytes);
    if (committed.has_value()) AppendLittleEndian(committed->value(), &bytes);
    return bytes;
  }

  static std::optional<Acknowledgement> Decode(absl::string_view bytes) {
    ByteReader in(bytes);
    const auto version = in.Take<uint8_t>();
    if (version < 1 || version > metadata::kAcknowledgementVersionMax) return std::nullopt;
    Acknowledgement ack;
    const auto high = in.Take<uint64_t>();
    ack.id.topic = TopicId(Uuid(high, in.Take<uint64_t>()));
    ack.id.partition = in.Take<int32_t>();
    ack.token = in.Take<int32_t>();
    ack.replica = NodeId(in.Take<int32_t>());
    ack.end.epoch = Epoch(in.Take<int32_t>());
    ack.broker_epoch = BrokerEpoch(in.Take<int64_t>());
    ack.end.end = Offset(in.Take<int64_t>());
    if (version >= 2) ack.committed = Offset(in.Take<int64_t>());
    const bool is_valid = in.ok() && bytes.size() == ack.Encode().size() && ack.broker_epoch >= BrokerEpoch(0);
    return is_valid ? std::optional(ack) : std::nullopt;
  }
};

struct LeaderNotice {
  LogPosition leader_began;
  Offset committed;

  [[nodiscard]] std::string Encode() const {
    std::string bytes;
    AppendLittleEndian(leader_began.epoch.value(), &bytes);
    for (const Offset offset : {leader_began.end, committed}) AppendLittleEndian(offset.value(), &bytes);
    return bytes;
  }

  // A later release may append fields.
  static std::optional<LeaderNotice> Decode(absl::string_view bytes) {
    ByteReader in(bytes);
    const LeaderNotice notice{{Epoch(in.Take<int32_t>()), Offset(in.Take<int64_t>())}, Offset(in.Take<int64_t>())};
    return in.ok() ? std::optional(notice) : std::nullopt;
  }
};

absl::Status BadCall(absl::string_view why) { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why); }

absl::Status CheckPosition(LogPosition end, int32_t token) {
  if (end.end < Offset(0) || end.end > kShardOffsetMax)
    return BadCall(absl::StrCat("no log ends at ", end.end.value()));
  if (end.end == Offset(0) || (end.epoch >= Epoch(0) && end.epoch <= Epoch(token))) return absl::OkStatus();
  return BadCall(absl::StrCat("a record can't have epoch ", end.epoch.value(), " under the token ", token));
}

}  // namespace

absl::Status Superseded(Outcome outcome) {
  return MakeError(Reason::kLeadershipLost, outcome, "the shard is over: the partition has moved, or the node stops");
}

absl::Status CheckTimeout(absl::Duration timeout) {
  if (timeout > absl::ZeroDuration() && timeout != absl::InfiniteDuration()) return absl::OkStatus();
  return BadCall("the timeout must be positive and finite");
}

absl::Status CheckEpochEnds(const EpochEnds& log, int64_t epoch_end) {
  LogPosition before{Epoch(-1), Offset(0)};
  for (const LogPosition& entry : log) {
    if (entry.epoch <= before.epoch || entry.end <= before.end || entry.end > kShardOffsetMax) {
      return BadCall(absl::StrCat("its epochs and offsets must both ascend, but epoch ", entry.epoch.value(),
                                  " ends at ", entry.end.value(), " after epoch ", before.epoch.value(), " at ",
                                  before.end.value()));
    }
    before = entry;
  }
  if (before.epoch.value() < epoch_end) return absl::OkStatus();
  return BadCall(absl::StrCat("it has records of epoch ", before.epoch.value(),
                              ", which the metadata don't have yet. So either a record's epoch isn't its leader's "
                              "token, or the metadata are older than the log and need quorate member recover"));
}

HostedShard::HostedShard(std::shared_ptr<ShardContext> context, PartitionId id, std::shared_ptr<const ShardTopic> topic,
                         BrokerEpoch broker_epoch, const PartitionInfo& info, std::shared_ptr<LogMemory> memory)
    : context_(std::move(context)),
      id_(id),
      topic_(std::move(topic)),
      broker_epoch_(broker_epoch),
      token_(info.leader_epoch),
      leader_(info.leader),
      memory_(std::move(memory)) {
  if (!is_replicated() || leader_ != context_->options.self) return;
  replica_ = std::make_unique<partition::Replica>(
      partition::ReplicaOptions{.self = leader_,
                                .lag_time_max = context_->options.replica_lag_time_max,
                                .silence = context_->options.silence,
                                .stalls = context_->stalls.get()});
}

// ---- Events ----

absl::Status HostedShard::Handle(Event event) {
  partition::Effects effects;
  absl::Status result;
  {
    const MutexLock lock(mutex_);
    if (!is_current_) return Superseded(Outcome::kNotApplied);
    const broker::InvariantWatch watch(context_.get(), "shard");
    const Instant now = context_->clock->Now();
    result = event(now, &effects);
    if (replica_ != nullptr) {
      memory_->OnCommitted(token_, replica_->high_watermark());
      waiting_.Reach(replica_->high_watermark(), &effects.finished);
      waiting_.Expire(now, &effects.finished);
      Complete(effects.finished);
      ArmTimer();
    }
  }
  if (const auto proposals = effects.isr ? context_->proposals.lock() : nullptr)
    proposals->OnSourceChange(shared_from_this());
  return result;
}

absl::Status HostedShard::CheckReplicated(bool as_leader) const {
  if (!is_replicated()) return BadCall(absl::StrCat(topic(), " is an ownership topic, and has no log"));
  if (leads() == as_leader) return absl::OkStatus();
  return BadCall(as_leader ? "only the leader may make this call" : "only a follower acknowledges");
}

absl::Status HostedShard::HandleAsLeader(Event event) {
  const absl::Status allowed = CheckReplicated(/*as_leader=*/true);
  return allowed.ok() ? Handle(event) : allowed;
}

void HostedShard::Complete(const std::vector<partition::Finished>& finished) {
  for (const partition::Finished& one : finished) {
    absl::Status result;
    if (one.error == wire::kNotLeaderOrFollower) result = Superseded(Outcome::kUnknown);
    if (one.error == wire::kRequestTimedOut) {
      result = MakeError(
          Reason::kDeadlineExceeded, Outcome::kUnknown,
          absl::StrCat(topic(), "-", id_.partition, " is committed up to ", replica_->high_watermark().value(), " of ",
                       one.offset.value(), ", with ", info_.isr.size(), " replica(s) in sync and min.insync.replicas=",
                       metadata::MinIsrOfPartition(min_isr_, info_), DescribeSilence()));
    }
    context_->CallForShard(shared_from_this(), "a commit's completion",
                           [done = std::move(completions_.extract(one.token).mapped()), result]() mutable {
                             if (done) std::move(done)(result);
                           });
  }
}

void HostedShard::ArmTimer() {
  const Instant next = std::min(replica_->next_deadline(), waiting_.next_deadline());
  if (next >= timer_at_) return;
  timer_at_ = next;
  context_->table_thread.PostAt(next, [weak = weak_from_this(), next] {
    if (const auto self = weak.lock()) self->OnTimer(next);
  });
}

void HostedShard::OnTimer(Instant when) {
  Handle([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    if (timer_at_ == when) timer_at_ = Instant::Infinite();
    replica_->OnTime(now, out);
    return absl::OkStatus();
  }).IgnoreError();
}

// ---- For the table ----

void HostedShard::Update(const ShardTopic& topic, PartitionInfo info, std::vector<partition::Peer> peers) {
  Handle([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    if (leads()) lease_nanos_ = absl::ToInt64Nanoseconds(topic.lease);
    min_isr_ = topic.min_isr;
    for (const NodeId member : info_.isr) {
      if (!info.InIsr(member)) heard_[member].has_left = true;
    }
    info_ = std::move(info);
    if (replica_ == nullptr) return absl::OkStatus();
    peers_ = peers;
    ListSilent();
    // Nothing may commit under one of the two changes without the other. The ELR relies on the minimum.
    replica_->SetMinInsyncReplicas(now, INT32_MAX, out);
    replica_->OnAssignment(now, info_, std::move(peers), out);
    replica_->SetMinInsyncReplicas(now, min_isr_, out);
    return absl::OkStatus();
  }).IgnoreError();
}

void HostedShard::Open(const EpochEnds& log) {
  std::vector<partition::EpochStart> starts;
  Offset end(0);
  for (const LogPosition& epoch : log) starts.push_back({epoch.epoch.value(), std::exchange(end, epoch.end)});
  Handle([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    began_ = EndOfLog(log);
    replica_->OnOpened(now, {Offset(0), Offset(0), end, partition::EpochList(std::move(starts)), {}}, out);
    // No process leads in the epoch of an earlier one (ShardTable::may_lead_), so the epoch's start needn't be stored.
    replica_->OnEpochDurable(now, token_, out);
    return absl::OkStatus();
  }).IgnoreError();
}

void HostedShard::OnNotice(absl::string_view bytes) {
  const std::optional<LeaderNotice> notice = LeaderNotice::Decode(bytes);
  if (!notice.has_value()) return;
  memory_->OnAccepted(token_, notice->leader_began);
  memory_->OnCommitted(token_, notice->committed);
}

void HostedShard::Supersede() {
  const MutexLock lock(mutex_);
  if (!is_current_.exchange(false)) return;
  last_confirmed_.Store(context_->confirmed.Load());
  if (replica_ != nullptr) ListSilent();
  std::vector<partition::Finished> failed;
  waiting_.FailAll(wire::kNotLeaderOrFollower, &failed);
  Complete(failed);
}

// ---- Silent followers ----

std::vector<SilentFollower> HostedShard::FindSilent() const {
  std::vector<SilentFollower> silent;
  for (const partition::Peer& peer : peers_) {
    const Heard heard = heard_.contains(peer.id) ? heard_.at(peer.id) : Heard();
    const bool is_in_isr = info_.InIsr(peer.id);
    if (is_current_ && peer.active && (heard.epoch < peer.epoch || (heard.has_left && !is_in_isr)))
      silent.push_back({peer.id, is_in_isr});
  }
  return silent;
}

void HostedShard::ListSilent() { context_->silent_followers.Set(id_, topic(), silent_since(), FindSilent()); }

std::string HostedShard::DescribeSilence() const {
  const std::vector<SilentFollower> silent = FindSilent();
  return silent.empty() ? "" : "; " + silent.front().Describe();
}

// ---- The lease ----

bool HostedShard::LeaseLasts(absl::Duration at_least) const {
  const absl::Duration lease = absl::Nanoseconds(lease_nanos_.load());
  if (lease == absl::ZeroDuration()) return false;
  // The table supersedes a shard before it confirms a later barrier, so the two loads need this order.
  const Moment confirmed = context_->confirmed.Load();
  return Moment::Earlier(confirmed, last_confirmed_.Load()).IsWithin(lease - at_least, *context_->clock) ||
         renewed_.Load().IsWithin(lease - at_least, *context_->clock);
}

bool HostedShard::HoldsLease(absl::Duration at_least) const {
  if (at_least <= absl::ZeroDuration()) return LeaseLasts(absl::ZeroDuration());
  if (!LeaseLasts(at_least)) return false;
  const int64_t until = (context_->clock->Now() + WaitForPredecessor(at_least)).nanos();
  int64_t known = promised_until_;
  while (known < until && !promised_until_.compare_exchange_weak(known, until)) {
  }
  // The table ends the lease before it reads the promise, so one of the two sees the other.
  return lease_nanos_ != 0;
}

Instant HostedShard::promised_until() const { return is_released_ ? Instant() : Instant::FromNanos(promised_until_); }

void HostedShard::Release() {
  is_released_ = true;
  EndLease();
}

// An application that has seen the lease end may have dropped its work, and would never release it.
void HostedShard::ExtendLease(Moment sent) {
  if (LeaseLasts(absl::ZeroDuration())) renewed_.Store(sent);
}

Instant HostedShard::lease_end() const {
  const Moment confirmed = Moment::Earlier(context_->confirmed.Load(), last_confirmed_.Load());
  return Instant::FromNanos(std::max(confirmed.monotonic, renewed_.Load().monotonic)) +
         absl::Nanoseconds(lease_nanos_.load());
}

// ---- Calls of the application ----

PartitionInfo HostedShard::info() const {
  const MutexLock lock(mutex_);
  return info_;
}

Offset HostedShard::committed() const {
  const MutexLock lock(mutex_);
  return replica_ == nullptr ? Offset(0) : replica_->high_watermark();
}

absl::Status HostedShard::Resign() {
  if (!leads()) return Withdraw("the application has resigned");
  return Handle([this](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    resigns_ = out->isr = true;
    if (replica_ != nullptr) replica_->Resign(now, out);
    return absl::OkStatus();
  });
}

absl::Status HostedShard::ReportLostRecords() {
  constexpr absl::string_view kCause = "the application has reported lost records";
  if (absl::Status replicated = CheckReplicated(leads()); !replicated.ok()) return replicated;
  // An application may report this in each term, and each report can cause a lossy election. So it needs the backoff.
  if (leads() && is_current_) context_->on_failure(*this, std::string(kCause));
  return Withdraw(kCause);
}

// A shard that drains has nothing left to give up but its lease.
absl::Status HostedShard::Fail(const absl::Status& why) {
  const bool was_current = is_current_;
  if (was_current) {
    context_->on_failure(*this, std::string(why.message()));
    if (is_replicated()) memory_->Resign("its shard has failed");
  }
  Supersede();
  EndLease();
  context_->touch(id_);
  return was_current ? absl::OkStatus() : Superseded(Outcome::kNotApplied);
}

absl::Status HostedShard::Withdraw(absl::string_view cause) {
  if (!is_current_) return Superseded(Outcome::kNotApplied);
  memory_->Resign(cause);
  if (leads()) {
    Supersede();
    EndLease();
  }
  context_->touch(id_);
  return absl::OkStatus();
}

absl::Status HostedShard::CheckWritable() const {
  if (absl::Status allowed = CheckReplicated(/*as_leader=*/true); !allowed.ok()) return allowed;
  const MutexLock lock(mutex_);
  if (!is_current_) return Superseded(Outcome::kNotApplied);
  if (partition::HasMinIsr(info_, min_isr_)) return absl::OkStatus();
  return MakeError({.reason = Reason::kNotCaughtUp,
                    .outcome = Outcome::kNotApplied,
                    .kafka_error = kafka_errors::kNotEnoughReplicas},
                   absl::StrCat(topic(), "-", id_.partition, " has ", info_.isr.size(),
                                " replica(s) in sync, and min.insync.replicas is ",
                                metadata::MinIsrOfPartition(min_isr_, info_), DescribeSilence()));
}

// Every report implies the appends before it, whichever of them comes first.
absl::Status HostedShard::ExtendLog(Instant now, Offset end, partition::Effects* out) {
  if (absl::Status valid = CheckPosition({Epoch(token_), end}, token_); !valid.ok()) return valid;
  if (end - replica_->end() > kShardStepMax)
    return BadCall(absl::StrCat("the log can't grow from ", replica_->end().value(), " to ", end.value(), " at once"));
  while (replica_->end() < end) {
    partition::BatchInfo batch;
    batch.last_delta = static_cast<int32_t>(std::min<int64_t>(end - replica_->end(), INT32_MAX) - 1);
    if (!replica_->Append(now, batch, {.acks = 0}, out).append)
      return MakeError(Reason::kNotLeader, Outcome::kUnknown, "this leader stalls, and is handing the partition over");
  }
  return absl::OkStatus();
}

absl::Status HostedShard::ReportDurable(Offset end) {
  return HandleAsLeader([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    absl::Status extended = ExtendLog(now, end, out);
    // A leader that stalls takes no appends, and needs this report to recover.
    if (ReasonOf(extended) == Reason::kInvalidArgument) return extended;
    if (end > began_.end) memory_->Promise({Epoch(token_), end});
    replica_->OnDurable(now, end, out);
    extended = ExtendLog(now, end, out);
    replica_->OnDurable(now, end, out);
    return extended;
  });
}

// Whether a divergence below `committed` would prove that this leader lacks records. Its outline may leave out the
// epochs of a snapshot. A follower that ends in such an epoch then diverges, although the leader has all its records.
bool HostedShard::CanJudge(Epoch last_epoch, Offset committed) const {
  return began_.end < committed || last_epoch > began_.epoch ||
         replica_->epochs().StartOf(last_epoch.value()).has_value();
}

void HostedShard::NotifyIfDue(Instant now, const partition::FollowerFetch& accepted) {
  const Offset committed = std::min(replica_->high_watermark(), accepted.from);
  SentNotice& last = notices_[accepted.replica];
  const bool is_first = last.follower_epoch != accepted.epoch;
  if (!is_first && (committed == last.committed || now - last.at < kNoticeInterval)) return;
  last = {accepted.epoch, committed, now};
  if (const std::shared_ptr<Messenger> messenger = context_->messenger.lock())
    messenger->Notify(accepted.replica, id_, token_, LeaderNotice{began_, committed}.Encode());
}

absl::StatusOr<FollowerProgress> HostedShard::Report(absl::string_view acknowledgement) {
  const std::optional<Acknowledgement> ack = Acknowledgement::Decode(acknowledgement);
  if (!ack.has_value() || ack->id != id_) return BadCall("these bytes are no acknowledgement for this partition");
  if (absl::Status valid = CheckPosition(ack->end, ack->token); !valid.ok()) return valid;
  FollowerProgress progress{ack->replica, ack->end};
  bool lacks_records = false;
  const absl::Status counted = HandleAsLeader([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    const auto outdated = [&](absl::string_view why) {
      return MakeError(Reason::kEpochMismatch, Outcome::kNotApplied, absl::StrCat("node ", ack->replica.value(), why));
    };
    if (ack->token != token_) return outdated(absl::StrCat(" follows epoch ", ack->token, ", not ", token_));
    const partition::Follower* const follower = replica_->FindFollower(ack->replica);
    if (follower == nullptr) return outdated(" is no replica, as far as this leader knows");
    if (ack->broker_epoch < follower->epoch) return outdated(" has restarted since");
    const bool is_empty = ack->end.end == Offset(0);
    if (!is_empty && ack->end.epoch == Epoch(token_)) {
      if (absl::Status extended = ExtendLog(now, ack->end.end, out); !extended.ok()) return extended;
    }
    const Offset committed = ack->committed.value_or(kNoOffset);
    const partition::FollowerFetch fetch{.replica = ack->replica,
                                         .epoch = ack->broker_epoch,
                                         .from = ack->end.end,
                                         .start = Offset(0),
                                         .leader_epoch = token_,
                                         .last_epoch = is_empty ? -1 : ack->end.epoch.value(),
                                         .high_watermark = CanJudge(ack->end.epoch, committed) ? committed : kNoOffset};
    const partition::ReadPlan plan = replica_->PlanFollowerRead(fetch);
    if (plan.error != wire::kNone) return outdated(" has restarted since");
    if (plan.diverging.has_value()) progress.diverging = {Epoch(plan.diverging->epoch), plan.diverging->end};
    replica_->OnFollowerFetch(now, fetch, out);
    lacks_records = replica_->role() != partition::Replica::Role::kLeader;
    if (!plan.diverging.has_value()) NotifyIfDue(now, fetch);
    const Heard heard{ack->broker_epoch};
    if (!plan.diverging.has_value() && std::exchange(heard_[ack->replica], heard) != heard) ListSilent();
    if (ConfirmRemoval().has_value()) out->isr = true;
    return lacks_records ? Superseded(Outcome::kNotApplied) : absl::OkStatus();
  });
  if (lacks_records) Withdraw("a follower has committed records that this leader lacks").IgnoreError();
  if (!counted.ok()) return counted;
  return progress;
}

absl::Status HostedShard::AwaitCommitted(Offset end, absl::Duration timeout, Done done) {
  if (absl::Status valid = CheckTimeout(timeout); !valid.ok()) return valid;
  return HandleAsLeader([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    if (completions_.size() >= kCommitWaitersMax)
      return MakeError(Reason::kOverloaded, Outcome::kUnknown, absl::StrCat(kCommitWaitersMax, " calls already wait"));
    if (absl::Status extended = ExtendLog(now, end, out); !extended.ok()) return extended;
    completions_.emplace(++last_completion_, std::move(done));
    waiting_.Add(last_completion_, end, end, now + timeout);
    return absl::OkStatus();
  });
}

absl::StatusOr<std::string> HostedShard::Acknowledge(LogPosition end) const {
  absl::Status status = CheckReplicated(/*as_leader=*/false);
  if (status.ok()) status = CheckPosition(end, token_);
  const MutexLock lock(mutex_);
  if (status.ok() && !is_current_) status = Superseded(Outcome::kNotApplied);
  if (!status.ok()) return status;
  silent_since_ = context_->clock->Now().nanos();
  const Acknowledgement ack{id_, token_, context_->options.self, broker_epoch_, end, memory_->Acknowledge(end)};
  return ack.Encode();
}

absl::Status HostedShard::Send(NodeId to, std::string message, absl::Duration timeout, Reply done) {
  if (absl::Status replicated = CheckReplicated(leads()); !replicated.ok()) return replicated;
  if (absl::Status valid = CheckTimeout(timeout); !valid.ok()) return valid;
  if (to == context_->options.self || to < NodeId(0)) return BadCall("a message must go to another node");
  const std::shared_ptr<Messenger> messenger = context_->messenger.lock();
  if (!is_current_ || messenger == nullptr) return Superseded(Outcome::kNotApplied);
  return messenger->Call(shared_from_this(), to, std::move(message), timeout, std::move(done));
}

// ---- ISR proposals ----

// The controller removes replicas when a leader that stays proposes its ISR unchanged. This leader's log was checked
// when the epoch began, and each member that stays must have acknowledged it since.
std::optional<partition::IsrProposal> HostedShard::ConfirmRemoval() const {
  if (info_.removing_replicas.empty() || replica_->role() != partition::Replica::Role::kLeader ||
      !controller::CompletesReassignment(info_, info_.isr, leader_, min_isr_)) {
    return std::nullopt;
  }
  partition::IsrProposal proposal{{}, token_, info_.partition_epoch};
  for (const NodeId member : info_.isr) {
    const partition::Follower* const follower = replica_->FindFollower(member);
    const bool must_prove = follower != nullptr && !partition::Contains(info_.removing_replicas, member);
    if (must_prove && follower->end < std::max(began_.end, replica_->high_watermark())) return std::nullopt;
    proposal.isr.push_back({member, must_prove ? follower->epoch : kNoBrokerEpoch});
  }
  return proposal;
}

void HostedShard::Poll(Polled done) {
  std::optional<partition::IsrProposal> proposal;
  const absl::Status polled = Handle([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    if (replica_ != nullptr) {
      proposal = replica_->ProposeIsr(now, out);
      if (!proposal.has_value()) proposal = ConfirmRemoval();
    } else if (resigns_) {
      proposal = partition::IsrProposal{{}, token_, info_.partition_epoch};
    }
    return absl::OkStatus();
  });
  const bool leads_on = polled.ok() && (is_replicated() || proposal.has_value());
  std::move(done)(std::move(proposal), leads_on);
}

void HostedShard::OnResponse(Instant /*now*/, const partition::IsrProposal& proposal, wire::ErrorCode error) {
  Handle([&](Instant now, partition::Effects* out) {
    mutex_.AssertHeld();
    // The replica would take a confirmation's refusal for that of its own proposal.
    const bool confirms = std::ranges::equal(proposal.isr, info_.isr, {}, &partition::IsrMember::id);
    if (replica_ != nullptr && !confirms) replica_->OnIsrResponse(now, proposal, error, out);
    return absl::OkStatus();
  }).IgnoreError();
}

}  // namespace quorate::shards
