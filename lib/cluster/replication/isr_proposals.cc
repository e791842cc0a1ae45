#include "cluster/replication/isr_proposals.h"

#include <algorithm>
#include <atomic>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "base/text.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr absl::Duration kResendBackoffMin = absl::Milliseconds(50);
constexpr absl::Duration kResendBackoffMax = absl::Seconds(1);
constexpr absl::Duration kRequestTimeoutMax = absl::Seconds(5);
constexpr absl::Duration kMetadataWaitPerLeader = absl::Microseconds(500);
constexpr absl::Duration kMetadataWaitMax = absl::Seconds(15);

// A proposal is a leader's request to the controller for a new ISR. After the controller has accepted it, the leader
// waits for the metadata to show the change. This function returns how long to wait before sending the proposal again.
// `leaders` is the number of partitions that this broker leads. All of them may change their ISR at once, and the
// metadata then takes longer to catch up. So the wait grows with `leaders`.
absl::Duration MetadataWait(size_t leaders) {
  return std::clamp(kMetadataWaitPerLeader * leaders, kResendBackoffMax, kMetadataWaitMax);
}

absl::Duration BackoffAfter(int failures) { return ExponentialBackoff(kResendBackoffMin, kResendBackoffMax, failures); }

// Only these errors guarantee that the controller didn't apply the proposal.
bool IsRefusal(wire::ErrorCode error) {
  return error == wire::kIneligibleReplica || error == wire::kOperationNotAttempted;
}

// Returns whether `error` means that the partition's state at the controller has changed. The cause may be this
// proposal or an earlier change. The leader learns the new state from the metadata.
bool IsOvertaken(wire::ErrorCode error) {
  return error == wire::kNone || error == wire::kInvalidUpdateVersion || error == wire::kFencedLeaderEpoch ||
         error == wire::kUnknownTopicId;
}

void AddChange(const PartitionId& id, const partition::IsrProposal& proposal, AlterPartitionRequest* request) {
  AlterPartitionRequest::Partition& change = request->partitions.emplace_back();
  change.id = id;
  change.leader_epoch = proposal.leader_epoch;
  change.partition_epoch = proposal.partition_epoch;
  change.new_isr.reserve(proposal.isr.size());
  for (const partition::IsrMember& member : proposal.isr) {
    change.new_isr.push_back({member.id, member.id == request->broker ? request->epoch : member.epoch});
  }
}

}  // namespace

struct IsrProposals::Round {
  struct Entry {
    std::shared_ptr<IsrSource> partition;
    bool leads = false;  // true if the replica has a proposal, or is a leader with followers
    std::optional<Proposal> proposal;
  };
  std::vector<Entry> entries;
  std::vector<DormantProposal> dormant;  // proposals for unopened partitions; they follow `entries` in the request
  std::atomic<size_t> pending{0};        // how many entries haven't reported their proposal yet
  BrokerEpoch epoch;
  Instant sent_at;

  [[nodiscard]] size_t size() const { return entries.size() + dormant.size(); }
};

std::shared_ptr<IsrProposals> IsrProposals::Make(std::shared_ptr<ReplicationContext> context,
                                                 ControllerChannel* channel, std::shared_ptr<DormantIsrSource> table) {
  return std::shared_ptr<IsrProposals>(new IsrProposals(std::move(context), channel, std::move(table)));
}

IsrProposals::IsrProposals(std::shared_ptr<ReplicationContext> context, ControllerChannel* channel,
                           std::shared_ptr<DormantIsrSource> table)
    : context_(std::move(context)),
      channel_(channel),
      table_(std::move(table)),
      request_timeout_(std::min(context_->options.request_timeout, kRequestTimeoutMax)) {}

void IsrProposals::OnSourceChange(const std::shared_ptr<IsrSource>& source) {
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    leaders_[source->id()].partition = source;
    due_.insert(source->id());
  }
  SendDue();
}

void IsrProposals::SetBrokerEpoch(BrokerEpoch epoch) {
  {
    const MutexLock lock(mutex_);
    if (epoch_ == epoch) return;
    epoch_ = epoch;
    not_before_ = Instant();
    PollAll();
  }
  SendDue();
}

void IsrProposals::OnControllerChanged() {
  {
    const MutexLock lock(mutex_);
    not_before_ = Instant();
    failures_ = 0;
  }
  SendDue();
}

void IsrProposals::Stop() {
  absl::btree_map<PartitionId, Leader> leaders;  // destroyed last, so that partitions are released after unlocking
  const MutexLock lock(mutex_);
  stopped_ = true;
  leaders.swap(leaders_);
  due_.clear();
  later_.clear();
}

// ---- Timers ----

void IsrProposals::PollAll() {
  for (const auto& [id, leader] : leaders_) due_.insert(due_.end(), id);
}

