#include "quorum/flow/admission.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/status.h"

namespace quorate::quorum {
namespace {

constexpr char kOverloadedProblem[] = "overloaded";
constexpr int64_t kBytesPerBatch = 128;  // for its header and its messages
constexpr size_t kRefusalsPerTurn = 256;
constexpr absl::Duration kHeldLong = absl::Seconds(1);
constexpr absl::Duration kCalmAfter = Episode::kCalmAfter;
constexpr absl::Duration kLookAtHeldEvery = absl::Milliseconds(500);
// A slow leader hands over between these two (quorum/flow/slow_leader.h).
constexpr absl::Duration kHandOverTime = absl::Seconds(3);
constexpr absl::Duration kOverloadLastsAfter = absl::Seconds(4);
constexpr absl::Duration kWayBack = absl::Milliseconds(100);
// After so long, no majority takes records, for example because its disks are full.
constexpr absl::Duration kUncommittedMax = absl::Seconds(3);
// One thread applies a batch, so the first turn after a rest must not take the whole window.
constexpr int64_t kTurnsPerHostWindow = 32;

}  // namespace

SharedWindow* Admission::shared() const { return context_.tenancy.shared_window(); }

// ---- Appending ----

bool Admission::MayAppend() {
  if (std::exchange(epoch_, context_.core->epoch()) != context_.core->epoch()) Reset();
  room_ = Workload::Unlimited();
  own_ = on_host_ = {};
  now_ = context_.Now();
  // The controller has already built on the offsets that it was promised.
  if (proposals_.has_promises()) return true;
  retry_at_ = Instant::Infinite();
  room_ = OwnRoom();
  const bool asks_host = room_.is_positive() && shared() != nullptr;
  if (asks_host) {
    const Workload on_host = RoomOnHost();
    room_ = {std::min(room_.records, on_host.records), std::min(room_.bytes, on_host.bytes)};
  }
  if (room_.is_positive()) return true;
  if (!episode_.has_value()) episode_ = Episode{now_, now_};
  // One of a thousand groups gets too few proposals to see that an overload lasts.
  if (asks_host) episode_->began = std::min(episode_->began, shared()->NoteHeld(now_));
  proposals_.HoldQueued([this](const ProposalWaiter& waiter) { return RefusalTime(waiter); });
  return false;
}

std::vector<ProposalWaiterPtr> Admission::TakeBatch() {
  return proposals_.TakeQueued(std::min<size_t>(context_.options.batch_bytes_max, static_cast<size_t>(room_.bytes)),
                               static_cast<size_t>(room_.records),
                               [this](const ProposalWaiter& waiter, size_t records, size_t bytes) {
                                 return Fits(waiter, {static_cast<int64_t>(records), static_cast<int64_t>(bytes)});
                               });
}

// Short turns of work and rest keep short timeouts usable.
Workload Admission::Limit() const { return window_.Limit(/*is_short=*/share_ < 1); }

// The other half is for the commit, for the way back, and for a pace that was measured too high.
bool Admission::Fits(const ProposalWaiter& waiter, Workload batch) const {
  const double seconds = std::max(own_.cost.Of(own_.work + batch), on_host_.cost.Of(on_host_.work + batch));
  return seconds <= 0 || 2e9 * seconds <= static_cast<double>(waiter.deadline.nanos() - now_.nanos());
}

bool Admission::FirstFits() const {
  const ProposalWaiter& first = proposals_.first_queued();
  return Fits(first, {static_cast<int64_t>(first.record_count), static_cast<int64_t>(first.bytes)});
}

bool Admission::Rests(Instant until) {
  if (now_ < until) retry_at_ = until;
  return now_ < until;
}

// The records of earlier leaders from `applied` on.
int64_t Admission::Inherited(Offset applied) const {
  return std::max<int64_t>(context_.core->epoch_start() - applied, 0);
}

// A full window opens when it is half empty. Its next batch then keeps a follower of similar speed long enough to say
// that it is busy, which is all that a leader learns about the costs of one of release 1.0.
Workload Admission::OwnRoom() {
  if (Rests(rest_.until())) return {};
  if (batches_.empty()) window_.ForgetIfIdle(now_);
  if (committed_ < batches_.size() && now_ - batches_[committed_].trip.appended_at > kUncommittedMax) return {};
  const Workload limit = Limit();
  is_full_ = is_full_ ? !open_.IsWithinHalfOf(limit) : !(limit - open_).is_positive();
  // All callers repeat their writes at a new leader at once. Its first batch may be a lone record behind the quorum's
  // own, which cost nothing, so its pace counts only after all batches that it has appended without one.
  const bool has_pace = window_.has_pace() && (batches_.empty() || batches_.front().trip.took_before > 0);
  own_ = {open_ + Workload{Inherited(applied_), 0}, has_pace ? window_.cost() : recent_cost_.At(now_)};
  // An empty window admits any one proposal, because only that can show that the pace has improved.
  return is_full_ || (!batches_.empty() && !FirstFits()) ? Workload() : limit - open_;
}

Workload Admission::RoomOnHost() {
  if (Rests(shared()->rests_until())) return {};
  const bool has_turn = context_.turns.Has(Work::kWindow);
  const bool has_queue = has_turn || context_.tenancy.resources().IsAwaited(Work::kWindow);
  // After a rest, no group has unfinished batches, and the first few would take a whole window each.
  if (!has_queue && !shared()->has_many_groups() && !shared()->PaysDown(now_)) return Workload::Unlimited();
  const SharedWindow::Level host = shared()->Measure(now_);
  // A group that has just been much quicker than the others doesn't share what they wait for.
  if (slower_trip_ < host.lasting / 16 && now_ - window_.finished_at() < absl::Seconds(host.lasting / 4))
    return Workload::Unlimited();
  on_host_ = {host.open - SharedWindow::kAddedForHost, host.cost};
  const Instant deadline = proposals_.first_queued().deadline;
  if (2 * absl::Seconds(on_host_.cost.Of(on_host_.work)) > std::max(deadline - now_, absl::ZeroDuration())) {
    retry_at_ = now_ + std::max((deadline - now_) / 8, kWayBack / 10);
    return {};
  }
  const Workload room = host.room();
  const int64_t records = std::min(room.records, host.limit.records / kTurnsPerHostWindow);
  if (has_turn) return {std::max<int64_t>(records, 1), std::max<int64_t>(room.bytes, 1)};
  if (room.is_positive() && (!has_queue || host.open.IsWithinHalfOf(host.limit))) return room;
  context_.turns.Take(Work::kWindow);
  return {};
}

void Admission::NoteAppended(Instant now, absl::Span<const ProposalWaiterPtr> batch) {
  Workload load{0, kBytesPerBatch};
  for (const ProposalWaiterPtr& waiter : batch) {
    // The state machine never sees a session's opening, which therefore says nothing about its pace.
    if (!waiter->opens_session) load.records += static_cast<int64_t>(waiter->record_count);
    load.bytes += static_cast<int64_t>(waiter->bytes);
  }
  open_ = open_ + load;
  is_full_ = !(Limit() - open_).is_positive();
  batches_.push_back({context_.core->log_end().end, window_.Append(now, load)});
  if (SharedWindow* const host = shared()) {
    if (batches_.size() == 1) host->AddGroups(1);
    batches_.back().ticket = host->Append(now, load);
    context_.turns.End(Work::kWindow);
  }
}

// ---- Finishing ----

// A new leader's first batches may hold nothing but repetitions of what its predecessor has appended.
void Admission::NoteSkipped(Offset end, int64_t records) {
  const auto batch = std::ranges::lower_bound(batches_, end, {}, &OpenBatch::end);
  if (batch == batches_.end() || batch->end != end) return;
  records = std::min(records, batch->trip.left.records);
  batch->trip.left.records -= records;
  open_.records -= records;
  if (shared() != nullptr) batch->ticket.trip.left.records -= records;
}

void Admission::AfterEvents(Offset applied, NodeId awaited, const RecentCost& recent_cost) {
  const Offset applied_before = std::exchange(applied_, applied);
  recent_cost_ = recent_cost;
  share_ = awaited == kNoNode ? 1 : kThrottledShare;
  if (overload_ends_at_.is_infinite()) {
    awaited_ = awaited;
  } else if (awaited != kNoNode && awaited != awaited_) {
    awaited_ = awaited;
    RaiseOverload();
  }
  context_.turns.End(Work::kWindow);
  if (batches_.empty() && !episode_.has_value()) return;
  if (context_.core->role() != ReplicaRole::kLeader || context_.core->epoch() != epoch_) return Reset();
  if (!batches_.empty()) FinishBatches(applied_before);
  if (!episode_.has_value()) return;
  const Instant now = context_.Now();
  if (proposals_.has_held()) RefuseLateProposals(now);
  if (now >= overload_ends_at_) ClearOverload();
  const bool has_served_all = !is_overloaded() && !proposals_.has_queued();
  if (has_served_all || now - episode_->held_at >= kCalmAfter) episode_.reset();
}

void Admission::FinishBatches(Offset applied_before) {
  const Offset committed = context_.core->high_watermark();
  if (committed < batches_.front().end) return;
  const Instant now = context_.Now();
  SharedWindow* const host = shared();
  const Window::Step step{now, worked_ns_.load(std::memory_order_relaxed)};
  if (committed_ == 0) last_step_ = step;
  for (; committed_ < batches_.size() && batches_[committed_].end <= committed; ++committed_) {
    window_.Commit(now, last_step_, batches_[committed_].trip);
    if (host != nullptr) host->Commit({now, last_step_.worked_ns}, batches_[committed_].ticket);
  }
  if (applied_ != applied_before) last_step_ = step;
  window_.FinishInherited(Inherited(applied_before) - Inherited(applied_));
  auto batch = batches_.begin();
  for (; committed_ > 0 && batch->end <= applied_; ++batch, --committed_) {
    open_ = open_ - batch->trip.left;
    if (episode_.has_value()) {
      // One stall is no lasting overload, so a young episode begins anew after it. The wait for a host's turn is no
      // stall.
      const Instant awaited_since = std::max(window_.finished_at(), batch->trip.appended_at);
      const bool was_stall = now - awaited_since > absl::Seconds(std::max(1.0, 4 * window_.took()));
      if (was_stall && awaited_since - episode_->began < kOverloadLastsAfter) episode_ = Episode{now, now};
      if (window_.finished_at() < episode_->began) proposals_.ReleaseHeld();
    }
    if (share_ < 1) rest_.Charge(now, now - std::max(batch->trip.committed_at, window_.finished_at()), share_);
    window_.Finish(step, batch->trip);
    slower_trip_ = std::max(window_.took(), batch->trip.took_before);
    if (host != nullptr) host->Finish(step, batch->ticket);
  }
  if (committed_ > 0 && batch->end - applied_ < batch->trip.left.records) {
    const Workload left = batch->trip.left;
    const int64_t records = left.records - (batch->end - applied_);
    const Workload part{records, left.bytes * records / left.records};
    open_ = open_ - part;
    window_.Advance(batch->trip, part);
  }
  batches_.erase(batches_.begin(), batch);
  if (host != nullptr && batches_.empty()) host->AddGroups(-1);
}

void Admission::Reset() {
  if (!batches_.empty() && shared() != nullptr) shared()->AddGroups(-1);
  batches_.clear();
  committed_ = 0;
  open_ = {};
  episode_.reset();
  ClearOverload();
}

// ---- Refusing ----

// If proposals waited to their end, only those with no time left would come first, and each would have to go alone. So
// a lasting overload refuses them while a whole window still fits. Before that, and while nothing is finished, the
// cause may be one slow record, or a slow leader whose successor serves them.
Instant Admission::RefusalTime(const ProposalWaiter& waiter) const {
  const absl::Duration timeout = waiter.deadline - waiter.proposed_at;
  if (!batches_.empty() && window_.finished_at() < episode_->began)
    return waiter.deadline + -std::min(timeout / 10, kWayBack);
  const Instant early = waiter.deadline + -std::min(timeout * 0.7, absl::Seconds(2.5 * window_.Span()));
  const Instant lasts_from = episode_->began + (timeout < kHandOverTime ? timeout * 0.9 : kOverloadLastsAfter);
  // A refusal waits for the call of Apply under way, and a remote caller doesn't wait beyond its deadline.
  const Instant last = waiter.deadline + -std::min(timeout / 4, absl::Seconds(window_.Span()));
  return std::min(std::max(early, lasts_from), last);
}

void Admission::RefuseLateProposals(Instant now) {
  episode_->held_at = now;
  const bool refuses = proposals_.NextRefusal() <= now;
  // A caller that limits its open calls may never be refused.
  const bool is_long =
      now - proposals_.first_queued().proposed_at >= kHeldLong && proposals_.queued_records() > window_.Limit().records;
  if (refuses || is_long) ReportOverload(now);
  if (refuses) {
    proposals_.RefuseHeld(
        now, kRefusalsPerTurn,
        MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                  absl::StrCat("the leader can't finish the proposal in time: ", open_.records,
                               " records are unfinished, and ", proposals_.queued_records(), " wait",
                               context_.turns.Awaits(Work::kWindow) ? " behind its host's other groups" : "",
                               DescribeAwaited())));
  }
}

