#include "quorum/writes/trials.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/restated.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/session_table.h"

namespace quorate::quorum {
namespace {

// The write-ahead log and the database each take the changes, and a third is left for the quorum's log.
constexpr uint64_t kRoomPerTrialByte = 3;
constexpr uint64_t kOrdinaryTrialsPerRoom = 16;
constexpr absl::Duration kRoomLife = absl::Seconds(5);
// A voter that hangs must not stop the others' large writes. Its last measurement then counts.
constexpr absl::Duration kWaitForRoomMax = absl::Seconds(1);
// One voter with a full disk must not stop the small writes that the majority can take.
constexpr uint64_t kTrialBytesMin = 1u << 20;
// A trial stops early enough that its caller hears why, instead of only that the deadline has passed.
constexpr absl::Duration kTrialWayBackMax = absl::Seconds(1);
constexpr absl::Duration kTrialLookPeriod = absl::Milliseconds(100);

TrialOrder::Entry TrialEntryOf(const ProposalWaiter& waiter, Instant now, uint64_t bytes_max) {
  TrialOrder::Entry entry{.offsets = waiter.record_count};
  entry.stop_at = waiter.deadline + -std::min((waiter.deadline - now) / 10, kTrialWayBackMax);
  entry.bytes_max = waiter.frees_space ? UINT64_MAX : bytes_max;
  if (!waiter.in_session) {
    entry.records = waiter.records;
  } else if (!waiter.opens_session) {
    entry.id = waiter.id;
    for (const absl::string_view packed : waiter.packed)
      entry.records.emplace_back(packed.substr(kSessionPrefixBytes + (entry.records.empty() ? kProposalIdBytes : 0)));
  }
  return entry;
}

}  // namespace

bool Trials::TakeWishForRoom() { return std::exchange(wishes_room_, false); }

// Each group has one batch under way, and each host one large one.
uint64_t Trials::BytesAllowed() const {
  const uint64_t groups = std::max<uint64_t>(context_.tenancy.CountGroups(), 1);
  uint64_t shares = std::max(kOrdinaryTrialsPerRoom, 2 * groups);
  if (large_ == Large::kGranted) {
    shares = std::min(groups, context_.tenancy.CountHosts());
  } else if (room_.as_of < context_.Now() + -kRoomLife) {
    return kTrialBytesMin;
  }
  return std::max(room_.bytes / kRoomPerTrialByte / shares, kTrialBytesMin);
}

void Trials::PrepareLargeTrial() {
  if (order_ == nullptr && proposals_.tried().empty() && !proposals_.has_queued()) large_ = Large::kUnwanted;
  if (large_ == Large::kUnwanted) return context_.turns.End(Work::kLargeTrial);
  const Instant now = context_.Now();
  if (large_ == Large::kAwaitsTurn && context_.turns.Take(Work::kLargeTrial)) {
    large_ = Large::kAwaitsRoom;
    wishes_room_ = true;
    wished_at_ = now;
  }
  if (large_ == Large::kAwaitsRoom && (room_.as_of >= wished_at_ || now >= wished_at_ + kWaitForRoomMax))
    large_ = Large::kGranted;
}

Instant Trials::NextDeadline() const { return large_ == Large::kAwaitsRoom ? wished_at_ + kWaitForRoomMax : look_at_; }

bool Trials::MustWait() const {
  if (order_ != nullptr && stage_ == Stage::kRunning) return true;
  if (large_ == Large::kAwaitsTurn || large_ == Large::kAwaitsRoom) return true;
  const raft::EngineCore& core = *context_.core;
  return applied_end_ < core.log_end().end || (lacks_key_ && core.level().latest >= kDatabaseKeyLevel);
}

bool Trials::Passes(std::vector<ProposalWaiterPtr>& batch, int64_t* stamp_ms) {
  if (!is_enabled_) return true;
  const LogPosition next{context_.core->epoch(), context_.core->log_end().end};
  // Proposals only leave a tried batch, so the same number means the same ones.
  if (order_ != nullptr && stage_ == Stage::kPassed && order_->begin == next && batch.size() == passed_) {
    stage_ = Stage::kAppended;
    *stamp_ms = order_->stamp_ms;
    return true;
  }
  End();
  std::erase_if(batch, [&](const ProposalWaiterPtr& waiter) {
    if (waiter->epoch == next.epoch) return false;
    waiter->Complete(MakeError(Reason::kEpochMismatch, Outcome::kNotApplied,
                               "the leadership ended before the proposal was appended"));
    proposals_.Drop(*waiter);
    return true;
  });
  proposals_.SetTried(std::move(batch));
  if (!proposals_.tried().empty() && !MustWait()) Begin(*stamp_ms);
  return false;
}

void Trials::Begin(int64_t stamp_ms) {
  order_ = std::make_shared<TrialOrder>();
  order_->begin = {context_.core->epoch(), context_.core->log_end().end};
  order_->stamp_ms = stamp_ms;
  stage_ = Stage::kRunning;
  last_stop_at_ = began_at_ = context_.Now();
  look_at_ = began_at_ + kTrialLookPeriod;
  pace_ = TrialPace::kOnTime;
  const uint64_t bytes_max = BytesAllowed();
  for (const ProposalWaiterPtr& waiter : proposals_.tried()) {
    order_->proposals.push_back(TrialEntryOf(*waiter, began_at_, bytes_max));
    last_stop_at_ = std::max(last_stop_at_, waiter->deadline);
  }
  context_.sink->Try(order_, [this, order = order_](TrialVerdict verdict) {
    context_.RunUnlessStopped([this, order, verdict = std::move(verdict)] {
      if (order == order_) OnVerdict(verdict);
    });
  });
}

// After a failure, the next trial has only the proposals that have passed. Many failures would otherwise make it repeat
// those again and again.
void Trials::OnVerdict(const TrialVerdict& verdict) {
  StopWatching();
  stage_ = Stage::kPassed;
  passed_ = verdict.passed;
  if (verdict.failure.ok()) return proposals_.RequeueTried(passed_);
  order_.reset();
  pace_ = TrialPace::kNone;
  const ProposalWaiterPtr failed = proposals_.tried()[passed_];
  const bool lacks_room = absl::IsResourceExhausted(verdict.failure);
  const bool needs_large = lacks_room && passed_ == 0 && large_ != Large::kGranted;
  if (passed_ == 0) large_ = needs_large ? Large::kAwaitsTurn : Large::kUnwanted;
  // The earlier proposals may have taken the room.
  if (!lacks_room || (passed_ == 0 && !needs_large)) failed->left = true;
  proposals_.RequeueTried(passed_);
  if (failed->left) failed->Complete(ErrorOf(verdict, *failed));
}

absl::Status Trials::ErrorOf(const TrialVerdict& verdict, const ProposalWaiter& waiter) const {
  const absl::string_view why = verdict.failure.message().substr(0, limits::kPeerTextBytesMax);
  if (ReasonOf(verdict.failure) == Reason::kHalted || ReasonOf(verdict.failure) == Reason::kShuttingDown)
    return MakeError(ReasonOf(verdict.failure), Outcome::kNotApplied, why);
  if (absl::IsDataLoss(verdict.failure)) return MakeError(Reason::kLeaderNotReady, Outcome::kNotApplied, why);
  // A proposal that has spent most of its time in the queue isn't known to be slow.
  if (verdict.is_overdue && began_at_ - waiter.proposed_at > waiter.deadline - began_at_) {
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                     "the proposal has waited so long that its trial couldn't end in time; it was not appended");
  }
  return MakeRefusal(absl::StatusCode::kFailedPrecondition,
                     {.reason = Reason::kRefused, .outcome = Outcome::kNotApplied}, why);
}

