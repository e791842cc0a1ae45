#include "quorum/admin/comparison/routine_comparisons.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "quorate/status.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kComparisonPeriod = absl::Hours(24);
constexpr absl::Duration kComparisonRetryMin = absl::Seconds(5);
// Members that start together are due together, and one comparison does for all.
constexpr absl::Duration kLeadersHeadStart = absl::Seconds(1);

}  // namespace

RoutineComparisons::RoutineComparisons(EngineContext& context, const PeerLinks& peers, Comparisons& comparisons)
    : context_(context), peers_(peers), comparisons_(comparisons) {
  comparisons_.WhenConfirmed([this] { NoteConfirmed(); });
}

void RoutineComparisons::Enable() { is_enabled_ = is_due_ = true; }

bool RoutineComparisons::HasPeers() const {
  return is_enabled_ && context_.runs() && context_.core->voters().size() > (context_.core->is_voter() ? 1u : 0u);
}

bool RoutineComparisons::IsPossible() const {
  return HasPeers() && context_.fault.ok() && !context_.stopping && !context_.is_unsound() &&
         context_.core->leader().id != kNoNode && context_.core->level().committed >= kRoutineComparisonsLevel;
}

// Only a leader knows it. A member with a new disk has two entries, of which the one that fetches counts.
bool RoutineComparisons::NeedsCopy(NodeId voter) const {
  raft::ReplicaProgress latest;
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (replica.key.id == voter && replica.last_fetch > latest.last_fetch) latest = replica;
  }
  return latest.last_fetch.has_value() && latest.durable_end < context_.core->log_start().end &&
         context_.core->log_start().end > Offset(0);
}

// These can't reach a mark, and waiting for them would delay each copy.
std::set<NodeId> RoutineComparisons::AbsentVoters() const {
  std::set<NodeId> absent;
  for (const Voter& voter : context_.core->voters()) {
    const NodeId node = voter.key.id;
    if (node == context_.options.self.id) continue;
    // An observer keeps no connection to each voter.
    const bool is_up = context_.tenancy.IsUp(node, !context_.core->is_voter() || peers_.IsConnected(node));
    if (!is_up || NeedsCopy(node)) absent.insert(node);
  }
  return absent;
}

void RoutineComparisons::AfterEvents(bool has_caught_up) {
  if (!is_enabled_ || is_running_) return;
  if (!waiters_.empty()) ServeWaiters();
  if (is_running_) return;
  context_.turns.End(Work::kAwaitedComparison);
  if (!is_due_ || !has_caught_up || !IsPossible()) return context_.turns.End(Work::kComparison);
  const bool yields = context_.core->role() != ReplicaRole::kLeader && !std::exchange(has_yielded_, true);
  if (yields || comparisons_.orders().running_screenings() > 0) {
    context_.turns.End(Work::kComparison);
    return DueIn(kLeadersHeadStart);
  }
  if (context_.turns.Take(Work::kComparison)) Begin();
}

void RoutineComparisons::BeforeCopy(absl::Duration patience, ConfirmationDone done) {
  if (!HasPeers() || context_.is_unsound()) return std::move(done)(false);
  const uint64_t number = ++last_waiter_;
  const Executor::TimerId timer = context_.timer->PostAt(context_.Now() + patience, [this, number] {
    context_.RunUnlessStopped([this, number] { EndWaiter(number, absl::DeadlineExceededError("it takes too long")); });
  });
  waiters_.emplace(number, Waiter{std::move(done), timer});
  if (!is_running_) ServeWaiters();
}

void RoutineComparisons::ServeWaiters() {
  if (IsPossible()) {
    if (context_.turns.Take(Work::kAwaitedComparison)) Begin();
    return;
  }
  const absl::Status why = absl::UnavailableError(
      absl::StrCat("it needs a leader, a sound member that runs, and quorum level ", kRoutineComparisonsLevel));
  while (!waiters_.empty()) EndWaiter(waiters_.begin()->first, why);
}

void RoutineComparisons::EndWaiter(uint64_t number, const absl::Status& confirmed) {
  auto waiter = waiters_.extract(number);
  if (waiter.empty()) return;
  context_.timer->Cancel(waiter.mapped().timer);
  if (!confirmed.ok() && !context_.is_unsound()) {
    context_.Log(LogLevel::kWarning, "snapshot",
                 absl::StrCat("event=state_unconfirmed cause=\"the comparison before a copy or backup failed: ",
                              confirmed.message(), "\""));
  }
  std::move(waiter.mapped().done)(confirmed.ok());
}

// A waiter that comes later needs a comparison of its own, because this one's views may be hours old by then.
void RoutineComparisons::Begin() {
  is_running_ = true;
  comparisons_.Screen(AbsentVoters(), [this, last_waiter = last_waiter_](const absl::Status& confirmed) {
    OnResult(last_waiter, confirmed);
  });
}

void RoutineComparisons::OnResult(uint64_t last_waiter, const absl::Status& confirmed) {
  is_running_ = false;
  context_.turns.End(Work::kComparison);
  context_.turns.End(Work::kAwaitedComparison);
  if (context_.stopped) return;
  if (ReasonOf(confirmed) == Reason::kCorruption) dispute_ = confirmed;
  if (!confirmed.ok() && is_due_) DueIn(ExponentialBackoff(kComparisonRetryMin, kComparisonPeriod, failures_++));
  context_.Log(LogLevel::kInfo, "quorum",
               confirmed.ok()
                   ? "event=replicas_compared confirmed=true"
                   : absl::StrCat("event=replicas_compared confirmed=false cause=\"", confirmed.message(), "\""));
  while (!waiters_.empty() && waiters_.begin()->first <= last_waiter) EndWaiter(waiters_.begin()->first, confirmed);
}

absl::Status RoutineComparisons::CheckUndisputed() const {
  if (dispute_.ok() || !HasPeers()) return absl::OkStatus();
  return MakeError(Reason::kRefused, Outcome::kNotApplied,
                   absl::StrCat("this member gives no copy of its state: ", dispute_.message(),
                                ". Start the voters that are down. If they have no state, check the data of both "
                                "members, back up the one that is right, and restore that backup"));
}

void RoutineComparisons::NoteReplaced() {
  NoteConfirmed();
  comparisons_.FailRoutine(absl::AbortedError("a copy has replaced the state"));
}

void RoutineComparisons::NoteConfirmed() {
  if (!is_enabled_) return;
  failures_ = 0;
  dispute_ = absl::OkStatus();
  has_yielded_ = false;
  DueIn(kComparisonPeriod);
}

void RoutineComparisons::DueIn(absl::Duration delay) {
  is_due_ = false;
  if (due_timer_ != Executor::kNoTimer) context_.timer->Cancel(due_timer_);
  due_timer_ = context_.timer->PostAt(context_.Now() + delay, [this, number = ++due_number_] {
    context_.RunUnlessStopped([this, number] { is_due_ = is_due_ || number == due_number_; });
  });
}

void RoutineComparisons::FailAll(const absl::Status& why) {
  for (auto& [number, waiter] : std::exchange(waiters_, {})) {
    context_.timer->Cancel(waiter.timer);
    std::move(waiter.done)(why);
  }
}

}  // namespace quorate::quorum