void Admission::ReportOverload(Instant now) {
  if (shared() != nullptr) shared()->NoteOverload();
  if (std::exchange(overload_ends_at_, now + kCalmAfter).is_infinite()) RaiseOverload();
}

void Admission::RaiseOverload() {
  context_.problems.Raise(
      MakeProblem(kOverloadedProblem, "proposals arrive faster than this leader finishes them" + DescribeAwaited()));
}

std::string Admission::DescribeAwaited() const {
  return awaited_ == kNoNode ? "" : absl::StrCat("; it rests so that node ", awaited_.value(), " can catch up");
}

void Admission::ClearOverload() {
  if (!std::exchange(overload_ends_at_, Instant::Infinite()).is_infinite()) context_.problems.Clear(kOverloadedProblem);
}

Instant Admission::NextDeadline() const {
  if (!episode_.has_value()) return Instant::Infinite();
  if (!proposals_.has_held()) return std::min(overload_ends_at_, episode_->held_at + kCalmAfter);
  // A leader that hands over doesn't call MayAppend, and must not be woken for it again and again.
  const Instant retry_at = retry_at_ > episode_->held_at ? retry_at_ : Instant::Infinite();
  return std::min({overload_ends_at_, proposals_.NextRefusal(), retry_at, episode_->held_at + kLookAtHeldEvery});
}

}  // namespace quorate::quorum