void Trials::AfterEvents(Offset applied_end) {
  applied_end_ = applied_end;
  if (order_ != nullptr) FollowOrder();
  if (is_enabled_) PrepareLargeTrial();
}

void Trials::FollowOrder() {
  const raft::EngineCore& core = *context_.core;
  if (core.role() != ReplicaRole::kLeader || core.epoch() != order_->begin.epoch) return End();
  if (stage_ == Stage::kRunning) return WatchRunning();
  if (applied_end_ > order_->begin.end) {
    // The records at those offsets have committed the trial, or undone it.
    order_.reset();
    pace_ = TrialPace::kNone;
    large_ = Large::kUnwanted;
  } else if (core.log_end().end == order_->begin.end && proposals_.tried().empty()) {
    End();  // the core has refused the batch
  }
}

// A long record is as long at the next leader, so a trial is late only if it can't begin, or doesn't stop when told to.
void Trials::WatchRunning() {
  const Instant now = context_.Now();
  if (now < look_at_) return;
  look_at_ = now + kTrialLookPeriod;
  pace_ = order_->has_begun && now < last_stop_at_ + kTrialLookPeriod ? TrialPace::kOnTime : TrialPace::kLate;
  // Other callers have deadlines too, and their callbacks wait for the same thread.
  const absl::Duration stall = context_.options.timeouts.apply_stall;
  if (stall > absl::ZeroDuration() && now - began_at_ >= stall && !std::exchange(relieves_calls_, true))
    context_.sink->ApplyStalled(true);
}

void Trials::StopWatching() {
  look_at_ = Instant::Infinite();
  pace_ = TrialPace::kOnTime;
  if (std::exchange(relieves_calls_, false)) context_.sink->ApplyStalled(false);
}

void Trials::End() {
  if (order_ == nullptr) return;
  std::exchange(order_, nullptr)->is_cancelled = true;
  StopWatching();
  pace_ = TrialPace::kNone;
  context_.sink->UndoTrial();
}

}  // namespace quorate::quorum