void IsrProposals::ArmTimer(Instant when) {
  if (when >= timer_at_) return;
  timer_at_ = when;
  context_->executor->PostAt(when, [weak = weak_from_this(), when] {
    if (const std::shared_ptr<IsrProposals> self = weak.lock()) self->OnTimer(when);
  });
}

void IsrProposals::OnTimer(Instant when) {
  {
    const MutexLock lock(mutex_);
    if (timer_at_ == when) timer_at_ = Instant::Infinite();
    const Instant now = context_->clock->Now();
    while (!later_.empty() && later_.begin()->first <= now) due_.insert(later_.extract(later_.begin()).value().second);
    if (!later_.empty()) ArmTimer(later_.begin()->first);
  }
  SendDue();
}

void IsrProposals::CheckLag() {
  {
    const MutexLock lock(mutex_);
    checks_lag_ = false;
    PollAll();
  }
  SendDue();
}

// ---- A round: leaders make their proposals, and the controller decides ----

void IsrProposals::SendDue() {
  auto round = std::make_shared<Round>();
  {
    const MutexLock lock(mutex_);
    if (stopped_ || busy_ || epoch_ == kNoBrokerEpoch) return;
    const Instant now = context_->clock->Now();
    if (due_.empty() && !HasDormantDue(now)) return;
    if (not_before_ > now) return ArmTimer(not_before_);
    if (!checks_lag_) {
      checks_lag_ = true;
      context_->executor->PostAt(now + context_->options.replica_lag_time_max / 2, [weak = weak_from_this()] {
        if (const std::shared_ptr<IsrProposals> self = weak.lock()) self->CheckLag();
      });
    }
    while (!due_.empty() && round->entries.size() < kChangesPerRequest) {
      const auto leader = leaders_.find(*due_.begin());
      due_.erase(due_.begin());
      if (leader != leaders_.end()) round->entries.push_back({leader->second.partition, false, std::nullopt});
    }
    busy_ = true;
    round->epoch = epoch_;
  }
  if (round->entries.empty())
    return context_->executor->Post([self = shared_from_this(), round] { self->Send(round); });
  round->pending = round->entries.size();
  for (Round::Entry& entry : round->entries) {
    entry.partition->Poll([self = shared_from_this(), round, &entry](std::optional<Proposal> proposal, bool leads) {
      entry.proposal = std::move(proposal);
      entry.leads = leads;
      if (--round->pending == 0) self->context_->executor->Post([self, round] { self->Send(round); });
    });
  }
}

bool IsrProposals::HasDormantDue(Instant now) {
  if (table_ == nullptr || !table_->HasDormantIsrs()) return false;
  if (dormant_not_before_ > now) ArmTimer(dormant_not_before_);
  return dormant_not_before_ <= now;
}

bool IsrProposals::MayPropose(const PartitionId& id, const Proposal& proposal, Instant now) {
  const Leader& leader = leaders_[id];
  const bool has_response =
      leader.leader_epoch == proposal.leader_epoch && leader.partition_epoch == proposal.partition_epoch;
  if (!has_response || leader.again_at <= now) return true;
  later_.emplace(leader.again_at, id);
  ArmTimer(leader.again_at);
  return false;
}

void IsrProposals::Send(const std::shared_ptr<Round>& round) {
  const InvariantWatch watch(context_.get(), "ISR proposals");
  AlterPartitionRequest request{.broker = context_->options.self, .epoch = round->epoch, .partitions = {}};
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    QUORATE_INVARIANT(busy_ && round->pending == 0, "partitions=", round->entries.size());
    round->sent_at = context_->clock->Now();
    std::erase_if(round->entries, [&](const Round::Entry& entry) {
      mutex_.AssertHeld();
      const PartitionId& id = entry.partition->id();
      // Stop tracking a replica that wasn't leading when SendDue checked it. Keep the replica if OnChange has put it
      // into due_ again, because it may have become the leader since that check.
      if (!entry.leads && !due_.contains(id)) leaders_.erase(id);
      return !entry.proposal.has_value() || !MayPropose(id, *entry.proposal, round->sent_at);
    });
    if (HasDormantDue(round->sent_at)) round->dormant = table_->TakeDormantIsrs(kChangesPerRequest - round->size());
    if (round->size() == 0) busy_ = false;
  }
  if (round->size() == 0) return SendDue();
  for (const Round::Entry& entry : round->entries) AddChange(entry.partition->id(), *entry.proposal, &request);
  for (const DormantProposal& entry : round->dormant) AddChange(entry.id, entry.proposal, &request);
  channel_->AlterPartition(std::move(request), request_timeout_,
                           [self = shared_from_this(), round](absl::StatusOr<AlterPartitionResponse> reply) {
                             self->OnResponse(round, std::move(reply));
                           });
}

