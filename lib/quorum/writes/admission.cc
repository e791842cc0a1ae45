#include "quorum/writes/admission.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/status.h"
#include "quorum/writes/call_rules.h"

namespace quorate::quorum {
namespace {

constexpr char kOverloadedProblem[] = "overloaded";
// An overload is reported after this time, and outlasts its last sign by half as much.
constexpr absl::Duration kOverloadDelay = absl::Seconds(1);

WriteLoad LoadOf(const ProposalWaiter& waiter) {
  return {static_cast<int64_t>(waiter.record_count), static_cast<int64_t>(waiter.bytes)};
}

Instant LastStart(const ProposalWaiter& waiter, double seconds_needed) {
  return Instant::FromNanos(waiter.deadline.nanos() - static_cast<int64_t>(seconds_needed * 1e9));
}

// A timer's record, or a hasty caller's. Proposals that have returned from a trial are queued, but not held.
bool HasUrgent(const PendingProposals& proposals, Instant now) {
  return proposals.first_queued().skips_queue ||
         (proposals.has_held() && proposals.most_urgent().deadline <= now + kHoldMax);
}

}  // namespace

// ---- Appending ----

bool Admission::MayAppend() {
  if (std::exchange(epoch_, context_.core->epoch()) != context_.core->epoch()) Reset();
  now_ = context_.Now();
  room_ = {INT64_MAX, INT64_MAX};
  // The controller has already built on the offsets that it was promised.
  if (proposals_.has_promises()) return true;
  retry_at_ = Instant::Infinite();
  refusals_left_ = kEndsPerTurn;
  needed_on_host_ = 0;
  room_ = OwnRoom();
  if (SharedWindow* const shared = context_.tenancy.shared_window(); shared != nullptr && room_.is_positive()) {
    const WriteLoad on_host = RoomOnHost(*shared);
    room_ = {std::min(room_.records, on_host.records), std::min(room_.bytes, on_host.bytes)};
  }
  // A session's opening costs the state machine nothing, and a caller's first write would otherwise wait twice.
  if (!room_.is_positive() && proposals_.first_queued().opens_session && committed_ == batches_.size()) room_ = {1, 1};
  if (room_.is_positive() && Choose({}) != nullptr) return true;
  Hold();
  return false;
}

std::vector<ProposalWaiterPtr> Admission::TakeBatch() {
  if (batches_.empty()) worked_before_ns_ = worked_ns_.load(std::memory_order_relaxed);
  std::vector<ProposalWaiterPtr> batch = proposals_.TakeQueued(
      std::min<size_t>(context_.options.batch_bytes_max, static_cast<size_t>(room_.bytes)),
      static_cast<size_t>(room_.records), [this](size_t records, size_t bytes) {
        return proposals_.has_promises() ? &proposals_.first_queued()
                                         : Choose({static_cast<int64_t>(records), static_cast<int64_t>(bytes)});
      });
  if (!proposals_.has_promises()) Hold();
  return batch;
}

WriteLoad Admission::OwnRoom() {
  if (now_ < throttle_.until()) {
    retry_at_ = throttle_.until();
    return {};
  }
  const SharedWindow* const shared = context_.tenancy.shared_window();
  const bool is_contended = shared != nullptr && shared->IsContended(now_);
  if (batches_.empty()) {
    records_.RestartIfIdle(now_, is_contended);
    bytes_.RestartIfIdle(now_);
  }
  // No majority takes records, for example because its disks are full.
  if (committed_ < batches_.size() && now_ - batches_[committed_].records.at > kHoldMax) return {};
  // A full window waits until the state machine has only half of it left. Refilling it at once would keep the batches
  // as small as they are, and a state machine with a cost per call slow.
  const int64_t open = std::min(open_.records, Unapplied().records);
  const int64_t applying = std::min(open, context_.core->high_watermark() - applied_);
  is_full_ = open >= records_.limit() || (is_full_ && 2 * applying > records_.limit());
  if (!is_full_) return {records_.limit() - open, bytes_.limit() - open_.bytes};
  // Among many groups, the window opens so seldom that an urgent proposal would miss its last chance.
  const bool is_next = proposals_.first_queued().skips_queue || proposals_.overtaker() != nullptr;
  const bool adds_one = is_contended && open <= records_.limit() && is_next && HasUrgent(proposals_, now_);
  return {adds_one ? 1 : 0, bytes_.limit() - open_.bytes};
}

WriteLoad Admission::RoomOnHost(SharedWindow& shared) {
  const SharedWindow::State host = shared.Read(now_);
  needed_on_host_ = host.seconds_needed;
  // A turn may exceed the room. Batches would otherwise stay as small as those that have just made it.
  if (context_.turns.Has(Work::kWindow)) {
    return {std::clamp(host.room.records, (host.records_per_turn + 1) / 2, host.records_per_turn),
            std::max<int64_t>(host.room.bytes, 1)};
  }
  if (host.room.is_positive() && now_ >= host.throttled_until) {
    if (!context_.tenancy.resources().IsAwaited(Work::kWindow))
      return {std::min(host.room.records, host.records_per_turn), host.room.bytes};
    if (host.is_half_empty) return {host.records_per_turn, host.room.bytes};
  }
  context_.turns.Take(Work::kWindow);
  standing_since_ = std::min(standing_since_, now_);
  return {};
}

// The records of earlier leaders count too.
WriteLoad Admission::Unapplied() const { return {context_.core->log_end().end - applied_, open_.bytes}; }

// The time until the commit is mostly that of links and disks, which no backlog lengthens, so it counts once.
double Admission::SecondsNeeded(WriteLoad batch) const {
  const WriteLoad ahead = Unapplied() + batch;
  return std::max(needed_on_host_,
                  records_.SecondsNeeded(ahead.records, batch.records) + bytes_.SecondsNeeded(ahead.bytes) / 2);
}

// Returns the proposal that follows `batch`, or null. One that lacks the time waits for a shorter backlog. In a lasting
// overload it is refused instead, or only such proposals would come first, and each would have to go alone.
const ProposalWaiter* Admission::Choose(WriteLoad batch) {
  const auto fits = [&](const ProposalWaiter& waiter) {
    WriteLoad whole = batch + LoadOf(waiter);
    // A caller hears its result when the whole batch is applied, and in an overload the batch will fill the room.
    if (has_problem())
      whole.records = std::max(whole.records, std::min(room_.records, batch.records + proposals_.queued_records()));
    return now_ <= LastStart(waiter, SecondsNeeded(whole));
  };
  const bool is_empty = batches_.empty() && batch.records == 0;
  while (proposals_.has_queued()) {
    const ProposalWaiter* next = proposals_.overtaker();
    if (next == nullptr || (!has_problem() && !fits(*next))) next = &proposals_.first_queued();
    if (fits(*next)) return next;
    // An empty window admits one proposal anyway, because only that can show that the waits have become shorter.
    const bool is_last = proposals_.queued_records() == LoadOf(*next).records;
    if (is_empty && (is_last || !has_problem()) && now_ <= LastStart(*next, needed_on_host_)) return next;
    if (!is_empty && !has_problem()) break;
    if (refusals_left_ == 0) {
      retry_at_ = now_;
      break;
    }
    Refuse(*next);
  }
  return nullptr;
}

void Admission::Hold() {
  if (!proposals_.has_queued()) return;
  proposals_.HoldQueued();
  held_until_ = now_ + kOverloadDelay;
  // A round of many groups, each with a patient caller's backlog, takes longer than a timer or a hasty caller can wait.
  if (HasUrgent(proposals_, now_) && context_.turns.Awaits(Work::kWindow)) context_.turns.HurryForWindow();
}

void Admission::NoteAppended(Instant now, absl::Span<const ProposalWaiterPtr> batch) {
  WriteLoad load;
  for (const ProposalWaiterPtr& waiter : batch) load = load + LoadOf(*waiter);
  const WriteLoad before = Unapplied() - WriteLoad{load.records, 0};
  open_ = open_ + load;
  // The batch was taken at `now_`. Its trial since then counts as the state machine's time (trials.h).
  OpenBatch& open = batches_.emplace_back(OpenBatch{context_.core->log_end().end, load,
                                                    records_.OnAppend(now_, before.records, load.records),
                                                    bytes_.OnAppend(now, before.bytes, load.bytes)});
  // The state machine never sees a session's opening, which therefore says nothing about its fixed cost.
  if (batch.back()->opens_session) open.records.is_minimal = false;
  is_full_ = open.records.ahead >= records_.limit();
  if (SharedWindow* const shared = context_.tenancy.shared_window()) open.shared = shared->OnAppend(now, load);
  context_.turns.End(Work::kWindow);
}

// ---- Finishing ----

void Admission::AfterEvents(Offset applied, NodeId awaited, double share) {
  applied_ = applied;
  context_.turns.End(Work::kWindow);
  const int64_t worked_ns = worked_ns_.load(std::memory_order_relaxed) - charged_ns_;
  charged_ns_ += worked_ns;
  if (awaited != kNoNode && worked_ns > 0) throttle_.Charge(context_.Now(), absl::Nanoseconds(worked_ns), share);
  if (awaited != kNoNode || !has_problem()) awaited_ = awaited;
  if (batches_.empty() && !proposals_.has_held() && !has_problem() && standing_since_.is_infinite()) return;
  if (context_.core->role() != ReplicaRole::kLeader || context_.core->epoch() != epoch_) return Reset();
  if (!batches_.empty() && batches_.front().end <= context_.core->high_watermark()) FinishBatches();
  if (proposals_.has_held() || has_problem()) WatchHeld(context_.Now());
  if (!proposals_.has_held()) standing_since_ = Instant::Infinite();
}

// Bytes cost their time before the commit, and records after it. So a long link doesn't shrink the records' window.
void Admission::FinishBatches() {
  const Instant now = context_.Now();
  SharedWindow* const shared = context_.tenancy.shared_window();
  for (; committed_ < batches_.size() && batches_[committed_].end <= context_.core->high_watermark(); ++committed_) {
    OpenBatch& batch = batches_[committed_];
    batch.commit_ns = now.nanos() - batch.bytes.at.nanos();
    batch.records.drained = batch.records.ahead - std::max(batch.end - applied_, batch.load.records);
    if (shared != nullptr) shared->OnCommit(now, batch.shared);
  }
  const int64_t worked_ns = worked_ns_.load(std::memory_order_relaxed) - worked_before_ns_;
  // A wait for a host's threads is no fixed cost. It would raise each group's target, and so all the others' waits.
  // Nor is the time of a gathered proposal's further records.
  int64_t cost_ns = INT64_MAX;
  const bool is_all_fixed = shared == nullptr && has_cost_per_call_.load(std::memory_order_relaxed);
  if (const OpenBatch& first = batches_.front(); !is_all_fixed && first.records.is_minimal && first.end <= applied_) {
    cost_ns =
        worked_ns / (applied_ - first.end + first.load.records) * first.load.records;  // a call takes later ones too
  }
  // Neither is the time of a burst that the same call has taken. It could raise the target to seconds.
  if (shared == nullptr && applied_ - batches_.front().end > kInitialWindow.records / 4)
    batches_.front().records.is_minimal = false;
  auto batch = batches_.begin();
  for (; committed_ > 0 && batch->end <= applied_; ++batch, --committed_) {
    open_ = open_ - batch->load;
    // The state machine skips a repetition. Its wait would let writes in that have no time for a real record.
    if (worked_ns > 0)
      records_.OnFinish(now, batch->records, now.nanos() - batch->records.at.nanos() - batch->commit_ns, cost_ns);
    bytes_.OnFinish(now, batch->bytes, batch->commit_ns);
    if (shared != nullptr) shared->OnFinish(batch->shared);
    standing_since_ = std::min(standing_since_, now);
  }
  batches_.erase(batches_.begin(), batch);
}

void Admission::Reset() {
  if (SharedWindow* const shared = context_.tenancy.shared_window()) {
    for (const OpenBatch& batch : batches_) shared->OnFinish(batch.shared);
  }
  batches_.clear();
  committed_ = 0;
  open_ = {};
  retry_at_ = standing_since_ = Instant::Infinite();
  if (has_problem()) context_.problems.Clear(kOverloadedProblem);
  problem_ends_at_ = Instant::Infinite();
}

// ---- Refusing ----

// The queue must stand for half of the time, so that one slow record fails no proposal that can wait for it.
Instant Admission::HoldEnd(absl::Duration hold) const {
  return standing_since_.is_infinite()
             ? standing_since_
             : std::max(proposals_.first_queued().proposed_at + hold, standing_since_ + hold / 2);
}

// Of the held proposal with the earliest deadline. Before an overload, the backlog may be gone in a moment.
Instant Admission::LastChance() const {
  const ProposalWaiter& waiter = proposals_.most_urgent();
  const double needed = has_problem() ? SecondsNeeded({}) : records_.SecondsNeeded(0) + bytes_.SecondsNeeded(0) / 2;
  // The refusal must reach a remote caller, who would otherwise not know the outcome.
  const absl::Duration way_back = std::min(kVerdictGrace, (waiter.deadline - waiter.proposed_at) / 2);
  return std::min(LastStart(waiter, needed), waiter.deadline + -way_back);
}

void Admission::WatchHeld(Instant now) {
  if (retry_at_ <= now) retry_at_ = Instant::Infinite();
  // A caller that limits its open calls may never be refused.
  if (proposals_.has_held() && now >= HoldEnd(kOverloadDelay)) ReportOverload(now);
  for (refusals_left_ = kEndsPerTurn; refusals_left_ > 0 && proposals_.has_held();) {
    const bool is_late = now >= LastChance();
    if (!is_late && now < HoldEnd(kHoldMax)) break;
    Refuse(is_late ? proposals_.most_urgent() : proposals_.first_queued());
  }
  if (now < problem_ends_at_) return;
  problem_ends_at_ = Instant::Infinite();
  context_.problems.Clear(kOverloadedProblem);
}

void Admission::Refuse(const ProposalWaiter& waiter) {
  if (refusals_left_-- == kEndsPerTurn) {
    ReportOverload(context_.Now());
    refusal_ = MakeError(
        Reason::kOverloaded, Outcome::kNotApplied,
        absl::StrCat("the leader can't finish the proposal in time: ", Unapplied().records,
                     " records are unfinished, and ", proposals_.queued_records(), " wait",
                     context_.turns.Awaits(Work::kWindow) ? " behind its host's other groups" : "", DescribeAwaited()));
  }
  proposals_.Refuse(waiter, refusal_);
}

void Admission::ReportOverload(Instant now) {
  if (SharedWindow* const shared = context_.tenancy.shared_window()) shared->NoteOverload();
  const bool was_reported = !std::exchange(problem_ends_at_, now + kOverloadDelay / 2).is_infinite();
  if (std::exchange(reported_awaited_, awaited_) == awaited_ && was_reported) return;
  context_.problems.Raise(
      MakeProblem(kOverloadedProblem, "proposals arrive faster than this leader finishes them" + DescribeAwaited()));
}

std::string Admission::DescribeAwaited() const {
  return awaited_ == kNoNode ? "" : absl::StrCat("; it rests so that node ", awaited_.value(), " can catch up");
}

Instant Admission::NextDeadline() const {
  if (!proposals_.has_held()) return problem_ends_at_;
  return std::min({problem_ends_at_, retry_at_, HoldEnd(has_problem() ? kHoldMax : kOverloadDelay), LastChance()});
}

}  // namespace quorate::quorum