void IsrProposals::OnResponse(const std::shared_ptr<Round>& round, absl::StatusOr<AlterPartitionResponse> reply) {
  if (reply.ok() && reply->partitions.size() != round->size()) {
    reply = MakeError(
        Reason::kCorruption, Outcome::kUnknown,
        absl::StrCat("the controller responded to ", reply->partitions.size(), " of ", round->size(), " ISR changes"));
  }
  if (!reply.ok()) {
    OnFailure(*round, reply.status());
    return SendDue();
  }
  const InvariantWatch watch(context_.get(), "ISR proposals");
  const Instant now = context_->clock->Now();
  std::vector<bool> notifies(round->entries.size());
  {
    const MutexLock lock(mutex_);
    QUORATE_INVARIANT(busy_, "answered=", round->entries.size());  // one request at a time
    busy_ = false;
    failures_ = 0;
    OnDormantOutcomes(*round, *reply, now);
    for (size_t i = 0; i < round->entries.size(); ++i) {
      const Round::Entry& entry = round->entries[i];
      const auto found = leaders_.find(entry.partition->id());
      if (found == leaders_.end()) continue;
      Leader& leader = found->second;
      const wire::ErrorCode error{ErrorCodeOf(reply->partitions[i])};
      const bool is_refusal = IsRefusal(error);
      const absl::Duration wait = IsOvertaken(error) ? MetadataWait(leaders_.size()) : kResendBackoffMax;
      leader.leader_epoch = entry.proposal->leader_epoch;
      leader.partition_epoch = entry.proposal->partition_epoch;
      leader.again_at = now + (is_refusal ? BackoffAfter(leader.refusals) : wait);
      leader.refusals = is_refusal ? leader.refusals + 1 : 0;
      notifies[i] = !is_refusal || std::max(leader.uncertain_until, dormant_uncertain_until_) <= now;
      later_.emplace(leader.again_at, entry.partition->id());
    }
    if (!later_.empty()) ArmTimer(later_.begin()->first);
  }
  for (size_t i = 0; i < round->entries.size(); ++i) {
    if (!notifies[i]) continue;
    const Round::Entry& entry = round->entries[i];
    entry.partition->OnResponse(now, *entry.proposal, wire::ErrorCode{ErrorCodeOf(reply->partitions[i])});
  }
  SendDue();
}

void IsrProposals::OnDormantOutcomes(const Round& round, const AlterPartitionResponse& reply, Instant now) {
  if (round.dormant.empty()) return;
  bool repeats = false;
  for (size_t i = 0; i < round.dormant.size(); ++i) {
    const wire::ErrorCode error{ErrorCodeOf(reply.partitions[round.entries.size() + i])};
    if (IsOvertaken(error)) continue;
    table_->RepeatDormantIsr(round.dormant[i].id, /*is_void=*/IsRefusal(error) && dormant_uncertain_until_ <= now);
    repeats = true;
  }
  if (repeats) dormant_not_before_ = now + BackoffAfter(dormant_refusals_);
  dormant_refusals_ = repeats ? dormant_refusals_ + 1 : 0;
}

void IsrProposals::OnFailure(const Round& round, const absl::Status& why) {
  const Instant now = context_->clock->Now();
  bool is_first = false;
  {
    const MutexLock lock(mutex_);
    busy_ = false;
    if (stopped_) return;
    for (const Round::Entry& entry : round.entries) {
      const auto leader = leaders_.find(entry.partition->id());
      if (leader == leaders_.end()) continue;
      due_.insert(leader->first);
      if (OutcomeOf(why) == Outcome::kUnknown) leader->second.uncertain_until = round.sent_at + 2 * request_timeout_;
    }
    for (const DormantProposal& entry : round.dormant) table_->RepeatDormantIsr(entry.id, /*is_void=*/false);
    if (!round.dormant.empty() && OutcomeOf(why) == Outcome::kUnknown) {
      dormant_uncertain_until_ = round.sent_at + 2 * request_timeout_;
    }
    // Stop proposing until this broker has registered again: every proposal would get the same error.
    if (KafkaErrorOf(why) == wire::kStaleBrokerEpoch && epoch_ == round.epoch) epoch_ = kNoBrokerEpoch;
    not_before_ = now + BackoffAfter(failures_);
    is_first = ++failures_ == 1;
  }
  if (!is_first) return;  // Log only the first failure of an outage.
  context_->log_sink->Write(LogLevel::kWarning, "broker",
                            absl::StrCat("event=alter_partition_failed broker=", context_->options.self.value(),
                                         " partitions=", round.size(), " cause=\"", ShownStatus(why), "\""));
}

}  // namespace quorate::broker
